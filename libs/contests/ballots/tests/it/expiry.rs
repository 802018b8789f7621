//! Deletion of expired ballots and of voters' places.

use std::{sync::Arc, time::Duration};

use ballots::{BallotLog, BallotStore, embedded::EmbeddedBallots, mongo::MongoBallots};
use contests::BallotVerdict::{Counted, Duplicate, OverLimit};
use embedded::Database;
use jiff::Timestamp;
use mongodb::{
    Client,
    bson::{DateTime, Document, doc},
};
use testkit::{Mongo, until};
use uuid::Uuid;

use crate::batches::{TestBatch, contest, insert};

const LONG: Duration = Duration::from_secs(60);
const DAY_MS: i64 = 86_400_000;

/// Contract of every store.
pub async fn ids_of_expired_ballots_can_be_used_again(log: Arc<dyn BallotStore>) {
    let contest = contest("");
    let (old, new) = (
        TestBatch::new(&contest)
            .ballot("a", "x", None)
            .built_at(1_000),
        TestBatch::new(&contest).ballot("b", "x", None),
    );
    old.insert(&*log).await;
    new.insert(&*log).await;
    assert_eq!(
        log.delete_expired("c", new.header.time)
            .await
            .expect("an answer"),
        1
    );
    assert_eq!(
        log.delete_expired("c", new.header.time)
            .await
            .expect("an answer"),
        0
    );
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("a", "x", None)
            .ballot("b", "x", None)
            .insert(&*log)
            .await,
        [Counted, Duplicate]
    );
}

