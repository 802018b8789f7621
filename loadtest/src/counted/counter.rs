//! Measures ballots that are sent to a running system, until its standings show them.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use futures::future::try_join_all;
use tempfile::NamedTempFile;
use testkit::{http, until};

use super::follower::Follower;
use crate::{
    contest::{ballots, paced, write},
    cpu::CpuTime,
    report::percentile,
    wrk,
};

/// Number of connections at a constant rate.
const CONNECTIONS: usize = 512;
/// Number of different votes.
const VOTES: usize = 10_000;
/// Time in which the votes have to be counted that still wait at the end of a run.
const COUNT_TIMEOUT: Duration = Duration::from_mins(5);
/// Pause between two reads of the standings.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The load, Kafka, and the stand-in for a cloud's storage.
const OTHER_PROGRAMS: [&str; 3] = ["loadtest", "java", "versitygw"];

/// Votes for the sample contest, also as a file for wrk.
pub struct Votes {
    bodies: Vec<String>,
    file: NamedTempFile,
}

/// Results at a constant rate, in milliseconds.
pub struct Cost {
    /// CPU time of services and servers per 1,000 votes.
    pub cpu: CpuTime,
    /// At the slowest address.
    pub answered_p99: f64,
    pub visible_p99: f64,
}

/// Votes per second of clients that send as fast as they are answered.
pub struct Rates {
    pub ballots: u64,
    pub accepted: f64,
    /// From the first request until the last vote is counted.
    pub counted: f64,
    /// Per 1,000 votes.
    pub cpu: CpuTime,
}

/// Addresses that take votes, and one whose JSON has their number at `/totals/counted`.
pub struct Counter {
    pub urls: Vec<String>,
    pub standings: String,
    /// Processes of another system, whose CPU time does not count.
    pub other_processes: BTreeSet<u32>,
}

impl Votes {
    /// Creates the same votes in every run.
    pub fn create() -> Result<Self> {
        let votes = Self {
            bodies: ballots(VOTES),
            file: NamedTempFile::new()?,
        };
        write(votes.file.path(), &votes.bodies)?;
        Ok(votes)
    }
}

impl Counter {
    /// Creates the counter of the only system that runs.
    pub fn new(url: &str, standings: String) -> Self {
        Self {
            urls: vec![url.to_owned()],
            standings,
            other_processes: BTreeSet::new(),
        }
    }

    /// Sends votes at random times and to random addresses, while one client follows the standings.
    pub async fn measure_cost(&self, votes: &Votes, rate: f64, seconds: u32) -> Result<Cost> {
        let shares = self.urls.len();
        let schedules: Vec<_> = (1..=shares as u64)
            .map(|seed| paced::draw_random_schedule(rate / shares as f64, seconds, seed))
            .collect();
        let before = self.wait_for_standings().await?;
        let follower = Follower::start(&self.standings).await?;

        let cpu = CpuTime::now_except(&self.other_processes);
        let loads = self.urls.iter().zip(&schedules);
        let loads = loads.map(|(url, times)| {
            paced::run_schedule(url, &votes.bodies, CONNECTIONS / shares, times.clone())
        });
        let loads = try_join_all(loads).await?;

        let mut due = vec![];
        for (load, schedule) in loads.iter().zip(&schedules) {
            ensure!(
                load.failed == 0,
                "{} of {} votes failed",
                load.failed,
                schedule.len()
            );
            due.extend(schedule.iter().map(|after| load.start + *after));
        }
        due.sort();
        let mut visible = follower.measure_delays(before, &due, COUNT_TIMEOUT).await?;

        Ok(Cost {
            cpu: self.measure_cpu_per_thousand(&cpu, due.len() as f64),
            answered_p99: loads.iter().map(|load| load.p99).fold(0.0, f64::max),
            visible_p99: percentile(&mut visible, 99.0),
        })
    }

