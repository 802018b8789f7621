//! Ballots in a sharded cluster.

use ballots::{
    BallotLog, Ledger,
    mongo::{ConnectError, MongoBallots},
};
use contests::BallotVerdict::{Counted, Duplicate};
use futures::TryStreamExt;
use mongodb::{
    Client,
    bson::{Document, doc},
};
use testkit::ShardedMongo;

use crate::batches::{TestBatch, contest};

/// Enough ballots for every shard to get some.
const BALLOTS: usize = 200;

async fn run_command(cluster: &ShardedMongo, command: Document) {
    let client = Client::with_uri_str(cluster.url("admin"))
        .await
        .expect("a client");
    client
        .database("admin")
        .run_command(command)
        .await
        .expect("an answer");
}

/// Returns the number of ids on each shard.
async fn count_by_shard(cluster: &ShardedMongo, database: &str) -> Vec<i32> {
    let client = Client::with_uri_str(cluster.url(database))
        .await
        .expect("a client");
    let ballots = client.database(database).collection::<Document>("ids");
    let shards = ballots
        .aggregate([doc! { "$collStats": { "count": {} } }])
        .await
        .expect("an answer");
    let shards: Vec<Document> = shards.try_collect().await.expect("an answer");
    shards
        .iter()
        .map(|shard| shard.get_i32("count").expect("a number"))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn ballots_sharded_by_hashed_id_count_once() {
    let Some(cluster) = &ShardedMongo::start().await else {
        return;
    };
    for collection in ["hashed.batches", "hashed.ids", "hashed.ledger"] {
        run_command(
            cluster,
            doc! { "shardCollection": collection, "key": { "_id": "hashed" } },
        )
        .await;
    }
    // The log of an older format.
    run_command(
        cluster,
        doc! { "shardCollection": "hashed.ballots", "key": { "_id": "hashed" } },
    )
    .await;
    let old = doc! {
        "_id": "old//a", "contest": "old", "caller": "", "id": "a", "time": mongodb::bson::DateTime::now(),
        "batch": mongodb::bson::Uuid::new(), "position": 0_i64, "fields": {},
    };
    let client = Client::with_uri_str(cluster.url("hashed"))
        .await
        .expect("a client");
    client
        .database("hashed")
        .collection("ballots")
        .insert_one(old)
        .await
        .expect("inserted");

    let log = MongoBallots::connect(&cluster.url("hashed"))
        .await
        .expect("the shard key is accepted");
    let contest = contest("");
    let batch = || {
        (0..BALLOTS).fold(TestBatch::new(&contest), |batch, n| {
            batch.ballot(&n.to_string(), "x", None)
        })
    };
    let (first, second) = (batch(), batch());
    for _ in 0..2 {
        let verdicts = first.insert(&log).await;
        assert_eq!(verdicts, [Counted; BALLOTS]);
        log.write_entries(&[first.entry(&verdicts)])
            .await
            .expect("an answer");
        assert_eq!(second.insert(&log).await, [Duplicate; BALLOTS]);
    }
    assert_eq!(
        log.count_ballots("c").await.expect("an answer").counted,
        BALLOTS as u64
    );
    assert_eq!(
        log.sum_ledger("c").await.expect("an answer").totals.counted,
        BALLOTS as u64
    );
    let view = client.database("hashed").collection::<Document>("ballots");
    assert_eq!(
        view.count_documents(doc! {}).await.expect("a count"),
        BALLOTS as u64 + 1
    );
    let shards = count_by_shard(cluster, "hashed").await;
    assert!(shards.len() == 2 && !shards.contains(&0), "{shards:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn other_shard_keys_are_refused_with_the_command_that_changes_them() {
    let Some(cluster) = &ShardedMongo::start().await else {
        return;
    };
    run_command(
        cluster,
        doc! { "shardCollection": "other.batches", "key": { "contest": 1 } },
    )
    .await;
    run_command(
        cluster,
        doc! { "shardCollection": "other.claims", "key": { "_id": "hashed" } },
    )
    .await;
    let connect = async || MongoBallots::connect(&cluster.url("other")).await;
    let refusal = async || match connect().await {
        Err(ConnectError::Sharding(reason)) => reason,
        other => panic!("expected a refusal: {other:?}"),
    };
    let reason = refusal().await;
    assert!(
        reason.contains(r#"reshardCollection: "other.batches", key: { _id: "hashed" }"#),
        "{reason}"
    );
    assert!(
        reason.contains("the collection is small, so add `numInitialChunks: 1`"),
        "{reason}"
    );
    let reshard = doc! { "reshardCollection": "other.batches", "key": { "_id": "hashed" }, "numInitialChunks": 1 };
    run_command(cluster, reshard).await;
    let reason = refusal().await;
    assert!(
        reason.contains(r#"unshardCollection: "other.claims""#),
        "{reason}"
    );
    run_command(cluster, doc! { "unshardCollection": "other.claims" }).await;
    connect().await.expect("both collections are accepted");
}
