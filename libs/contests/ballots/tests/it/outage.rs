//! Restarts of the embedded store; pauses, kills and refusals of the server.

use std::time::Duration;

use ballots::{
    BallotLog, BallotStore, Ledger,
    embedded::EmbeddedBallots,
    mongo::{ConnectError, MongoBallots},
};
use contests::BallotVerdict::{Counted, OverLimit};
use embedded::Database;
use mongodb::{
    Client,
    bson::{Document, doc},
};
use testkit::{Mongo, until};
use uuid::Uuid;

use crate::batches::{TestBatch, contest};

const LONG: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_log_survives_a_restart() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let batch = TestBatch::new(&contest("")).ballot("a", "x", None);
    for restarted in [false, true] {
        let database = Database::open(folder.path()).expect("the database opens");
        let log = EmbeddedBallots::open(database)
            .await
            .expect("the tables are created");
        assert_eq!(batch.insert(&log).await, [Counted]);
        let stored = log
            .write_entries(&[batch.entry(&[Counted])])
            .await
            .expect("an answer");
        assert_eq!(stored[0].is_new, !restarted);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn confirmed_ballots_survive_a_pause_and_a_kill_of_the_server() {
    let Some(server) = Mongo::start().await else {
        return;
    };
    let log = MongoBallots::connect(&server.url("outage"))
        .await
        .expect("the server answers");
    let contest = contest("voters: {max_ballots: 1}\n");
    let first = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .ballot("b", "x", Some("w"));
    let verdicts = first.insert(&log).await;
    log.write_entries(&[first.entry(&verdicts)])
        .await
        .expect("an answer");
    server.pause();
    assert!(log.check_ready().await.is_err());
    server.resume();
    until("it answers again", LONG, || log.check_ready())
        .await
        .expect("it answers again");
    server.kill();
    assert!(log.list_contests().await.is_err());
    server.restart().await;
    until("it answers again", LONG, || log.check_ready())
        .await
        .expect("it answers again");
    assert_eq!(first.insert(&log).await, verdicts);
    assert!(
        !log.write_entries(&[first.entry(&verdicts)])
            .await
            .expect("an answer")[0]
            .is_new
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn calls_that_time_out_leave_no_work_in_the_server() {
    let Some(server) = Mongo::start().await else {
        return;
    };
    let log = MongoBallots::connect(&server.url("overload"))
        .await
        .expect("the server answers");
    let admin = Client::with_uri_str(server.url("admin"))
        .await
        .expect("a client")
        .database("admin");
    let batch = TestBatch::new(&contest("")).ballot("a", "x", None);
    let entries = [batch.entry(&[Counted])];

    // Every write waits from here on, as under overload.
    admin
        .run_command(doc! { "fsync": 1, "lock": true })
        .await
        .expect("locked");
    let keys = [ballots::KeyDigest::of("x")];
    let (written, registered, started) = tokio::join!(
        log.write_entries(&entries),
        ballots::KeyRegistry::register_keys(&log, "c", "names", 0, &keys),
        log.start_generation("c", 1)
    );
    assert!(written.is_err() && registered.is_err() && started.is_err());

    let is_idle = until("the server is idle", LONG, async || {
        let running = doc! { "currentOp": 1, "appName": "marea", "ns": { "$regex": "^overload" } };
        let running: Document = admin.run_command(running).await.expect("an answer");
        if running.get_array("inprog").expect("a list").is_empty() {
            Ok(())
        } else {
            Err(running)
        }
    });
    is_idle.await.expect("no command goes on");

    admin
        .run_command(doc! { "fsyncUnlock": 1 })
        .await
        .expect("unlocked");
    assert!(log.write_entries(&entries).await.expect("an answer")[0].is_new);
}

/// A claimed place outlives the ballot's row by up to a month, and the id can be used again in that time.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_reused_id_claims_a_new_place_for_its_voter() {
    let Some(server) = Mongo::shared().await else {
        return;
    };
    let url = server.url("retention");
    let log = MongoBallots::connect(&url)
        .await
        .expect("the server answers");
    let contest = contest("voters: {max_ballots: 1}\nretention: 1d\n");
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("a", "x", Some("v"))
            .insert(&log)
            .await,
        [Counted]
    );
    assert_eq!(
        log.delete_expired("c", jiff::Timestamp::now())
            .await
            .expect("an answer"),
        1
    );
    let again = TestBatch::new(&contest)
        .ballot("a", "x", Some("w"))
        .ballot("b", "x", Some("v"));
    let verdicts = testkit::await_within("logging the batch", LONG, again.insert(&log)).await;
    assert_eq!(verdicts, [Counted, OverLimit]);
    assert_eq!(again.insert(&log).await, verdicts);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_wrong_password_is_reported_with_the_servers_own_error() {
    let Some(server) = Mongo::shared().await else {
        return;
    };
    let name = Uuid::now_v7().simple().to_string();
    let raw = Client::with_uri_str(server.url(&name))
        .await
        .expect("the server answers");
    let user = doc! { "createUser": "marea", "pwd": "right", "roles": ["readWrite"] };
    raw.database(&name)
        .run_command(user)
        .await
        .expect("an answer");
    let connect = async |password: &str| {
        let url = server
            .url(&name)
            .replace("//", &format!("//marea:{password}@"));
        MongoBallots::connect(&url).await
    };
    connect("right").await.expect("the password is accepted");
    let refused = connect("wrong").await.expect_err("a wrong password");
    assert!(
        matches!(&refused, ConnectError::Refused(reason) if reason.contains("Authentication failed")),
        "{refused}"
    );
}

#[tokio::test]
async fn an_unreachable_server_and_an_invalid_url_are_different_errors() {
    let url = format!("mongodb://127.0.0.1:{}/x", testkit::free_port());
    assert!(matches!(
        MongoBallots::connect(&url).await,
        Err(ConnectError::Unreachable(_))
    ));
    let error = MongoBallots::connect("mongo://user:s3cret@nowhere")
        .await
        .expect_err("an error");
    assert!(
        matches!(error, ConnectError::Url) && !error.to_string().contains("s3cret"),
        "{error}"
    );
}
