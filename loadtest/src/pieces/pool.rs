//! Measures `marea.Pool` next to joblib with `Memory`, and next to plain asyncio. `pieces/pool.py` takes the times.

use std::{path::Path, time::Duration};

use anyhow::{Context as _, Result, ensure};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    process::Command,
};

use super::heavy::{ROUNDS, install_packages, locate};
use crate::{
    report::{NO_GOAL, Row, percentile},
    up::binary,
};

/// Goals: Marea's time divided by that of its peer.
const MAX_ARRAY_RATIO: f64 = 1.2;
const MAX_CALL_RATIO: f64 = 0.5;
const MAX_REQUEST_RATIO: f64 = 1.2;
/// Goal for the memory of all processes during the requests, in MB.
const MAX_REQUEST_MEGABYTES: f64 = 150.0;
/// Time for which the server holds each request.
const REQUEST_TIME: Duration = Duration::from_millis(100);

/// The rounds of one comparison.
#[derive(Default)]
struct Samples {
    /// Seconds of Marea and of its peer.
    seconds: [Vec<f64>; 2],
    megabytes: [f64; 2],
}

impl Samples {
    /// Measures both tools in a folder, which keeps their results.
    async fn add(&mut self, python: &Path, folder: &Path, work: &str, port: u16) -> Result<()> {
        let mut checksums = vec![];
        for (side, tool) in ["marea", "peer"].into_iter().enumerate() {
            let mut script = Command::new(python);
            script
                .arg("-B")
                .arg(locate("pieces/pool.py"))
                .args([work, tool, &port.to_string()])
                .current_dir(folder);
            script
                .env("PYTHONPATH", locate("../python"))
                .env("MAREA_PROGRAM", binary("marea")?);

            let output = script
                .env("XDG_STATE_HOME", folder.join("state"))
                .kill_on_drop(true)
                .output()
                .await?;
            ensure!(
                output.status.success(),
                "{tool} has failed: {}",
                String::from_utf8_lossy(&output.stderr)
            );

            let text = String::from_utf8(output.stdout)?;
            let mut words = text.split_whitespace();
            let mut read_number = || {
                anyhow::Ok(
                    words
                        .next()
                        .context("a number is missing")?
                        .parse::<f64>()?,
                )
            };
            self.seconds[side].push(read_number()?);
            self.megabytes[side] = self.megabytes[side].max(read_number()?);
            checksums.push(read_number()?.to_bits());
        }

        ensure!(
            checksums[0] == checksums[1],
            "Marea and its peer have returned different results"
        );
        Ok(())
    }

    fn describe(mut self, what: &str, peer: &str, goal: &'static str, max_ratio: f64) -> Row {
        let [ours, theirs] = self
            .seconds
            .each_mut()
            .map(|seconds| percentile(seconds, 50.0));
        Row {
            what: format!("`marea.Pool`, {what}, median of {ROUNDS}"),
            ours: format!("{ours:.2} s, {:.0} MB", self.megabytes[0]),
            bare: format!("{peer}: {theirs:.2} s, {:.0} MB", self.megabytes[1]),
            ratio: format!("{:.2}", ours / theirs),
            goal,
            met: ours / theirs <= max_ratio,
        }
    }
}

/// Answers a request for `/N` with N.
async fn answer(stream: TcpStream) -> Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    tokio::time::sleep(REQUEST_TIME).await;
    let number = line.split([' ', '/']).nth(2).unwrap_or_default();
    Ok(stream
        .write_all(format!("HTTP/1.0 200 OK\r\n\r\n{number}").as_bytes())
        .await?)
}

/// Measures large results, tiny calls and requests. Downloads numpy, joblib and cloudpickle.
pub async fn measure() -> Result<Vec<Row>> {
    let environment = tempfile::tempdir()?;
    let packages = ["numpy", "joblib", "cloudpickle"].map(AsRef::as_ref);
    let python = install_packages("python3", environment.path(), &packages)
        .await?
        .join("python3");

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let mut server = tokio::task::JoinSet::new();
    server.spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(answer(stream));
        }
    });

    let [
        mut arrays,
        mut reused_arrays,
        mut calls,
        mut reused_calls,
        mut requests,
    ] = <[Samples; 5]>::default();
    for _ in 0..ROUNDS {
        let folder = tempfile::tempdir()?;
        for (samples, work) in [
            (&mut arrays, "arrays"),
            (&mut reused_arrays, "arrays"),
            (&mut calls, "calls"),
            (&mut reused_calls, "calls"),
            (&mut requests, "requests"),
        ] {
            samples.add(&python, folder.path(), work, port).await?;
        }
    }

    let joblib = "joblib with `Memory`";
    let is_small = requests.megabytes[0] <= MAX_REQUEST_MEGABYTES;
    let what = "5,000 requests of 100 ms, 100 in flight";
    let requests = requests.describe(
        what,
        "asyncio",
        "≤ 1.2 times the time, ≤ 150 MB",
        MAX_REQUEST_RATIO,
    );

    Ok(vec![
        arrays.describe(
            "200 results of 500 × 500 floats",
            joblib,
            "≤ 1.2 times the time",
            MAX_ARRAY_RATIO,
        ),
        reused_arrays.describe(
            "the same, repeated",
            joblib,
            "≤ 1.2 times the time",
            MAX_ARRAY_RATIO,
        ),
        calls.describe(
            "20,000 tiny calls",
            joblib,
            "≤ 0.5 times the time",
            MAX_CALL_RATIO,
        ),
        reused_calls.describe("the same, repeated", joblib, NO_GOAL, f64::INFINITY),
        Row {
            met: requests.met && is_small,
            ..requests
        },
    ])
}
