//! Requests and readiness of pods, judged as a HorizontalPodAutoscaler with its default settings does.

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;

use super::objects::{PodMetrics, Quantities, Resource};
use crate::SourceError;

/// Time after its start in which a pod's use of CPU counts only while it is ready.
const START_UP_PERIOD: SignedDuration = SignedDuration::from_secs(300);
/// Time after its start in which a pod gets its first readiness. If that has not changed since, it was never ready.
const FIRST_READINESS_DELAY: SignedDuration = SignedDuration::from_secs(30);

/// Pod, reduced to the fields that the metrics need.
#[derive(Debug, Deserialize)]
pub(super) struct Pod {
    metadata: Metadata,
    spec: Spec,
    #[serde(default)]
    status: Status,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    deletion_timestamp: Option<Timestamp>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    containers: Vec<Container>,
    #[serde(default)]
    init_containers: Vec<Container>,
    /// Resources of the whole pod. They replace those of its containers.
    #[serde(default)]
    resources: Resources,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Container {
    name: String,
    #[serde(default)]
    resources: Resources,
    /// `Always` makes an init container a sidecar.
    #[serde(default)]
    restart_policy: String,
}

/// The API server has already replaced missing requests with the limits, or with the defaults of the namespace.
#[derive(Debug, Default, Deserialize)]
struct Resources {
    #[serde(default)]
    requests: Quantities,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: String,
    start_time: Option<Timestamp>,
    conditions: Vec<Condition>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Condition {
    #[serde(rename = "type")]
    name: String,
    status: String,
    last_transition_time: Option<Timestamp>,
}

impl Pod {
    pub(super) fn name(&self) -> &str {
        &self.metadata.name
    }

    /// Returns false if the pod is pending, has ended, or is being deleted.
    pub(super) fn is_running(&self) -> bool {
        self.status.phase == "Running" && self.metadata.deletion_timestamp.is_none()
    }

    pub(super) fn is_ready(&self) -> bool {
        self.readiness()
            .is_some_and(|readiness| readiness.status == "True")
    }

    fn readiness(&self) -> Option<&Condition> {
        self.status
            .conditions
            .iter()
            .find(|condition| condition.name == "Ready")
    }

    /// Returns true if the metrics include the start of the pod. An older pod that has lost its readiness still counts,
    /// because too much load may be the cause.
    pub(super) fn was_starting(&self, metrics: &PodMetrics, now: Timestamp) -> bool {
        let changed = self
            .readiness()
            .and_then(|readiness| readiness.last_transition_time);
        let Some((started, changed)) = self.status.start_time.zip(changed) else {
            return true;
        };
        if now.duration_since(started) < START_UP_PERIOD {
            return !self.is_ready() || metrics.begins_before(changed);
        }
        !self.is_ready() && changed.duration_since(started) < FIRST_READINESS_DELAY
    }

    /// Returns the request of the pod, including its sidecars.
    pub(super) fn request(&self, resource: Resource) -> Result<f64, SourceError> {
        let refuse = |owner: String| {
            let reason = format!(
                "{owner} requests no {}; add a request, or choose `average`",
                resource.name()
            );
            SourceError::setting("measure", reason)
        };

        let sidecars = self
            .spec
            .init_containers
            .iter()
            .filter(|container| container.restart_policy == "Always");
        let request = match self.spec.resources.requests.get(resource) {
            Some(request) => request,
            None => self
                .spec
                .containers
                .iter()
                .chain(sidecars)
                .map(|container| {
                    let request = container.resources.requests.get(resource);
                    request.ok_or_else(|| refuse(format!("the container `{}`", container.name)))
                })
                .sum::<Result<f64, _>>()?,
        };

        if request > 0.0 {
            Ok(request)
        } else {
            Err(refuse(format!("the pod `{}`", self.name())))
        }
    }
}
