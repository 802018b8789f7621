//! A contest with codes, averages, best values and several choices. Each code is sent to two ingests at once.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures::{StreamExt as _, future::join_all, stream};
use serde_json::{Value, json};
use testkit::until;
use tokio::time::sleep;

use super::platform::{DRAW_KEY, Platform};

/// File of the contest.
pub const CODED: &str = "name: coded
title: Codes
kind: scores
fields:
  acts: {type: string, values: [a, b, c], max_choices: 2}
  score: {type: decimal, min: -10, max: 10}
tallies:
  count: {by: [acts]}
  mean: {by: [acts], average: score}
  lowest: {by: [acts], best: score, order: ascending}
audience: {voters: code}
access: {per_address: 0}
";
/// Pause before each code.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of codes that wait for an ingest.
const MAX_WAITING: usize = 50;
/// Maximum time for the standings to be right after the last fault.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Sends codes until `end`, each in two different ballots, until both are acknowledged. Returns the number of codes.
pub async fn cast_codes(platform: &Platform, end: &AtomicBool) -> usize {
    let signer = &audience::Signer::new(DRAW_KEY.as_bytes(), "coded");
    let send = |number: u32, replica: u32| async move {
        let acts = ["a", "b;c", "a;c", "c"][((number + replica) % 4) as usize];
        let score = f64::from((number * 37 + replica * 501) % 2001) - 1000.0;
        let ballot = json!({"id": format!("{number}-{replica}"), "voter": signer.create_code(number), "acts": acts, "score": score / 100.0});
        let url = format!(
            "{}/scores/coded",
            platform.ingests()[replica as usize].url()
        );
        loop {
            match platform
                .http
                .post(&url)
                .json(&ballot)
                .send()
                .await
                .map(|answer| answer.status().as_u16())
            {
                Ok(202) => return,
                Ok(503) | Err(_) => sleep(5 * PAUSE).await,
                Ok(status) => panic!("{status} for {ballot}"),
            }
        }
    };
    let numbers = stream::iter(1..).then(|number| async move {
        sleep(PAUSE).await;
        number
    });
    let numbers = numbers.take_while(|_| std::future::ready(!end.load(Ordering::Relaxed)));
    numbers
        .map(|number| join_all([0, 1].map(|replica| send(number, replica))))
        .buffer_unordered(MAX_WAITING)
        .count()
        .await
}

/// Checks that each code counts once, and that the standings equal a recount of the log, also after a rebuild.
pub async fn check_codes(platform: &Platform, codes: usize) {
    let tally = &platform.tally_processes[0];
    let settled = async || {
        platform
            .get_json(tally, "coded/audit")
            .await
            .and_then(|audit| {
                if audit["settled"] == true {
                    Ok(())
                } else {
                    Err(audit.to_string())
                }
            })
    };
    until("the audit settles", TIMEOUT, settled).await.unwrap();
    let read_log = || platform.get_json(tally, "coded/ballots");
    let log = until("the log", TIMEOUT, read_log).await.unwrap();
    let rows = log["ballots"].as_array().unwrap();
    let counted: Vec<&Value> = rows
        .iter()
        .filter(|row| row["verdict"] == "counted")
        .collect();
    assert!(codes > 0 && rows.len() == 2 * codes, "{codes} codes");

    // The log of a secret vote lists no ids, but has the verdict of each one.
    for number in 1..=codes {
        let mut verdicts = Vec::new();
        for replica in 0..2 {
            let filter = format!("&id={number}-{replica}");
            let found = platform.list_filtered_rows("coded", &filter).await.unwrap();
            verdicts.extend(found.iter().map(|row| row["verdict"].to_string()));
        }
        verdicts.sort();
        assert_eq!(
            verdicts,
            [r#""counted""#, r#""over_limit""#],
            "code {number}"
        );
    }

    let mut scores = BTreeMap::<&str, Vec<f64>>::new();
    for fields in counted.iter().map(|row| &row["fields"]) {
        fields["acts"].as_str().unwrap().split(';').for_each(|act| {
            scores
                .entry(act)
                .or_default()
                .push(fields["score"].as_f64().unwrap())
        });
    }
    let compare = async || {
        let standings = platform.get_json(tally, "coded/standings").await?;
        let is_right = scores.iter().all(|(act, scores)| {
            let (count, lowest) = (
                scores.len() as f64,
                scores.iter().copied().fold(f64::MAX, f64::min),
            );
            [
                ("count", count),
                ("mean", scores.iter().sum::<f64>() / count),
                ("lowest", lowest),
            ]
            .iter()
            .all(|(name, expected)| {
                let row = standings["tallies"][name]["rows"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .find(|row| row["key"][0] == *act);
                // Averages have four decimals.
                row.and_then(|row| row["value"].as_f64())
                    .is_some_and(|value| (value - expected).abs() < 0.000_051)
            })
        });
        let verified = platform.post_json(tally, "coded/verify").await?;
        if is_right && verified["agrees"] == true {
            Ok(())
        } else {
            Err(format!("{standings} {verified}"))
        }
    };
    until("the standings match the log", TIMEOUT, compare)
        .await
        .unwrap();
    until("the rebuild ends", TIMEOUT, async || {
        platform.post_json(tally, "coded/rebuild").await
    })
    .await
    .unwrap();
    until(
        "the standings match the log after a rebuild",
        TIMEOUT,
        compare,
    )
    .await
    .unwrap();
    println!("each of {codes} codes counts once");
}
