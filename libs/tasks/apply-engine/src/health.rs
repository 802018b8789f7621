//! Assesses the health of objects by the rules of kstatus (a library in `sigs.k8s.io/cli-utils`), with exceptions.
//! Reads nothing but the time.

mod assessment;
mod conditions;
mod containers;
mod pod_data;
mod pod_events;
mod pod_problem;
mod pods;
mod rules;
mod stability;
mod status;
#[cfg(test)]
mod tests;
mod workload;

pub use assessment::MISSING;
pub(crate) use assessment::{Assessment, Phase};
pub(crate) use conditions::NO_STATUS;
use jiff::Timestamp;
pub(crate) use pod_data::PodData;
pub use pod_data::StableTime;
pub(crate) use pod_events::needs_events;
pub(crate) use pod_problem::{EndedContainer, PodProblem, Severity};
pub(crate) use pods::{belongs_to, find_pod_problem};
pub(crate) use rules::{
    KindRules, PAUSED, REVISION_LABEL, TEMPLATE_LABEL, forget_earlier_deadline, is_observed,
    keeps_old_pods, updates_on_delete,
};
use serde_json::Value;
use status::last_change;
pub(crate) use status::last_spec_change;
pub use task_model::object::{STARTING, WAITING};

/// Time after its last change in which a pod counts as new. It covers the usual stable times.
const NEW_POD_TIME: jiff::SignedDuration = jiff::SignedDuration::from_mins(2);

/// Returns true for a pod that has changed so recently that it may still have to stay up.
pub(crate) fn is_new_pod(object: &Value) -> bool {
    object["kind"] == "Pod"
        && object["status"]["phase"] == "Running"
        && last_change(object).is_some_and(|at| Timestamp::now().duration_since(at) < NEW_POD_TIME)
}

/// Assesses a live object by the rules. The pods can explain why it is not ready.
pub(crate) fn assess(live: &Value, pods: &[Value]) -> Assessment {
    assess_with(
        live,
        &PodData {
            pods,
            events: &[],
            stable_time: StableTime::default(),
            now: Timestamp::now(),
        },
    )
}

/// Like [`assess`], but also uses events, and requires the containers of a ready object to stay up.
pub(crate) fn assess_with(live: &Value, data: &PodData<'_>) -> Assessment {
    let assessment = rules::apply_rule(live);
    let own = || {
        data.pods
            .iter()
            .filter(|pod| belongs_to(pod, live))
            .collect::<Vec<_>>()
    };

    if let Some(waiting) = workload::find_earlier_pods(live, &assessment, own) {
        return waiting;
    }
    if assessment.phase == Phase::Current {
        return if data.stable_time.applies_to(live) {
            stability::require_stability(assessment, &own(), data)
        } else {
            assessment
        };
    }

    let own = own();
    let unready = own
        .iter()
        .filter(|pod| rules::apply_rule(pod).phase == Phase::InProgress);
    let assessment = Assessment {
        pods_changed: unready.filter_map(|pod| last_change(pod)).max(),
        check_at: own
            .iter()
            .filter_map(|pod| pod_events::find_next_read(pod, data.now))
            .min(),
        ..assessment
    };

    match workload::find_workload_problem(&own, live, data) {
        Some(problem) => problem.add_to(assessment),
        None => assessment,
    }
}
