//! Uses Marea so that it writes every name.

use std::{collections::BTreeSet, fs, time::Duration};

use jiff::Timestamp;
use messaging::{
    Bus, Message, Route,
    rabbitmq::{Config, RabbitMqBus},
};
use serde_json::json;
use task_model::{Fact, FactBody, ObjectRef, ObjectStatus, Problem, TaskId};
use testkit::until;

use super::{installation::Installation, storage::collect_cluster_names};
use crate::program::ok;

/// A contest with every key of a contest file, except `access`, `max_length`, and the `title` of fields and tallies.
/// Add new keys here, so that their names are recorded.
pub const CONTEST: &str = r#"
name: the-contest
title: Contest
kind: scores
fields:
  team: {type: string, values: [red, blue]}
  outcome: {type: string, values: [winner, loser], draw: true}
  points: {type: integer, min: 0, max: 9, optional: true}
tallies:
  points: {by: [team], sum: points, where: {outcome: winner}, max_keys: 100}
  teams: {by: [team]}
board: points
routes:
  by: [outcome]
  queues: [{queue: winners, where: {outcome: winner}}]
voters: {required: true, max_ballots: 1, every: 24h}
open: {from: "2026-01-01T00:00:00Z", to: "2100-01-01T00:00:00Z"}
hidden: [voter]
retention: 365d
"#;

const TASK: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  # New pods start only after the old ones have ended, so that a revert needs more than one check.
  strategy: {type: Recreate}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "nginx:1.29"}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: once}
spec:
  ttlSecondsAfterFinished: 600
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: "busybox:1.37"}]}}
"#;

/// Far above the time that ingest takes to notice that a file is gone.
const WITHDRAWN_WITHIN: Duration = Duration::from_secs(60);

/// Far above the time that a step of a task takes on a busy machine.
const STORED_WITHIN: Duration = Duration::from_secs(120);

/// Returns the names in the cluster while a Job runs, because its record loses a field when it ends.
pub async fn collect_while_job_runs(installation: &Installation) -> BTreeSet<String> {
    let (_, job) = TASK.split_once("---").expect("two objects");
    let endless = "template: {metadata: {annotations: {sandbox.marea.dev/run-for: 60m}}, ";
    let file = installation.write_file("endless.yaml", &job.replace("template: {", endless));
    ok(installation.run(&["apply", "-f", &file, "--name", "the-task"]));
    let collect = async || {
        let mut names = BTreeSet::new();
        collect_cluster_names(&installation.data(), &mut names);
        if names.contains("cluster data state jobs once/<hex>") {
            Ok(names)
        } else {
            Err(format!("{names:?}"))
        }
    };
    let names = until("the record of a Job", STORED_WITHIN, collect)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    ok(installation.run(&["delete", "the-task", "--wait"]));
    names
}

pub fn apply_task(installation: &Installation) {
    let file = installation.write_file("task.yaml", TASK);
    ok(installation.run(&["apply", "-f", &file, "--name", "the-task", "--wait"]));
}

/// Reports the task's Deployment with every field. The version board may have recorded it already.
pub fn report_version(installation: &Installation) {
    let release = [
        "versions",
        "record",
        "web",
        "dev",
        "1.29",
        "--commit",
        "0a1b2c3",
        "--image",
        "nginx:1.29",
    ];
    let details = [
        "--by",
        "ana",
        "--link",
        "http://127.0.0.1/runs/1",
        "--repository",
        "http://127.0.0.1/web",
    ];
    ok(installation.run(&[&release[..], &details].concat()));
}

