//! One name in two Unicode spellings is one voter, and places claimed by version `d982ea0`, which kept spellings apart,
//! still count.

use std::sync::Arc;

use ballots::{BallotStore, LogQuery, embedded::EmbeddedBallots, mongo::MongoBallots};
use contests::BallotVerdict::{Counted, OverLimit};
use embedded::{Database, rusqlite::params};
use futures::future::join_all;
use mongodb::{
    Client, Collection,
    bson::{Document, doc},
};
use testkit::Mongo;
use uuid::Uuid;

use crate::batches::{TestBatch, contest};

type Store = Arc<dyn BallotStore>;

const COMPOSED: &str = "José";
const DECOMPOSED: &str = "Jose\u{301}";

pub async fn all_spellings_of_a_voter_share_one_limit(log: Store) {
    let contest = contest("voters: {max_ballots: 2}\n");
    let batch = TestBatch::new(&contest)
        .ballot("a", "x", Some(DECOMPOSED))
        .ballot("b", "x", Some(COMPOSED));
    let batch = batch
        .ballot("c", "x", Some(DECOMPOSED))
        .ballot("d", "x", Some("Jose"));
    for _ in 0..2 {
        assert_eq!(
            batch.insert(&*log).await,
            [Counted, Counted, OverLimit, Counted]
        );
    }
    for (id, voter) in [("e", COMPOSED), ("f", DECOMPOSED)] {
        assert_eq!(
            TestBatch::new(&contest)
                .ballot(id, "x", Some(voter))
                .insert(&*log)
                .await,
            [OverLimit]
        );
    }
}

pub async fn concurrent_ballots_in_two_spellings_do_not_exceed_the_limit(log: Store) {
    let contest = contest("voters: {max_ballots: 3}\n");
    let ballot = |n: usize| {
        TestBatch::new(&contest).ballot(&n.to_string(), "x", Some([COMPOSED, DECOMPOSED][n % 2]))
    };
    let batches: Vec<TestBatch> = (0..8).map(ballot).collect();
    let verdicts = join_all(batches.iter().map(|batch| batch.insert(&*log)))
        .await
        .concat();
    assert_eq!(
        verdicts.iter().filter(|v| **v == Counted).count(),
        3,
        "{verdicts:?}"
    );
    assert_eq!(
        join_all(batches.iter().map(|batch| batch.insert(&*log)))
            .await
            .concat(),
        verdicts
    );
}

pub async fn a_search_finds_every_spelling(log: Store) {
    let batch = TestBatch::new(&contest(""))
        .ballot("a", COMPOSED, Some(DECOMPOSED))
        .ballot("b", DECOMPOSED, Some(COMPOSED));
    batch
        .ballot("c", "Ana Paz", None)
        .ballot("d", "Ana\u{a0}Paz", None)
        .insert(&*log)
        .await;
    let found = async |query: LogQuery| {
        let page = log
            .query_log("c", &LogQuery { limit: 9, ..query })
            .await
            .expect("an answer");
        let mut ids: Vec<String> = page.rows.into_iter().map(|row| row.id).collect();
        ids.sort();
        ids.concat()
    };
    let named = |name: &str| crate::batches::filter_by("name", name);
    for name in [COMPOSED, DECOMPOSED] {
        assert_eq!(
            found(LogQuery {
                fields: named(name),
                ..LogQuery::default()
            })
            .await,
            "ab"
        );
        assert_eq!(
            found(LogQuery {
                voter: Some(name.to_owned()),
                ..LogQuery::default()
            })
            .await,
            "ab"
        );
    }
    assert_eq!(
        found(LogQuery {
            fields: named("Ana Paz"),
            ..LogQuery::default()
        })
        .await,
        "cd"
    );
    assert_eq!(
        found(LogQuery {
            fields: named("Jose"),
            ..LogQuery::default()
        })
        .await,
        ""
    );
}

/// Spellings of the places that a voter claimed before the upgrade, and how many of three ballots remain.
const BEFORE: [(&[&str], usize); 4] = [
    (&[DECOMPOSED], 2),
    (&[COMPOSED, DECOMPOSED], 1),
    (&[COMPOSED, DECOMPOSED, COMPOSED, DECOMPOSED], 0),
    (&[], 3),
];

