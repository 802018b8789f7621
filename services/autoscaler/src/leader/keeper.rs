//! Renews the Lease while this process leads.

use std::time::Duration;

use apply_engine::to_kube_time;
use jiff::Timestamp;
use k8s_openapi::{api::coordination::v1::Lease, apimachinery::pkg::apis::meta::v1::MicroTime};
use tokio::{sync::mpsc, time::Instant};

use super::{Candidate, StoreRequest, open_writes::OpenWrites};
use crate::workloads::{ClusterError, LeaseName};

/// Time between two renewals.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// Time without a successful renewal after which this process stops leading. Less than the duration of the Lease, so
/// that normally only one replica works.
const GIVE_UP_AFTER: Duration = Duration::from_secs(4);
/// Pause after a failed renewal.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Holder of the Lease.
pub(super) struct LeaseKeeper<'a> {
    candidate: &'a Candidate,
    name: &'a LeaseName,
    lease: Lease,
    /// Start of the last successful renewal.
    renewed: Instant,
    writes: OpenWrites,
    requests: mpsc::Receiver<StoreRequest>,
}

impl<'a> LeaseKeeper<'a> {
    pub fn new(
        candidate: &'a Candidate,
        name: &'a LeaseName,
        lease: Lease,
        writes: OpenWrites,
        requests: mpsc::Receiver<StoreRequest>,
    ) -> Self {
        Self {
            candidate,
            name,
            lease,
            renewed: Instant::now(),
            writes,
            requests,
        }
    }

    /// Renews the Lease until it is lost. Writes that are announced at the same time share one renewal.
    pub async fn keep(&mut self) {
        loop {
            let mut waiting = Vec::new();
            tokio::select! {
                () = tokio::time::sleep_until(self.renewed + RENEWAL_INTERVAL) => {}
                Some(first) = self.requests.recv() => waiting.push(first),
            }
            while let Ok(more) = self.requests.try_recv() {
                waiting.push(more);
            }
            let deadline = self.renewed + GIVE_UP_AFTER;
            if tokio::time::timeout_at(deadline, self.renew()).await != Ok(true) {
                return;
            }
            for stored in waiting {
                // The receiver is gone if its round was cancelled.
                let _ = stored.send(());
            }
        }
    }

    /// Renews the Lease. Returns `false` if another replica has it.
    async fn renew(&mut self) -> bool {
        loop {
            let began = Instant::now();
            match self.write().await {
                Ok(lease) => {
                    (self.lease, self.renewed) = (lease, began);
                    return true;
                }
                Err(error) if error.is_conflict() => {
                    // An earlier renewal without a response may have succeeded.
                    match self.candidate.workloads.read_lease(self.name).await {
                        Ok(Some(lease)) if self.candidate.holds(&lease) => self.lease = lease,
                        Ok(_) => return false,
                        Err(error) => tracing::debug!(%error, "could not read the Lease; retrying"),
                    }
                }
                Err(error) => tracing::debug!(%error, "could not renew the Lease; retrying"),
            }

            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn write(&self) -> Result<Lease, ClusterError> {
        let mut lease = self.lease.clone();
        self.writes.annotate_lease(&mut lease);
        if let Some(spec) = &mut lease.spec {
            spec.renew_time = Some(MicroTime(to_kube_time(Timestamp::now())));
        }
        self.candidate
            .workloads
            .write_lease(self.name, &lease)
            .await
    }

    /// Releases the Lease, so that another replica takes over at once.
    pub async fn release(mut self) {
        if let Some(spec) = &mut self.lease.spec {
            spec.holder_identity = None;
        }
        if let Err(error) = self.write().await {
            tracing::debug!(%error, "could not release the Lease; it will expire");
        }
    }
}
