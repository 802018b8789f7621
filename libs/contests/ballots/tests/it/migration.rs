//! The log of formats up to 7, and the view of MongoDB that shows today's log like it.

use ballots::{
    BallotLog, BallotStore, LogQuery,
    embedded::EmbeddedBallots,
    mongo::{ConnectError, MongoBallots},
};
use contests::BallotVerdict::{Conflicting, Counted, Duplicate, OverLimit};
use futures::TryStreamExt as _;
use mongodb::{
    Client, Collection, Database,
    bson::{Binary, DateTime, Document, doc, spec::BinarySubtype},
};
use testkit::{HANG_TIMEOUT, Mongo, until};
use uuid::Uuid;

use crate::batches::{TestBatch, contest, read_log};

const TIME: i64 = 1_790_000_000_000;

/// Returns an empty database and its URL.
async fn open_database() -> Option<(Database, String)> {
    let url = Mongo::shared()
        .await?
        .url(&Uuid::now_v7().simple().to_string());
    let client = Client::with_uri_str(&url).await.expect("a client");
    Some((client.default_database().expect("the URL names one"), url))
}

fn old_document(
    batch: Uuid,
    time: i64,
    position: i64,
    tenant: &str,
    id: &str,
    name: &str,
) -> Document {
    doc! {
        "_id": format!("c/{tenant}/{id}"), "contest": "c", "caller": tenant, "id": id, "time": DateTime::from_millis(time),
        "batch": Binary { subtype: BinarySubtype::Uuid, bytes: batch.as_bytes().to_vec() },
        "position": position, "fields": { "name": name, "rank": 3_i64 },
    }
}