/// Casts five ballots, alternating between both spellings, and returns how many count.
async fn cast_after_upgrade(log: &dyn BallotStore, contest: &contests::Definition) -> usize {
    let mut counted = 0;
    for n in 0..5 {
        let batch = TestBatch::new(contest).ballot(
            &n.to_string(),
            "x",
            Some([COMPOSED, DECOMPOSED][n % 2]),
        );
        let verdicts = batch.insert(log).await;
        assert_eq!(
            batch.insert(log).await,
            verdicts,
            "a batch that comes again"
        );
        counted += usize::from(verdicts == [Counted]);
    }
    counted
}

#[tokio::test(flavor = "multi_thread")]
async fn ballots_cast_before_an_upgrade_count_towards_the_limit_in_the_embedded_log() {
    for (before, left) in BEFORE {
        let database = Database::open_temporary().expect("a database");
        let log = EmbeddedBallots::open(database.clone())
            .await
            .expect("tables");
        let contest = contest("voters: {max_ballots: 3}\n");
        TestBatch::new(&contest)
            .ballot("first", "x", Some("Ana"))
            .insert(&log)
            .await;
        let claims = database.write(move |tx| {
            let sql = "INSERT INTO claim (contest, voter, period, place)
                       SELECT number, ?1, 0, (SELECT count(*) FROM claim WHERE voter = ?1) FROM contest";
            before.iter().try_for_each(|voter| tx.execute(sql, params![voter]).map(drop))
        });
        claims.await.expect("claimed");
        assert_eq!(cast_after_upgrade(&log, &contest).await, left, "{before:?}");
    }
}

/// Only ballots with the same unusual spelling find the place that an earlier version claimed under it.
#[tokio::test(flavor = "multi_thread")]
async fn a_place_under_an_unusual_spelling_does_not_block_other_ballots_of_the_voter() {
    let database = Database::open_temporary().expect("a database");
    let log = EmbeddedBallots::open(database.clone())
        .await
        .expect("tables");
    let contest = contest("voters: {max_ballots: 3}\n");
    TestBatch::new(&contest)
        .ballot("first", "x", Some("Luna"))
        .insert(&log)
        .await;
    let claim =
        "INSERT INTO claim (contest, voter, period, place) SELECT number, ?1, 0, 0 FROM contest";
    database
        .write(move |tx| tx.execute(claim, ["Ana\u{a0}Paz"]))
        .await
        .expect("claimed");
    for (id, voter) in [("a", "Ana\u{a0}Paz"), ("b", "Ana Paz")] {
        assert_eq!(
            TestBatch::new(&contest)
                .ballot(id, "x", Some(voter))
                .insert(&log)
                .await,
            [Counted]
        );
    }
}

async fn claims(server: &Mongo, database: &str) -> Collection<Document> {
    Client::with_uri_str(server.url(database))
        .await
        .expect("a client")
        .database(database)
        .collection("claims")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn ballots_cast_before_an_upgrade_count_towards_the_limit_in_mongodb() {
    let Some(server) = Mongo::shared().await else {
        return;
    };
    for (before, left) in BEFORE {
        let name = Uuid::now_v7().simple().to_string();
        let log = MongoBallots::connect(&server.url(&name))
            .await
            .expect("it answers");
        let claims = claims(server, &name).await;
        for (at, voter) in before.iter().enumerate() {
            let place = before[..at].iter().filter(|other| *other == voter).count();
            let key = format!("c/0/{voter}");
            let ballot = format!("{}/0", Uuid::now_v7().simple());
            let place = doc! { "_id": format!("{key}/{place}"), "voter": key, "ballot": ballot };
            claims.insert_one(place).await.expect("claimed");
        }
        assert_eq!(
            cast_after_upgrade(&log, &contest("voters: {max_ballots: 3}\n")).await,
            left,
            "{before:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_place_that_is_stored_under_two_spellings_counts_once() {
    let Some(server) = Mongo::shared().await else {
        return;
    };
    let name = Uuid::now_v7().simple().to_string();
    let log = MongoBallots::connect(&server.url(&name))
        .await
        .expect("it answers");
    let contest = contest("voters: {max_ballots: 3}\n");
    let waiting = TestBatch::new(&contest).ballot("waiting", "x", Some(DECOMPOSED));

    for (voter, suffix) in [(COMPOSED, "/normalized"), (DECOMPOSED, "")] {
        let ballot = format!("{}/0{suffix}", waiting.header.batch.simple());
        let place = doc! { "_id": format!("c/0/{voter}/0"), "voter": format!("c/0/{voter}"), "ballot": ballot };
        claims(server, &name)
            .await
            .insert_one(place)
            .await
            .expect("claimed");
    }

    assert_eq!(waiting.insert(&log).await, [Counted]);
    assert_eq!(cast_after_upgrade(&log, &contest).await, 2);
}
