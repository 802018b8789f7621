//! Refuses rollouts and checks that cannot work.

use schema::kinds::Kind;
use serde_json::Value;
use task_model::SourceFile;

use crate::{
    object::Object,
    policy::annotations::{CANARY_FOR, CANARY_REPLICAS, DEPENDS_ON, OVERLAP_FOR, ROLLOUT},
    report::Report,
    rollouts::{
        COPY_SUFFIX, RolloutStrategy, are_neighbours, depends_on, find_checked_workload, is_check,
        list_items, name_object, read_kind, read_strategy, selects_workload,
    },
};

/// Code of the error about a workload whose changes cannot be tried in a copy.
pub const ROLLOUT_NOT_POSSIBLE: &str = "rollout_not_possible";
/// The name of a copy is also that of a Service, and the value of a label.
const MAX_NAME_LENGTH: usize = 63 - COPY_SUFFIX.len();

/// Checks the rollouts and checks of a revision. `values` are the objects as applied.
pub fn check_rollouts(
    files: &[SourceFile],
    objects: &[Object],
    values: &[Value],
    report: &mut Report,
) {
    let all: Vec<&Value> = values.iter().collect();
    let checks: Vec<&Value> = values.iter().filter(|value| is_check(value)).collect();
    let has_copies =
        !checks.is_empty() || values.iter().any(|value| read_strategy(value).is_some());

    for (object, value) in objects.iter().zip(values) {
        object.enter(files, report);
        if let Some(field) = object.annotation(ROLLOUT)
            && let Some(obstacle) = find_obstacle(object, value, &all)
        {
            report.error(&field, ROLLOUT_NOT_POSSIBLE, describe_obstacle(&obstacle));
        }

        if has_copies
            && let Some(original) = object.name().strip_suffix(COPY_SUFFIX)
            && all
                .iter()
                .any(|other| are_neighbours(value, other) && other["metadata"]["name"] == original)
        {
            let message =
                "rollouts and checks need this name for a temporary copy; choose another name";
            report.error(
                &object.root().get_or_absent("metadata"),
                "reserved_name",
                message,
            );
        }

        let is_canary = matches!(read_strategy(value), Some(RolloutStrategy::Canary { .. }));
        for key in [CANARY_FOR, CANARY_REPLICAS] {
            if !is_canary && let Some(field) = object.annotation(key) {
                report.warn(
                    &field,
                    "annotation_unused",
                    format!("this has no effect without `{ROLLOUT}: canary`"),
                );
            }
        }

        if let Some(field) = object.annotation(OVERLAP_FOR)
            && read_strategy(value).is_none()
        {
            report.warn(
                &field,
                "annotation_unused",
                format!("this has no effect without {ROLLOUT}"),
            );
        }

        if is_check(value) {
            if find_checked_workload(value, &all).is_none() {
                let message = format!(
                    "a check tests one Deployment or StatefulSet of the task in its namespace; name it, for example \
                     with `{DEPENDS_ON}: Deployment/web`"
                );
                report.error(
                    &object.root().get_or_absent("metadata"),
                    "check_without_target",
                    message,
                );
            }
        } else if let Some(field) = object.annotation(DEPENDS_ON)
            && checks.iter().any(|check| depends_on(value, check))
        {
            let message = "only checks can wait for a check, because a revert runs none; remove the dependency";
            report.error(&field, "unknown_dependency", message);
        }
    }
}

/// Returns the message about a workload that cannot have a copy.
pub fn describe_obstacle(obstacle: &str) -> String {
    format!(
        "a copy cannot run next to this workload, because {obstacle}; change that, or remove {ROLLOUT}"
    )
}

fn find_obstacle(object: &Object, workload: &Value, all: &[&Value]) -> Option<String> {
    let pod = &workload["spec"]["template"]["spec"];
    let containers = list_items(&pod["containers"]).chain(list_items(&pod["initContainers"]));
    let has_host_port = containers
        .flat_map(|container| list_items(&container["ports"]))
        .any(|port| port["hostPort"].as_i64() > Some(0));

    let causes = [
        (object.kind.id != Kind::Deployment, "it is not a Deployment"),
        (
            workload["spec"]["strategy"]["type"] == "Recreate",
            "the strategy Recreate allows only one version at a time",
        ),
        (workload["spec"]["paused"] == true, "it is paused"),
        (
            pod["hostNetwork"] == true || has_host_port,
            "its pods use ports of their node (hostPort or hostNetwork)",
        ),
        (
            object.name().len() > MAX_NAME_LENGTH,
            &format!("its name has more than {MAX_NAME_LENGTH} characters"),
        ),
    ];

    let own = causes
        .iter()
        .find(|(applies, _)| *applies)
        .map(|(_, cause)| (*cause).to_owned());
    own.or_else(|| {
        all.iter().find_map(|other| {
            find_claim_obstacle(workload, other)
                .or_else(|| find_service_obstacle(workload, other, all))
        })
    })
}

/// Returns the obstacle if `claim` is a volume claim of the workload that only one node or pod can mount.
pub fn find_claim_obstacle(workload: &Value, claim: &Value) -> Option<String> {
    let mut volumes = list_items(&workload["spec"]["template"]["spec"]["volumes"]);
    let is_mounted = read_kind(claim) == Kind::PersistentVolumeClaim
        && are_neighbours(workload, claim)
        && volumes.any(|volume| {
            volume["persistentVolumeClaim"]["claimName"] == claim["metadata"]["name"]
        });
    let modes: Vec<_> = list_items(&claim["spec"]["accessModes"])
        .filter_map(Value::as_str)
        .collect();
    let is_shared = modes.iter().any(|mode| mode.ends_with("Many"));
    (is_mounted && !is_shared)
        .then(|| format!("its {} is {}", name_object(claim), modes.join(", ")))
}

/// A switch of this Service would take the traffic from the other workload.
fn find_service_obstacle(workload: &Value, service: &Value, all: &[&Value]) -> Option<String> {
    if !selects_workload(service, workload) {
        return None;
    }
    let other = all.iter().find(|other| {
        read_kind(other).has_rollouts() && **other != workload && selects_workload(service, other)
    })?;
    Some(format!(
        "its {} also selects the pods of {}",
        name_object(service),
        name_object(other)
    ))
}
