//! Sends many ballots at once, each way into a contest of its own.

use std::{fmt::Write as _, path::PathBuf, process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::stream;
use ingest::proto::{CastRequest, ingest_client::IngestClient};
use tempfile::TempDir;
use testkit::http;
use tokio::process::Command;
use tonic::transport::Channel;
use uuid::Uuid;

use super::{counter::Rates, goals::Figure, system::System};
use crate::{
    build::BASELINE,
    bulk::create_message,
    contest::{ballots, read_peak_memory, write},
};

/// Ballots per gRPC message.
const MESSAGE_BALLOTS: usize = 1_000;
/// Streams whose ballots each need a key in the log have this many times fewer.
const KEYED_DIVISOR: usize = 4;
/// Ballots that count per voter. The streams stay below that limit.
const MAX_VOTER_BALLOTS: usize = 3;
/// Different answers in the large ranking.
const RANKING_ROWS: usize = 1_000_000;
/// Highest `max_keys` of the baseline.
const BASELINE_MAX_KEYS: usize = 100_000;
/// Time limit of a stream.
const SEND_TIMEOUT: Duration = Duration::from_mins(10);

/// Ballots for the sample contest, also as a file of NDJSON.
pub struct BallotFiles {
    ballots: Vec<String>,
    folder: TempDir,
}

impl BallotFiles {
    /// Creates the same ballots in every run.
    pub fn create(count: usize) -> Result<Self> {
        let files = Self {
            ballots: ballots(count),
            folder: tempfile::tempdir()?,
        };
        write(&files.plain_path(), &files.ballots)?;
        Ok(files)
    }

    pub fn plain_path(&self) -> PathBuf {
        self.folder.path().join("ballots.ndjson")
    }

    pub fn count(&self) -> u64 {
        self.ballots.len() as u64
    }

    /// Returns NDJSON of the first ballots, each with one further text, and their number.
    pub fn add_key(
        &self,
        key: &str,
        create_value: impl Fn(usize) -> String,
    ) -> Result<(String, u64)> {
        let ballots = &self.ballots[..self.ballots.len() / KEYED_DIVISOR];
        let mut lines = String::new();
        for (number, ballot) in ballots.iter().enumerate() {
            let value = create_value(number);
            writeln!(lines, r#"{{"{key}":"{value}",{}"#, &ballot[1..])?;
        }
        Ok((lines, ballots.len() as u64))
    }
}

/// Sends one stream of NDJSON.
pub async fn post_lines(server: &str, contest: &str, lines: Vec<u8>) -> Result<()> {
    let request = http()
        .post(format!("{server}/votes/{contest}"))
        .header("content-type", "application/x-ndjson");
    let response = request.timeout(SEND_TIMEOUT).body(lines).send().await?;

    let status = response.status();
    ensure!(status.is_success(), "{status}: {}", response.text().await?);
    Ok(())
}

pub async fn send_plain_lines(system: &System<'_>, files: &BallotFiles) -> Result<Rates> {
    let counter = system.copy_sample("lines", "").await?;
    let lines = std::fs::read(files.plain_path())?;

    let sending = post_lines(&system.ingest.url, "lines", lines);
    counter.measure_sending(files.count(), sending).await
}

pub async fn send_own_ids(system: &System<'_>, files: &BallotFiles) -> Result<Rates> {
    let counter = system.copy_sample("ids", "").await?;
    let (lines, count) = files.add_key("id", |_| Uuid::from_u128(rand::random()).to_string())?;

    let sending = post_lines(&system.ingest.url, "ids", lines.into());
    counter.measure_sending(count, sending).await
}

/// Sends two ballots per voter, which are far apart.
pub async fn send_limited_voters(system: &System<'_>, files: &BallotFiles) -> Result<Rates> {
    let limit = format!("voters: {{max_ballots: {MAX_VOTER_BALLOTS}}}\n");
    let counter = system.copy_sample("limited", &limit).await?;
    let voters = files.ballots.len() / KEYED_DIVISOR / 2;
    let (lines, count) = files.add_key("voter", |number| scramble(number % voters))?;

    let sending = post_lines(&system.ingest.url, "limited", lines.into());
    counter.measure_sending(count, sending).await
}

pub async fn send_messages(system: &System<'_>, files: &BallotFiles) -> Result<Rates> {
    let counter = system.copy_sample("messages", "").await?;
    let mut messages = vec![];
    for ballots in files.ballots.chunks(MESSAGE_BALLOTS) {
        messages.push(CastRequest {
            contest: "messages".to_owned(),
            ..create_message(ballots)?
        });
    }

    let channel = Channel::from_shared(system.ingest.url.clone())?;
    let mut client = IngestClient::new(channel.connect().await?);
    let sending = async {
        let replies = client.cast_stream(stream::iter(messages)).await?;
        let mut replies = replies.into_inner();
        while let Some(reply) = replies.message().await? {
            ensure!(reply.rejections == 0, "ballots were rejected");
        }
        Ok(())
    };
    counter.measure_sending(files.count(), sending).await
}

/// Includes the time in which the command checks the file, before it sends the first ballot.
pub async fn cast_file(system: &System<'_>, files: &BallotFiles) -> Result<Rates> {
    let counter = system.copy_sample("file", "").await?;
    let gateway = system.start_gateway("file").await;

    // A file of its own, because the journal is stored next to it.
    let folder = system.servers.folder.path();
    let file = folder.join("file.ndjson");
    std::fs::copy(files.plain_path(), &file)?;

    let mut command = Command::new(system.build.find_program("marea")?);
    command.arg("cast").arg(file).env_clear();
    command
        .env("HOME", folder)
        .env("MAREA_SERVER", &gateway.url);
    command.stdout(Stdio::null()).kill_on_drop(true);

    let sending = async {
        ensure!(command.status().await?.success(), "`marea cast` has failed");
        Ok(())
    };
    counter.measure_sending(files.count(), sending).await
}

/// Returns the highest memory of tally since its start. A client follows the first rows, and then reads the largest page.
pub async fn fill_ranking(system: &System<'_>) -> Result<Figure> {
    let is_baseline = system.build.name == BASELINE;
    let rows = if is_baseline {
        BASELINE_MAX_KEYS
    } else {
        RANKING_ROWS
    };
    let file = format!(
        "name: ranking\ntitle: Ranking\nkind: votes\nfields:\n  answer: {{type: string, max_length: 40}}\n\
         tallies:\n  answers: {{by: [answer], max_keys: {rows}}}\n"
    );
    let mut counter = system.create_contest("ranking", &file).await?;
    let largest_page = counter.standings.clone();
    counter.standings.push_str("?top=10");

    let mut lines = String::new();
    for number in 0..RANKING_ROWS {
        writeln!(lines, r#"{{"answer":"{}"}}"#, scramble(number))?;
    }
    let sending = post_lines(&system.ingest.url, "ranking", lines.into());
    let rates = counter
        .measure_sending(RANKING_ROWS as u64, sending)
        .await?;

    let page = testkit::http().get(largest_page).send().await?;
    page.error_for_status()?.bytes().await?;

    let megabytes = read_peak_memory(system.tally.process.pid().context("tally has ended")?)?;
    let text = format!("{megabytes:.0} MB with {rows} rows; {}", rates.describe());
    Ok(Figure::new(megabytes, text))
}

/// Returns a different name for each number, in no order.
fn scramble(number: usize) -> String {
    format!(
        "{:016x}",
        (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    )
}
