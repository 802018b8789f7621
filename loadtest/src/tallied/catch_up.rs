//! Adds a tally to a contest with a million ballots in MongoDB, and votes while it catches up.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use testkit::{Mongo, http};

use super::queue::{fill_queue, measure_counting, read_counted};
use crate::{
    contest::{Servers, ballots, memory},
    report::{Row, percentile},
    up::{RunningService, start_service},
};

const BALLOTS: usize = 1_000_000;
/// Tally of the sample that the new one repeats, so that their rows must be equal.
const MODEL: &str = "albums";
/// Pause between two reads of the standings.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Time limit for catching up.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Compares the rate of catching up with that at which the same process has counted the ballots.
pub async fn measure() -> Result<Vec<Row>> {
    let servers = Servers::start(1).await?;
    let mongo = Mongo::start().await.context("no MongoDB")?;
    let total = fill_queue(&servers, BALLOTS).await?;

    let mut variables = servers.variables();
    variables.push(("MAREA_MONGO", mongo.url("marea")));
    let counting = start_service("tally", &variables, servers.folder.path()).await?;
    let counted_rate =
        measure_counting(&counting, read_counted(&counting.url).await?, total).await?;

    // Another process, so that its peak memory is that of catching up.
    counting.process.terminate();
    counting
        .process
        .await_end(TIMEOUT)
        .await
        .map_err(anyhow::Error::msg)?;
    let tally = start_service("tally", &variables, servers.folder.path()).await?;
    let began = Instant::now();
    let ingest = start_with_new_tally(&servers).await?;
    let mut delays = vote_until_complete(&ingest, &tally).await?;
    let rate = total as f64 / began.elapsed().as_secs_f64();

    let votes = delays.len();
    let [median, longest] = [50.0, 100.0].map(|share| percentile(&mut delays, share));
    let catching_up = Row {
        what: format!("{total} logged ballots → counted for a new tally, MongoDB"),
        ours: format!("{rate:.0} ballots/s"),
        bare: format!("counting them from the queue: {counted_rate:.0}/s"),
        ratio: format!("{:.2}", rate / counted_rate),
        goal: "≥ 1",
        met: rate >= counted_rate,
    };
    let visible = Row {
        what: format!("{votes} votes meanwhile → visible"),
        ours: format!("median {median:.0} ms, longest {longest:.0} ms"),
        bare: String::new(),
        ratio: String::new(),
        goal: "≤ 1,000 ms",
        met: longest <= 1_000.0,
    };
    Ok(vec![
        catching_up,
        visible,
        memory(
            "tally meanwhile".into(),
            tally.process.pid().context("tally ended")?,
        )?,
    ])
}

/// Starts an ingest whose file of the sample has the further tally `late`.
async fn start_with_new_tally(servers: &Servers) -> Result<RunningService> {
    let sample = contests::samples::bands();
    let mut file: Value = serde_json::from_str(sample.canonical_json())?;
    file["tallies"]["late"] = file["tallies"][MODEL].clone();

    let folder = servers.folder.path().join("contests");
    std::fs::create_dir(&folder)?;
    std::fs::write(folder.join("bands.yaml"), file.to_string())?;

    let mut variables = servers.variables();
    variables.push(("MAREA_CONTESTS", folder.display().to_string()));
    start_service("ingest", &variables, servers.folder.path()).await
}

/// Casts one vote after the other, and returns the milliseconds until each was visible.
async fn vote_until_complete(ingest: &RunningService, tally: &RunningService) -> Result<Vec<f64>> {
    let vote = ballots(1).remove(0);
    let deadline = Instant::now() + TIMEOUT;
    let mut standings = read_standings(tally).await?;
    let mut delays = Vec::new();

    while standings["tallies"]
        .get("late")
        .is_none_or(|late| late.get("catching_up").is_some())
    {
        let before = standings["totals"]["counted"].clone();
        let sent = Instant::now();
        let request = http()
            .post(format!("{}/votes", ingest.url))
            .header("content-type", "application/json");
        request
            .body(vote.clone())
            .send()
            .await?
            .error_for_status()?;

        while standings["totals"]["counted"] == before {
            ensure!(
                Instant::now() < deadline,
                "the tally has not caught up: {}",
                tally.process.tail()
            );
            tokio::time::sleep(CHECK_INTERVAL).await;
            standings = read_standings(tally).await?;
        }
        delays.push(sent.elapsed().as_secs_f64() * 1_000.0);
    }

    let tallies = &standings["tallies"];
    ensure!(
        tallies["late"]["rows"] == tallies[MODEL]["rows"],
        "the new tally differs from `{MODEL}`: {standings}"
    );
    Ok(delays)
}

async fn read_standings(tally: &RunningService) -> Result<Value> {
    let answer = http()
        .get(format!("{}/contests/bands/standings?top=100", tally.url))
        .send()
        .await?;
    Ok(answer.error_for_status()?.json().await?)
}
