//! Measures the cost of independent votes with one and with four replicas of ingest and tally, and the rate of one.
//!
//! On a shared machine, the CPU time of the same work can double within minutes. So both builds keep running, each on
//! its own servers, and get the load in turn.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use anyhow::{Context, Result};
use mongodb::bson::doc;

use super::{
    cloud_storage::StorageRequest,
    deployment::{Deployment, VOTE_SERVICES},
};
use crate::{
    build::{BASELINE, Build, Compared},
    counted::counter::{Cost, Counter, Rates, Votes},
    cpu::list_descendants,
    report::Row,
};

const VOTES_PER_SECOND: f64 = 1_000.0;
const WAITING_CLIENTS: u32 = 256;
const WARM_UP_SECONDS: u32 = 5;
const MAX_RATIO: f64 = 0.75;

/// Servers and services of one build.
struct System<'a> {
    name: &'static str,
    deployment: Deployment<'a>,
    processes: BTreeSet<u32>,
}

/// Per 1,000 votes.
struct VoteCost {
    cost: Cost,
    mongo_commands: f64,
}

/// Measures both builds.
pub async fn measure(seconds: u32, rounds: usize) -> Result<Vec<Row>> {
    let votes = Votes::create()?;
    let measure_cost = async |system: &System<'_>| system.measure_cost(&votes, seconds).await;

    let one = compare(1, &votes, rounds, measure_cost).await?;
    let four = compare(4, &votes, rounds, measure_cost).await?;
    let rates = compare(1, &votes, rounds, async |system: &System<'_>| {
        system.measure_rates(&votes, seconds).await
    })
    .await?;

    Ok(vec![
        describe_cpu(&one, 1),
        describe_cpu(&four, 4),
        describe_commands(&one, &four),
        describe_rates(&rates),
    ])
}

/// Measures both builds in turn, with this many replicas. Starts new servers, which have no earlier batches to sweep.
async fn compare<T>(
    replicas: usize,
    votes: &Votes,
    rounds: usize,
    measure: impl AsyncFn(&System<'_>) -> Result<T>,
) -> Result<Compared<T>> {
    let builds = [Build::baseline().await?, Build::current()?];
    let mut systems = BTreeMap::new();
    for build in &builds {
        let system = System::start(build, replicas).await?;
        system
            .create_counter()
            .measure_cost(votes, VOTES_PER_SECOND, WARM_UP_SECONDS)
            .await?;
        systems.insert(build.name, system);
    }

    Compared::measure(rounds, async |build| {
        Box::pin(measure(&systems[build.name])).await
    })
    .await
}

fn describe_cpu(costs: &Compared<VoteCost>, replicas: usize) -> Row {
    let [ours, baseline] = costs
        .find_medians(|round| round.cost.cpu.total())
        .map(|round| &round.cost);
    let ratio = ours.cpu.total() / baseline.cpu.total();
    Row {
        what: format!(
            "CPU time per 1,000 votes at {VOTES_PER_SECOND}/s, {replicas} × ingest and tally"
        ),
        ours: ours.describe(),
        bare: format!("{BASELINE}: {}", baseline.describe()),
        ratio: format!("{ratio:.2}"),
        goal: "≤ 0.75",
        met: ratio <= MAX_RATIO,
    }
}

fn describe_commands(one: &Compared<VoteCost>, four: &Compared<VoteCost>) -> Row {
    let commands = |round: &VoteCost| round.mongo_commands;
    let [ours_alone, baseline_alone] = one.find_medians(commands).map(commands);
    let [ours, baseline] = four.find_medians(commands).map(commands);
    Row {
        what: "commands to MongoDB per 1,000 of these votes, 4 × ingest and tally".to_owned(),
        ours: format!("{ours:.0}; with one replica {ours_alone:.0}"),
        bare: format!("{BASELINE}: {baseline:.0}; with one replica {baseline_alone:.0}"),
        ratio: format!("{:.2}", ours / baseline),
        goal: "≤ 0.75",
        met: ours <= MAX_RATIO * baseline,
    }
}

fn describe_rates(rates: &Compared<Rates>) -> Row {
    let [ours, baseline] = rates.find_medians(|round| round.counted);
    Row {
        what: format!(
            "single votes of {WAITING_CLIENTS} clients that wait for each answer, 1 × ingest and tally"
        ),
        ours: ours.describe(),
        bare: format!("{BASELINE}: {}", baseline.describe()),
        ratio: format!("{:.2}", ours.counted / baseline.counted),
        goal: "≥ 1",
        met: ours.counted >= baseline.counted,
    }
}

impl<'a> System<'a> {
    async fn start(build: &'a Build, replicas: usize) -> Result<Self> {
        let earlier = list_descendants();
        let deployment = Box::pin(Deployment::start(build, &VOTE_SERVICES, replicas)).await?;
        Ok(Self {
            name: build.name,
            deployment,
            processes: &list_descendants() - &earlier,
        })
    }

    fn create_counter(&self) -> Counter {
        Counter {
            urls: self.deployment.list_urls("ingest"),
            standings: format!(
                "{}/contests/bands/standings",
                self.deployment.list_urls("tally")[0]
            ),
            other_processes: &list_descendants() - &self.processes,
        }
    }

    async fn measure_rates(&self, votes: &Votes, seconds: u32) -> Result<Rates> {
        let rates = self
            .create_counter()
            .measure_rates(votes, WAITING_CLIENTS, seconds)
            .await?;
        eprintln!(
            "replicas: {}, {WAITING_CLIENTS} clients: {}",
            self.name,
            rates.describe()
        );
        Ok(rates)
    }

    async fn measure_cost(&self, votes: &Votes, seconds: u32) -> Result<VoteCost> {
        let Deployment { mongo, storage, .. } = &self.deployment;
        let mongo =
            mongodb::Client::with_uri_str(mongo.as_ref().context("no MongoDB")?.url("admin"))
                .await?;
        let counter = self.create_counter();

        let commands_before = count_commands(&mongo).await?;
        let began = Instant::now();
        let cost = counter
            .measure_cost(votes, VOTES_PER_SECOND, seconds)
            .await?;
        let thousands = VOTES_PER_SECOND * f64::from(seconds) / 1e3;
        let mongo_commands = (count_commands(&mongo).await? - commands_before) / thousands;

        let dollars: f64 = storage
            .list_requests_since(began)
            .iter()
            .map(StorageRequest::dollars)
            .sum();
        eprintln!(
            "replicas: {}, {} ×: {}; {mongo_commands:.0} commands; storage ${:.3} an hour",
            self.name,
            counter.urls.len(),
            cost.describe(),
            dollars / began.elapsed().as_secs_f64() * 3_600.0,
        );
        Ok(VoteCost {
            cost,
            mongo_commands,
        })
    }
}

async fn count_commands(mongo: &mongodb::Client) -> Result<f64> {
    let status = mongo
        .database("admin")
        .run_command(doc! { "serverStatus": 1 })
        .await?;
    Ok(status.get_document("network")?.get_i64("numRequests")? as f64)
}
