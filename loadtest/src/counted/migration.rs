//! Converts a large ballot log of the baseline, while `tally` is killed and new votes arrive.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use client::Client;

use super::{
    senders::{BallotFiles, post_lines},
    system::System,
};
use crate::{
    build::{BASELINE, Build},
    contest::read_peak_memory,
    report::{NO_GOAL, Row, percentile},
};

/// The sample contest.
const CONTEST: &str = "bands";
/// Ballots per stream that fills the log.
const STREAM_BALLOTS: usize = 100_000;
/// Number of kills, unless the conversion ends first.
const KILLS: u32 = 4;
const KILL_PAUSE: Duration = Duration::from_secs(10);
const VOTE_PAUSE: Duration = Duration::from_millis(500);

/// Fails unless every ballot counts once, and the log agrees with the standings.
pub async fn measure(ballots: usize) -> Result<Vec<Row>> {
    let (baseline, current) = (Build::baseline().await?, Build::current()?);
    let files = BallotFiles::create(STREAM_BALLOTS)?;
    let (with_ids, id_count) = files.add_key("id", |number| format!("old-{number}"))?;
    let plain = std::fs::read(files.plain_path())?;

    let old = System::start(&baseline).await?;
    cast(&old, with_ids.clone().into(), id_count).await?;
    for _ in 0..ballots.div_ceil(STREAM_BALLOTS) {
        cast(&old, plain.clone(), files.count()).await?;
    }
    let old_bytes = old.measure_disk().await?;

    let began = Instant::now();
    let system = old.upgrade(&current).await?;
    let tally = &system.tally.process;
    let client = Client::new(&system.tally.url, None)?;
    let (mut kills, mut megabytes, mut delays) = (0, 0.0_f64, vec![]);

    // Each request has an old ballot, which must not count again, and a new one.
    let mut repeated = with_ids.lines().cycle().step_by(997);
    while client.ballots(CONTEST, &[("limit", "1")]).await.is_err() {
        let old_line = repeated.next().context("no ballot has an id")?;
        let new_line = old_line.replace("old-", &format!("new-{}-", delays.len()));
        let sent = Instant::now();
        cast(&system, format!("{old_line}\n{new_line}\n").into(), 1).await?;
        delays.push(sent.elapsed().as_secs_f64());

        megabytes = megabytes.max(read_peak_memory(tally.pid().context("tally has ended")?)?);
        if kills < KILLS && began.elapsed() > KILL_PAUSE * (kills + 1) {
            tally.restart();
            system.tally.wait_until_ready("tally").await?;
            kills += 1;
        }
        tokio::time::sleep(VOTE_PAUSE).await;
    }
    let seconds = began.elapsed().as_secs_f64();
    ensure!(!delays.is_empty(), "the log is too small: raise --ballots");

    let last_line = with_ids.lines().next().unwrap_or_default();
    let lines = format!("{with_ids}{}\n", last_line.replace("old-", "last-"));
    cast(&system, lines.into(), 1).await?;
    let verified = client.verify(CONTEST).await?;
    ensure!(verified.agrees, "the stores differ: {verified:?}");

    Ok(vec![Row {
        what: format!("converting {} ballots", verified.logged),
        ours: format!(
            "{seconds:.0} s with {kills} kills; {megabytes:.0} MB of memory, {:.0} MB of disk; new votes count after \
             {:.2} s, at most {:.2} s",
            system.measure_disk().await? / 1e6,
            percentile(&mut delays, 50.0),
            percentile(&mut delays, 100.0),
        ),
        bare: format!("{BASELINE}: {:.0} MB of disk", old_bytes / 1e6),
        ratio: NO_GOAL.to_owned(),
        goal: NO_GOAL,
        met: true,
    }])
}

/// Sends NDJSON, and waits until `new` further ballots are counted.
async fn cast(system: &System<'_>, lines: Vec<u8>, new: u64) -> Result<()> {
    let sending = post_lines(&system.ingest.url, CONTEST, lines);
    let counter = system.create_sample_counter();
    counter.measure_sending(new, sending).await.map(drop)
}
