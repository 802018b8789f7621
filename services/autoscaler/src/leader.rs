//! Elects the replica that scales, with a Lease.
//!
//! A Lease alone does not stop a leader that was paused and wakes up. Therefore the leader names a workload in the
//! Lease before it writes to it, which fails if another replica has taken over. A new leader first changes the
//! workloads that it finds there. A write of the old leader that is still under way then names an outdated
//! `resourceVersion`, and fails.

mod election;
mod keeper;
mod open_writes;

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use k8s_openapi::api::coordination::v1::Lease;
use scaling::WorkloadRef;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::workloads::{ClusterError, LeaseName, Workloads};
use election::RETRY_INTERVAL;
use keeper::LeaseKeeper;
pub use open_writes::OpenWrite;
use open_writes::OpenWrites;

/// Writes that can wait for the same renewal of the Lease.
const MAX_WAITING_WRITES: usize = 64;

/// Request to store the open writes in the Lease: the channel for the confirmation.
type StoreRequest = oneshot::Sender<()>;

/// Another replica has taken over, or the Lease could not be renewed in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("another replica leads")]
pub struct LeadershipLost;

/// Candidate for the leadership.
pub struct Candidate {
    workloads: Workloads,
    /// Lease of all replicas. `None` if there is only one, which always leads.
    lease: Option<LeaseName>,
    /// Unique name of this process. The Lease contains it while this process leads.
    identity: String,
    /// URL at which other replicas reach this one.
    own_url: String,
    /// URL of the leader, if another replica leads.
    leader_url: ArcSwapOption<String>,
}

/// Right to scale workloads. It ends when the Lease is lost.
#[derive(Clone)]
pub struct Leadership {
    /// Id of this leadership.
    pub id: String,
    writes: OpenWrites,
    /// `None` without a Lease.
    requests: Option<mpsc::Sender<StoreRequest>>,
}

impl Leadership {
    fn new(writes: OpenWrites, requests: Option<mpsc::Sender<StoreRequest>>) -> Self {
        Self {
            id: Uuid::now_v7().to_string(),
            writes,
            requests,
        }
    }

    /// Announces a write to a workload. Returns once the Lease names the workload.
    ///
    /// # Errors
    /// If this process does not lead any more. It must not write then.
    pub async fn announce_write(
        &self,
        workload: &WorkloadRef,
    ) -> Result<OpenWrite, LeadershipLost> {
        let write = self.writes.add(workload);
        let Some(requests) = &self.requests else {
            return Ok(write);
        };
        let (confirm, confirmed) = oneshot::channel();
        requests.send(confirm).await.map_err(|_| LeadershipLost)?;
        confirmed.await.map_err(|_| LeadershipLost)?;
        Ok(write)
    }

    /// Returns true if a write to a workload has no response yet.
    pub fn has_open_write(&self, workload: &WorkloadRef) -> bool {
        self.writes.contains(workload)
    }

    /// Removes a write without a response, after it was made to fail.
    pub fn forget_write(&self, workload: &WorkloadRef) {
        self.writes.remove(workload);
    }
}

impl Candidate {
    /// Creates a candidate.
    pub fn new(workloads: Workloads, lease: Option<LeaseName>, own_url: String) -> Self {
        let host = std::env::var("HOSTNAME").unwrap_or_else(|_| "autoscaler".to_owned());
        let identity = format!("{host}_{}", Uuid::now_v7());
        Self {
            workloads,
            lease,
            identity,
            own_url,
            leader_url: ArcSwapOption::empty(),
        }
    }

    /// Returns the URL of the leader. `None` if it is unknown, or this process leads.
    pub fn leader_url(&self) -> Option<Arc<String>> {
        self.leader_url.load_full().filter(|url| !url.is_empty())
    }

    /// Runs `lead` whenever this process is elected, until `stop`. Drops it if the leadership is lost.
    pub async fn run<F: Future<Output = ()>>(
        &self,
        stop: &CancellationToken,
        lead: impl Fn(Leadership) -> F,
    ) {
        while !stop.is_cancelled() {
            match &self.lease {
                None => lead(Leadership::new(OpenWrites::default(), None)).await,
                Some(name) => {
                    let acquired = stop.run_until_cancelled(self.acquire_lease(name)).await;
                    let Some(lease) = acquired else { return };
                    self.leader_url.store(None);
                    tracing::info!(lease = name.name, "elected as the leader");
                    self.lead_under_lease(name, lease, &lead).await;
                }
            }

            // Gives another replica the chance to take over if this one has failed.
            stop.run_until_cancelled(tokio::time::sleep(RETRY_INTERVAL * 3))
                .await;
        }
    }

    /// Runs `lead` until it returns or the Lease is lost.
    async fn lead_under_lease<F: Future<Output = ()>>(
        &self,
        name: &LeaseName,
        lease: Lease,
        lead: impl Fn(Leadership) -> F,
    ) {
        let writes = OpenWrites::from_lease(&lease);
        let (requests, received) = mpsc::channel(MAX_WAITING_WRITES);
        let leadership = Leadership::new(writes.clone(), Some(requests));
        let mut keeper = LeaseKeeper::new(self, name, lease, writes, received);

        let leading = async {
            self.invalidate_open_writes(&leadership).await;
            lead(leadership).await;
        };
        let is_lost = tokio::select! {
            () = leading => false,
            () = keeper.keep() => true,
        };

        if is_lost {
            tracing::warn!(lease = name.name, "lost the leadership");
        } else {
            keeper.release().await;
        }
    }

    /// Makes the writes fail that the previous leader had announced and may still send.
    async fn invalidate_open_writes(&self, leadership: &Leadership) {
        for workload in leadership.writes.list() {
            while let Err(error) = self
                .workloads
                .invalidate_writes(&workload, &leadership.id)
                .await
            {
                let is_final = matches!(error, ClusterError::Refused { .. });
                if !error.is_not_found() {
                    tracing::warn!(%workload, %error, is_final, "could not invalidate writes of the previous leader");
                }
                if is_final {
                    break;
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            leadership.writes.remove(&workload);
        }
    }

    /// Returns true if this process holds the Lease.
    fn holds(&self, lease: &Lease) -> bool {
        lease
            .spec
            .as_ref()
            .and_then(|spec| spec.holder_identity.as_deref())
            == Some(self.identity.as_str())
    }
}