/// Contract of every store. A MongoDB server must delete expired rows for this, which shared servers do not.
async fn places_are_deleted_a_month_after_their_period(log: &dyn BallotStore) {
    let contest = contest("voters: {max_ballots: 1, every: 24h}\n");
    let (expired, recent) = (
        Timestamp::now().as_millisecond() - 40 * DAY_MS,
        Timestamp::now().as_millisecond(),
    );
    let ballot = |time| {
        TestBatch::new(&contest)
            .ballot(&Uuid::now_v7().to_string(), "x", Some("v"))
            .built_at(time)
    };
    assert_eq!(ballot(expired).insert(log).await, [Counted]);
    assert_eq!(ballot(recent).insert(log).await, [Counted]);
    let has_free_place = async || {
        log.delete_expired_places(&contest.name)
            .await
            .map_err(|e| e.to_string())?;
        let verdicts = ballot(expired).insert(log).await;
        if verdicts == [Counted] {
            Ok(())
        } else {
            Err(format!("{verdicts:?}"))
        }
    };
    until("the place is deleted", LONG, has_free_place)
        .await
        .expect("the place is deleted");
    assert_eq!(ballot(recent).insert(log).await, [OverLimit]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_log_deletes_expired_places() {
    let log = EmbeddedBallots::open(Database::open_temporary().expect("a database"))
        .await
        .expect("tables");
    places_are_deleted_a_month_after_their_period(&log).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_expired_places_are_deleted_and_others_stay() {
    let database = Database::open_temporary().expect("a database");
    let log = EmbeddedBallots::open(database.clone())
        .await
        .expect("tables");
    let (limited, unlimited) = (
        "voters: {max_ballots: 2, every: 24h}\n",
        "voters: {max_ballots: 2}\n",
    );
    for voters in [limited, unlimited] {
        let batch = (0..4_400).fold(TestBatch::new(&contest(voters)), |batch, n| {
            batch.ballot(
                &format!("{}-{n}", voters.len()),
                "x",
                Some(&format!("v{}", n % 2_200)),
            )
        });
        batch.built_at(DAY_MS).insert(&log).await;
    }
    log.delete_expired_places("c").await.expect("an answer");
    let count = |table: &str| {
        let sql = format!("SELECT count(*) FROM {table}");
        database
            .read(|db| db.query_row(&sql, [], |row| row.get::<_, i64>(0)))
            .expect("a number")
    };
    assert_eq!((count("claim"), count("claim_period")), (4_400, 0));
}

/// Version `d982ea0` did not store when periods end.
#[tokio::test(flavor = "multi_thread")]
async fn places_claimed_before_an_upgrade_expire_after_their_period() {
    let database = Database::open_temporary().expect("a database");
    let log = EmbeddedBallots::open(database.clone())
        .await
        .expect("tables");
    let now = Timestamp::now().as_millisecond();
    let contest = contest("voters: {max_ballots: 1, every: 24h}\n");
    TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .built_at(now)
        .insert(&log)
        .await;
    database
        .write(|tx| tx.execute_batch("DROP TABLE claim_period"))
        .await
        .expect("dropped");
    EmbeddedBallots::open(database.clone())
        .await
        .expect("tables");
    let expires = database.read(|db| {
        db.query_row("SELECT expires FROM claim_period", [], |row| {
            row.get::<_, i64>(0)
        })
    });
    let expires = expires.expect("a period");
    let month_after_end = (now / DAY_MS + 31) * DAY_MS;
    assert!(
        (month_after_end..month_after_end + 2 * DAY_MS).contains(&expires),
        "{expires}, {month_after_end}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_batches_with_only_duplicates_are_deleted() {
    let log = EmbeddedBallots::open(Database::open_temporary().expect("a database"))
        .await
        .expect("tables");
    let contest = contest("");
    for _ in 0..20 {
        TestBatch::new(&contest)
            .ballot("a", "x", None)
            .built_at(1_000)
            .insert(&log)
            .await;
    }
    let mut deleted = 0;
    while let count @ 1.. = log
        .delete_expired("c", Timestamp::now())
        .await
        .expect("an answer")
    {
        deleted += count;
    }
    assert_eq!(deleted, 20);
}

/// Uses a server of its own, because the test lets it delete expired rows, and other tests rely on such rows.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_server_deletes_expired_places_but_only_the_current_retention_deletes_ballots() {
    let Some(server) = Mongo::start().await else {
        return;
    };
    let url = server.url("expired");
    let raw = Client::with_uri_str(&url)
        .await
        .expect("the server answers");
    let set_deletion = async |is_enabled: bool| {
        let command =
            doc! { "setParameter": 1, "ttlMonitorEnabled": is_enabled, "ttlMonitorSleepSecs": 1 };
        raw.database("admin")
            .run_command(command)
            .await
            .expect("an answer");
    };

    // An older format has an index that deletes each ballot at the end of its first retention.
    set_deletion(false).await;
    let database = raw.database("expired");
    let index =
        doc! { "key": { "ends": 1 }, "name": "ends_1", "expireAfterSeconds": 0, "sparse": true };
    database
        .run_command(doc! { "createIndexes": "ballots", "indexes": [index] })
        .await
        .expect("an index");
    let long_ago = DateTime::from_millis(1_000);
    database
        .collection("ballots")
        .insert_one(doc! {
            "_id": "old//a", "contest": "old", "caller": "", "id": "a", "time": long_ago, "ends": long_ago,
            "batch": mongodb::bson::Uuid::new(), "position": 0_i64, "fields": {},
        })
        .await
        .expect("a ballot");

    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let recent = TestBatch::new(&contest("retention: 1s\n"))
        .ballot("a", "x", None)
        .built_at(Timestamp::now().as_millisecond() - 5_000);
    assert_eq!(insert(&log, &[&recent]).await, [[Counted]]);
    set_deletion(true).await;
    places_are_deleted_a_month_after_their_period(&log).await;

    let ballots = database.collection::<Document>("ballots");
    let both = doc! { "_id": { "$in": ["old//a", "c//a"] } };
    let count_both = async || {
        ballots
            .count_documents(both.clone())
            .await
            .expect("a count")
    };
    assert_eq!(count_both().await, 2);

    let before = Timestamp::now() - Duration::from_secs(1);
    for contest in ["old", "c"] {
        log.delete_expired(contest, before)
            .await
            .expect("an answer");
    }
    assert_eq!(count_both().await, 0);
}
