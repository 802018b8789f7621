//! Writes Events on workloads, which `kubectl describe` shows.

use apply_engine::to_kube_time;
use jiff::Timestamp;
use k8s_openapi::{
    api::core::v1::{Event, EventSource, ObjectReference},
    apimachinery::pkg::apis::meta::v1::Time,
};
use kube::api::{Api, ObjectMeta, PostParams};
use scaling::WorkloadRef;

use super::{FIELD_MANAGER, Workloads};

/// Longest message that the API server accepts, in bytes.
const MAX_MESSAGE_BYTES: usize = 1024;

/// Reason for an Event on a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkloadEvent {
    /// The number of replicas was raised.
    ScaledUp,
    /// The number of replicas was lowered.
    ScaledDown,
    /// A metric of the rule has no value.
    MetricMissing,
    /// The rule does not scale the workload.
    RuleNotApplied,
}

impl WorkloadEvent {
    fn reason(self) -> &'static str {
        match self {
            Self::ScaledUp => "ScaledUp",
            Self::ScaledDown => "ScaledDown",
            Self::MetricMissing => "MetricMissing",
            Self::RuleNotApplied => "RuleNotApplied",
        }
    }

    fn severity(self) -> &'static str {
        match self {
            Self::ScaledUp | Self::ScaledDown => "Normal",
            Self::MetricMissing | Self::RuleNotApplied => "Warning",
        }
    }
}

impl Workloads {
    /// Writes an Event. Without the right to do so, or during an outage, it is only logged.
    pub async fn write_event(
        &self,
        workload: &WorkloadRef,
        uid: &str,
        event: WorkloadEvent,
        message: &str,
    ) {
        let api: Api<Event> = Api::namespaced(self.client.clone(), &workload.namespace);
        let event = describe_event(workload, uid, event, message, Timestamp::now());
        if let Err(error) = self.send(api.create(&PostParams::default(), &event)).await {
            tracing::debug!(%error, %workload, "could not write an Event");
        }
    }
}

fn describe_event(
    workload: &WorkloadRef,
    uid: &str,
    event: WorkloadEvent,
    message: &str,
    now: Timestamp,
) -> Event {
    let namespace = Some(workload.namespace.clone());
    // Unique, because Events of one workload are seconds apart.
    let name = Some(format!("{}.{:x}", workload.name, now.as_nanosecond()));
    let end = message.floor_char_boundary(MAX_MESSAGE_BYTES);

    Event {
        metadata: ObjectMeta {
            name,
            namespace: namespace.clone(),
            ..ObjectMeta::default()
        },
        involved_object: ObjectReference {
            api_version: Some("apps/v1".to_owned()),
            kind: Some(workload.kind.as_str().to_owned()),
            name: Some(workload.name.clone()),
            namespace,
            uid: Some(uid.to_owned()).filter(|uid| !uid.is_empty()),
            ..ObjectReference::default()
        },
        reason: Some(event.reason().to_owned()),
        message: Some(message[..end].to_owned()),
        type_: Some(event.severity().to_owned()),
        count: Some(1),
        first_timestamp: Some(Time(to_kube_time(now))),
        last_timestamp: Some(Time(to_kube_time(now))),
        reporting_component: Some(FIELD_MANAGER.to_owned()),
        source: Some(EventSource {
            component: Some(FIELD_MANAGER.to_owned()),
            host: None,
        }),
        ..Event::default()
    }
}
