//! Measures single votes from the request to the standings on real servers, compared with the baseline: the CPU time at
//! ordinary rates, and the rate of clients that wait for each answer. Also compares the rate with the peer in Go.

mod follower;

use std::{
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use testkit::{Mongo, http, until};

use self::follower::Follower;
use crate::{
    build::{BASELINE, Build, Compared},
    contest::{Servers, ballots, paced, peer::start_counting_peer, write},
    cpu::CpuTime,
    report::{NO_GOAL, Row, percentile},
    up::start_program,
    wrk,
};

/// Votes per second, each with the highest CPU time as a share of the baseline's, and the goal in words.
const RATES: [(f64, f64, &str); 3] = [
    (100.0, 0.6, "≤ 0.6"),
    (1_000.0, 0.25, "≤ 0.25; p99: 202 ≤ 25 ms, visible ≤ 300 ms"),
    (10_000.0, f64::INFINITY, NO_GOAL),
];
/// Rate with goals for the times.
const TIMED_RATE: f64 = 1_000.0;
/// Numbers of clients that wait for each answer. The peer runs with the last one.
const CLIENTS: [u32; 3] = [1, 64, 256];
/// Number of connections at a constant rate.
const CONNECTIONS: usize = 512;
/// Number of different votes.
const VOTES: usize = 10_000;
/// Seconds of load before the first measurement.
const WARM_UP_SECONDS: u32 = 3;
/// Time in which the votes have to be counted that still wait at the end of a run.
const COUNT_TIMEOUT: Duration = Duration::from_mins(5);

/// Results of one build on its own servers, in the order of [`RATES`] and [`CLIENTS`].
struct Round {
    costs: Vec<Cost>,
    rates: Vec<Rates>,
}

/// Results at a constant rate, in milliseconds.
struct Cost {
    /// CPU time of services and servers per 1,000 votes.
    cpu: CpuTime,
    answered_p99: f64,
    visible_p99: f64,
}

/// Votes per second of clients that wait for each answer.
#[derive(Clone, Copy)]
struct Rates {
    accepted: f64,
    /// From the first request until the last vote is counted.
    counted: f64,
}

/// Address that takes votes, and one whose JSON has their number at `/totals/counted`.
struct Counter {
    url: String,
    standings: String,
}

/// Measures both builds and the peer, each on new servers.
pub async fn measure(seconds: u32, rounds: usize) -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let list = folder.path().join("votes");
    let votes = ballots(VOTES);
    write(&list, &votes)?;
    let mut peer_rates = vec![];
    let measure_round = async |build: &Build| {
        let round = measure_build(build, &votes, &list, seconds).await?;
        if build.name == BASELINE {
            peer_rates.extend(measure_peer(&list, seconds).await?);
        }
        Ok(round)
    };
    let compared = Compared::measure(rounds, measure_round).await?;
    let costs = (0..RATES.len()).map(|index| describe_cost(&compared, index));
    let rates = (0..CLIENTS.len()).map(|index| describe_rate(&compared, index));
    Ok(costs.chain(rates).chain(describe_peer(&compared, &peer_rates)).collect())
}

async fn measure_build(build: &Build, votes: &[String], list: &Path, seconds: u32) -> Result<Round> {
    let (servers, mongo) = tokio::join!(Servers::start(1), Mongo::start());
    let servers = servers?;
    let mongo = mongo.context("no MongoDB")?;
    let ingest = servers.start_ingest_of(build).await?;
    let variables = [servers.variables(), vec![("MAREA_MONGO", mongo.url("marea"))]].concat();
    let tally = start_program(build, "tally", &variables, servers.folder.path()).await?;
    let counter = Counter { url: ingest.url.clone(), standings: format!("{}/contests/bands/standings", tally.url) };
    counter.measure_rates(list, CLIENTS[1], WARM_UP_SECONDS).await?;
    let mut round = Round { costs: vec![], rates: vec![] };
    for (rate, ..) in RATES {
        let cost = counter.measure_cost(votes, rate, seconds).await?;
        eprintln!("counted: {}, {rate}/s: {}", build.name, cost.describe());
        round.costs.push(cost);
    }
    for clients in CLIENTS {
        let rates = counter.measure_rates(list, clients, seconds).await?;
        eprintln!("counted: {}, {clients} clients: {}", build.name, rates.describe());
        round.rates.push(rates);
    }
    Ok(round)
}

/// Returns `None` if the peer cannot be built.
async fn measure_peer(list: &Path, seconds: u32) -> Result<Option<Rates>> {
    let (servers, mongo) = tokio::join!(Servers::start(1), Mongo::start());
    let servers = servers?;
    let mongo = mongo.context("no MongoDB")?;
    let amqp = servers.rabbit.url(0);
    let redis = servers.redis.urls().remove(0);
    let Some(peer) = start_counting_peer(&amqp, &mongo.url("peer"), &redis, servers.folder.path()).await? else {
        return Ok(None);
    };
    let counter = Counter { url: peer.url.clone(), standings: format!("{}/standings", peer.url) };
    let clients = CLIENTS[CLIENTS.len() - 1];
    counter.measure_rates(list, clients, 1).await?;
    let rates = counter.measure_rates(list, clients, seconds).await?;
    eprintln!("counted: Go, {clients} clients: {}", rates.describe());
    Ok(Some(rates))
}

