//! Measures ballots from the request to the standings on real servers, for each way of sending them. Compares with the
//! baseline, with plain inserts into MongoDB, and with the peer in Go.

pub mod counter;
mod follower;
mod goals;
mod kafka;
pub mod migration;
mod peers;
pub mod rankings;
mod senders;
mod system;

use anyhow::Result;
use clap::ValueEnum;

use self::{
    counter::{Counter, Votes},
    goals::{Figure, Goal},
    kafka::Topic,
    peers::PeerRates,
    senders::BallotFiles,
    system::System,
};
use crate::{
    build::{BASELINE, Build, Compared},
    report::Row,
    up::Up,
};

/// Ballots of a stream or file, per second of `--seconds`.
const BULK_BALLOTS: usize = 200_000;
/// Number of clients that send single votes as fast as they are answered.
const CLIENTS: u32 = 256;
/// Seconds of load before the first measurement, and of a burst.
const BURST_SECONDS: u32 = 3;
/// Votes per second of independent voters.
const USUAL_RATE: f64 = 1_000.0;

/// Part of the scenario. Parts run in this order, on the same servers.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// CPU time at 1,000 single votes per second, also right after a burst.
    Paced,
    /// One stream of NDJSON, and the disk that it fills.
    Ndjson,
    /// One gRPC stream.
    Grpc,
    /// `marea cast` of a file.
    Cast,
    /// A topic of Kafka. Installs Kafka.
    Kafka,
    /// Single votes from 256 connections, and the disk that they fill.
    Single,
    /// Single votes at 100 and 10,000 per second, and from 1 and 64 connections.
    OtherLoads,
    /// A stream of ballots with random ids of their own.
    OwnIds,
    /// A stream of ballots with a limit per voter.
    Limited,
    /// Memory of tally with a million rows.
    Ranking,
    /// A stream and single votes in `marea up`.
    Embedded,
    /// Plain inserts and the peer in Go, compared with the parts `ndjson` and `single`.
    Peers,
}

/// Results of one build, in the order of the parts.
type Round = Vec<(&'static Goal, Figure)>;

/// Work that is the same for both builds.
struct Workload<'a> {
    parts: &'a [Part],
    seconds: u32,
    votes: Votes,
    files: BallotFiles,
    topic: Option<Topic>,
}

/// Measures these parts with both builds, each on new servers.
pub async fn measure(parts: &[Part], seconds: u32, rounds: usize) -> Result<Vec<Row>> {
    let files = BallotFiles::create(BULK_BALLOTS * seconds as usize)?;
    let mut topic = None;
    if parts.contains(&Part::Kafka) {
        topic = Some(Topic::fill(&files).await?);
    }
    let workload = Workload {
        parts,
        seconds,
        votes: Votes::create()?,
        files,
        topic,
    };

    let compared = Compared::measure(rounds, async |build: &Build| {
        Box::pin(workload.measure_build(build)).await
    })
    .await?;

    let mut peers = PeerRates::default();
    if parts.contains(&Part::Peers) {
        peers = Box::pin(PeerRates::measure(&workload.votes, CLIENTS, seconds)).await?;
    }

    let mut rows = vec![];
    for (index, (goal, _)) in compared.ours[0].iter().enumerate() {
        let [ours, baseline] = compared
            .find_medians(|round| round[index].1.value)
            .map(|round| &round[index].1);
        rows.push(goal.compare(ours, BASELINE, baseline));
        rows.extend(peers.compare(goal, ours));
    }
    Ok(rows)
}

