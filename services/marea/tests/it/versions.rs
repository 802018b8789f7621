//! Commands for the version board.

use std::{fs::File, time::Duration};

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use crate::program::{Up, command, folder, ok};

/// Time limit, far above the second that a rollout takes.
const TIMEOUT: Duration = Duration::from_secs(60);

const CHECKOUT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout, labels: {app.kubernetes.io/name: checkout}}
spec:
  replicas: 2
  selector: {matchLabels: {app: checkout}}
  template:
    metadata: {labels: {app: checkout}}
    spec: {containers: [{name: checkout, image: 'registry.example.org/checkout:1.4.2'}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn reports_and_running_versions_are_on_the_board_and_can_be_checked() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    assert_eq!(ok(up.run(&["versions"])), "no services\n");
    let recorded = ok(up.run(&[
        "versions", "record", "checkout", "pro", "1.4.1", "--by", "Ada",
    ]));
    assert_eq!(recorded, "checkout in pro: recorded\n");
    let (_files, path) = folder("checkout", CHECKOUT);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let is_shown = || async {
        let board: Value =
            serde_json::from_str(&ok(up.run(&["versions", "-o", "json"]))).expect("JSON");
        let cells = &board["services"][0]["cells"];
        let is_ready = cells["dev"]["version"] == "1.4.2" && cells["dev"]["state"] == "ready";
        if is_ready && cells["pro"]["by"] == "Ada" {
            Ok(())
        } else {
            Err(board.to_string())
        }
    };
    testkit::until("both versions", TIMEOUT, is_shown)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(ok(up.run(&["versions", "--check"])), "ok: 1 service\n");
    let misspelled = up.run(&["versions", "--check", "--environment", "prd"]);
    assert!(
        misspelled.code == 1 && misspelled.err.contains("no environment `prd`"),
        "{}",
        misspelled.err
    );
    let nameless = up.run(&["versions", "record", "a b", "pro", "1"]);
    assert!(
        nameless.code == 1 && nameless.err.contains("service"),
        "{}",
        nameless.err
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_exits_with_1_after_a_drift_or_if_an_environment_is_too_far_behind() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let record = |environment, version, days: i64| {
        let at = (Timestamp::now() - SignedDuration::from_hours(24 * days)).to_string();
        ok(up.run(&[
            "versions",
            "record",
            "checkout",
            environment,
            version,
            "--at",
            &at,
        ]));
    };
    record("pre", "1.4.1", 20);
    record("pro", "1.4.1", 20);
    record("pre", "1.4.2", 15);
    let check = |max_behind| {
        up.run(&[
            "versions",
            "--check",
            "--environment",
            "pro",
            "--max-behind",
            max_behind,
        ])
    };
    let late = check("14d");
    assert_eq!(
        (late.code, late.out.as_str()),
        (1, "checkout in pro: 1 release and 15 days behind pre\n")
    );
    assert_eq!(ok(check("16d")), "ok: 1 service\n");

    record("dev", "1.4.1", 1);
    let (_files, path) = folder("checkout", CHECKOUT);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let is_found = || async {
        let check = up.run(&["versions", "--check"]);
        let is_found =
            check.code == 1 && check.out == "checkout in dev: runs 1.4.2 instead of 1.4.1\n";
        if is_found { Ok(()) } else { Err(check.out) }
    };
    testkit::until("the drift", TIMEOUT, is_found)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    assert!(ok(up.run(&["versions", "--drift"])).contains("runs 1.4.2 instead of 1.4.1"));
    assert_eq!(
        ok(up.run(&["versions", "--drift", "--environment", "pro"])),
        "no services\n"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watched_board_is_printed_again_at_every_change() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let path = dir.path().join("printed");
    let output = File::create(&path).expect("a folder of the test's");
    let mut watching = command(&up.server)
        .args(["versions", "--watch"])
        .stdout(output)
        .spawn()
        .expect("started");
    let mut printed = vec![];
    for version in ["1.4.1", "1.4.2"] {
        ok(up.run(&["versions", "record", "checkout", "pro", version]));
        let is_printed = || async {
            let text = std::fs::read_to_string(&path).expect("UTF-8");
            if text.contains(version) {
                Ok(())
            } else {
                Err(text)
            }
        };
        printed.push(testkit::until(version, TIMEOUT, is_printed).await);
    }
    watching.kill().expect("it runs");
    watching.wait().expect("ended");
    assert_eq!(printed, [Ok(()), Ok(())]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_the_demo_shows_a_rollout_under_way() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral", "--demo"]);
    let is_shown = || async {
        let response = testkit::http()
            .get(format!("{}/releases", up.server))
            .send()
            .await
            .map_err(|e| e.to_string())?;
        let page = response.text().await.map_err(|e| e.to_string())?;
        let is_rolling = page.contains("rolling out ") && page.contains("pending changes");
        if is_rolling { Ok(()) } else { Err(page) }
    };
    testkit::until("a rollout", TIMEOUT, is_shown)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
}
