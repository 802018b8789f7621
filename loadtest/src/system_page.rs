//! Measures what ten open pages `/system` cost `marea up` while it takes votes at its highest rate.

use std::{path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use testkit::http;
use tokio::task::JoinSet;

use crate::{
    contest::{self, ballots},
    report::{Row, percentile},
    up::Up,
    wrk,
};

const PAGES: u32 = 10;
/// Number of pairs of runs, with and without pages. Single runs differ by more than the pages cost.
const PAIRS: usize = 9;
/// Number of different votes.
const VOTES: usize = 10_000;
/// Duration of each measurement of the CPU time without votes.
const IDLE_TIME: Duration = Duration::from_secs(20);
/// Highest share of the rate that the pages may cost.
const MAX_COST: f64 = 0.03;

/// Measures the rate of votes in pairs of runs, and then the CPU time of the pages alone, with the history of the runs.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    let up = Up::start(&[]).await?;
    let folder = tempfile::tempdir()?;
    let list = folder.path().join("ballots");
    contest::write(&list, &ballots(VOTES))?;
    measure_rate(&up, &list, 0, seconds).await?;

    let mut with = vec![];
    let mut without = vec![];
    let mut ratios = vec![];
    for pair in 0..PAIRS {
        // The database grows, so the order alternates.
        let order = if pair % 2 == 0 {
            [PAGES, 0]
        } else {
            [0, PAGES]
        };
        for pages in order {
            let rates = if pages == 0 { &mut without } else { &mut with };
            rates.push(measure_rate(&up, &list, pages, seconds).await?);
        }
        ratios.push(with[pair] / without[pair]);
    }
    let ratio = percentile(&mut ratios, 50.0);

    let idle = measure_idle_cores(&up, 0).await?;
    let viewed = measure_idle_cores(&up, PAGES).await?;

    Ok(vec![Row {
        what: format!(
            "single votes in `marea up` with {PAGES} open pages /system, median of {PAIRS} pairs"
        ),
        ours: format!(
            "{:.0}/s; without votes {viewed:.3} cores",
            percentile(&mut with, 50.0)
        ),
        bare: format!(
            "no page: {:.0}/s; without votes {idle:.3} cores",
            percentile(&mut without, 50.0)
        ),
        ratio: format!("{ratio:.3} ({:.3} to {:.3})", ratios[0], ratios[PAIRS - 1]),
        goal: "> 0.97",
        met: ratio > 1.0 - MAX_COST,
    }])
}

async fn measure_rate(up: &Up, list: &Path, pages: u32, seconds: u32) -> Result<f64> {
    let run = wrk::Run {
        script: "votes.lua",
        input: ("BALLOTS", list),
        connections: 256,
        seconds,
    };
    let load = with_open_pages(up, pages, wrk::run(&up.url, &run)).await??;
    ensure!(load.failed == 0, "{} votes failed", load.failed);
    Ok(load.rate())
}

async fn measure_idle_cores(up: &Up, pages: u32) -> Result<f64> {
    // The counting ends, and the ledger is swept.
    tokio::time::sleep(IDLE_TIME).await;
    let before = up.seconds();
    with_open_pages(up, pages, tokio::time::sleep(IDLE_TIME)).await?;
    Ok((up.seconds() - before) / IDLE_TIME.as_secs_f64())
}

async fn with_open_pages<T>(up: &Up, pages: u32, work: impl Future<Output = T>) -> Result<T> {
    let mut viewers = JoinSet::new();
    for page in 0..pages {
        viewers.spawn(follow_page(
            up.url.clone(),
            Duration::from_secs(1) * page / pages,
        ));
    }
    let result = work.await;
    match viewers.try_join_next() {
        Some(ended) => ended?.map(|()| result),
        None => Ok(result),
    }
}

/// Requests the live part as the page's script does, until a request fails.
async fn follow_page(url: String, mut pause: Duration) -> Result<()> {
    let client = http();
    let url = format!("{url}/changes/system");

    loop {
        tokio::time::sleep(pause).await;
        let response = client
            .get(&url)
            .header("accept-encoding", "gzip")
            .send()
            .await?
            .error_for_status()?;

        let millis = response
            .headers()
            .get("x-marea-pause")
            .context("no pause")?
            .to_str()?
            .parse()?;
        pause = Duration::from_millis(millis);
        response.bytes().await?;
    }
}