impl Workload<'_> {
    async fn measure_build(&self, build: &Build) -> Result<Round> {
        let system = System::start(build).await?;
        system
            .create_sample_counter()
            .measure_rates(&self.votes, CLIENTS, 1)
            .await?;

        let mut round = vec![];
        for part in self.parts {
            for (goal, figure) in Box::pin(self.measure_part(*part, &system)).await? {
                eprintln!("counted: {}, {}: {}", build.name, goal.what, figure.text);
                round.push((goal, figure));
            }
        }
        Ok(round)
    }

    async fn measure_part(&self, part: Part, system: &System<'_>) -> Result<Round> {
        let Self {
            seconds,
            votes,
            files,
            ..
        } = self;
        let samples = system.create_sample_counter();
        let measure_cost = async |rate| samples.measure_cost(votes, rate, *seconds).await;
        let measure_rates = async |clients| samples.measure_rates(votes, clients, *seconds).await;

        Ok(match part {
            Part::Paced => {
                // The first seconds after the start have work of their own.
                measure_cost(USUAL_RATE).await?;
                let usual = measure_cost(USUAL_RATE).await?;
                samples.measure_rates(votes, CLIENTS, BURST_SECONDS).await?;
                let after_burst = measure_cost(USUAL_RATE).await?;
                vec![
                    (&goals::PACED, Figure::of_timed_cost(&usual)),
                    (&goals::AFTER_BURST, Figure::of_timed_cost(&after_burst)),
                ]
            }
            Part::Ndjson => {
                let before = system.measure_disk().await?;
                let rates = senders::send_plain_lines(system, files).await?;
                let bytes = system.measure_disk().await? - before;
                vec![
                    (&goals::NDJSON, Figure::of_rates(&rates)),
                    (&goals::STREAM_DISK, Figure::of_disk(bytes, &rates)),
                ]
            }
            Part::Grpc => {
                let rates = senders::send_messages(system, files).await?;
                vec![(&goals::GRPC, Figure::of_rates(&rates))]
            }
            Part::Cast => {
                let rates = senders::cast_file(system, files).await?;
                vec![(&goals::CAST, Figure::of_rates(&rates))]
            }
            Part::Kafka => {
                let topic = self.topic.as_ref().expect("filled for this part");
                vec![(&goals::KAFKA, topic.measure_bridge(system).await?)]
            }
            Part::Single => {
                let before = system.measure_disk().await?;
                let rates = measure_rates(CLIENTS).await?;
                let bytes = system.measure_disk().await? - before;
                vec![
                    (&goals::SINGLE, Figure::of_rates(&rates)),
                    (&goals::SINGLE_DISK, Figure::of_disk(bytes, &rates)),
                ]
            }
            Part::OtherLoads => vec![
                (&goals::LOW_RATE, Figure::of_cost(&measure_cost(1e2).await?)),
                (
                    &goals::HIGH_RATE,
                    Figure::of_cost(&measure_cost(1e4).await?),
                ),
                (
                    &goals::ONE_CLIENT,
                    Figure::of_rates(&measure_rates(1).await?),
                ),
                (
                    &goals::FEW_CLIENTS,
                    Figure::of_rates(&measure_rates(64).await?),
                ),
            ],
            Part::OwnIds => {
                let rates = senders::send_own_ids(system, files).await?;
                vec![(&goals::OWN_IDS, Figure::of_rates(&rates))]
            }
            Part::Limited => {
                let rates = senders::send_limited_voters(system, files).await?;
                vec![(&goals::LIMITED, Figure::of_rates(&rates))]
            }
            Part::Ranking => vec![(&goals::RANKING, senders::fill_ranking(system).await?)],
            Part::Embedded => self.measure_embedded(system.build).await?,
            Part::Peers => vec![],
        })
    }

    async fn measure_embedded(&self, build: &Build) -> Result<Round> {
        let up = Up::start_of(build, &[]).await?;
        let counter = Counter::new(&up.url, system::name_standings(&up.url, "bands"));

        let lines = std::fs::read(self.files.plain_path())?;
        let sending = senders::post_lines(&up.url, "bands", lines);
        let stream = counter.measure_sending(self.files.count(), sending).await?;
        let single = counter
            .measure_rates(&self.votes, CLIENTS, self.seconds)
            .await?;

        Ok(vec![
            (&goals::EMBEDDED_NDJSON, Figure::of_rates(&stream)),
            (&goals::EMBEDDED_SINGLE, Figure::of_rates(&single)),
        ])
    }
}
