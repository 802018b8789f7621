//! Reads from completed manifests how a revision is tried: its rollouts, its checks, and the pods that these test.

use jiff::SignedDuration;
use schema::kinds::Kind;
use serde_json::Value;

use crate::policy::annotations::{
    CANARY_FOR, CANARY_REPLICAS, DEPENDS_ON, OVERLAP_FOR, ROLE, ROLLOUT, parse_canary_time,
    parse_dependencies, parse_overlap_time,
};

/// End of the names of temporary copies.
pub const COPY_SUFFIX: &str = "-trial";
const DEFAULT_CANARY_TIME: SignedDuration = SignedDuration::from_mins(5);
/// Covers kube-proxy and ingress controllers in the cluster. Cloud load balancers need more.
const DEFAULT_OVERLAP_TIME: SignedDuration = SignedDuration::from_secs(10);

/// Way in which the copy of a Deployment gets traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RolloutStrategy {
    /// All at once.
    BlueGreen,
    /// Next to the old pods.
    Canary {
        /// Number of the copy's pods.
        replicas: i64,
        /// Time for which they serve; `None` until somebody approves.
        time: Option<SignedDuration>,
    },
}

/// Returns the rollout that a manifest asks for.
pub fn read_strategy(manifest: &Value) -> Option<RolloutStrategy> {
    match read_annotation(manifest, ROLLOUT)? {
        "canary" => Some(RolloutStrategy::Canary {
            replicas: read_annotation(manifest, CANARY_REPLICAS)
                .and_then(|text| text.parse().ok())
                .unwrap_or(1),
            time: read_annotation(manifest, CANARY_FOR)
                .map_or(Some(DEFAULT_CANARY_TIME), parse_canary_time),
        }),
        _ => Some(RolloutStrategy::BlueGreen),
    }
}

/// Returns the time for which the Services of a Deployment, or of its copy, select both before they drop one.
pub fn read_overlap_time(manifest: &Value) -> SignedDuration {
    read_annotation(manifest, OVERLAP_FOR)
        .and_then(parse_overlap_time)
        .unwrap_or(DEFAULT_OVERLAP_TIME)
}

/// Returns true for a Job that tests new pods.
pub fn is_check(manifest: &Value) -> bool {
    manifest["kind"] == "Job"
        && ["annotations", "labels"]
            .iter()
            .any(|map| manifest["metadata"][map][ROLE] == "check")
}

/// Returns true if the selector of a Service matches these labels. An empty one matches nothing.
pub fn selects_labels(selector: &Value, labels: &Value) -> bool {
    selector.as_object().is_some_and(|wanted| {
        !wanted.is_empty() && wanted.iter().all(|(key, value)| labels[key] == *value)
    })
}

/// Returns true if `service` is a Service that selects the pods of a workload.
pub fn selects_workload(service: &Value, workload: &Value) -> bool {
    let Some(path) = read_kind(workload).definition().template else {
        return false;
    };
    let template = path.iter().fold(workload, |value, key| &value[key]);
    service["kind"] == "Service"
        && service["spec"]["type"] != "ExternalName"
        && are_neighbours(service, workload)
        && selects_labels(
            &service["spec"]["selector"],
            &template["metadata"]["labels"],
        )
}

/// Returns the workload that a check tests, if there is only one choice. It prefers workloads that the check depends
/// on, directly or through their Service, then those with a rollout, then those with a Service.
pub fn find_checked_workload<'a>(check: &Value, all: &[&'a Value]) -> Option<&'a Value> {
    let is_named = |workload: &Value| {
        depends_on(check, workload)
            || all
                .iter()
                .any(|other| selects_workload(other, workload) && depends_on(check, other))
    };
    let has_rollout = |workload: &Value| read_strategy(workload).is_some();
    let has_service = |workload: &Value| all.iter().any(|other| selects_workload(other, workload));

    let mut choices = all.to_vec();
    choices.retain(|other| read_kind(other).has_rollouts() && are_neighbours(check, other));
    for is_preferred in [
        &is_named as &dyn Fn(&Value) -> bool,
        &has_rollout,
        &has_service,
    ] {
        if choices.iter().any(|workload| is_preferred(workload)) {
            choices.retain(|workload| is_preferred(workload));
        }
    }

    match choices[..] {
        [only] => Some(only),
        _ => None,
    }
}

/// Returns true if a manifest names another in its dependencies.
pub fn depends_on(manifest: &Value, other: &Value) -> bool {
    let named = read_annotation(manifest, DEPENDS_ON)
        .and_then(parse_dependencies)
        .unwrap_or_default();
    are_neighbours(manifest, other)
        && named
            .iter()
            .any(|(kind, name)| other["kind"] == *kind && other["metadata"]["name"] == *name)
}

pub(crate) fn read_kind(manifest: &Value) -> Kind {
    let text = |key: &str| manifest[key].as_str().unwrap_or_default();
    Kind::of(text("apiVersion"), text("kind"))
}

pub(crate) fn are_neighbours(one: &Value, other: &Value) -> bool {
    one["metadata"]["namespace"] == other["metadata"]["namespace"]
}

pub(crate) fn list_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns `Kind/name`.
pub(crate) fn name_object(manifest: &Value) -> String {
    [&manifest["kind"], &manifest["metadata"]["name"]]
        .map(|part| part.as_str().unwrap_or_default())
        .join("/")
}

fn read_annotation<'a>(manifest: &'a Value, key: &str) -> Option<&'a str> {
    manifest["metadata"]["annotations"][key].as_str()
}
