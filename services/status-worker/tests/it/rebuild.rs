use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use axum::body::Bytes;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use jiff::{SignedDuration, Timestamp};
use task_model::{
    Action, Fact, Outcome, Problem, Rendered, Revision, TaskKey,
    record::{Ending, ValidationReport},
};
use testkit_base::await_within;
use tokio::sync::watch;

use crate::harness::{
    Harness, apply_action, config, fact, new_command, new_key, send, submitted, wait_for_state,
};

fn new_outcome(ending: Ending, live: Option<Revision>) -> Outcome {
    let (time, problems, kept) = (Timestamp::now(), vec![], vec![]);
    Outcome {
        ending,
        time,
        problems,
        objects: vec![],
        observed_version: 0,
        kept,
        live,
        finished_jobs: [].into(),
        unpruned: None,
    }
}

/// Stores a task that was applied, then rejected, then reverted.
async fn store_records(harness: &Harness) -> TaskKey {
    let (key, records) = (new_key(), &harness.context.records);
    for (n, action) in [
        (1, apply_action()),
        (2, apply_action()),
        (3, Action::Revert { to: 1 }),
    ] {
        records
            .create_command(&new_command(&key, n, action))
            .await
            .expect("stored");
    }
    let warned = ValidationReport {
        problems: vec![Problem::warning("w", "a warning")],
        rejected: false,
    };
    records
        .put_rendered(&key, 1, &Rendered::default())
        .await
        .expect("stored");
    records.put_report(&key, 1, &warned).await.expect("stored");
    records
        .put_outcome(&key, 1, &new_outcome(Ending::Applied, Some(1)))
        .await
        .expect("stored");
    records
        .put_report(
            &key,
            2,
            &ValidationReport {
                problems: vec![],
                rejected: true,
            },
        )
        .await
        .expect("stored");
    records
        .put_outcome(&key, 2, &new_outcome(Ending::Rejected, Some(1)))
        .await
        .expect("stored");
    key
}

#[tokio::test]
async fn a_lost_state_is_rebuilt_from_the_records() {
    let harness = Harness::new().await;
    let key = store_records(&harness).await;
    let (status, body) = send(harness.get(&format!("/status/{}", key.id))).await;
    assert_eq!((status, &body["state"]), (200, &"PENDING".into()), "{body}");
    assert_eq!(
        (&body["live_revision"], &body["desired_revision"]),
        (&1.into(), &3.into())
    );
    let states: Vec<_> = body["revisions"]
        .as_array()
        .expect("revisions")
        .iter()
        .map(|r| &r["state"])
        .collect();
    assert_eq!(states, ["PENDING", "REJECTED", "DONE"]);
    assert_eq!(body["revisions"][2]["problems"][0]["code"], "w");
    // The state is now in the state store and in lists.
    let (_, page) = send(harness.get("/status")).await;
    assert_eq!(page["tasks"].as_array().map(Vec::len), Some(1));
}

#[tokio::test]
async fn every_outcome_can_be_rebuilt_from_the_records() {
    let endings = [
        (Ending::Applied, "DONE"),
        (Ending::Rejected, "REJECTED"),
        (Ending::Failed, "FAILED"),
        (Ending::Reverted, "FAILED"),
        (Ending::Superseded, "PENDING"),
        (Ending::RolledBack, "ROLLED_BACK"),
    ];
    let harness = Harness::new().await;
    for (ending, state) in endings {
        let key = new_key();
        let action = if ending == Ending::RolledBack {
            Action::Delete
        } else {
            apply_action()
        };
        harness
            .context
            .records
            .create_command(&new_command(&key, 1, action))
            .await
            .expect("stored");
        harness
            .context
            .records
            .put_outcome(&key, 1, &new_outcome(ending, Some(1)))
            .await
            .expect("stored");
        let (_, body) = send(harness.get(&format!("/status/{}", key.id))).await;
        assert_eq!(body["state"], state, "{ending:?}: {body}");
    }
}

