//! Chooses the problem that explains why a workload is not ready.

use jiff::SignedDuration;
use serde_json::Value;
use task_model::PodFailure;

use super::{Assessment, Phase};
use super::{
    pod_data::PodData,
    pod_events,
    pod_problem::PodProblem,
    rules,
    status::{has_ended, last_change, last_spec_change},
};
use crate::view::{int, kind, label, list, time};

/// Time for which a pod that has ended explains the state of a Deployment or StatefulSet. Such pods stay for weeks.
const ENDED_POD_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Lists of containers in the spec of a pod.
const CONTAINER_LISTS: [&str; 2] = ["/initContainers", "/containers"];

/// Returns the worst problem of a workload's pods, and among equals that of the newest pod. Pods of the workload's
/// template come first. Only their problems can be permanent: a corrected template replaces the other pods.
pub(super) fn find_workload_problem(
    pods: &[&Value],
    workload: &Value,
    data: &PodData<'_>,
) -> Option<PodProblem> {
    let is_replaced = kind(workload).has_rollouts();
    let problems = pods
        .iter()
        .filter(|pod| {
            let is_history = is_replaced
                && has_ended(pod)
                && last_change(pod).is_none_or(|at| data.now.duration_since(at) > ENDED_POD_TIME);
            !is_history
        })
        .filter_map(|pod| {
            let problem = pod_events::find_problem(pod, data)?;
            let is_current = runs_template(pod, workload);
            let created = time(pod, "/metadata/creationTimestamp");

            // A missing program may also be corrected through a variable or a volume.
            let may_be_corrected = is_replaced
                && problem.classify() == Some(PodFailure::Start)
                && created < last_spec_change(workload);
            let permanent = problem.permanent && is_current && !may_be_corrected;
            let is_outdated =
                !is_current || (is_replaced && !has_newest_template(pod, pods, workload));

            Some((
                (permanent, !is_outdated, problem.severity, created),
                PodProblem {
                    permanent,
                    is_outdated,
                    ..problem
                },
            ))
        });

    problems
        .max_by_key(|(rank, _)| *rank)
        .map(|(_, problem)| problem)
}

/// Returns true if a Deployment or StatefulSet has pods of its template, and `pod` has the same one as its newest pod.
fn has_newest_template(pod: &Value, pods: &[&Value], workload: &Value) -> bool {
    let newest = pods
        .iter()
        .max_by_key(|other| time(other, "/metadata/creationTimestamp"));
    let hashes = [rules::TEMPLATE_LABEL, rules::REVISION_LABEL];
    rules::is_observed(workload)
        && int(workload, "/status/updatedReplicas") > 0
        && newest.is_some_and(|newest| {
            hashes
                .iter()
                .all(|hash| label(newest, hash) == label(pod, hash))
        })
}

/// Returns true if a pod has the images, commands and users of its workload's template. Other settings do not count,
/// because admission webhooks often add some to each pod.
fn runs_template(pod: &Value, workload: &Value) -> bool {
    let Some(template) = workload.pointer("/spec/template/spec") else {
        return true;
    };
    let containers = |spec| {
        CONTAINER_LISTS
            .into_iter()
            .flat_map(move |pointer| list(spec, pointer))
    };
    let spec = &pod["spec"];
    has_same_user(spec, template)
        && containers(template)
            .all(|wanted| containers(spec).any(|container| is_same_container(container, wanted)))
}

fn has_same_user(a: &Value, b: &Value) -> bool {
    ["runAsNonRoot", "runAsUser"]
        .iter()
        .all(|field| a["securityContext"][field] == b["securityContext"][field])
}

fn is_same_container(a: &Value, b: &Value) -> bool {
    ["name", "image", "command", "args"]
        .iter()
        .all(|field| a[field] == b[field])
        && has_same_user(a, b)
}

/// Returns the health of a ready ReplicaSet whose pods run an earlier template. Its status does not show that.
pub(super) fn find_earlier_pods<'p>(
    live: &Value,
    ready: &Assessment,
    list_pods: impl Fn() -> Vec<&'p Value>,
) -> Option<Assessment> {
    if kind(live) != schema::kinds::Kind::ReplicaSet || ready.phase != Phase::Current {
        return None;
    }

    let pods = list_pods();
    let earlier = pods
        .iter()
        .find(|pod| !has_ended(pod) && !runs_template(pod, live))?;
    let name = crate::view::text(earlier, "/metadata/name");
    let message = format!(
        "Pod/{name} runs an earlier template, and a ReplicaSet replaces no pods: delete them, or use a Deployment"
    );
    Some(Assessment::progress("", message))
}
