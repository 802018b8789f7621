//! Outages of metrics and of blob storage.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
};

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bytes::Bytes;
use embedded::Database;

use crate::world::World;

pub async fn a_metrics_outage_at_full_load_changes_nothing(world: World) {
    world.deploy(4).await;
    world.metrics.set_load(300.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    world.await_rounds().await;
    world.metrics.fail();
    let is_missing =
        |rule: &serde_json::Value| rule["last_decision"]["reason"]["cause"] == "missing";
    let rule = replica
        .await_json("/scaling/gateway", "a missing metric", is_missing)
        .await;
    assert!(
        rule["last_decision"]["metrics"][0]["measurement"]["missing"].is_object(),
        "{rule}"
    );
    let message = world.await_event("MetricMissing").await;
    let is_located = message.starts_with("rule `gateway`: metric `threshold` (line ")
        && message.contains("rules[0]");
    assert!(
        is_located && message.contains("503 Service Unavailable"),
        "{message}"
    );
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 4);
    world.metrics.set_load(400.0);
    world.await_replicas(6).await;
}

/// Store that refuses every call while it is broken.
pub struct Breakable {
    store: EmbeddedBlobs,
    is_broken: AtomicBool,
    refusals: AtomicUsize,
}

impl Breakable {
    pub async fn open(is_broken: bool) -> Arc<Self> {
        let store = EmbeddedBlobs::open(Database::open_temporary().unwrap())
            .await
            .unwrap();
        Arc::new(Self {
            store,
            is_broken: AtomicBool::new(is_broken),
            refusals: AtomicUsize::new(0),
        })
    }

    pub fn set_broken(&self, is_broken: bool) {
        self.is_broken.store(is_broken, SeqCst);
    }

    /// Returns the number of refused calls.
    pub fn refusals(&self) -> usize {
        self.refusals.load(SeqCst)
    }

    fn fail_if_broken(&self) -> Result<(), Error> {
        if !self.is_broken.load(SeqCst) {
            return Ok(());
        }
        self.refusals.fetch_add(1, SeqCst);
        Err(Error::Unavailable("an outage".to_owned()))
    }
}

#[async_trait]
impl Blobs for Breakable {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.fail_if_broken()?;
        self.store.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.fail_if_broken()?;
        self.store.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.fail_if_broken()?;
        self.store.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        self.fail_if_broken()?;
        self.store.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.fail_if_broken()?;
        self.store.delete(key).await
    }
}

pub async fn scaling_continues_without_blob_storage(world: World) {
    let store = Breakable::open(false).await;
    let world = world.with_blobs(store.clone()).await;
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    world.await_rounds().await;
    store.set_broken(true);
    world.metrics.set_load(200.0);
    world.await_replicas(4).await;
    let has_step =
        |all: &serde_json::Value| all.as_array().unwrap().iter().any(|one| one["to"] == 4);
    replica
        .await_json(
            "/scaling/-/decisions?since=30m",
            "the step in memory",
            has_step,
        )
        .await;
}