#[tokio::test]
async fn a_rebuilt_status_shows_the_error_among_many_warnings() {
    let harness = Harness::new().await;
    let (key, records) = (new_key(), &harness.context.records);
    records
        .create_command(&new_command(&key, 1, apply_action()))
        .await
        .expect("stored");
    let warnings = (0..200).map(|_| Problem::warning("w", "a warning"));
    let problems = warnings
        .chain([Problem::error("unknown_field", "no such field")])
        .collect();
    records
        .put_outcome(
            &key,
            1,
            &Outcome {
                problems,
                ..new_outcome(Ending::Rejected, None)
            },
        )
        .await
        .expect("stored");
    let (_, body) = send(harness.get(&format!("/status/{}", key.id))).await;
    assert_eq!(
        (&body["state"], &body["revisions"][0]["problems"][0]["code"]),
        (&"REJECTED".into(), &"unknown_field".into())
    );
}

#[tokio::test]
async fn lost_states_are_restored_without_a_request() {
    let harness = Harness::new().await;
    let key = store_records(&harness).await;
    let config = status_worker::Config {
        refold_seconds: 3600,
        ..config("http://127.0.0.1:1")
    };
    tokio::spawn(status_worker::run(
        harness.context.clone(),
        config,
        harness.stop.clone(),
    ));
    let found = async {
        while harness
            .context
            .states
            .read_status(&key)
            .await
            .expect("answered")
            .is_none()
        {
            tokio::task::yield_now().await;
        }
    };
    await_within("the restored state", Duration::from_secs(10), found).await;
    wait_for_state(&harness, &format!("/status/{}", key.id), "PENDING").await;
}

/// Simulates a sweep that was interrupted after it had deleted the records of abandoned commands.
#[tokio::test]
async fn commands_without_records_are_no_longer_shown_as_pending() {
    let harness = Harness::new().await;
    let ([deleted, kept], records) = ([new_key(), new_key()], &harness.context.records);
    // The first command of this task was applied, and only the second one was abandoned.
    records
        .create_command(&new_command(&kept, 1, apply_action()))
        .await
        .expect("stored");
    records
        .put_outcome(&kept, 1, &new_outcome(Ending::Applied, Some(1)))
        .await
        .expect("stored");
    let time = Timestamp::now() - SignedDuration::from_hours(8 * 24);
    let abandoned = [fact(&deleted, 1, submitted()), fact(&kept, 2, submitted())];
    harness
        .add_facts(&abandoned.map(|fact| Fact { time, ..fact }))
        .await;
    let (_, page) = send(harness.get("/status")).await;
    let tasks = page["tasks"].as_array().expect("tasks");
    assert_eq!(
        (
            tasks.len(),
            &tasks[0]["state"],
            &tasks[0]["desired_revision"]
        ),
        (1, &"DONE".into(), &1.into())
    );
    assert_eq!(
        send(harness.get(&format!("/status/{}", deleted.id)))
            .await
            .0,
        404
    );
}

/// Object storage that lists the records of a task only after a second task was requested as well.
struct PairingBlobs {
    inner: EmbeddedBlobs,
    /// Prefixes of the requested tasks.
    requested: watch::Sender<BTreeSet<String>>,
}

#[async_trait]
impl Blobs for PairingBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.inner.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.inner.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        if prefix.starts_with("local/tasks/") {
            self.requested
                .send_modify(|requested| requested.extend([prefix.to_owned()]));
            let mut requested = self.requested.subscribe();
            requested
                .wait_for(|requested| requested.len() > 1)
                .await
                .map(drop)
                .expect("the sender exists");
        }
        self.inner.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.inner.delete(key).await
    }
}

#[tokio::test]
async fn a_list_checks_the_records_of_several_abandoned_tasks_at_the_same_time() {
    let harness = Harness::with_blobs(|inner| {
        Arc::new(PairingBlobs {
            inner,
            requested: watch::Sender::default(),
        })
    })
    .await;
    let time = Timestamp::now() - SignedDuration::from_hours(8 * 24);
    harness
        .add_facts(&[new_key(), new_key()].map(|key| Fact {
            time,
            ..fact(&key, 1, submitted())
        }))
        .await;
    let (_, page) = await_within(
        "the list",
        Duration::from_secs(10),
        send(harness.get("/status")),
    )
    .await;
    assert_eq!(page["tasks"].as_array().map(Vec::len), Some(0), "{page}");
}
