//! An in-process Kubernetes API behind [`kube::Client`]: enough of release 1.35 to try the apply engine and the command
//! line without a cluster. No container runs; every message says *simulated*.
//!
//! `store` keeps objects and the log of their changes. `api` turns a request and a view of the store into a response
//! and at most one write. `controllers` turn a view into requests, which pass through `api` like those of a client.
//! These three never read the time, and do no I/O except that `store` may read old objects from an `archive`. Anything
//! that is not simulated answers 501 with an explanation.
//! `docs/tasks/sandbox.md` lists the differences from a real cluster.

mod api;
mod archive;
mod clock;
mod cluster;
mod controllers;
mod failure;
pub mod faults;
mod http;
mod journal;
mod json;
mod merge;
mod resource;
mod restore;
mod selector;
mod store;

use std::{sync::Arc, time::Duration};

use kube::Client;
use tokio_util::sync::CancellationToken;

pub use archive::{
    Archive, Error,
    index::{IndexBuilder, IndexChange, IndexRow},
};
pub use clock::Clock;
pub use controllers::stages::kwok_stages;
pub use journal::{Journal, ObjectChange, SavedState};

use crate::cluster::Cluster;

/// Labels, annotations and headers that control the sandbox or identify it.
pub mod names {
    /// Annotation of a pod template: `ImagePullBackOff`, `CrashLoopBackOff`, `Unschedulable` or `OOMKilled`.
    pub const OUTCOME: &str = "sandbox.marea.dev/outcome";
    /// Annotation of a pod template: running time of a pod that ends by itself, for example `3s`.
    pub const RUN_FOR: &str = "sandbox.marea.dev/run-for";
    /// Annotation of a pod template: share of its CPU request that a pod uses, for example `80%`.
    pub const CPU: &str = "sandbox.marea.dev/cpu";
    /// Header of every response; its value is `true`.
    pub const HEADER: &str = "x-marea-simulated";
}

/// Options of a sandbox.
#[derive(Clone)]
pub struct Options {
    /// Seed of uids, delays and addresses: the same seed and calls give the same cluster.
    pub seed: u64,
    /// Clock of the controllers.
    pub clock: Clock,
    /// Changes that watchers may lag behind before they get 410.
    pub history: usize,
    /// Memory for the objects of those changes, in bytes; the oldest changes are dropped first.
    pub history_bytes: usize,
    /// Stores changes before they are confirmed to the caller.
    pub journal: Option<Arc<dyn Journal>>,
    /// Reads what the journal has stored. Without it, all objects stay in memory.
    pub archive: Option<Arc<dyn Archive>>,
    /// State that an earlier sandbox left.
    pub restored: Option<SavedState>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            seed: 1,
            clock: Clock::Real,
            history: 10_000,
            history_bytes: 32 << 20,
            journal: None,
            archive: None,
            restored: None,
        }
    }
}

/// A simulated cluster. Clones share it.
#[derive(Clone)]
pub struct Sandbox(Arc<Cluster>);

impl Sandbox {
    /// Creates a cluster with the namespaces `default`, `kube-system`, `kube-public` and `kube-node-lease`, or restores
    /// one.
    ///
    /// # Panics
    /// If the archive cannot be read, also later.
    pub fn new(options: Options) -> Self {
        Self(Arc::new(Cluster::new(options)))
    }

    /// Returns a client of this cluster. The client does not retry, and needs a Tokio runtime.
    pub fn client(&self) -> Client {
        Client::new(self.service(), "default")
    }

    /// Returns the tower service of [`Sandbox::client`], so that layers such as [`faults::FaultLayer`] can wrap it.
    pub fn service(&self) -> http::Service {
        http::Service::new(self.0.clone())
    }

    /// Runs the controllers until `shutdown`: after every change, and when one is due. Idle otherwise. Without this or
    /// [`Sandbox::advance`], objects are stored but nothing happens to them.
    pub async fn run(&self, shutdown: CancellationToken) {
        shutdown.run_until_cancelled(self.0.run_forever()).await;
    }

    /// Moves a manual clock forward, and runs the controllers for everything that is due by then.
    ///
    /// # Panics
    /// If the clock is [`Clock::Real`].
    pub async fn advance(&self, by: Duration) {
        self.0.advance(by).await;
    }

    /// Returns the whole cluster as bytes for [`Sandbox::restore`].
    pub fn snapshot(&self) -> Vec<u8> {
        self.0.snapshot()
    }

    /// Restores a [`Sandbox::snapshot`]. The snapshot replaces `options.restored` and `options.seed`.
    pub fn restore(bytes: &[u8], options: Options) -> Result<Self, Error> {
        let (restored, seed) = journal::read_snapshot(bytes)?;
        Ok(Self::new(Options {
            restored: Some(restored),
            seed,
            ..options
        }))
    }

    /// Returns the time of the sandbox's clock.
    pub fn now(&self) -> jiff::Timestamp {
        self.0.now()
    }
}
