//! Measures `POST /votes` with one vote per request, answered after the confirm, compared with the peers in
//! `loadtest/peers` and a minimal hyper server.

use std::path::Path;

use anyhow::{Context, Result};
use testkit::{Process, RabbitMq};

use crate::{
    contest::{
        Cores, Servers, ballots, memory,
        paced::{self, Pace, PacedResult},
        peer::{MinimalServer, Peer, start_peers},
        write,
    },
    report::{NO_GOAL, Row, percentile},
    wrk::{self, Load},
};

/// Numbers of connections to measure.
const CONNECTIONS: [u32; 3] = [64, 256, 1_024];
/// Smallest number of connections with a goal.
const MIN_GOAL_CONNECTIONS: u32 = 256;
/// Number of different votes.
const VOTES: usize = 10_000;
/// Seconds of load before the first measurement.
const WARM_UP_SECONDS: u32 = 2;
/// Number of connections at a constant rate.
const OPEN_LOOP_CONNECTIONS: usize = 256;
/// Number of rounds at a constant rate.
const OPEN_LOOP_ROUNDS: usize = 5;

/// Server under load.
struct Server {
    /// Name in the results.
    name: &'static str,
    url: String,
    pid: u32,
}

/// Results of a run.
struct LoadResult {
    server: &'static str,
    load: Load,
    cores: String,
}

/// Measures everything, with this many broker nodes. The servers take turns.
pub async fn measure(nodes: usize, seconds: u32) -> Result<Vec<Row>> {
    let servers = Servers::start(nodes).await?;
    let ingest = servers.start_ingest().await?;
    let ours = Server::of("ingest", &ingest.process, ingest.url.clone())?;

    let started = start_peers(&servers.rabbit.url(0), servers.folder.path()).await?;
    let peers = started
        .iter()
        .map(|peer| Server::of(peer.name, &peer.process, peer.url.clone()));
    let peers = peers.collect::<Result<Vec<_>>>()?;

    let hello = MinimalServer::start().await?;
    let bare = Server {
        name: "hyper alone",
        url: hello.url.clone(),
        pid: std::process::id(),
    };

    let list = servers.folder.path().join("votes.ndjson");
    let votes = ballots(VOTES);
    write(&list, &votes)?;
    run_each(&peers, &list, MIN_GOAL_CONNECTIONS, WARM_UP_SECONDS).await?;
    ours.run(&list, MIN_GOAL_CONNECTIONS, WARM_UP_SECONDS)
        .await?;

    let mut rows = vec![];
    let mut peers_maximum = 0.0_f64;
    for connections in CONNECTIONS {
        empty_queues(&started, &servers.rabbit).await?;
        let theirs = run_each(&peers, &list, connections, seconds).await?;
        peers_maximum = theirs
            .iter()
            .map(|peer| peer.load.rate())
            .fold(peers_maximum, f64::max);
        let own = ours.run(&list, connections, seconds).await?;
        let bare = bare.run(&list, connections, seconds).await?;
        rows.push(result_row(nodes, connections, &own, &theirs, &bare));
    }

    if !peers.is_empty() {
        empty_queues(&started, &servers.rabbit).await?;
        rows.push(measure_open_loop(&ours, &peers, &votes, peers_maximum / 2.0, seconds).await?);
    }

    rows.push(memory(
        format!("ingest under that load, {nodes} broker node(s)"),
        ours.pid,
    )?);
    Ok(rows)
}

async fn empty_queues(peers: &[Peer], rabbit: &RabbitMq) -> Result<()> {
    for peer in peers {
        peer.empty_queue(rabbit).await?;
    }
    Ok(())
}

/// Measures servers one after the other.
async fn run_each(
    servers: &[Server],
    list: &Path,
    connections: u32,
    seconds: u32,
) -> Result<Vec<LoadResult>> {
    let mut results = vec![];
    for server in servers {
        results.push(server.run(list, connections, seconds).await?);
    }
    Ok(results)
}

impl Server {
    fn of(name: &'static str, process: &Process, url: String) -> Result<Self> {
        Ok(Self {
            name,
            url,
            pid: process.pid().context("it ended")?,
        })
    }

    async fn run(&self, list: &Path, connections: u32, seconds: u32) -> Result<LoadResult> {
        let before = Cores::now(self.pid);
        let run = wrk::Run {
            script: "votes.lua",
            input: ("BALLOTS", list),
            connections,
            seconds,
        };
        let load = wrk::run(&self.url, &run).await?;
        let cores = Cores::now(self.pid)
            .per_thousand(before, load.requests - load.failed.min(load.requests));
        Ok(LoadResult {
            server: self.name,
            load,
            cores,
        })
    }
}

