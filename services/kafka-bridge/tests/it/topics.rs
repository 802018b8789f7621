//! Writes to the topics `winners` and `losers`, and remembers what must count.

use std::{collections::BTreeSet, time::Duration};

use parking_lot::Mutex;
use rdkafka::{
    ClientConfig, ClientContext, Message as _, Offset, TopicPartitionList,
    admin::{AdminClient, AdminOptions, NewTopic, TopicReplication},
    client::DefaultClientContext,
    consumer::{BaseConsumer, CommitMode, Consumer as _},
    producer::{BaseProducer, BaseRecord, DeliveryResult, Producer as _, ProducerContext},
};
use testkit::{HANG_TIMEOUT, Kafka, until};

/// Each topic with the outcome that it stands for.
pub const TOPICS: [(&str, &str); 2] = [("winners", "winner"), ("losers", "loser")];
pub const PARTITIONS: i32 = 3;
pub const COMPRESSIONS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];
const TIMEOUT: Duration = Duration::from_secs(120);

/// Values that `ingest` or the bridge itself refuses.
const BAD_VALUES: [&[u8]; 5] = [
    b"",
    b"{\"Number\": ",
    b"{\"Number\": \"\xf1\"}",
    b"{\"Number\": -1}",
    b"{\"other\": 1}",
];

/// Topic, partition and offset.
pub type RecordPlace = (String, i32, i64);

/// How the records of one call are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transaction {
    None,
    Committed,
    Aborted,
    /// Stays open until the next transaction begins, which aborts it.
    Open,
}

/// The topics, and a model of their records.
pub struct Topics {
    config: ClientConfig,
    admin: AdminClient<DefaultClientContext>,
    next_number: i64,
    /// Number and outcome of each ballot that must count.
    pub ballots: BTreeSet<(i64, String)>,
    /// Records that must be reported.
    pub bad_records: BTreeSet<RecordPlace>,
}

/// Collects the places of bad records.
#[derive(Default)]
struct Deliveries(Mutex<Vec<RecordPlace>>);

impl ClientContext for Deliveries {}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let message = result.as_ref().map_err(|(error, _)| error).unwrap();
        if BAD_VALUES.contains(&message.payload().unwrap_or_default()) {
            self.0.lock().push((
                message.topic().to_owned(),
                message.partition(),
                message.offset(),
            ));
        }
    }
}

impl Topics {
    pub fn new(kafka: &Kafka) -> Self {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", kafka.address());
        let admin = config.create().unwrap();
        Self {
            config,
            admin,
            next_number: 0,
            ballots: BTreeSet::new(),
            bad_records: BTreeSet::new(),
        }
    }

    pub async fn create(&self, topic: &str) {
        let create = async || {
            let new = NewTopic::new(topic, PARTITIONS, TopicReplication::Fixed(1));
            let results = self
                .admin
                .create_topics([&new], &AdminOptions::new())
                .await
                .map_err(|e| e.to_string())?;
            results[0].clone().map_err(|(_, code)| code.to_string())
        };
        until("a new topic", HANG_TIMEOUT, create).await.unwrap();
    }

    pub async fn delete(&self, topic: &str) {
        self.admin
            .delete_topics(&[topic], &AdminOptions::new())
            .await
            .unwrap()[0]
            .clone()
            .unwrap();
    }

    /// Deletes all records of a topic, as retention does.
    pub async fn delete_records(&self, topic: &str) {
        self.admin
            .delete_records(&list_partitions(topic, Offset::End), &AdminOptions::new())
            .await
            .unwrap();
    }

    /// Sets the group's offsets to 0, as an operator does for a replay. The group must have no members.
    pub async fn reset_offsets(&self, topic: &str) {
        let consumer: BaseConsumer = self
            .config
            .clone()
            .set("group.id", "marea")
            .create()
            .unwrap();
        let commit =
            async || consumer.commit(&list_partitions(topic, Offset::Offset(0)), CommitMode::Sync);
        until("the offsets are reset", HANG_TIMEOUT, commit)
            .await
            .unwrap();
    }

    /// Writes `count` records to the topics in turn, of which every `bad_every`th is bad. Returns the good ones.
    pub fn write(
        &mut self,
        topics: &[(&str, &str)],
        count: i64,
        bad_every: i64,
        compression: &str,
        transaction: Transaction,
    ) -> BTreeSet<(i64, String)> {
        let mut config = self.config.clone();
        config
            .set("compression.type", compression)
            .set("enable.idempotence", "true");
        if transaction != Transaction::None {
            config.set("transactional.id", "test");
        }
        let producer: BaseProducer<Deliveries> =
            config.create_with_context(Deliveries::default()).unwrap();
        if transaction != Transaction::None {
            producer.init_transactions(TIMEOUT).unwrap();
            producer.begin_transaction().unwrap();
        }

        let mut ballots = BTreeSet::new();
        for (index, (topic, outcome)) in (1..=count).zip(topics.iter().cycle()) {
            self.next_number += 1;
            let value = if index % bad_every == 0 {
                BAD_VALUES[usize::try_from(index / bad_every).unwrap() % BAD_VALUES.len()].to_vec()
            } else {
                ballots.insert((self.next_number, (*outcome).to_owned()));
                format!(r#"{{"Number": "{}", "sent_at": 1}}"#, self.next_number).into_bytes()
            };
            let partition = i32::try_from(index).unwrap() % PARTITIONS;
            producer
                .send(
                    BaseRecord::<(), _>::to(topic)
                        .partition(partition)
                        .payload(&value),
                )
                .unwrap();
        }

        // Also before an abort, so that the broker has the aborted records.
        producer.flush(TIMEOUT).unwrap();
        match transaction {
            Transaction::None => {}
            Transaction::Committed => producer.commit_transaction(TIMEOUT).unwrap(),
            Transaction::Open => return BTreeSet::new(),
            Transaction::Aborted => {
                producer.abort_transaction(TIMEOUT).unwrap();
                return BTreeSet::new();
            }
        }

        self.bad_records
            .extend(producer.context().0.lock().drain(..));
        ballots
    }
}

fn list_partitions(topic: &str, offset: Offset) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        list.add_partition_offset(topic, partition, offset).unwrap();
    }
    list
}