async fn read_all(ballots: &Collection<Document>) -> Vec<Document> {
    let all = ballots
        .find(doc! {})
        .sort(doc! { "_id": 1 })
        .await
        .expect("an answer");
    all.try_collect().await.expect("documents")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_view_has_a_document_per_logged_ballot() {
    let Some((database, url)) = open_database().await else {
        return;
    };
    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let request = Uuid::now_v7();
    let batch = TestBatch::new(&contest("voters: {max_ballots: 1}\n"))
        .indexed_ballot("acme", request, 7, "x")
        .ballot("a", "$y", Some("ana"))
        .ballot("a", "$y", Some("ana"))
        .ballot("b", "x", Some("ana"));
    assert_eq!(
        batch.insert(&log).await,
        [Counted, Counted, Duplicate, OverLimit]
    );

    let document = |position, tenant, id, name| {
        old_document(batch.header.batch, TIME, position, tenant, id, name)
    };
    let indexed = format!("{request}.7");
    let mut expected = [
        document(1, "", "a", "$y"),
        document(3, "", "b", "x"),
        document(0, "acme", &indexed, "x"),
    ];
    expected[0].insert("voter", "ana");
    expected[1].extend(doc! { "voter": "ana", "over_limit": true });
    assert_eq!(read_all(&database.collection("ballots")).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_interrupted_migration_keeps_every_ballot_and_id_while_new_ballots_count() {
    let Some((database, url)) = open_database().await else {
        return;
    };
    let definition = contest("");
    let ballots = database.collection::<Document>("ballots");
    let request = Uuid::now_v7();
    let mut old = Vec::new();
    for number in 0..50 {
        let batch = Uuid::now_v7();
        for position in 0..1_000 {
            let id = format!("{request}.{}", 1_000 * number + position);
            let mut document = old_document(batch, number / 2, position, "", &id, "x");
            if position % 100 == 1 {
                document.extend(
                    doc! { "voter": "ana", "over_limit": true, "fields": { "rank": 1_i64 } },
                );
            }
            old.push(document);
        }
    }
    // An older process has crashed after the first ballot of this batch.
    let partial = TestBatch::new(&definition)
        .ballot("first", "x", None)
        .ballot("second", "x", None);
    old.push(old_document(
        partial.header.batch,
        TIME,
        0,
        "",
        "first",
        "x",
    ));
    ballots.insert_many(&old).await.expect("inserted");

    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let everything = LogQuery {
        limit: 1_000,
        ..LogQuery::default()
    };
    assert!(
        log.query_log("c", &everything)
            .await
            .is_err_and(|error| error.is_migrating())
    );
    assert_eq!(partial.insert(&log).await, [Counted, Counted]);
    old.push(old_document(
        partial.header.batch,
        TIME,
        1,
        "",
        "second",
        "x",
    ));

    let mut cast_more = async |log: &MongoBallots, id: &str, index: u32| {
        let batch = TestBatch::new(&definition)
            .ballot(id, "x", None)
            .indexed_ballot("", request, index, "x")
            .indexed_ballot("", request, index + 2, "y");
        assert_eq!(batch.insert(log).await, [Counted, Duplicate, Conflicting]);
        old.push(old_document(batch.header.batch, TIME, 0, "", id, "x"));
    };
    cast_more(&log, "before", 49_000).await;

    let batches = database.collection::<Document>("batches");
    let has_begun = until("some batches are converted", HANG_TIMEOUT, async || {
        let count = batches.count_documents(doc! {}).await.expect("a count");
        if count > 10 { Ok(()) } else { Err(count) }
    });
    tokio::select! {
        _ = log.migrate() => {}
        begun = has_begun => begun.expect("it begins"),
    }

    let next = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let (one, other, ()) =
        tokio::join!(next.migrate(), log.migrate(), cast_more(&next, "during", 0));
    one.and(other).expect("both end");
    cast_more(&next, "after", 25_000).await;

    old.sort_by_key(|document| document.get_str("_id").expect("an id").to_owned());
    assert!(
        read_all(&ballots).await == old,
        "the view differs from the old log"
    );
    assert_eq!(read_log(&next, everything).await.len(), old.len());
    let names = database.list_collection_names().await.expect("names");
    assert!(!names.contains(&"old_ballots".to_owned()), "{names:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_old_backup_that_is_restored_over_a_newer_log_is_refused() {
    let Some((database, url)) = open_database().await else {
        return;
    };
    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    TestBatch::new(&contest(""))
        .ballot("new", "x", None)
        .insert(&log)
        .await;

    let ballots = database.collection::<Document>("ballots");
    ballots.drop().await.expect("dropped");
    let old = old_document(Uuid::now_v7(), TIME, 0, "", "old", "x");
    ballots.insert_one(old).await.expect("inserted");
    assert!(matches!(
        MongoBallots::connect(&url).await,
        Err(ConnectError::MixedFormats)
    ));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_batch_that_comes_back_late_frees_what_its_crashed_attempt_has_taken() {
    let Some((_, url)) = open_database().await else {
        return;
    };
    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let create =
        || TestBatch::new(&contest("voters: {max_ballots: 1}\n")).ballot("a", "x", Some("ana"));
    let mut batch = create();
    assert_eq!(batch.insert(&log).await, [Counted]);

    batch.is_late = true;
    batch.insert(&log).await;
    assert_eq!(log.count_ballots("c").await.expect("an answer").counted, 0);
    assert_eq!(create().insert(&log).await, [Counted]);
}

/// Formats up to 7 have the same batches, and a row per id in the table `ballot`.
#[tokio::test(flavor = "multi_thread")]
async fn the_ids_of_an_embedded_log_stay_used_after_its_migration() {
    let database = embedded::Database::open_temporary().expect("a database");
    let log = EmbeddedBallots::open(database.clone())
        .await
        .expect("tables");
    let request = Uuid::now_v7();
    let create = |name| {
        TestBatch::new(&contest(""))
            .ballot("a", name, None)
            .indexed_ballot("acme", request, 7, name)
    };
    assert_eq!(create("x").insert(&log).await, [Counted, Counted]);
    assert_eq!(create("y").insert(&log).await, [Conflicting, Conflicting]);

    let downgrade = "DROP TABLE id_bucket; CREATE TABLE ballot (key BLOB)";
    database
        .write(|tx| tx.execute_batch(downgrade))
        .await
        .expect("an answer");
    let log = EmbeddedBallots::open(database.clone())
        .await
        .expect("tables");

    assert_eq!(create("x").insert(&log).await, [Duplicate, Duplicate]);
    assert!(
        !database
            .read(|db| db.table_exists(None, "ballot"))
            .expect("an answer")
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn forgetting_a_voter_keeps_the_other_ballots_of_the_batch_and_all_ids() {
    let Some((database, url)) = open_database().await else {
        return;
    };
    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let definition = contest("");
    let create = || {
        TestBatch::new(&definition)
            .ballot("a", "x", Some("ana"))
            .ballot("a", "x", None)
            .ballot("b", "y", Some("bo"))
    };
    let batch = create();
    assert_eq!(batch.insert(&log).await, [Counted, Conflicting, Counted]);

    let ana =
        contests::forgetting::Forgetting::new(&[&definition], ["ana".to_owned()], "forgotten-1");
    assert_eq!(log.forget_voter("c", &ana).await.expect("an answer"), 1);
    batch.insert(&log).await;

    let mut expected = [(0, "a", "x"), (2, "b", "y")]
        .map(|(position, id, name)| old_document(batch.header.batch, TIME, position, "", id, name));
    expected[0].insert("voter", "forgotten-1");
    expected[1].insert("voter", "bo");
    assert_eq!(read_all(&database.collection("ballots")).await, expected);
    // A guess of the name is not confirmed.
    assert_eq!(
        create().insert(&log).await,
        [Conflicting, Conflicting, Duplicate]
    );
}
