//! Talks to Kubernetes: reads and scales workloads, chooses the pods that go, and finds other autoscalers.
//!
//! A write of a number of replicas names the `resourceVersion` that its decision is based on, so that it fails if the
//! workload has changed.

mod events;
mod lease;
mod other_autoscalers;
mod pods;
mod rule_config_maps;
mod scale;
mod writer;

use std::{sync::Arc, time::Duration};

use kube::Client;
use tokio::sync::Semaphore;

pub use events::WorkloadEvent;
pub use lease::LeaseName;
pub use other_autoscalers::OtherAutoscalers;
pub use rule_config_maps::{ALL_NAMESPACES, ListErrors, RuleConfigMap};
pub use scale::{ScaleOutcome, Workload};

/// Field manager of every write. It marks numbers of replicas as the autoscaler's.
pub const FIELD_MANAGER: &str = "marea-autoscaler";
/// Time limit of a request. A round of a rule sends a few, and the next round repeats what failed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent requests. Rules with the same interval are due at the same time.
const MAX_REQUESTS: usize = 32;

/// Reason why a request to the API server failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ClusterError {
    /// Refusal; the request had no effect.
    #[error("{message}")]
    Refused {
        /// HTTP status.
        code: u16,
        /// Text of the API server.
        message: String,
    },
    /// No usable response. The request may have had an effect.
    #[error("the API server does not answer: {0}")]
    Unavailable(String),
}

impl ClusterError {
    /// Returns true if the object does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused { code: 404, .. })
    }

    /// Returns true if this service lacks a right.
    pub fn is_forbidden(&self) -> bool {
        matches!(self, Self::Refused { code: 403, .. })
    }

    /// Returns true if the object has changed since it was read, or exists already.
    pub fn is_conflict(&self) -> bool {
        matches!(self, Self::Refused { code: 409, .. })
    }
}

impl From<kube::Error> for ClusterError {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if (400..500).contains(&status.code) => Self::Refused {
                code: status.code,
                message: status.message.clone(),
            },
            kube::Error::Api(status) => {
                Self::Unavailable(format!("{} {}", status.code, status.message))
            }
            other => Self::Unavailable(other.to_string()),
        }
    }
}

/// Client for the workloads of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Workloads {
    client: Client,
    /// Namespaces in which rules are searched; all if empty.
    namespaces: Arc<[String]>,
    permits: Arc<Semaphore>,
}

impl Workloads {
    /// Creates a client that searches rules in these namespaces, or in all if there are none. The kube client must not
    /// retry by itself.
    pub fn new(client: Client, namespaces: &[String]) -> Self {
        Self {
            client,
            namespaces: namespaces.into(),
            permits: Arc::new(Semaphore::new(MAX_REQUESTS)),
        }
    }

    /// Checks that the API server answers, for `/readyz`.
    ///
    /// # Errors
    /// If it refuses or does not answer in time.
    pub async fn check_ready(&self) -> Result<(), ClusterError> {
        with_timeout(self.client.apiserver_version())
            .await
            .map(drop)
    }

    /// Waits for a permit, then for the response.
    async fn send<T>(
        &self,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, ClusterError> {
        let _permit = self
            .permits
            .acquire()
            .await
            .expect("the semaphore is never closed");
        with_timeout(request).await
    }
}

async fn with_timeout<T>(
    request: impl Future<Output = kube::Result<T>>,
) -> Result<T, ClusterError> {
    match tokio::time::timeout(REQUEST_TIMEOUT, request).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(ClusterError::Unavailable(format!(
            "no response within {} s",
            REQUEST_TIMEOUT.as_secs()
        ))),
    }
}
