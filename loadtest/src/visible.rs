//! Measures the time from casting a vote until the standings show it, in `marea up` under a constant load, and with a
//! thousand clients that follow the standings.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use testkit::http;
use tokio::{
    sync::Mutex,
    task::{JoinHandle, JoinSet},
};

use crate::{
    contest::{
        self, ballots, memory,
        paced::{self, Pace, PacedResult},
    },
    report::{NO_GOAL, Row, percentile},
    up::Up,
    wrk,
};

/// Votes per second, and number of clients that follow the standings, in addition to those that are measured.
const MEASURED_LOADS: [(f64, usize); 2] = [(10_000.0, 0), (1_000.0, 1_000)];
/// Number of connections for the load.
const CONNECTIONS: usize = 256;
/// Pause between two marked votes.
const MARK_INTERVAL: Duration = Duration::from_millis(23);
/// Number of different votes.
const VOTES: usize = 10_000;
/// Time limit for a marked vote.
const MARK_TIMEOUT: Duration = Duration::from_secs(30);

/// Marked votes, each with a unique name.
#[derive(Default)]
struct MarkedVotes {
    /// Time at which each vote was cast that the standings do not show yet.
    waiting: Mutex<HashMap<String, Instant>>,
    /// Milliseconds until the other votes were shown.
    millis: Mutex<Vec<f64>>,
}

/// Casts marked votes under load, and follows the standings.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for (rate, followers) in MEASURED_LOADS {
        rows.extend(measure_load(rate, followers, seconds.max(3)).await?);
    }
    rows.push(measure_highest_rate(seconds.max(3)).await?);
    Ok(rows)
}

/// Measures how many single votes are accepted and counted per second, and how far the standings are behind meanwhile.
async fn measure_highest_rate(seconds: u32) -> Result<Row> {
    let up = Up::start(&[]).await?;
    let folder = tempfile::tempdir()?;
    let list = folder.path().join("ballots");
    contest::write(&list, &ballots(VOTES))?;

    let marks = Arc::new(MarkedVotes::default());
    let following = tokio::spawn(follow_standings(up.url.clone(), marks.clone()));

    let before = up.seconds();
    let run = wrk::Run {
        script: "votes.lua",
        input: ("BALLOTS", &list),
        connections: 256,
        seconds,
    };
    let casting = marks.cast(&up.url, Duration::from_secs(seconds.into()));
    let (load, ()) = tokio::try_join!(wrk::run(&up.url, &run), casting)?;
    let cores = load.micros_each(up.seconds() - before);

    marks.wait_until_shown(&following).await?;
    following.abort();

    let mut millis = std::mem::take(&mut *marks.millis.lock().await);
    let p50 = percentile(&mut millis, 50.0);
    let p99 = percentile(&mut millis, 99.0);
    Ok(Row {
        what: "single votes accepted and counted, `marea up`, durable, 256 connections".into(),
        ours: format!(
            "{:.0}/s, {} failed, CPU {cores:.0} ms per 1,000; visible after p50 {p50:.0} ms, p99 {p99:.0} ms",
            load.rate(),
            load.failed
        ),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≥ 30,000/s, p50 ≤ 50 ms",
        met: load.rate() >= 30_000.0 && load.failed == 0 && p50 <= 50.0,
    })
}

async fn measure_load(rate: f64, followers: usize, seconds: u32) -> Result<Vec<Row>> {
    let up = Up::start(&[]).await?;
    let marks = Arc::new(MarkedVotes::default());
    let votes = ballots(VOTES);
    let pace = Pace {
        rate,
        connections: CONNECTIONS,
        seconds,
    };

    let following = tokio::spawn(follow_standings(up.url.clone(), marks.clone()));
    let received = Arc::new(AtomicUsize::new(0));
    let mut crowd = JoinSet::new();
    (0..followers).for_each(|_| drop(crowd.spawn(count_events(up.url.clone(), received.clone()))));
    let awaiting = Instant::now();
    while received.load(Ordering::Relaxed) < followers {
        ensure!(
            awaiting.elapsed() < MARK_TIMEOUT,
            "not every client received the first standings"
        );
        tokio::time::sleep(MARK_INTERVAL).await;
    }

    let before = up.seconds();
    let already = received.load(Ordering::Relaxed);
    let casting = marks.cast(&up.url, Duration::from_secs(pace.seconds.into()));
    let (load, ()) = tokio::try_join!(paced::run(&up.url, &votes, pace), casting)?;
    let spent = up.seconds() - before;
    let received = received.load(Ordering::Relaxed) - already;

    marks.wait_until_shown(&following).await?;
    following.abort();
    ensure!(
        crowd.try_join_next().is_none(),
        "a stream of standings ended"
    );

    let millis = std::mem::take(&mut *marks.millis.lock().await);
    let seconds = f64::from(seconds);
    let crowd = match followers {
        0 => String::new(),
        // A count of events is far below 2^52.
        _ => format!(
            ", {followers} clients, {:.0} standings/s",
            received as f64 / seconds
        ),
    };

    let rows = vec![result_row(
        &load,
        rate,
        &crowd,
        millis,
        spent * 1e6 / (rate * seconds),
    )];

    let memory = memory(
        format!("`marea up`, all services, under that load{crowd}"),
        up.process.pid().context("it ended")?,
    )?;
    Ok(rows
        .into_iter()
        .chain([Row {
            goal: NO_GOAL,
            ..memory
        }])
        .collect())
}

