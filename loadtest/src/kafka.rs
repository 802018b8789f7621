//! Counts a million ballots: from a Kafka topic through the bridge, and as one stream of NDJSON.

use std::{
    fs::File,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use client::Client;
use testkit::{Kafka, Mongo, http, workspace};

use crate::{
    build::Build,
    contest::{Servers, ballots, read_peak_memory, write},
    cpu,
    report::{NO_GOAL, Row, percentile},
    up::{RunningService, Up},
};

const BALLOTS: usize = 1_000_000;
const PARTITIONS: usize = 4;
const PLAIN_FILE: &str = "plain.ndjson";
const ID_FILE: &str = "ids.ndjson";
const MIN_RATIO: f64 = 0.8;
const MAX_MEGABYTES: f64 = 150.0;
/// Pause between two reads of the standings.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Time limit for counting all ballots once.
const TIMEOUT: Duration = Duration::from_mins(5);

/// One run of the bridge.
struct BridgeRun {
    rate: f64,
    megabytes: f64,
    /// CPU seconds of the bridge and of Kafka.
    seconds: [f64; 2],
}

/// Stores with which `marea up` counts.
#[derive(Debug, Clone, Copy)]
enum Stores {
    Embedded,
    Servers,
}

/// `marea up` with empty stores.
struct Counter {
    up: Up,
    _servers: Option<(Servers, Mongo)>,
}

impl Stores {
    fn describe(self) -> &'static str {
        match self {
            Self::Embedded => "embedded stores",
            Self::Servers => "RabbitMQ, Redis and MongoDB",
        }
    }

    async fn start_counter(self) -> Result<Counter> {
        if matches!(self, Self::Embedded) {
            return Ok(Counter {
                up: Up::start(&[]).await?,
                _servers: None,
            });
        }

        let servers = Servers::start(1).await?;
        let mongo = Mongo::start().await.context("no MongoDB")?;
        let (amqp, redis) = (servers.rabbit.url(0), servers.redis.url());
        let up = Up::start(&[
            "--amqp",
            &amqp,
            "--redis",
            &redis,
            "--mongo",
            &mongo.url("marea"),
        ])
        .await?;
        Ok(Counter {
            up,
            _servers: Some((servers, mongo)),
        })
    }
}

/// Measures with both kinds of stores.
pub async fn measure(rounds: usize) -> Result<Vec<Row>> {
    prepare_programs()?;
    let kafka = Kafka::start().await.context("no Kafka")?;
    let folder = tempfile::tempdir()?;

    let ballots = ballots(BALLOTS);
    write(&folder.path().join(PLAIN_FILE), &ballots)?;
    write(&folder.path().join(ID_FILE), &add_ids(&ballots))?;
    fill_topic(&kafka, &folder.path().join(PLAIN_FILE))?;

    let mut rows = compare_ways(&kafka, Stores::Embedded, folder.path(), rounds).await?;
    rows.extend(compare_ways(&kafka, Stores::Servers, folder.path(), rounds).await?);
    Ok(rows)
}

/// Takes turns between the bridge and the two streams, and reports the medians.
async fn compare_ways(
    kafka: &Kafka,
    stores: Stores,
    folder: &Path,
    rounds: usize,
) -> Result<Vec<Row>> {
    let (mut runs, mut plain_rates, mut id_rates) = (vec![], vec![], vec![]);
    for round in 0..rounds {
        runs.push(count_topic(kafka, stores, &format!("{stores:?}-{round}"), folder).await?);
        id_rates.push(count_stream(stores, &folder.join(ID_FILE)).await?);
        plain_rates.push(count_stream(stores, &folder.join(PLAIN_FILE)).await?);
    }

    let median = |read: fn(&BridgeRun) -> f64| {
        percentile(&mut runs.iter().map(read).collect::<Vec<_>>(), 50.0)
    };
    let (rate, bridge, broker) = (
        median(|run| run.rate),
        median(|run| run.seconds[0]),
        median(|run| run.seconds[1]),
    );
    let compare = |peer: &str, rates: &mut [f64]| {
        let peer_rate = percentile(rates, 50.0);
        Row {
            what: format!(
                "{BALLOTS} records in Kafka → counted, {}",
                stores.describe()
            ),
            ours: format!("{rate:.0} ballots/s; CPU: bridge {bridge:.1} s, Kafka {broker:.1} s"),
            bare: format!("{peer}: {peer_rate:.0}/s"),
            ratio: format!("{:.2}", rate / peer_rate),
            goal: "≥ 0.8",
            met: rate >= MIN_RATIO * peer_rate,
        }
    };

    let megabytes = runs.iter().map(|run| run.megabytes).fold(0.0, f64::max);
    let memory = Row {
        what: "memory of kafka-bridge, at most".into(),
        ours: format!("{megabytes:.0} MB"),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≤ 150 MB",
        met: megabytes <= MAX_MEGABYTES,
    };
    Ok(vec![
        compare("NDJSON with ids", &mut id_rates),
        compare("NDJSON without ids", &mut plain_rates),
        memory,
    ])
}

