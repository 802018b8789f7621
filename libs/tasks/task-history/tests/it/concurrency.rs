//! Concurrent reads of the records of a task.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bytes::Bytes;
use embedded::Database;
use futures::TryStreamExt as _;
use task_history::{History, create_outcome, create_rejection, read_facts};
use task_model::{
    Action, Outcome, Rendered, TaskId,
    record::{Ending, ValidationReport},
};
use task_records::Records;
use testkit_base::HANG_TIMEOUT;
use tokio::sync::Barrier;

use crate::publish::command;

/// Object storage that returns rendered objects only to two readers at the same time, and counts round trips.
struct PairingBlobs {
    inner: EmbeddedBlobs,
    pair: Barrier,
    /// Number of reads in progress.
    reads: AtomicUsize,
    /// Number of reads that began while no other was in progress.
    round_trips: AtomicUsize,
    /// Number of all reads.
    all_reads: AtomicUsize,
}

impl PairingBlobs {
    async fn open() -> Arc<Self> {
        let database = Database::open_temporary().expect("a database in memory");
        let inner = EmbeddedBlobs::open(database).await.expect("tables");
        let (reads, round_trips, all_reads) = Default::default();
        Arc::new(Self {
            inner,
            pair: Barrier::new(2),
            reads,
            round_trips,
            all_reads,
        })
    }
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
        if key.ends_with("/rendered") {
            self.pair.wait().await;
        }
        self.all_reads.fetch_add(1, Ordering::SeqCst);
        if self.reads.fetch_add(1, Ordering::SeqCst) == 0 {
            self.round_trips.fetch_add(1, Ordering::SeqCst);
        }
        tokio::task::yield_now().await;
        self.reads.fetch_sub(1, Ordering::SeqCst);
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

#[tokio::test]
async fn the_revisions_of_a_task_are_read_at_the_same_time() {
    let records = Records::new(PairingBlobs::open().await);
    let task = TaskId::new();
    let key = command(task, 1, Action::Delete).key();
    for revision in [1, 2] {
        let command = command(task, revision, Action::Apply { sources: vec![] });
        assert!(records.create_command(&command).await.expect("stored"));
        assert!(
            records
                .put_rendered(&key, revision, &Rendered::default())
                .await
                .expect("stored")
        );
        assert!(
            records
                .put_report(&key, revision, &ValidationReport::default())
                .await
                .expect("stored")
        );
    }
    let history = History::read(&records, &key).await.expect("listed");
    let reading = async {
        assert_eq!(history.written_below(3).await.expect("read"), [2, 1]);
        let rendered: Vec<_> = history
            .reduce_rendered(history.accepted_below(3), |rendered| rendered)
            .try_collect()
            .await
            .expect("read");
        assert_eq!(rendered.len(), 2);
        let facts = read_facts(&records, &key).await.expect("read");
        let numbers: Vec<_> = facts.iter().map(|fact| fact.revision).collect();
        assert_eq!(
            numbers,
            [1, 1, 2, 2],
            "each revision was submitted and validated"
        );
    };
    tokio::time::timeout(HANG_TIMEOUT, reading)
        .await
        .expect("in time");
}

#[tokio::test]
async fn hundreds_of_reverts_in_a_row_need_few_round_trips() {
    let blobs = PairingBlobs::open().await;
    let (records, task) = (Records::new(blobs.clone()), TaskId::new());
    let first = command(task, 1, Action::Apply { sources: vec![] });
    assert!(records.create_command(&first).await.expect("stored"));
    for revision in 2..=500 {
        let revert = command(task, revision, Action::Revert { to: revision - 1 });
        assert!(records.create_command(&revert).await.expect("stored"));
    }
    let key = first.key();
    let history = History::read(&records, &key).await.expect("listed");
    let last = history.last_command().await.expect("read").expect("stored");
    let (source, revisions) = history.follow_reverts(last.clone()).await.expect("read");
    assert_eq!(
        (source, revisions),
        (first, (1..=500).rev().collect::<Vec<_>>())
    );
    assert_eq!(history.read_target(&last).await.expect("read"), "");
    let round_trips = blobs.round_trips.load(Ordering::SeqCst);
    assert!(round_trips < 100, "{round_trips}");
}

#[tokio::test]
async fn the_live_revision_below_hundreds_of_failures_is_found_with_few_round_trips() {
    let blobs = PairingBlobs::open().await;
    let (records, key) = (
        Records::new(blobs.clone()),
        command(TaskId::new(), 1, Action::Delete).key(),
    );
    let applied = Outcome {
        live: Some(1),
        ..create_outcome(Ending::Applied)
    };
    records
        .put_outcome(&key, 1, &applied)
        .await
        .expect("stored");
    for revision in 2..=500 {
        records
            .put_outcome(&key, revision, &create_outcome(Ending::Failed))
            .await
            .expect("stored");
    }
    let history = History::read(&records, &key).await.expect("listed");
    assert_eq!(history.live_below(501).await.expect("read"), Some(1));
    let round_trips = blobs.round_trips.load(Ordering::SeqCst);
    assert!(round_trips < 100, "{round_trips}");
}

#[tokio::test]
async fn a_revision_is_rejected_without_reading_all_earlier_outcomes() {
    let blobs = PairingBlobs::open().await;
    let (records, key) = (
        Records::new(blobs.clone()),
        command(TaskId::new(), 1, Action::Delete).key(),
    );
    for revision in 1..=50 {
        let applied = Outcome {
            live: Some(revision),
            ..create_outcome(Ending::Applied)
        };
        records
            .put_outcome(&key, revision, &applied)
            .await
            .expect("stored");
    }
    let rejection = create_rejection(&records, &key, 51, vec![])
        .await
        .expect("read");
    assert_eq!(
        (rejection.live, blobs.all_reads.load(Ordering::SeqCst)),
        (Some(50), 1)
    );
}