impl LoadResult {
    fn text(&self) -> String {
        let Load {
            p50, p99, failed, ..
        } = self.load;
        let failed = if failed > 0 {
            format!(", {failed} failed")
        } else {
            String::new()
        };
        let p50 = p50 as f64 / 1e3;
        let p99 = p99 as f64 / 1e3;
        format!(
            "{:.0}/s, p50 {p50:.1} ms, p99 {p99:.1} ms, {}{failed}",
            self.load.rate(),
            self.cores
        )
    }
}

fn result_row(
    nodes: usize,
    connections: u32,
    ours: &LoadResult,
    peers: &[LoadResult],
    bare: &LoadResult,
) -> Row {
    let ratios = |other: &LoadResult| {
        (
            ours.load.rate() / other.load.rate(),
            ours.load.p99 as f64 / other.load.p99 as f64,
        )
    };

    let others = || peers.iter().chain([bare]);
    let results: Vec<_> = others()
        .map(|other| format!("{}: {}", other.server, other.text()))
        .collect();
    let ratio_texts = others().map(|other| {
        let (rate, p99) = ratios(other);
        format!("{} {rate:.2}, p99 {p99:.2}", other.server)
    });

    Row {
        what: format!("POST /votes of one vote, {nodes} broker node(s), {connections} connections"),
        ours: ours.text(),
        bare: results.join("; "),
        ratio: ratio_texts.collect::<Vec<_>>().join("; "),
        goal: if connections >= MIN_GOAL_CONNECTIONS {
            "≥ 0.75 of hyper alone"
        } else {
            NO_GOAL
        },
        met: ratios(bare).0 >= 0.75,
    }
}

/// Measures half of the peers' maximum rate in an open loop. The servers take turns, because the broker's disk
/// sometimes pauses, which should not affect only one of them.
async fn measure_open_loop(
    ours: &Server,
    peers: &[Server],
    votes: &[String],
    rate: f64,
    seconds: u32,
) -> Result<Row> {
    let pace = Pace {
        rate,
        connections: OPEN_LOOP_CONNECTIONS,
        seconds: seconds.max(3),
    };

    let mut own = vec![];
    let mut theirs = vec![vec![]; peers.len()];
    for _ in 0..OPEN_LOOP_ROUNDS {
        for (peer, rounds) in peers.iter().zip(&mut theirs) {
            rounds.push(paced::run(&peer.url, votes, pace).await?);
        }
        own.push(paced::run(&ours.url, votes, pace).await?);
    }

    let p99 = median(&own, |round| round.p99);
    let failed: usize = own.iter().map(|round| round.failed).sum();
    let compared = || peers.iter().zip(&theirs);
    let results =
        compared().map(|(peer, rounds)| format!("{}: {}", peer.name, describe_rounds(rounds)));
    let ratios = compared()
        .map(|(peer, rounds)| format!("{} p99 {:.2}", peer.name, p99 / median(rounds, |r| r.p99)));

    Ok(Row {
        what: format!(
            "POST /votes, open loop at {rate:.0}/s, half of the peers' maximum, median of {OPEN_LOOP_ROUNDS} rounds"
        ),
        ours: describe_rounds(&own),
        bare: results.collect::<Vec<_>>().join("; "),
        ratio: ratios.collect::<Vec<_>>().join("; "),
        goal: "p99 ≤ 25 ms",
        met: p99 <= 25.0 && failed == 0,
    })
}

fn describe_rounds(rounds: &[PacedResult]) -> String {
    let worst = rounds.iter().map(|round| round.p99).fold(0.0, f64::max);
    let failed: usize = rounds.iter().map(|round| round.failed).sum();
    let rate = median(rounds, |round| round.rate);
    let p50 = median(rounds, |round| round.p50);
    let p99 = median(rounds, |round| round.p99);
    format!(
        "{rate:.0}/s, p50 {p50:.1} ms, p99 {p99:.1} ms (worst round {worst:.1} ms), {failed} failed"
    )
}

fn median(rounds: &[PacedResult], of: impl Fn(&PacedResult) -> f64) -> f64 {
    percentile(&mut rounds.iter().map(of).collect::<Vec<_>>(), 50.0)
}