fn result_row(
    load: &PacedResult,
    wanted: f64,
    crowd: &str,
    mut millis: Vec<f64>,
    cores: f64,
) -> Row {
    let p50 = percentile(&mut millis, 50.0);
    let p99 = percentile(&mut millis, 99.0);
    let marked = format!("p50 {p50:.0} ms, p99 {p99:.0} ms of {} votes", millis.len());
    let PacedResult {
        rate,
        p99: answered,
        failed,
        ..
    } = load;

    Row {
        what: format!(
            "cast → visible in standings, `marea up`, durable, at {rate:.0} votes/s{crowd}"
        ),
        ours: format!(
            "{marked}; 202 p99 {answered:.1} ms, {failed} failed, CPU {cores:.0} ms per 1,000"
        ),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "p99 ≤ 100 ms",
        met: p99 <= 100.0 && *failed == 0 && *rate >= 0.99 * wanted,
    }
}

impl MarkedVotes {
    /// Casts marked votes at a constant rate, whether or not earlier ones were answered. The time counts from before
    /// each request.
    async fn cast(&self, url: &str, time: Duration) -> Result<()> {
        let began = Instant::now();
        let mut casting = JoinSet::new();
        for number in 0.. {
            tokio::time::sleep(MARK_INTERVAL).await;
            if began.elapsed() >= time {
                break;
            }
            let name = format!("Marked {number:06}");
            let vote = serde_json::json!({"name": name, "album": "One", "year": 2000, "rank": 5});
            self.waiting.lock().await.insert(name, Instant::now());
            let request = http().post(format!("{url}/votes")).json(&vote);
            casting.spawn(async move { request.send().await?.error_for_status().map(drop) });
        }
        while let Some(cast) = casting.join_next().await {
            cast??;
        }
        Ok(())
    }

    /// Waits until the standings have shown all marked votes. Fails if `following` ends earlier.
    async fn wait_until_shown(&self, following: &JoinHandle<Result<()>>) -> Result<()> {
        let awaiting = Instant::now();
        while !self.waiting.lock().await.is_empty() {
            ensure!(
                awaiting.elapsed() < MARK_TIMEOUT && !following.is_finished(),
                "the standings never showed a marked vote"
            );
            tokio::time::sleep(MARK_INTERVAL).await;
        }
        Ok(())
    }

    /// Records the marked votes that the standings show.
    async fn record_shown(&self, standings: &str) {
        let mut waiting = self.waiting.lock().await;
        let mut millis = self.millis.lock().await;
        waiting.retain(|name, cast| {
            let shows = standings.contains(name.as_str());
            if shows {
                millis.push(cast.elapsed().as_secs_f64() * 1e3);
            }
            !shows
        });
    }
}

/// Follows the stream of standings. Each event ends with an empty line.
async fn follow_standings(url: String, marks: Arc<MarkedVotes>) -> Result<()> {
    let request = http().get(format!("{url}/contests/bands/standings?tally=bands"));
    let mut answer = request
        .header("accept", "text/event-stream")
        .send()
        .await?
        .error_for_status()?;
    let mut buffer = Vec::new();
    while let Some(chunk) = answer.chunk().await? {
        buffer.extend_from_slice(&chunk);
        while let Some(end) = buffer.windows(2).position(|w| w == b"\n\n") {
            let event: Vec<u8> = buffer.drain(..end + 2).collect();
            marks.record_shown(&String::from_utf8_lossy(&event)).await;
        }
    }
    Ok(())
}

/// Counts the events of the stream of standings. Returns only with an error.
async fn count_events(url: String, received: Arc<AtomicUsize>) -> Result<()> {
    let request = http().get(format!("{url}/contests/bands/standings?tally=bands"));
    let mut answer = request
        .header("accept", "text/event-stream")
        .send()
        .await?
        .error_for_status()?;
    // An event arrives as one chunk, or its last chunk ends with an empty line.
    while let Some(chunk) = answer.chunk().await? {
        if chunk.ends_with(b"\n\n") {
            received.fetch_add(1, Ordering::Relaxed);
        }
    }
    anyhow::bail!("the stream of standings ended")
}
