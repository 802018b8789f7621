//! Revisions whose tenant loses a permission while they are validated.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use embedded::Database;
use messaging::{Message, Route, topology::YAML_MANAGER};
use task_model::{
    FactBody, Rendered, TaskKey, Tenant,
    record::{Ending, ValidationReport},
};
use testkit_base::HANG_TIMEOUT;
use tokio::sync::Barrier;
use tokio_util::bytes::Bytes;

use crate::{Harness, apply_action, new_key};

const CONFIG_MAP_ELSEWHERE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: elsewhere}\ndata: {k: v}\n";
/// Enough time to publish a result.
const PUBLISHING_TIME: Duration = Duration::from_millis(500);

/// A blob store that waits at a barrier twice before it creates a record with this name.
struct PausingBlobs {
    inner: EmbeddedBlobs,
    record: &'static str,
    barrier: Arc<Barrier>,
}

#[async_trait]
impl Blobs for PausingBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        if key.ends_with(self.record) {
            self.barrier.wait().await;
            self.barrier.wait().await;
        }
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
        self.inner.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.inner.delete(key).await
    }
}

/// Two replicas that handle the same revision.
struct Replicas {
    key: TaskKey,
    /// Does not know yet that the tenant has lost a namespace, and accepts the revision.
    outdated: Harness,
    /// Rejects the revision.
    current: Harness,
    /// Lets the outdated replica continue.
    barrier: Arc<Barrier>,
}

impl Replicas {
    /// Submits a revision. The outdated replica pauses before it creates this record, and then the other one begins.
    async fn submit_revision(record: &'static str) -> Self {
        let new_database = || Database::open_temporary().expect("a database in memory");
        let blobs = EmbeddedBlobs::open(new_database()).await.expect("tables");
        let barrier = Arc::new(Barrier::new(2));
        let pausing = PausingBlobs {
            inner: blobs.clone(),
            record,
            barrier: barrier.clone(),
        };
        let restricted = Tenant {
            every_namespace: false,
            ..Tenant::local()
        };
        let outdated =
            Harness::with_blobs(Arc::new(pausing), new_database(), Tenant::local()).await;
        let current = Harness::with_blobs(Arc::new(blobs), new_database(), restricted).await;
        let key = new_key();
        outdated
            .store_command(&key, 1, apply_action(CONFIG_MAP_ELSEWHERE))
            .await;
        outdated.publish(&key, 1).await;
        tokio::time::timeout(HANG_TIMEOUT, barrier.wait())
            .await
            .expect("in time");
        current.publish(&key, 1).await;
        Self {
            key,
            outdated,
            current,
            barrier,
        }
    }
}

#[tokio::test]
async fn a_revision_that_one_replica_has_rejected_is_rejected_by_all() {
    let Replicas {
        key,
        mut outdated,
        mut current,
        barrier,
    } = Replicas::submit_revision("/report").await;
    let (first, _) = current.next_fact().await;
    assert!(matches!(first.body, FactBody::Rejected { .. }), "{first:?}");
    barrier.wait().await;
    let (second, _) = outdated.next_fact().await;
    assert_eq!(second.body, first.body);
    let records = &current.context.records;
    assert_eq!(
        records.read_rendered(&key, 1).await.expect("read"),
        None,
        "it supersedes no other revision"
    );
    assert_eq!(
        records
            .read_outcome(&key, 1)
            .await
            .expect("read")
            .expect("ended")
            .ending,
        Ending::Rejected
    );
}

#[tokio::test]
async fn a_revision_that_one_replica_has_accepted_is_accepted_by_all() {
    let Replicas {
        key,
        mut outdated,
        mut current,
        barrier,
    } = Replicas::submit_revision("/rendered").await;
    let early = tokio::time::timeout(PUBLISHING_TIME, current.next_fact()).await;
    assert!(
        early.is_err(),
        "published before the objects were stored: {early:?}"
    );
    barrier.wait().await;
    for replica in [&mut outdated, &mut current] {
        let (fact, _) = replica.next_fact().await;
        assert!(matches!(fact.body, FactBody::Validated { .. }), "{fact:?}");
    }
    assert_eq!(
        current
            .context
            .records
            .read_outcome(&key, 1)
            .await
            .expect("read"),
        None
    );
}

#[tokio::test]
async fn after_a_crash_between_its_two_records_a_revision_is_accepted_or_rejected() {
    let (mut harness, database) = Harness::with_tenant(Tenant::local()).await;
    // As if the tenant had lost a permission since the crash.
    let refused = "apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: a}\n";
    let (reported, rendered) = (new_key(), new_key());
    let records = harness.context.records.clone();
    harness
        .store_command(&reported, 1, apply_action(refused))
        .await;
    records
        .put_report(&reported, 1, &ValidationReport::default())
        .await
        .expect("written");
    // Makes the report old. After a new one, the service would wait for the replica that wrote it to store the objects.
    database
        .write_statement(|tx| tx.execute("UPDATE blobs SET modified = 0", []))
        .await
        .expect("changed");
    harness.publish(&reported, 1).await;
    let (fact, _) = harness.next_fact().await;
    assert!(matches!(fact.body, FactBody::Rejected { .. }), "{fact:?}");
    records
        .put_rendered(&rendered, 1, &Rendered::default())
        .await
        .expect("written");
    let fact = harness.submit(&rendered, 1, apply_action(refused)).await;
    assert!(matches!(fact.body, FactBody::Validated { .. }), "{fact:?}");
    assert!(
        !records
            .read_report(&rendered, 1)
            .await
            .expect("read")
            .expect("reported")
            .rejected
    );
}

/// Returns the message that entrypoint publishes for a small new task.
async fn attach_command(harness: &Harness, key: &TaskKey) -> Message {
    let records = &harness.context.records;
    let command = records
        .read_command(key, 1)
        .await
        .expect("read")
        .expect("stored");

    let mut message = task_history::to_message(&command.to_fact());
    message.headers.insert(
        task_history::COMMAND_HEADER.to_owned(),
        records.encryption().seal_copy(key, &command),
    );
    message
}

#[tokio::test]
async fn a_command_in_a_message_overrides_neither_a_rejection_nor_a_purge() {
    let mut harness = Harness::new().await;
    let (records, bus) = (harness.context.records.clone(), harness.context.bus.clone());
    let (purged, rejected) = (new_key(), new_key());
    let mut messages = vec![];
    for key in [&purged, &rejected] {
        harness
            .store_command(key, 1, apply_action(CONFIG_MAP_ELSEWHERE))
            .await;
        messages.push(attach_command(&harness, key).await);
    }
    records
        .purges()
        .mark_purged(purged.id)
        .await
        .expect("written");
    task_records::erase_task(&records, &purged, None)
        .await
        .expect("erased");
    records
        .put_report(
            &rejected,
            1,
            &ValidationReport {
                problems: vec![],
                rejected: true,
            },
        )
        .await
        .expect("written");

    for message in messages {
        bus.publish(&Route::Fact("task.submitted"), message)
            .await
            .expect("confirmed");
    }
    let (fact, _) = harness.next_fact().await;
    while bus.count_waiting(&YAML_MANAGER).await.expect("counted") > 0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }

    assert!(matches!(fact.body, FactBody::Rejected { .. }), "{fact:?}");
    assert_eq!(
        records.read_rendered(&rejected, 1).await.expect("read"),
        None
    );
    assert!(
        records
            .list_existing_records(&purged)
            .await
            .expect("listed")
            .is_empty()
    );
}