    /// Sends votes to the first address as fast as it answers.
    pub async fn measure_rates(
        &self,
        votes: &Votes,
        connections: u32,
        seconds: u32,
    ) -> Result<Rates> {
        let before = self.read_counted().await.unwrap_or_default();
        let cpu = CpuTime::now_except(&self.other_processes);
        let began = Instant::now();
        let run = wrk::Run {
            script: "votes.lua",
            input: ("BALLOTS", votes.file.path()),
            connections,
            seconds,
        };
        let load = wrk::run(&self.urls[0], &run).await?;
        ensure!(
            load.failed == 0,
            "{} of {} votes failed",
            load.failed,
            load.requests
        );

        let wanted = before + load.requests;
        self.wait_until_counted(wanted).await?;
        let counted = load.requests as f64 / began.elapsed().as_secs_f64();
        let cpu = self.measure_cpu_per_thousand(&cpu, load.requests as f64);

        // wrk does not wait for the last request of each connection.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let all = self.read_counted().await?;
        ensure!(
            all <= wanted + u64::from(connections),
            "{all} are counted, but only {wanted} were accepted"
        );
        Ok(Rates {
            ballots: load.requests,
            accepted: load.rate(),
            counted,
            cpu,
        })
    }

    /// Measures a client that sends this many ballots. Fails unless each counts once.
    pub async fn measure_sending(
        &self,
        ballots: u64,
        sending: impl Future<Output = Result<()>>,
    ) -> Result<Rates> {
        let wanted = self.wait_for_standings().await? + ballots;
        let cpu = CpuTime::now_except(&self.other_processes);
        let began = Instant::now();

        sending.await?;
        let accepted = ballots as f64 / began.elapsed().as_secs_f64();

        let all = self.wait_until_counted(wanted).await?;
        ensure!(all == wanted, "{all} are counted instead of {wanted}");
        Ok(Rates {
            ballots,
            accepted,
            counted: ballots as f64 / began.elapsed().as_secs_f64(),
            cpu: self.measure_cpu_per_thousand(&cpu, ballots as f64),
        })
    }

    /// Measures from the first counted ballot, until another program has cast this many.
    pub async fn measure_arrivals(&self, ballots: u64) -> Result<Rates> {
        self.wait_for_standings().await?;
        let first = self.wait_until_counted(1).await?;
        let cpu = CpuTime::now_except(&self.other_processes);
        let began = Instant::now();

        let all = self.wait_until_counted(ballots).await?;
        ensure!(all == ballots, "{all} are counted instead of {ballots}");
        let rate = (ballots - first) as f64 / began.elapsed().as_secs_f64();
        Ok(Rates {
            ballots,
            accepted: rate,
            counted: rate,
            cpu: self.measure_cpu_per_thousand(&cpu, (ballots - first) as f64),
        })
    }

    /// Waits until the contest has standings, and returns the number of its ballots.
    async fn wait_for_standings(&self) -> Result<u64> {
        until("the standings", COUNT_TIMEOUT, || self.read_counted())
            .await
            .map_err(|why| anyhow!(why))
    }

    /// Waits until at least this many ballots count, and returns their number.
    async fn wait_until_counted(&self, wanted: u64) -> Result<u64> {
        let deadline = Instant::now() + COUNT_TIMEOUT;
        loop {
            let problem = match self.read_counted().await {
                Ok(counted) if counted >= wanted => return Ok(counted),
                Ok(counted) => anyhow!("only {counted} of {wanted} are counted"),
                Err(error) => error,
            };
            if Instant::now() >= deadline {
                return Err(problem);
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Returns the CPU time that services and servers have used since `earlier`, per 1,000 votes.
    fn measure_cpu_per_thousand(&self, earlier: &CpuTime, votes: f64) -> CpuTime {
        CpuTime::now_except(&self.other_processes)
            .since(earlier)
            .without(&OTHER_PROGRAMS)
            .per(votes / 1e3)
    }

    async fn read_counted(&self) -> Result<u64> {
        let standings: serde_json::Value = http()
            .get(&self.standings)
            .send()
            .await?
            .error_for_status()?
            .json()
            .await?;
        standings["totals"]["counted"]
            .as_u64()
            .context("standings without totals")
    }
}

impl Cost {
    /// Returns the text for the table.
    pub fn describe(&self) -> String {
        let Self {
            cpu,
            answered_p99,
            visible_p99,
        } = self;
        format!("{cpu}; p99: 202 after {answered_p99:.0} ms, visible after {visible_p99:.0} ms")
    }
}

impl Rates {
    /// Returns the text for the table.
    pub fn describe(&self) -> String {
        format!(
            "{:.0}/s accepted, {:.0}/s counted; per 1,000 votes {}",
            self.accepted, self.counted, self.cpu
        )
    }
}
