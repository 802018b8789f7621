//! Status of a Deployment: numbers of pods, and conditions.

use jiff::SignedDuration;
use serde_json::{Value, json};

use super::{ReplicaSet, max_unavailable};
use crate::{
    api::format_time,
    controllers::{Reconciliation, View, find_condition, new_condition, parse_time, replica_set},
    json::{at, flag, int, remove, text},
    store::Key,
};

/// Reason of the condition `Progressing` after the deadline.
const DEADLINE_EXCEEDED: &str = "ProgressDeadlineExceeded";
/// Reason of the condition `Progressing` of a paused Deployment.
const PAUSED: &str = "DeploymentPaused";

/// Updates the status if it differs.
pub(super) fn update_status(
    view: View,
    plan: &mut Reconciliation,
    key: &Key,
    deployment: &Value,
    newest: Option<ReplicaSet>,
    sets: &[ReplicaSet],
) {
    let sum = |field: &str| -> i64 { sets.iter().map(|(_, set)| int(set, field, 0)).sum() };
    let wanted = int(deployment, "spec.replicas", 1);
    let all = sum("status.replicas");
    let ready = sum("status.readyReplicas");
    let available = sum("status.availableReplicas");
    let updated = newest.map_or(0, |(_, set)| int(set, "status.replicas", 0));
    let unavailable = (sum("spec.replicas").max(wanted) - available).max(0);

    let mut status = json!({"observedGeneration": int(deployment, "metadata.generation", 1)});
    let numbers = [
        ("replicas", all),
        ("updatedReplicas", updated),
        ("readyReplicas", ready),
        ("availableReplicas", available),
        ("unavailableReplicas", unavailable),
    ];
    for (field, number) in numbers.into_iter().filter(|(_, n)| *n > 0) {
        status[field] = number.into();
    }

    let is_complete = updated == wanted && all == wanted && available == wanted;
    let has_enough = available >= wanted - max_unavailable(deployment).min(wanted);
    let progressing = progressing_condition(view, plan, deployment, newest, is_complete, &status);
    let mut conditions = vec![
        available_condition(view, deployment, has_enough),
        progressing,
    ];
    conditions.extend(
        newest
            .and_then(|(_, set)| find_condition(set, replica_set::FAILURE_CONDITION))
            .cloned(),
    );

    status["conditions"] = conditions.into();
    plan.set_status(key, deployment, status);
}

fn available_condition(view: View, deployment: &Value, has_enough: bool) -> Value {
    let (status, reason, message) = if has_enough {
        (
            "True",
            "MinimumReplicasAvailable",
            "Deployment has minimum availability.",
        )
    } else {
        (
            "False",
            "MinimumReplicasUnavailable",
            "Deployment does not have minimum availability.",
        )
    };

    updated_at_transition(new_condition(
        deployment,
        "Available",
        status,
        (reason, message),
        view.now(),
    ))
}

/// Sets the time of a condition's last update to that of its last transition.
fn updated_at_transition(mut condition: Value) -> Value {
    condition["lastUpdateTime"] = condition["lastTransitionTime"].clone();
    condition
}

/// Returns the condition `Progressing`. It is false if the rollout is not complete and nothing has changed until the
/// deadline.
fn progressing_condition(
    view: View,
    plan: &mut Reconciliation,
    deployment: &Value,
    newest: Option<ReplicaSet>,
    is_complete: bool,
    new_status: &Value,
) -> Value {
    let last = find_condition(deployment, "Progressing");
    let last_reason = last.map_or("", |condition| text(condition, "reason"));
    if flag(deployment, "spec.paused") && last_reason != DEADLINE_EXCEEDED {
        let reason = (PAUSED, "Deployment is paused");
        return updated_at_transition(new_condition(
            deployment,
            "Progressing",
            "Unknown",
            reason,
            view.now(),
        ));
    }

    let without_conditions = |status: &Value| {
        let mut numbers = status.clone();
        remove(&mut numbers, "conditions");
        numbers
    };
    let has_changed = last_reason == PAUSED
        || without_conditions(at(deployment, "status")) != without_conditions(new_status);

    let last_change = if has_changed {
        None
    } else {
        last.and_then(|c| parse_time(c, "lastUpdateTime"))
    };
    let time_limit =
        SignedDuration::from_secs(int(deployment, "spec.progressDeadlineSeconds", 600));
    let deadline = last_change.unwrap_or(view.now()) + time_limit;

    // Stays late until something changes.
    let was_late = !has_changed && last_reason == DEADLINE_EXCEEDED;
    let is_late = !is_complete && (was_late || deadline <= view.now());
    if !is_complete && !is_late {
        plan.reconcile_at(deadline);
    }

    let name = newest
        .map(|(key, _)| key.name.to_string())
        .unwrap_or_default();
    let (status, reason, message) = if is_complete {
        (
            "True",
            "NewReplicaSetAvailable",
            format!("ReplicaSet \"{name}\" has successfully progressed."),
        )
    } else if is_late {
        (
            "False",
            DEADLINE_EXCEEDED,
            format!("ReplicaSet \"{name}\" has timed out progressing."),
        )
    } else {
        (
            "True",
            "ReplicaSetUpdated",
            format!("ReplicaSet \"{name}\" is progressing."),
        )
    };

    let mut condition = new_condition(
        deployment,
        "Progressing",
        status,
        (reason, &message),
        view.now(),
    );
    let updated = match last {
        Some(last) if last_reason == reason && !has_changed => {
            text(last, "lastUpdateTime").to_owned()
        }
        _ => format_time(view.now()),
    };
    condition["lastUpdateTime"] = updated.into();
    condition
}
