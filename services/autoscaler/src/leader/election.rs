//! Acquires the Lease when it is free.

use std::{sync::Arc, time::Duration};

use apply_engine::to_kube_time;
use jiff::Timestamp;
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::MicroTime,
};
use kube::api::ObjectMeta;
use tokio::time::Instant;

use super::Candidate;
use crate::workloads::{ClusterError, LeaseName};

/// Time without a renewal after which another replica takes over.
pub(super) const LEASE_DURATION: Duration = Duration::from_secs(6);
/// Time between two attempts to acquire the Lease.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Annotation of the Lease with the URL at which other replicas reach the leader.
const URL_ANNOTATION: &str = "marea.dev/leader-url";

/// Version of a Lease that another replica holds.
struct SeenLease {
    version: Option<String>,
    /// Time at which this process first saw the version. Clocks of other processes do not matter.
    since: Instant,
}

impl Candidate {
    /// Waits until the Lease is free, and acquires it.
    pub(super) async fn acquire_lease(&self, name: &LeaseName) -> Lease {
        let mut seen = None;
        let mut last_error = None;
        loop {
            match self.try_acquire(name, &mut seen).await {
                Ok(Some(lease)) => return lease,
                Ok(None) => last_error = None,
                Err(error) => {
                    if last_error.as_ref() != Some(&error) {
                        tracing::warn!(lease = name.name, %error, "could not read or acquire the Lease; retrying");
                    }
                    last_error = Some(error);
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn try_acquire(
        &self,
        name: &LeaseName,
        seen: &mut Option<SeenLease>,
    ) -> Result<Option<Lease>, ClusterError> {
        let current = self.workloads.read_lease(name).await?;
        if let Some(lease) = current.as_ref().filter(|lease| is_held(lease)) {
            let version = &lease.metadata.resource_version;
            let since = match seen {
                Some(known) if known.version == *version => known.since,
                _ => {
                    seen.insert(SeenLease {
                        version: version.clone(),
                        since: Instant::now(),
                    })
                    .since
                }
            };
            if since.elapsed() < duration_of(lease) {
                self.leader_url.store(read_url(lease).map(Arc::new));
                return Ok(None);
            }
        }

        match self
            .workloads
            .write_lease(name, &self.prepare_lease(name, current.unwrap_or_default()))
            .await
        {
            Ok(lease) => Ok(Some(lease)),
            // Another candidate was faster.
            Err(error) if error.is_conflict() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the Lease with this process as its holder. Keeps the open writes of the previous one.
    fn prepare_lease(&self, name: &LeaseName, lease: Lease) -> Lease {
        let now = MicroTime(to_kube_time(Timestamp::now()));
        let transitions = lease
            .spec
            .as_ref()
            .and_then(|spec| spec.lease_transitions)
            .unwrap_or_default();

        let mut metadata = ObjectMeta {
            name: Some(name.name.clone()),
            namespace: Some(name.namespace.clone()),
            ..lease.metadata
        };
        metadata
            .annotations
            .get_or_insert_default()
            .insert(URL_ANNOTATION.to_owned(), self.own_url.clone());

        let spec = LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(LEASE_DURATION.as_secs()).ok(),
            acquire_time: Some(now.clone()),
            renew_time: Some(now),
            lease_transitions: Some(transitions.saturating_add(1)),
            ..LeaseSpec::default()
        };
        Lease {
            metadata,
            spec: Some(spec),
        }
    }
}

fn is_held(lease: &Lease) -> bool {
    let holder = lease
        .spec
        .as_ref()
        .and_then(|spec| spec.holder_identity.as_deref());
    holder.is_some_and(|holder| !holder.is_empty())
}

fn duration_of(lease: &Lease) -> Duration {
    let seconds = lease
        .spec
        .as_ref()
        .and_then(|spec| spec.lease_duration_seconds);
    seconds
        .and_then(|seconds| u64::try_from(seconds).ok())
        .map_or(LEASE_DURATION, Duration::from_secs)
}

fn read_url(lease: &Lease) -> Option<String> {
    lease
        .metadata
        .annotations
        .as_ref()?
        .get(URL_ANNOTATION)
        .cloned()
}
