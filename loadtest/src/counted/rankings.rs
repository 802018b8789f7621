//! Measures how long the first rows of each kind of ranking take, with a million ballots on real servers.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Error, Result};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};
use serde_json::{Value, json};
use testkit::{http, until};

use super::system::{System, name_standings};
use crate::{
    build::Build,
    report::{Row, percentile},
};

const BALLOTS: usize = 1_000_000;
const REQUEST_BALLOTS: usize = 5_000;
const PLAYERS: u32 = 100_000;
const SONGS: [&str; 10] = ["A", "B", "C", "D", "E", "F", "G", "H", "I", "J"];
/// Number of reads per tally, each after a further ballot.
const READS: usize = 11;
const GOAL_MS: f64 = 50.0;
const TIMEOUT: Duration = Duration::from_mins(10);

const CONTEST: &str = "name: kinds
title: Kinds
kind: votes
fields:
  player: {type: string}
  score: {type: integer, min: 0, max: 100}
  songs: {type: string, values: [A, B, C, D, E, F, G, H, I, J], ranked: true}
tallies:
  all: {by: []}
  period: {by: [player], sum: score, period: month}
  ties: {by: [player], best: score, ties: first}
  points: {by: [songs], points: [12, 10, 8, 7, 6, 5, 4, 3, 2, 1]}
  runoff: {by: [songs], runoff: true}
  combined_songs: {combine: {points: {by: share}, runoff: {points: [30, 20, 10]}}}
  combined_players: {combine: {period: {by: share}, ties: {}}}
";

/// Returns one row per tally.
pub async fn measure() -> Result<Vec<Row>> {
    let build = Build::current()?;
    let system = System::start(&build).await?;
    system.create_contest("kinds", CONTEST).await?;
    let mut contest = Contest {
        system: &system,
        random: StdRng::seed_from_u64(1),
        ballots: 0,
    };

    while contest.ballots < BALLOTS {
        contest.cast(REQUEST_BALLOTS).await?;
    }
    contest.wait_until_counted().await?;

    let mut rows = Vec::new();
    for tally in &contests::Definition::parse(CONTEST)
        .ok()
        .context("the contest is invalid")?
        .tallies[1..]
    {
        let first = contest.time_read(&tally.name).await?;
        let mut times = Vec::new();
        for _ in 0..READS {
            contest.cast(1).await?;
            contest.wait_until_counted().await?;
            times.push(contest.time_read(&tally.name).await?);
        }

        let changed = percentile(&mut times, 50.0);
        let unchanged = contest.time_read(&tally.name).await?;
        rows.push(Row {
            what: format!("first ten rows of `{}`, after a further ballot", tally.name),
            ours: format!("{changed:.1} ms"),
            bare: format!("first request: {first:.0} ms; unchanged: {unchanged:.1} ms"),
            ratio: String::new(),
            goal: "≤ 50 ms",
            met: changed <= GOAL_MS,
        });
    }
    Ok(rows)
}

struct Contest<'a> {
    system: &'a System<'a>,
    random: StdRng,
    ballots: usize,
}

impl Contest<'_> {
    /// All orders are equally likely, which gives a runoff the most rounds and the most different orders.
    async fn cast(&mut self, count: usize) -> Result<()> {
        let mut ballots = Vec::new();
        for _ in 0..count {
            let mut songs = SONGS;
            songs.shuffle(&mut self.random);
            ballots.push(json!({
                "player": format!("player-{}", self.random.random_range(0..PLAYERS)),
                "score": self.random.random_range(0..=100),
                "songs": songs[..self.random.random_range(1..=SONGS.len())],
            }));
        }

        let url = format!("{}/contests/kinds/ballots", self.system.ingest.url);
        http()
            .post(url)
            .json(&ballots)
            .send()
            .await?
            .error_for_status()?;
        self.ballots += count;
        Ok(())
    }

    async fn wait_until_counted(&self) -> Result<()> {
        let counted = until("all ballots count", TIMEOUT, || async {
            let totals = self.read("all").await?["totals"].take();
            anyhow::ensure!(totals["counted"] == self.ballots, "{totals}");
            Ok(())
        });
        counted.await.map_err(Error::msg)
    }

    async fn read(&self, tally: &str) -> Result<Value> {
        let url = format!(
            "{}?tally={tally}&top=10",
            name_standings(&self.system.tally.url, "kinds")
        );
        Ok(http()
            .get(url)
            .timeout(TIMEOUT)
            .send()
            .await?
            .error_for_status()?
            .json()
            .await?)
    }

    /// Returns the milliseconds until ten rows have arrived.
    async fn time_read(&self, tally: &str) -> Result<f64> {
        let began = Instant::now();
        let standings = self.read(tally).await?;
        let took = began.elapsed();

        let ranking = &standings["tallies"][tally];
        anyhow::ensure!(
            ranking["rows"][9].is_object() && ranking.get("warning").is_none(),
            "{ranking}"
        );
        Ok(took.as_secs_f64() * 1_000.0)
    }
}
