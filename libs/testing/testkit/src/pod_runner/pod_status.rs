//! Describes the state of a process as the status of its pod.

use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use serde_json::{Value, json};

/// Returns true if `restartPolicy` asks for a restart after this exit code.
pub(super) fn needs_restart(pod: &Pod, exit_code: i32) -> bool {
    match pod
        .spec
        .as_ref()
        .and_then(|spec| spec.restart_policy.as_deref())
    {
        Some("Never") => false,
        Some("OnFailure") => exit_code != 0,
        _ => true,
    }
}

/// Returns the status after the first container has ended. It had restarted `restarts` times before.
pub(super) fn describe_end(pod: &Pod, exit_code: i32, restarts: u32) -> Value {
    let reason = if exit_code == 0 { "Completed" } else { "Error" };
    let ended = json!({"terminated": {"exitCode": exit_code, "reason": reason}});
    let starts_again = needs_restart(pod, exit_code);

    let mut statuses = container_statuses(pod);
    if let Some(first) = statuses.get_mut(0) {
        first["ready"] = false.into();
        if starts_again {
            first["restartCount"] = (restarts + 1).into();
            first["lastState"] = ended;
        } else {
            first["state"] = ended;
        }
    }

    let phase = match (starts_again, exit_code) {
        (true, _) => "Running",
        (false, 0) => "Succeeded",
        (false, _) => "Failed",
    };
    json!({"phase": phase, "containerStatuses": statuses, "conditions": describe_conditions(false)})
}

/// Returns the status with this readiness; `None` if the pod has it already. kwok reports every new pod as ready.
pub(super) fn correct_readiness(pod: &Pod, is_ready: bool) -> Option<Value> {
    let mut statuses = container_statuses(pod);
    let first = statuses.get_mut(0)?;
    if first["ready"] == is_ready {
        return None;
    }

    first["ready"] = is_ready.into();
    Some(json!({"containerStatuses": statuses, "conditions": describe_conditions(is_ready)}))
}

fn describe_conditions(is_ready: bool) -> [Value; 2] {
    let status = if is_ready { "True" } else { "False" };
    let now = Timestamp::now().to_string();
    ["ContainersReady", "Ready"]
        .map(|kind| json!({"type": kind, "status": status, "lastTransitionTime": now}))
}

fn container_statuses(pod: &Pod) -> Value {
    json!(
        pod.status
            .as_ref()
            .and_then(|status| status.container_statuses.as_ref())
    )
}
