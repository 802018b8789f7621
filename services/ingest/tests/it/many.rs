//! A folder with many contests.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use axum::body::Bytes;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use contest_records::ContestRecords;
use contests::{gate::GateStep, samples};
use embedded::Database;
use jiff::Timestamp;
use task_records::Records;
use tempfile::TempDir;

use crate::harness::{Harness, HarnessOptions, TIMEOUT, embedded_bus, vote};

/// Latency of every call to the store, in milliseconds; cloud object storage answers in 10 to 50 ms.
const LATENCY: u64 = 20;
/// Latency with which it takes more than three seconds to read the gates of all contests, 64 at a time.
const HIGH_LATENCY: u64 = 600;
const CONTESTS: usize = 400;
/// Number of overlapping writes that shows concurrency. One contest after another would reach one.
const MIN_CONCURRENT_WRITES: usize = 8;

/// A store with latency.
struct SlowBlobs {
    store: EmbeddedBlobs,
    /// Milliseconds per call.
    latency: Arc<AtomicU64>,
    running_writes: AtomicUsize,
    peak_writes: Arc<AtomicUsize>,
}

impl SlowBlobs {
    async fn wait_to_write(&self) -> &EmbeddedBlobs {
        let running = self.running_writes.fetch_add(1, Ordering::Relaxed) + 1;
        self.peak_writes.fetch_max(running, Ordering::Relaxed);
        let store = self.wait_for_store().await;
        self.running_writes.fetch_sub(1, Ordering::Relaxed);
        store
    }

    async fn wait_for_store(&self) -> &EmbeddedBlobs {
        tokio::time::sleep(Duration::from_millis(self.latency.load(Ordering::Relaxed))).await;
        &self.store
    }
}

#[async_trait]
impl Blobs for SlowBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.wait_to_write().await.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.wait_to_write().await.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.wait_for_store().await.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        self.wait_for_store().await.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.wait_for_store().await.delete(key).await
    }
}

/// A harness with many contests and a slow store.
struct ManyContests {
    harness: Harness,
    names: Vec<String>,
    /// The store without latency.
    records: ContestRecords,
    latency: Arc<AtomicU64>,
    /// Highest number of writes that have overlapped.
    peak_writes: Arc<AtomicUsize>,
    folder: TempDir,
}

impl ManyContests {
    async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let names: Vec<_> = (0..CONTESTS)
            .map(|number| format!("band-{number}"))
            .collect();
        for name in &names {
            let contest = samples::BANDS.replace("name: bands", &format!("name: {name}"));
            std::fs::write(folder.path().join(format!("{name}.yaml")), contest).unwrap();
        }
        let store = EmbeddedBlobs::open(Database::open_temporary().unwrap())
            .await
            .unwrap();
        let latency = Arc::new(AtomicU64::new(LATENCY));
        let peak_writes = Arc::new(AtomicUsize::new(0));
        let slow = Records::new(Arc::new(SlowBlobs {
            store: store.clone(),
            latency: latency.clone(),
            running_writes: AtomicUsize::new(0),
            peak_writes: peak_writes.clone(),
        }));
        let options = HarnessOptions {
            records: Some(slow),
            ..HarnessOptions::with_folder(folder.path())
        };
        let harness = Harness::new(embedded_bus().await, options).await;
        let records = ContestRecords::new(Arc::new(store));
        let contests = Self {
            harness,
            names,
            records,
            latency,
            peak_writes,
            folder,
        };
        // The start waits only for a limited time, so on a busy machine the contests follow later.
        contests
            .wait_for_status(&contests.names[CONTESTS - 1], 202)
            .await;
        contests
    }

    /// Casts votes in a contest until the response has this status. On a busy machine, a confirm can take longer than a
    /// request waits.
    async fn wait_for_status(&self, contest: &str, expected: u16) {
        let path = format!("/votes/{contest}");
        let has_status = async || match self.harness.try_cast(&path, &vote("x")).await {
            (status, _) if status == expected => Ok(()),
            (status, body) => Err(format!("{status} {body}")),
        };
        testkit::until(&format!("{path} answers {expected}"), TIMEOUT, has_status)
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_contests_are_stored_concurrently_at_the_start() {
    let contests = ManyContests::start().await;
    let peak_writes = contests.peak_writes.load(Ordering::Relaxed);
    assert!(
        peak_writes >= MIN_CONCURRENT_WRITES,
        "at most {peak_writes} writes overlapped"
    );
    for name in &contests.names {
        contests.wait_for_status(name, 202).await;
    }
    let stored = contests.records.list_contests().await.unwrap();
    assert!(
        contests.names.iter().all(|name| stored.contains(name)),
        "{} are stored",
        stored.len()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn votes_are_accepted_and_contests_close_although_reading_all_gates_takes_seconds() {
    let contests = ManyContests::start().await;
    let (open, closing) = contests.names.split_first().unwrap();
    contests.wait_for_status(open, 202).await;
    contests.latency.store(HIGH_LATENCY, Ordering::Relaxed);
    let now = Timestamp::now();
    let step = GateStep {
        open: false,
        at: now,
    };
    for name in closing {
        contests
            .records
            .change_gate(name, |gate| gate.add_command(step, now))
            .await
            .unwrap();
    }
    for name in closing {
        contests.wait_for_status(name, 409).await;
    }
    contests.wait_for_status(open, 202).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_contests_whose_files_are_removed_are_withdrawn_concurrently() {
    let ManyContests {
        harness: _harness,
        names,
        records,
        latency,
        folder,
        ..
    } = ManyContests::start().await;
    latency.store(HIGH_LATENCY, Ordering::Relaxed);
    for name in &names {
        std::fs::remove_file(folder.path().join(format!("{name}.yaml"))).unwrap();
    }
    let are_withdrawn = async || {
        for name in &names {
            if records.read_withdrawal(name).await.unwrap().is_none() {
                return Err(format!("{name} is not"));
            }
        }
        Ok(())
    };
    testkit::until("all contests are withdrawn", TIMEOUT, are_withdrawn)
        .await
        .unwrap();
}
