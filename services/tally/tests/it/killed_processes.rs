//! Two processes of the binary with RabbitMQ, a Redis Cluster and MongoDB, killed and paused meanwhile.

use std::sync::Arc;

use ballots::embedded::EmbeddedBallots;
use blobs::object::{ObjectBlobs, Options};
use contest_records::ContestRecords;
use contests::batch::EVENT_TYPE;
use counters::EmbeddedCounterStore;
use embedded::Database;
use futures::future::join_all;
use jiff::Timestamp;
use messaging::{
    Bus, Message, Route,
    rabbitmq::{self, RabbitMqBus},
    topology::VOTES,
};
use serde_json::Value;
use tally::Stores;
use testkit::{Folder, Mongo, RedisCluster, Service, until};

use crate::harness::{Harness, LONG};

/// Number of published batches. Each has ten new ballots and one of the previous batch.
const BATCHES: usize = 120;

async fn create_producer() -> Harness {
    let database = Database::open_temporary().expect("a database");
    let stores = Stores {
        ballots: Arc::new(
            EmbeddedBallots::open(database.clone())
                .await
                .expect("tables"),
        ),
        counters: Arc::new(
            EmbeddedCounterStore::open(database.clone())
                .await
                .expect("tables"),
        ),
    };
    Harness::with_stores(stores, database, "").await
}

async fn publish(bus: &RabbitMqBus, producer: &Harness, first: usize, batches: usize) {
    let publishing = (first..first + batches).map(|n| {
        let ids: Vec<String> = (n * 10..n * 10 + 11).map(|id| id.to_string()).collect();
        let casts: Vec<_> = ids.iter().map(|id| (id.as_str(), "x", None)).collect();
        let last = n + 1 == BATCHES;
        let body = producer
            .batch_with_header(&casts, |header| header.last = last)
            .body;
        let message = Message::binary(
            EVENT_TYPE,
            n.to_string(),
            &producer.contest.name,
            Timestamp::now(),
            body,
        );
        let key: Arc<str> = format!("votes.{}", producer.contest.name).into();
        let route = Route::Ballots {
            key,
            group: &VOTES,
            index: n % 3,
        };
        async move {
            until("it is confirmed", LONG, || {
                bus.publish(&route, message.clone())
            })
            .await
            .expect("it is confirmed");
        }
    });
    join_all(publishing).await;
}

async fn get_json(url: &str, contest: &str, what: &str) -> Result<Value, String> {
    let url = format!("{url}/contests/{contest}/{what}");
    let request = if what == "verify" {
        testkit::http().post(url)
    } else {
        testkit::http().get(url)
    };
    let answer = request.send().await.map_err(|e| e.to_string())?;
    let body = answer.text().await.map_err(|e| e.to_string())?;
    serde_json::from_str(&body).map_err(|e| format!("{e}: {body}"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn ballots_count_once_although_processes_are_killed_and_paused() {
    let (Some(broker), Some(redis), Some(mongo)) = (
        testkit::RabbitMq::start(1).await,
        RedisCluster::shared().await,
        Mongo::start().await,
    ) else {
        return;
    };
    bootstrap::install_tls();
    let (folder, producer) = (Folder::new("records"), create_producer().await);
    let records = format!("file://{}", folder.path().display());
    let blobs = ObjectBlobs::open(&records, &Options::default()).expect("a folder");
    ContestRecords::new(Arc::new(blobs))
        .put_definition(&producer.contest)
        .await
        .expect("stored");
    let amqp = broker.url(0);
    let config = rabbitmq::Config {
        urls: vec![amqp.clone()],
        prefix: String::new(),
        name: "test".to_owned(),
    };
    let bus = RabbitMqBus::connect(config)
        .await
        .expect("the broker answers");
    let (redis, database) = (redis.url(), mongo.url("marea"));
    let variables = [
        ("MAREA_AMQP", amqp.as_str()),
        ("MAREA_BALLOT_GROUPS", ""),
        ("MAREA_REDIS", &redis),
        ("MAREA_BLOBS", &records),
        ("MAREA_MONGO", &database),
        ("MAREA_ACCESS", "local"),
        ("MAREA_SWEEP_SECONDS", "1"),
        ("MAREA_GONE_SECONDS", "20"),
    ];
    let one = Service::start("tally", &variables).await;
    let two = Service::start("tally", &variables).await;
    let early = 2 * BATCHES / 3;
    publish(&bus, &producer, 0, early).await;
    one.process().kill();
    mongo.pause();
    one.process().restart();
    publish(&bus, &producer, early, BATCHES - early).await;
    mongo.resume();
    two.process().pause();
    mongo.kill();
    mongo.restart().await;
    two.process().resume();
    let contest = &producer.contest.name;
    let expected = (BATCHES * 10 + 1, BATCHES - 1);
    until("all are counted", 2 * LONG, || async {
        let standings = get_json(two.url(), contest, "standings").await?;
        let of = |name: &str| {
            standings["totals"][name]
                .as_u64()
                .and_then(|n| usize::try_from(n).ok())
        };
        if (of("counted"), of("duplicate")) == (Some(expected.0), Some(expected.1)) {
            Ok(())
        } else {
            Err(standings.to_string())
        }
    })
    .await
    .unwrap_or_else(|e| panic!("{e}\n{}\n{}", one.process().tail(), two.process().tail()));
    one.await_ready().await;
    // The killed process may still have batches until the broker notices that it is gone.
    let audit = until("the audit settles", 3 * LONG, || async {
        let audit = get_json(one.url(), contest, "audit").await?;
        if audit["settled"] == Value::Bool(true) {
            Ok(audit)
        } else {
            Err(audit.to_string())
        }
    });
    let audit = audit.await.expect("the audit settles");
    assert_eq!(audit["received"], audit["accepted"], "{audit}");
    let verified = get_json(one.url(), contest, "verify")
        .await
        .expect("an answer");
    assert_eq!(verified["agrees"], Value::Bool(true), "{verified}");
}
