//! The log lines about the states of tasks and contests.

mod fields;

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use serde_json::Value;

use crate::program::{CONFIG, Up, ok};

const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";

fn read_lines(log: &Path) -> Vec<Value> {
    let text = fs::read_to_string(log).expect("the log");
    text.lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect()
}

/// Waits for `count` changes with a value in a field, and returns all that there are.
async fn await_changes(log: &Path, field: &str, value: &str, count: usize) -> Vec<Value> {
    let began = Instant::now();
    loop {
        let mut lines = read_lines(log);
        lines.retain(|line| line[field] == value && line["state"].is_string());
        if lines.len() >= count {
            return lines;
        }

        assert!(
            began.elapsed() < testkit::HANG_TIMEOUT,
            "expected {count} lines: {lines:#?}"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn list_values<'a>(lines: &'a [Value], service: &str, field: &str) -> Vec<&'a str> {
    let own = lines.iter().filter(|line| line["service"] == service);
    own.map(|line| line[field].as_str().expect("a text"))
        .collect()
}

fn post(up: &Up, path: &str, media_type: &str, body: &'static str) -> reqwest::RequestBuilder {
    testkit::http()
        .post(format!("{}{path}", up.server))
        .header("content-type", media_type)
        .body(body)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_service_logs_each_change_of_a_task_once_and_without_values() {
    let folder = tempfile::tempdir().expect("a folder");
    let log = &folder.path().join("log");
    let up = Up::with_log_file(log, &[]);

    post(&up, "/yaml?name=good", "application/yaml", CONFIG)
        .send()
        .await
        .expect("sent");
    let applied = await_changes(log, "task.name", "good", 8).await;
    for field in ["task.id", "task.revision", "tenant", "trace.id"] {
        assert!(
            applied
                .iter()
                .all(|line| !line[field].is_null() && line[field] == applied[0][field]),
            "{applied:#?}"
        );
    }

    ok(up.run(&["delete", "good"]));
    let lines = await_changes(log, "task.name", "good", 12).await;
    assert_eq!(
        list_values(&lines, "entrypoint", "state"),
        ["PENDING", "ROLLING_BACK"]
    );
    assert_eq!(list_values(&lines, "yaml-manager", "state"), ["PENDING"]);
    assert_eq!(
        list_values(&lines, "cluster-applier", "state"),
        ["APPLYING_IN_CLUSTER", "DONE", "ROLLED_BACK"]
    );
    assert_eq!(list_values(&lines, "status-worker", "state").len(), 6);

    let manifest =
        "{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {password: hunter2!,hunter3!}}";
    let request = post(&up, "/yaml?name=bad", "application/yaml", manifest);
    request
        .header("traceparent", format!("00-{TRACE}-b7ad6b7169203331-01"))
        .send()
        .await
        .expect("sent");
    for line in await_changes(log, "state", "REJECTED", 2).await {
        assert_eq!(line["trace.id"], TRACE);
        assert!(line["cause"].to_string().contains("in Secret/a"), "{line}");
    }

    assert!(!fs::read_to_string(log).expect("the log").contains("hunter"));
    fields::check_lines(&read_lines(log));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_change_of_a_contest_is_logged_once_and_no_vote() {
    let [folder, files] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let log = &folder.path().join("log");
    let rules =
        "title: T\nkind: votes\nfields: {x: {type: string}}\ntallies: {t: {title: T, by: [x]}}\n";
    let in_folder = files.path().join("filed.yaml");
    let sent = folder.path().join("sent.yaml");
    fs::write(&in_folder, format!("name: filed\n{rules}")).expect("written");
    fs::write(&sent, format!("name: sent\n{rules}")).expect("written");
    let up = Up::with_log_file(log, &["--contests", files.path().to_str().expect("UTF-8")]);

    let soon = Timestamp::now() + Duration::from_secs(3);
    ok(up.run(&["contest", "close", "filed", "--at", &soon.to_string()]));
    for _ in 0..2 {
        ok(up.run(&["contest", "apply", sent.to_str().expect("UTF-8")]));
    }
    for _ in 0..100 {
        let cast = post(
            &up,
            "/contests/sent/ballots",
            "application/json",
            r#"{"x":"a"}"#,
        )
        .send()
        .await;
        let status = cast.expect("sent").status();
        assert!(status != 503, "{}a confirm was late", testkit::TIMED_OUT);
        assert_eq!(status, 202);
    }
    ok(up.run(&["contest", "close", "sent"]));
    await_changes(log, "contest", "sent", 3).await;
    await_changes(log, "contest", "filed", 2).await;
    fs::remove_file(in_folder).expect("removed");
    ok(up.run(&["contest", "delete", "sent", "--yes"]));

    let lines = await_changes(log, "contest", "sent", 4).await;
    assert_eq!(list_values(&lines, "ingest", "state"), ["open", "closed"]);
    assert_eq!(list_values(&lines, "tally", "state"), ["final", "deleted"]);
    for field in ["contest_id", "tenant", "revision", "cause", "trace.id"] {
        assert!(
            lines.iter().all(|line| line[field].is_string()),
            "{field} in {lines:#?}"
        );
    }

    await_changes(log, "cause", "file removed", 1).await;
    let lines = await_changes(log, "contest", "filed", 3).await;
    assert_eq!(
        list_values(&lines, "ingest", "state"),
        ["open", "closed", "withdrawn"]
    );

    let all = read_lines(log);
    assert!(all.len() < 100, "{all:#?}");
    fields::check_lines(&all);
}