/// Installs Kafka and builds the bridge, which no other scenario needs.
fn prepare_programs() -> Result<()> {
    run(Command::new(workspace().join("libs/testing/testkit/servers/further.sh")).arg("kafka"))?;
    run(Command::new("make")
        .args(["--no-print-directory", "kafka-bridge", "ARGS=--release"])
        .current_dir(workspace()))
}

fn run(command: &mut Command) -> Result<()> {
    let status = command.stdout(Stdio::null()).status()?;
    ensure!(status.success(), "{command:?} has failed");
    Ok(())
}

/// Gives each ballot an id like that of a record. Only such ballots can be sent again without counting twice.
fn add_ids(ballots: &[String]) -> Vec<String> {
    let numbered = ballots.iter().enumerate().map(|(number, ballot)| {
        let (partition, offset) = (
            number * PARTITIONS / BALLOTS,
            number % (BALLOTS / PARTITIONS),
        );
        format!(
            r#"{{"id":"{partition}.{offset}.{number:011x}",{}"#,
            &ballot[1..]
        )
    });
    numbered.collect()
}

fn fill_topic(kafka: &Kafka, ballots: &Path) -> Result<()> {
    let partitions = PARTITIONS.to_string();
    run(kafka.tool("TopicCommand").args([
        "--create",
        "--topic",
        "votes",
        "--partitions",
        &partitions,
    ]))?;

    let mut producer = kafka.tool("ConsoleProducer");
    run(producer
        .args(["--topic", "votes", "--compression-codec", "lz4"])
        .stdin(File::open(ballots)?))
}

async fn count_topic(kafka: &Kafka, stores: Stores, group: &str, logs: &Path) -> Result<BridgeRun> {
    let Counter { up, .. } = &Box::pin(stores.start_counter()).await?;
    let broker = kafka.pid().context("Kafka has ended")?;
    let broker_seconds = cpu::seconds(broker);

    let variables = [
        ("MAREA_SERVER", up.url.clone()),
        ("MAREA_KAFKA_BROKERS", kafka.address()),
        ("MAREA_KAFKA_GROUP", group.to_owned()),
        ("MAREA_TOPICS", "votes=bands".to_owned()),
    ];
    let bridge = RunningService::spawn(
        &Build::current()?,
        "kafka-bridge",
        &variables,
        &logs.join("bridge.log"),
    )?;
    let rate = measure_counting(up)
        .await
        .with_context(|| bridge.process.tail())?;

    let pid = bridge.process.pid().context("the bridge has ended")?;
    let seconds = [cpu::seconds(pid), cpu::seconds(broker) - broker_seconds];
    Ok(BridgeRun {
        rate,
        megabytes: read_peak_memory(pid)?,
        seconds,
    })
}

async fn count_stream(stores: Stores, ballots: &Path) -> Result<f64> {
    let Counter { up, .. } = &Box::pin(stores.start_counter()).await?;
    let request = http()
        .post(format!("{}/votes/bands", up.url))
        .header("content-type", "application/x-ndjson");
    let request = request.timeout(TIMEOUT).body(std::fs::read(ballots)?);

    let send = async { anyhow::Ok(request.send().await?.error_for_status()?) };
    Ok(tokio::try_join!(send, measure_counting(up))?.1)
}

/// Returns the ballots per second from the first counted ballot to the last, which leaves out joining the group.
async fn measure_counting(up: &Up) -> Result<f64> {
    let client = Client::new(&up.url, None)?;
    let deadline = Instant::now() + TIMEOUT;
    let mut first = None;

    loop {
        let counted = client
            .standings("bands", &[("top", "1")])
            .await?
            .totals
            .counted;
        if counted > 0 {
            let (began, before) = *first.get_or_insert((Instant::now(), counted));
            if counted >= BALLOTS as u64 {
                ensure!(
                    counted == BALLOTS as u64,
                    "{counted} ballots count instead of {BALLOTS}"
                );
                return Ok((counted - before) as f64 / began.elapsed().as_secs_f64());
            }
        }

        ensure!(
            Instant::now() < deadline,
            "only {counted} of {BALLOTS} ballots count"
        );
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
