//! Counts the records of a Kafka topic through the bridge.

use std::{
    fs::File,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use testkit::{Kafka, workspace};
use uuid::Uuid;

use super::{goals::Figure, senders::BallotFiles, system::System};
use crate::{contest::read_peak_memory, up::RunningService};

const PARTITIONS: &str = "4";

/// A broker whose topic `votes` has ballots.
pub struct Topic {
    kafka: Kafka,
    records: u64,
}

impl Topic {
    /// Installs and starts Kafka, and writes a record per ballot.
    pub async fn fill(files: &BallotFiles) -> Result<Self> {
        let installer = workspace().join("libs/testing/testkit/servers/further.sh");
        run(Command::new(installer).arg("kafka"))?;
        let kafka = Kafka::start().await.context("no Kafka")?;

        let topic = ["--topic", "votes"];
        let mut creator = kafka.tool("TopicCommand");
        run(creator
            .args(topic)
            .args(["--create", "--partitions", PARTITIONS]))?;

        let mut producer = kafka.tool("ConsoleProducer");
        producer.args(topic).args(["--compression-codec", "lz4"]);
        run(producer.stdin(File::open(files.plain_path())?))?;

        Ok(Self {
            kafka,
            records: files.count(),
        })
    }

    /// Measures from the first counted ballot to the last, which leaves out joining the group.
    pub async fn measure_bridge(&self, system: &System<'_>) -> Result<Figure> {
        let counter = system.copy_sample("topic", "").await?;
        let gateway = system.start_gateway("topic").await;

        let variables = [
            ("MAREA_SERVER", gateway.url.clone()),
            ("MAREA_KAFKA_BROKERS", self.kafka.address()),
            ("MAREA_KAFKA_GROUP", Uuid::now_v7().to_string()),
            ("MAREA_TOPICS", "votes=topic".to_owned()),
        ];
        let log = system.servers.folder.path().join("bridge.log");
        let bridge = RunningService::spawn(system.build, "kafka-bridge", &variables, &log)?;

        let rates = counter.measure_arrivals(self.records).await;
        let rates = rates.with_context(|| bridge.process.tail())?;

        let megabytes = read_peak_memory(bridge.process.pid().context("the bridge has ended")?)?;
        let text = format!(
            "{:.0}/s counted; per 1,000 votes {}; the bridge needs {megabytes:.0} MB",
            rates.counted, rates.cpu
        );
        Ok(Figure::new(rates.counted, text))
    }
}

fn run(command: &mut Command) -> Result<()> {
    let status = command.stdout(Stdio::null()).status()?;
    ensure!(status.success(), "{command:?} has failed");
    Ok(())
}