/// Makes a revision fail and revert, has another one rejected, reverts by command, and deletes the task.
pub async fn change_and_delete_task(installation: &Installation) {
    let crashing =
        "{labels: {app: web}, annotations: {sandbox.marea.dev/outcome: CrashLoopBackOff}}";
    let crashing = installation.write_file(
        "crashing.yaml",
        &TASK.replace("{labels: {app: web}}", crashing),
    );
    let reverting = ["--on-failure", "revert", "--ready-deadline", "2s", "--wait"];
    // On a busy machine, a revert may end at its first check, and so send no message for another one.
    let fail_and_revert = async || {
        let failed = installation.run(
            &[
                &["apply", "-f", &crashing, "--name", "the-task"][..],
                &reverting,
            ]
            .concat(),
        );
        assert!(
            failed.err.contains("FAILED"),
            "{}{}",
            failed.out,
            failed.err
        );
        let mut names = BTreeSet::new();
        installation.vhost.collect_names(&mut names).await;
        names
            .contains("message dev.marea.task.check.v1 stage to")
            .then_some(())
            .ok_or(failed.err)
    };
    until("a check of a revert", STORED_WITHIN, fail_and_revert)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    let invalid = "{apiVersion: v1, kind: ConfigMap, metadata: {name: numbers}, data: {one: 1}}";
    let invalid = installation.write_file("invalid.yaml", invalid);
    let rejected = installation.run(&["apply", "-f", &invalid, "--no-check", "--wait"]);
    assert!(
        rejected.err.contains("REJECTED"),
        "{}{}",
        rejected.out,
        rejected.err
    );
    ok(installation.run(&["revert", "the-task", "--to", "1", "--wait"]));
    ok(installation.run(&["delete", "the-task", "--wait"]));
}

/// Casts a ballot for each verdict, closes the contest, and removes its file.
pub async fn run_contest(installation: &Installation) {
    let scores = [
        ["--voter=ana", "--id=1", "points=3", "outcome=winner"],
        ["--voter=ana", "--id=1", "points=3", "outcome=winner"],
        ["--voter=ana", "--id=1", "points=4", "outcome=winner"],
        ["--voter=ana", "--id=2", "points=3", "outcome=winner"],
        ["--voter=eva", "--id=3", "points=3", "outcome=loser"],
    ];
    for score in scores {
        ok(installation.run(&[&["score", "the-contest", "team=red"][..], &score].concat()));
    }
    installation
        .await_verdicts("the-contest", [2, 2, 1, 1])
        .await;
    ok(installation.run_as_admin(&["contest", "close", "the-contest"]));
    fs::remove_file(installation.contests().join("the-contest.yaml")).expect("removed");
    let record = installation
        .records()
        .join("_contests/the-contest/withdrawn");
    let is_withdrawn = || async { fs::metadata(&record).map(drop) };
    until("a withdrawn contest", WITHDRAWN_WITHIN, is_withdrawn)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    let counts = installation.records().join("_accepted/the-contest/1");
    let is_counted = || async { fs::metadata(&counts).map(drop) };
    until("a stored count", WITHDRAWN_WITHIN, is_counted)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
}

/// Publishes a fact about a blocked deletion, which would take minutes, again as if consumers had failed to handle it,
/// and again without its content.
pub async fn publish_unusual_facts(installation: &Installation) {
    let (vhost, route) = (&installation.vhost, Route::Fact("task.rollback_blocked"));
    let bus = RabbitMqBus::connect(Config::new(&vhost.url))
        .await
        .expect("the broker answers");
    let blocked = task_history::to_message(&create_blocked_deletion(installation.tenant));
    bus.publish(&route, blocked.clone())
        .await
        .expect("published");
    let failures = json!({ "marea-retries": 1, "marea-panics": 1, "marea-redeliveries": 1, "marea-alone-deaths": 1 });
    let repeated = json!({
        "properties": { "type": blocked.kind, "message_id": "repeated", "delivery_mode": 2, "headers": failures },
        "routing_key": "task.rollback_blocked",
        "payload": String::from_utf8_lossy(&blocked.body),
        "payload_encoding": "string",
    });
    vhost.publish("marea.tasks", repeated).await;
    vhost.await_message_to("marea.status-worker.suspects").await;
    bus.publish(
        &route,
        Message {
            body: "{}".into(),
            ..blocked
        },
    )
    .await
    .expect("published");
    vhost.await_message_to("marea.dead-letter").await;
}

fn create_blocked_deletion(tenant: &str) -> Fact {
    let object = ObjectRef {
        kind: "ConfigMap".to_owned(),
        name: "kept".to_owned(),
        ..ObjectRef::default()
    };
    let (health, reason, message, since) = Default::default();
    let objects = vec![ObjectStatus {
        object,
        health,
        reason,
        message,
        since,
    }];
    Fact {
        tenant: tenant.parse().expect("a name"),
        task: TaskId::new(),
        name: "blocked".parse().expect("a name"),
        revision: 1,
        time: Timestamp::now(),
        stamps: Default::default(),
        body: FactBody::RollbackBlocked {
            problems: vec![Problem::error("finalizer", "waits")],
            objects,
            since: Some(Timestamp::now()),
        },
    }
}
