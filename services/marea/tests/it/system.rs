//! The figures of `marea up` about itself.

mod command_line;

use std::time::Duration;

use serde_json::{Value, json};
use testkit::{http, until};
use testkit_base::user::assert_reports;

use crate::{
    deadlines::send_in_time,
    program::{ADMIN, CONFIG, Ran, Up, command, ok},
};

#[tokio::test]
async fn only_administrators_see_the_flow_and_readers_of_contests_the_backlog() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--admin-token", ADMIN],
    );
    let run = |arguments: &[&str]| -> Ran {
        command(&up.server)
            .env("MAREA_TOKEN", ADMIN)
            .args(arguments)
            .output()
            .expect("started")
            .into()
    };
    ok(run(&["tenant", "set", "shop", "--namespace", "shop"]));
    let create = |scope| {
        ok(run(&[
            "token", "create", "--tenant", "shop", "--scope", scope,
        ]))
    };
    let (reader, voter) = (create("read"), create("ballots"));
    let expected = [
        ("/system/flow", [200, 403, 403]),
        ("/system", [200, 403, 403]),
        ("/changes/system", [200, 403, 403]),
        ("/system/ballots", [200, 200, 403]),
    ];
    let read = async |path: &str, token: &str| {
        let request = http()
            .get(format!("{}{path}", up.server))
            .bearer_auth(token);
        request
            .header("cookie", format!("marea_token={token}"))
            .send()
            .await
            .expect("an answer")
    };
    for (path, statuses) in expected {
        for (token, status) in [ADMIN, reader.trim(), voter.trim()]
            .into_iter()
            .zip(statuses)
        {
            assert_eq!(read(path, token).await.status(), status, "{path}");
        }
    }
    for (token, is_shown) in [(ADMIN, true), (reader.trim(), false)] {
        assert_eq!(
            read("/", token)
                .await
                .text()
                .await
                .expect("a page")
                .contains("yaml-manager"),
            is_shown
        );
    }

    let out = ok(run(&["system"]));
    assert!(
        out.contains("\nyaml-manager     1  ") && out.contains("Embedded log"),
        "{out}"
    );
    for token in [reader.trim(), ""] {
        let refused = command(&up.server)
            .env("MAREA_TOKEN", token)
            .args(["system", "--watch"])
            .output();
        assert_reports(
            &refused.expect("started").into(),
            1,
            &["MAREA_TOKEN", "`admin`"],
        );
    }
}

#[tokio::test]
async fn the_page_of_a_task_has_a_time_for_each_service() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let sent = http()
        .post(format!("{}/yaml?name=shop", up.server))
        .header("content-type", "application/yaml");
    assert_eq!(send_in_time(sent.body(CONFIG)).await.status(), 202);
    // An early request computes the state from the records, which lack the times. The messages bring them.
    let has_times = || async {
        let page = http()
            .get(format!("{}/tasks/shop", up.server))
            .send()
            .await
            .expect("an answer");
        let page = page.text().await.expect("text");
        if page.contains(">DONE<") && !page.contains("time unknown") {
            Ok(page)
        } else {
            Err(page)
        }
    };
    let page = until(
        "the task is done, with all its times",
        Duration::from_mins(1),
        has_times,
    )
    .await
    .expect("done");
    for service in [
        "entrypoint",
        "yaml-manager",
        "cluster-applier",
        "status-worker",
    ] {
        let time = page
            .split_once(&format!("<strong>{service}</strong><span>"))
            .and_then(|(_, rest)| rest.split_once('<'));
        assert!(
            time.is_some_and(|(time, _)| time.ends_with(" ms") || time.ends_with(" s")),
            "{service}: {page}"
        );
    }
}

#[tokio::test]
async fn votes_add_replicas_to_the_worker_of_the_demo() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let sample = |name| {
        testkit::workspace()
            .join("docs/samples")
            .join(name)
            .display()
            .to_string()
    };
    ok(up.run(&[
        "apply",
        "--name",
        "demo",
        "-f",
        &sample("swj"),
        "-f",
        &sample("scaling.yaml"),
    ]));
    // The rule needs more than 600 per second, even if a busy machine answers only one request in that time.
    let ballots = vec![json!({"name": "Luna", "album": "Mar", "year": 1990, "rank": 3}); 1_000];
    let vote_and_read = || async {
        http()
            .post(format!("{}/votes/bands", up.server))
            .json(&ballots)
            .send()
            .await
            .expect("an answer");
        let flow = http()
            .get(format!("{}/system/flow?history=false", up.server))
            .send()
            .await
            .expect("an answer");
        let rule = flow.json::<Value>().await.expect("JSON")["rules"][0].clone();
        // The manifest has three replicas.
        if rule["replicas"].as_u64() > Some(3) {
            Ok(rule)
        } else {
            Err(rule.to_string())
        }
    };
    let rule = until(
        "the worker has more replicas",
        Duration::from_mins(1),
        vote_and_read,
    )
    .await
    .expect("scaled");
    assert_eq!(
        (&rule["simulated"], &rule["unit"]),
        (&json!(true), &json!("ballots/s"))
    );
}
