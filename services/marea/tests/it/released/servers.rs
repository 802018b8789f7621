//! Contests that a released version has stored in MongoDB and Redis.

use std::{path::Path, process::Command};

use serde_json::{Value, json};
use testkit::{HANG_TIMEOUT, Mongo, RedisServer, find_programs_of, until};
use testkit_base::released::{locate_version, unpack};

use super::read;
use crate::program::{Up, ok};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn contests_in_mongodb_and_redis_show_the_same_results_and_continue() {
    let Some([mongorestore]) = find_programs_of("further.sh", ["mongorestore"]) else {
        return;
    };
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    unpack(&locate_version("e4e3bf6c").join("servers.tar.gz"), folder);

    let Some(mongo) = Mongo::start().await else {
        return;
    };
    let Some(redis) = RedisServer::start_from(&folder.join("redis.rdb")).await else {
        return;
    };
    assert_ne!(redis.ask(&["DBSIZE"]).await.expect("an answer"), "0");
    let mut restore = Command::new(mongorestore);
    restore
        .args([
            "--gzip",
            "--archive=mongo.archive.gz",
            "--port",
            &mongo.port().to_string(),
        ])
        .current_dir(folder);
    ok(restore.output().expect("started").into());

    let redis_url = format!("redis://127.0.0.1:{}", redis.port());
    let up = Up::start(
        &folder.join("data"),
        &["--mongo", &mongo.url("marea"), "--redis", &redis_url],
    );
    for contest in ["league", "cup", "poll"] {
        let stored = select_results(&read_json(
            &folder.join(format!("{contest}.standings.json")),
        ));
        await_standings(&up, contest, |standings| {
            select_results(standings) == stored
        })
        .await;
        let export = ok(up.run(&["contest", "export", contest]));
        assert!(
            export == read(&folder.join(format!("{contest}.export.ndjson"))),
            "the export of {contest} differs"
        );
    }

    check_league(&up, folder).await;
    check_poll(&up).await;
    let late = up.run(&["score", "cup", "team=Red", "points=1"]);
    assert!(
        late.code != 0 && late.err.contains("closed"),
        "{}",
        late.err
    );
    for contest in ["league", "cup", "poll"] {
        ok(up.run(&["contest", "verify", contest]));
    }
}

/// Leaves out what depends on the number of batches, because empty ones wait in the stored queues.
fn select_results(standings: &Value) -> Value {
    let mut results = standings.clone();
    for path in ["/version", "/settled", "/totals/batches"] {
        results.pointer_mut(path).map(Value::take);
    }
    results
}

/// Stored ids stay duplicates, and a new score adds to the stored ones.
async fn check_league(up: &Up, folder: &Path) {
    let receipt = read_json(&folder.join("league.receipt.json"));
    let generated_id = receipt["ids"][0].as_str().expect("an id");
    ok(up.run(&["score", "league", "team=Red", "points=10", "--id", "own-1"]));
    ok(up.run(&[
        "score",
        "league",
        "team=Blue",
        "points=7",
        "--id",
        generated_id,
    ]));
    ok(up.run(&["score", "league", "team=Red", "points=3"]));

    let has_all = |standings: &Value| {
        standings["totals"]["duplicate"] == 3 && standings["totals"]["counted"] == 2004
    };
    let standings = await_standings(up, "league", has_all).await;
    assert_eq!(
        [
            &standings["totals"]["conflicting"],
            &standings["totals"]["struck"]
        ],
        [0, 1]
    );
    let rows = standings["tallies"]["total"]["rows"]
        .as_array()
        .expect("rows");
    assert_eq!(
        rows[7..],
        [
            json!({"key": ["Blue"], "value": 15, "rank": 8}),
            json!({"key": ["Red"], "value": 13, "rank": 9})
        ]
    );
}

/// The voter `a` has used both ballots, and `b` one.
async fn check_poll(up: &Up) {
    for voter in ["a", "b", "b"] {
        ok(up.run(&["score", "poll", "team=Red", "points=1", "--voter", voter]));
    }
    let has_all = |standings: &Value| {
        standings["totals"]["counted"] == 4 && standings["totals"]["over_limit"] == 3
    };
    await_standings(up, "poll", has_all).await;
}

async fn await_standings(up: &Up, contest: &str, is_expected: impl Fn(&Value) -> bool) -> Value {
    let url = format!("{}/contests/{contest}/standings", up.server);
    let read_standings = || async {
        let standings: Value = testkit::http()
            .get(&url)
            .send()
            .await
            .expect("it runs")
            .json()
            .await
            .expect("JSON");
        if is_expected(&standings) {
            Ok(standings)
        } else {
            Err(standings)
        }
    };
    until(contest, HANG_TIMEOUT, read_standings)
        .await
        .unwrap_or_else(|error| panic!("{error}"))
}

fn read_json(path: &Path) -> Value {
    serde_json::from_str(&read(path)).expect("JSON")
}