impl Counter {
    /// Sends votes at random times, while one client follows the standings.
    async fn measure_cost(&self, votes: &[String], rate: f64, seconds: u32) -> Result<Cost> {
        let schedule = paced::draw_random_schedule(rate, seconds);
        let before = self.read_counted().await?;
        let follower = Follower::start(&self.standings).await?;
        let cpu = CpuTime::now();
        let load = paced::run_schedule(&self.url, votes, CONNECTIONS, schedule.clone()).await?;
        ensure!(load.failed == 0, "{} of {} votes failed", load.failed, schedule.len());
        let due: Vec<_> = schedule.iter().map(|after| load.start + *after).collect();
        let mut visible = follower.measure_delays(before, &due, COUNT_TIMEOUT).await?;
        let cpu = CpuTime::now().since(&cpu).without(&["loadtest"]).per(schedule.len() as f64 / 1e3);
        Ok(Cost { cpu, answered_p99: load.p99, visible_p99: percentile(&mut visible, 99.0) })
    }

    async fn measure_rates(&self, list: &Path, connections: u32, seconds: u32) -> Result<Rates> {
        let before = self.read_counted().await.unwrap_or_default();
        let began = Instant::now();
        let run = wrk::Run { script: "votes.lua", input: ("BALLOTS", list), connections, seconds };
        let load = wrk::run(&self.url, &run).await?;
        ensure!(load.failed == 0, "{} of {} votes failed", load.failed, load.requests);
        let wanted = before + load.requests;
        let is_counted = || async {
            let counted = self.read_counted().await?;
            ensure!(counted >= wanted, "{counted} of {wanted} are counted");
            Ok(())
        };
        until("the standings", COUNT_TIMEOUT, is_counted).await.map_err(|why| anyhow!(why))?;
        let counted = load.requests as f64 / began.elapsed().as_secs_f64();
        // wrk does not wait for the last request of each connection.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let all = self.read_counted().await?;
        ensure!(all <= wanted + u64::from(connections), "{all} are counted, but only {wanted} were accepted");
        Ok(Rates { accepted: load.rate(), counted })
    }

    async fn read_counted(&self) -> Result<u64> {
        let standings: serde_json::Value = http().get(&self.standings).send().await?.error_for_status()?.json().await?;
        standings["totals"]["counted"].as_u64().context("standings without totals")
    }
}

impl Cost {
    fn describe(&self) -> String {
        let Self { cpu, answered_p99, visible_p99 } = self;
        format!("{cpu}; p99: 202 after {answered_p99:.0} ms, visible after {visible_p99:.0} ms")
    }
}

impl Rates {
    fn describe(self) -> String {
        format!("{:.0}/s accepted, {:.0}/s counted", self.accepted, self.counted)
    }
}

fn describe_cost(compared: &Compared<Round>, index: usize) -> Row {
    let (rate, max_ratio, goal) = RATES[index];
    let [ours, baseline] = compared.find_medians(|round| round.costs[index].cpu.total()).map(|at| &at.costs[index]);
    let ratio = ours.cpu.total() / baseline.cpu.total();
    let is_in_time = rate.total_cmp(&TIMED_RATE).is_ne() || (ours.answered_p99 <= 25.0 && ours.visible_p99 <= 300.0);
    Row {
        what: format!("CPU time per 1,000 single votes at {rate}/s, services and real servers"),
        ours: ours.describe(),
        bare: format!("{BASELINE}: {}", baseline.describe()),
        ratio: format!("{ratio:.2}"),
        goal,
        met: ratio <= max_ratio && is_in_time,
    }
}

fn describe_rate(compared: &Compared<Round>, index: usize) -> Row {
    let [ours, baseline] = compared.find_medians(|round| round.rates[index].accepted).map(|round| round.rates[index]);
    Row {
        what: format!("single votes of {} client(s) that wait for each answer, real servers", CLIENTS[index]),
        ours: ours.describe(),
        bare: format!("{BASELINE}: {}", baseline.describe()),
        ratio: format!("{:.2}", ours.accepted / baseline.accepted),
        goal: "≥ 0.95",
        met: ours.accepted >= 0.95 * baseline.accepted,
    }
}

fn describe_peer(compared: &Compared<Round>, peer_rounds: &[Rates]) -> Option<Row> {
    let last = CLIENTS.len() - 1;
    let ours = compared.find_medians(|round| round.rates[last].counted)[0].rates[last];
    let peer = peer_rounds.iter().max_by(|one, other| one.counted.total_cmp(&other.counted))?;
    Some(Row {
        what: format!("single votes counted, {} clients, real servers", CLIENTS[last]),
        ours: ours.describe(),
        bare: format!("Go with a message, an insert and an increment per vote, best round: {}", peer.describe()),
        ratio: format!("{:.1}", ours.counted / peer.counted),
        goal: "≥ 5",
        met: ours.counted >= 5.0 * peer.counted,
    })
}
