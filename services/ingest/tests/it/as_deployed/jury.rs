//! A jury that corrects its scores all the time, through both ingests. Its votes are cleared in the middle of the faults.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures::future::join_all;
use serde_json::{Value, json};
use testkit::until;
use tokio::time::{Instant, sleep};

use super::platform::Platform;

/// File of the contest.
pub const JURY: &str = "name: jury
title: Jury
kind: scores
fields:
  band: {type: string, values: [a, b]}
  score: {type: integer, min: 0, max: 1000}
tallies:
  sum: {by: [band], sum: score}
  mean: {by: [band], average: score, drop_extremes: true}
voters: {corrections: true, per: band, jury: true}
";
const JUDGES: usize = 4;
/// Pause between two scores of a judge.
const PAUSE: Duration = Duration::from_millis(200);
/// Maximum time for the standings to be right after the last fault.
const TIMEOUT: Duration = Duration::from_secs(300);

/// An acknowledged score.
pub struct SentScore {
    ballot: Value,
    /// True if it was acknowledged before anybody asked to clear the votes.
    is_rehearsal: bool,
}

/// Repeats a request until one of the ingests accepts it.
async fn repeat(
    platform: &Platform,
    first: usize,
    build: impl Fn(&str) -> reqwest::RequestBuilder,
) {
    for ingest in platform.ingests().iter().cycle().skip(first) {
        match build(ingest.url())
            .send()
            .await
            .map(|answer| answer.status().as_u16())
        {
            Ok(200 | 202) => return,
            Ok(503) | Err(_) => sleep(PAUSE).await,
            Ok(status) => panic!("the jury got the status {status}"),
        }
    }
}

/// Sends scores until `end`, and clears the votes after `rehearsal`. Returns the scores of each judge in their order.
pub async fn send_scores(
    platform: &Platform,
    rehearsal: Duration,
    end: &AtomicBool,
) -> Vec<SentScore> {
    let clear_at = Instant::now() + rehearsal;
    let is_cleared = &AtomicBool::new(false);
    let clear = async {
        tokio::time::sleep_until(clear_at).await;
        repeat(platform, 0, |url| {
            platform
                .http
                .put(format!("{url}/contests/jury/round"))
                .json(&json!({"round": 2}))
        })
        .await;
        // The other ingest may have been paused.
        repeat(platform, 1, |url| {
            platform
                .http
                .put(format!("{url}/contests/jury/round"))
                .json(&json!({"round": 2}))
        })
        .await;
        is_cleared.store(true, Ordering::Relaxed);
    };
    let judge = async |judge: usize| {
        let mut sent = Vec::new();
        // Each band gets two more scores after `end` and the clearing.
        let mut left = 4;
        while left > 0 {
            left -= usize::from(end.load(Ordering::Relaxed) && is_cleared.load(Ordering::Relaxed));
            let number = sent.len();
            let band = ["a", "b"][number % 2];
            let score = (number * 37 + judge * 101) % 1001;
            let ballot = json!({"id": format!("{judge}-{number}"), "voter": format!("j{judge}"), "band": band, "score": score});
            repeat(platform, number / 2, |url| {
                platform
                    .http
                    .post(format!("{url}/scores/jury"))
                    .json(&ballot)
            })
            .await;
            sent.push(SentScore {
                ballot,
                is_rehearsal: Instant::now() < clear_at,
            });
            sleep(PAUSE).await;
        }
        sent
    };
    tokio::join!(join_all((0..JUDGES).map(judge)), clear)
        .0
        .into_iter()
        .flatten()
        .collect()
}

/// Checks that every version is in the log of its round, that the last one counts, and that the standings of both rounds
/// equal a recount of the log.
pub async fn check_scores(platform: &Platform, sent: &[SentScore]) {
    let rehearsal = until("the rehearsal adds up", TIMEOUT, || recount(platform, 1))
        .await
        .unwrap();
    let real = until("the second round adds up", TIMEOUT, || recount(platform, 2))
        .await
        .unwrap();
    let mut last_ids = BTreeMap::new();
    for SentScore {
        ballot,
        is_rehearsal,
    } in sent
    {
        let [in_rehearsal, in_real] =
            [&rehearsal, &real].map(|rows| rows.iter().any(|row| row["id"] == ballot["id"]));
        assert!(
            if *is_rehearsal {
                in_rehearsal && !in_real
            } else {
                in_rehearsal || in_real
            },
            "{ballot}"
        );
        last_ids.insert(
            format!("{} {}", ballot["voter"], ballot["band"]),
            ballot["id"].to_string(),
        );
    }
    let counted = real.iter().filter(|row| row["verdict"] == "counted");
    let counted = counted.map(|row| {
        (
            format!("{} {}", row["voter"], row["fields"]["band"]),
            row["id"].to_string(),
        )
    });
    let mut counted: Vec<_> = counted.collect();
    counted.sort();
    assert_eq!(counted, Vec::from_iter(last_ids));
    let tally = &platform.tally_processes[0];
    until("the rebuild ends", TIMEOUT, async || {
        platform.post_json(tally, "jury/rebuild").await
    })
    .await
    .unwrap();
    assert_eq!(
        until("it adds up after a rebuild", TIMEOUT, || recount(
            platform, 2
        ))
        .await
        .unwrap(),
        real
    );
    println!(
        "the jury has {} scores in its rehearsal and {} afterwards",
        rehearsal.len(),
        real.len()
    );
}

/// Returns the log of a round, once its audit is settled and its standings match.
async fn recount(platform: &Platform, round: u32) -> Result<Vec<Value>, String> {
    let tally = &platform.tally_processes[0];
    let audit = platform
        .get_json(tally, &format!("jury/audit?round={round}"))
        .await?;
    let rows = platform
        .list_filtered_rows("jury", &format!("&round={round}"))
        .await?;
    let standings = platform
        .get_json(tally, &format!("jury/standings?round={round}"))
        .await?;
    let verified = platform
        .post_json(tally, &format!("jury/verify?round={round}"))
        .await?;
    let count = |verdict: &str| rows.iter().filter(|row| row["verdict"] == verdict).count();
    let mut is_right = audit["settled"] == true && verified["agrees"] == true && audit["lost"] == 0;
    is_right &= audit["counted"] == count("counted")
        && audit["replaced"].as_u64().unwrap_or(0) == count("replaced") as u64;
    for band in ["a", "b"] {
        let own = rows
            .iter()
            .filter(|row| row["verdict"] == "counted" && row["fields"]["band"] == band);
        let mut scores: Vec<f64> = own
            .filter_map(|row| row["fields"]["score"].as_f64())
            .collect();
        scores.sort_by(f64::total_cmp);
        let kept = if scores.len() < 3 {
            &scores[..]
        } else {
            &scores[1..scores.len() - 1]
        };
        for (name, expected) in [
            ("sum", scores.iter().sum()),
            ("mean", kept.iter().sum::<f64>() / kept.len() as f64),
        ] {
            let shown = standings["tallies"][name]["rows"]
                .as_array()
                .into_iter()
                .flatten()
                .find(|row| row["key"][0] == band);
            let value = shown.and_then(|row| row["value"].as_f64());
            is_right &= value.map_or(scores.is_empty(), |value| (value - expected).abs() < 0.0051);
        }
    }
    if is_right {
        Ok(rows)
    } else {
        Err(format!("{audit} {standings} {verified}"))
    }
}
