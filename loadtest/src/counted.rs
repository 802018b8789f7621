//! Measures single votes from the request to the standings on real servers, compared with the baseline: the CPU time at
//! ordinary rates, and the rate of clients that wait for each answer. Also compares the rate with the peer in Go.

pub mod counter;
mod follower;

use anyhow::{Context, Result};
use testkit::Mongo;

use self::counter::{Cost, Counter, Rates, Votes};
use crate::{
    build::{BASELINE, Build, Compared},
    contest::{Servers, peer::start_counting_peer},
    report::{NO_GOAL, Row},
    up::start_program,
};

/// Votes per second, each with the highest CPU time as a share of the baseline's, and the goal in words.
const RATES: [(f64, f64, &str); 3] = [
    (100.0, 1.0, "≤ 1"),
    (1_000.0, 0.75, "≤ 0.75; p99: 202 ≤ 25 ms, visible ≤ 300 ms"),
    (10_000.0, f64::INFINITY, NO_GOAL),
];
/// Rate with goals for the times.
const TIMED_RATE: f64 = 1_000.0;
/// Numbers of clients that wait for each answer. The peer runs with the last one.
const CLIENTS: [u32; 3] = [1, 64, 256];
/// Seconds of load before the first measurement.
const WARM_UP_SECONDS: u32 = 3;

/// Results of one build on its own servers, in the order of [`RATES`] and [`CLIENTS`].
struct Round {
    costs: Vec<Cost>,
    rates: Vec<Rates>,
}

/// Measures both builds and the peer, each on new servers.
pub async fn measure(seconds: u32, rounds: usize) -> Result<Vec<Row>> {
    let votes = Votes::create()?;
    let mut peer_rates = vec![];
    let measure_round = async |build: &Build| {
        let round = measure_build(build, &votes, seconds).await?;
        if build.name == BASELINE {
            peer_rates.extend(measure_peer(&votes, seconds).await?);
        }
        Ok(round)
    };
    let compared = Compared::measure(rounds, measure_round).await?;
    let costs = (0..RATES.len()).map(|index| describe_cost(&compared, index));
    let rates = (0..CLIENTS.len()).map(|index| describe_rate(&compared, index));
    Ok(costs
        .chain(rates)
        .chain(describe_peer(&compared, &peer_rates))
        .collect())
}

async fn measure_build(build: &Build, votes: &Votes, seconds: u32) -> Result<Round> {
    let (servers, mongo) = tokio::join!(Servers::start(1), Mongo::start());
    let servers = servers?;
    let mongo = mongo.context("no MongoDB")?;
    let ingest = servers.start_ingest_of(build).await?;
    let variables = [
        servers.variables(),
        vec![("MAREA_MONGO", mongo.url("marea"))],
    ]
    .concat();
    let tally = start_program(build, "tally", &variables, servers.folder.path()).await?;
    let counter = Counter::new(
        &ingest.url,
        format!("{}/contests/bands/standings", tally.url),
    );
    counter
        .measure_rates(votes, CLIENTS[1], WARM_UP_SECONDS)
        .await?;
    let mut round = Round {
        costs: vec![],
        rates: vec![],
    };
    for (rate, ..) in RATES {
        let cost = counter.measure_cost(votes, rate, seconds).await?;
        eprintln!("counted: {}, {rate}/s: {}", build.name, cost.describe());
        round.costs.push(cost);
    }
    for clients in CLIENTS {
        let rates = counter.measure_rates(votes, clients, seconds).await?;
        eprintln!(
            "counted: {}, {clients} clients: {}",
            build.name,
            rates.describe()
        );
        round.rates.push(rates);
    }
    Ok(round)
}

/// Returns `None` if the peer cannot be built.
async fn measure_peer(votes: &Votes, seconds: u32) -> Result<Option<Rates>> {
    let (servers, mongo) = tokio::join!(Servers::start(1), Mongo::start());
    let servers = servers?;
    let mongo = mongo.context("no MongoDB")?;
    let amqp = servers.rabbit.url(0);
    let redis = servers.redis.urls().remove(0);
    let Some(peer) =
        start_counting_peer(&amqp, &mongo.url("peer"), &redis, servers.folder.path()).await?
    else {
        return Ok(None);
    };
    let counter = Counter::new(&peer.url, format!("{}/standings", peer.url));
    let clients = CLIENTS[CLIENTS.len() - 1];
    counter.measure_rates(votes, clients, 1).await?;
    let rates = counter.measure_rates(votes, clients, seconds).await?;
    eprintln!("counted: Go, {clients} clients: {}", rates.describe());
    Ok(Some(rates))
}

fn describe_cost(compared: &Compared<Round>, index: usize) -> Row {
    let (rate, max_ratio, goal) = RATES[index];
    let [ours, baseline] = compared
        .find_medians(|round| round.costs[index].cpu.total())
        .map(|at| &at.costs[index]);
    let ratio = ours.cpu.total() / baseline.cpu.total();
    let is_in_time = rate.total_cmp(&TIMED_RATE).is_ne()
        || (ours.answered_p99 <= 25.0 && ours.visible_p99 <= 300.0);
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
    let [ours, baseline] = compared
        .find_medians(|round| round.rates[index].accepted)
        .map(|round| &round.rates[index]);
    Row {
        what: format!(
            "single votes of {} client(s) that wait for each answer, real servers",
            CLIENTS[index]
        ),
        ours: ours.describe(),
        bare: format!("{BASELINE}: {}", baseline.describe()),
        ratio: format!("{:.2}", ours.accepted / baseline.accepted),
        goal: "≥ 0.95",
        met: ours.accepted >= 0.95 * baseline.accepted,
    }
}

fn describe_peer(compared: &Compared<Round>, peer_rounds: &[Rates]) -> Option<Row> {
    let last = CLIENTS.len() - 1;
    let ours = &compared.find_medians(|round| round.rates[last].counted)[0].rates[last];
    let peer = peer_rounds
        .iter()
        .max_by(|one, other| one.counted.total_cmp(&other.counted))?;
    Some(Row {
        what: format!(
            "single votes counted, {} clients, real servers",
            CLIENTS[last]
        ),
        ours: ours.describe(),
        bare: format!(
            "Go with a message, an insert and an increment per vote, best round: {}",
            peer.describe()
        ),
        ratio: format!("{:.1}", ours.counted / peer.counted),
        goal: "≥ 5",
        met: ours.counted >= 5.0 * peer.counted,
    })
}
