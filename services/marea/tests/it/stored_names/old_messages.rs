//! Messages that an installation of the first release left in its queues.

use std::{fs, time::Duration};

use serde_json::{Value, json};
use testkit::until;
use uuid::Uuid;

use super::installation::Installation;
use crate::program::ok;

/// Records and messages as the first release wrote them. Names in angle brackets stand for the tenant and ids of tasks.
const OLD_INSTALLATION: &str = include_str!("old_installation.json");
/// Contest of the batch below. The batch contains the hash of this definition.
const SONGS: &str = "
name: songs
title: Song of the year
kind: votes
fields:
  song:  {type: string, values: [Luna, Tu Voz, Más, Siempre]}
  stars: {type: integer, min: 1, max: 5}
tallies:
  songs: {by: [song]}
  stars: {by: [song], sum: stars}
voters: {required: true, max_ballots: 3}
hidden: [voter]
";
/// Batch of the first release with one ballot, in base64.
const BATCH: &str = "\
    AQABooZ14DxzKqOt/vQc0yU4AaKGddiadeKXbF+qcUnLCcn2PjjDwUvNAQIBBQG8wNezqDQFc29uZ3MAAgAEc29uZwEFc3RhcnMHBGFjbWUk\
    MDFhMjg2NzUtZTAzYy03MTdmLTkxMGYtNjVkNjVhMjM0NzA0BGRvcmEETHVuYQM=";
/// Far above the moment that handling takes.
const HANDLED_WITHIN: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn messages_of_the_first_release_are_still_handled() {
    let Some(installation) = Installation::start("old-tenant", ("songs", SONGS), &[]).await else {
        return;
    };
    let old = restore_records(&installation);
    for event in old["messages"].as_array().expect("messages") {
        publish_event(&installation, event).await;
    }
    publish_batch(&installation).await;
    for (task, state) in [
        ("submitted", "DONE"),
        ("validated", "DONE"),
        ("checked", "DONE"),
        ("deleted", "ROLLED_BACK"),
    ] {
        let has_state = || async {
            let ran = installation.run(&["status", task, "-o", "json"]);
            let status: Value =
                serde_json::from_str(&ran.out).map_err(|e| format!("{e}: {}", ran.err))?;
            if status["state"] == state {
                Ok(())
            } else {
                Err(ran.out)
            }
        };
        until(task, HANDLED_WITHIN, has_state)
            .await
            .unwrap_or_else(|e| panic!("{e}"));
    }
    installation.await_verdicts("songs", [1, 0, 0, 0]).await;

    publish_late_steps(&installation, &old).await;
    let listed = ok(installation.run_as_admin(&["dead-letter", "list", "-o", "json"]));
    let listed: Value = serde_json::from_str(&listed).expect("JSON");
    let letters = listed["dead_letters"].as_array().expect("a list");
    assert!(
        letters.len() == 1 && letters[0].to_string().contains("no-stage"),
        "{letters:#?}"
    );
    assert_eq!(installation.up.interrupt(), 0);
    installation.vhost.delete().await;
}

/// Writes the records, and returns the whole old installation.
fn restore_records(installation: &Installation) -> Value {
    let mut old = OLD_INSTALLATION.replace("<tenant>", installation.tenant);
    for task in ["<submitted>", "<validated>", "<checked>", "<deleted>"] {
        old = old.replace(task, &Uuid::now_v7().to_string());
    }
    let old: Value = serde_json::from_str(&old).expect("JSON");
    for (key, record) in old["records"].as_object().expect("records") {
        let path = installation
            .records()
            .join(installation.tenant)
            .join("tasks")
            .join(key);
        fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        fs::write(path, record.to_string()).expect("written");
    }
    old
}

async fn publish_event(installation: &Installation, event: &Value) {
    let kind = format!("dev.marea.{}.v1", event["type"].as_str().expect("a type"));
    let envelope = json!({
        "specversion": "1.0", "id": "1", "source": "/marea", "type": kind, "time": "2026-12-01T00:00:00Z",
        "subject": "1", "datacontenttype": "application/json", "data": event["data"],
    });
    let message = json!({
        "properties": { "type": kind, "message_id": Uuid::now_v7(), "delivery_mode": 2 },
        "routing_key": event["queue"], "payload": envelope.to_string(), "payload_encoding": "string",
    });
    installation.vhost.publish("amq.default", message).await;
}

async fn publish_batch(installation: &Installation) {
    let message = json!({
        "properties": { "type": "dev.marea.ballots.v1", "message_id": Uuid::now_v7(), "delivery_mode": 2 },
        "routing_key": "votes.songs.votes.0", "payload": BATCH, "payload_encoding": "base64",
    });
    installation.vhost.publish("marea.ballots", message).await;
}

/// Publishes every kind of step of a task that has ended, then an invalid one, and waits until the latter is given up.
async fn publish_late_steps(installation: &Installation, old: &Value) {
    let mut messages = old["messages"].as_array().expect("messages").iter();
    let mut step = messages
        .find(|event| event["type"] == "task.check")
        .expect("a step")
        .clone();
    step["data"]["reported"] = json!({ "at": "2026-12-01T00:00:00Z", "digest": 7 });
    for stage in [
        json!({ "stage": "ready" }),
        json!({ "stage": "revert", "to": 1, "since": "2026-12-01T00:00:00Z", "problems": [] }),
        json!({ "stage": "roll_back", "blocked": true }),
        json!({ "stage": "settle" }),
        json!({ "stage": "no-stage" }),
    ] {
        step["data"]["stage"] = stage;
        publish_event(installation, &step).await;
    }
    installation
        .vhost
        .await_message_to("marea.dead-letter")
        .await;
}
