//! Sums up a plan: which pods are replaced, which Jobs and checks run, and which Deployments are tried. Pure.

use serde_json::Value;
use task_model::{
    ObjectRef, Rendered,
    api::{ChangeKind, DryRunResult, PlanSummary, PlannedTrial},
};

use super::{checks::list_checks, planning::replaces_pods, state::Trial};
use crate::view;

/// Sums up the plan of a revision. Its checks run only if it `is_tested`.
pub fn summarize_plan(
    rendered: &Rendered,
    plan: &DryRunResult,
    trial: Option<&Trial>,
    is_tested: bool,
) -> PlanSummary {
    let manifests = rendered.objects.iter().map(|object| &object.manifest);
    let workloads = manifests
        .filter(|manifest| view::kind(manifest).has_rollouts() && !keeps_old_pods(manifest));
    let replaced = workloads
        .map(view::object_ref)
        .filter(|workload| replaces_pods(workload, plan));
    let started = plan
        .changes
        .iter()
        .filter(|change| matches!(change.change, ChangeKind::Create | ChangeKind::Replace));

    let checks = if is_tested {
        list_checks(rendered)
    } else {
        vec![]
    };
    let trials = trial.iter().flat_map(|trial| {
        trial.copies.iter().map(|copy| PlannedTrial {
            object: copy.original.to_string(),
            rollout: if copy.is_canary {
                "canary"
            } else {
                "blue-green"
            }
            .to_owned(),
            needs_approval: copy.is_canary && trial.canary_time.is_none(),
        })
    });

    PlanSummary {
        upgrade: false,
        replaced_pods: replaced.map(|workload| workload.to_string()).collect(),
        jobs: started
            .filter(|change| is_job(rendered, &change.object))
            .map(|job| job.object.to_string())
            .collect(),
        checks: checks
            .into_iter()
            .map(|(check, _)| view::object_ref(&check.manifest).to_string())
            .collect(),
        trials: trials.collect(),
    }
}

fn is_job(rendered: &Rendered, object: &ObjectRef) -> bool {
    let mut manifests = rendered.objects.iter().map(|object| &object.manifest);
    manifests.any(|manifest| view::is_job(manifest) && view::object_ref(manifest) == *object)
}

fn keeps_old_pods(workload: &Value) -> bool {
    let spec = &workload["spec"];
    spec["paused"] == true || spec["replicas"] == 0 || spec["updateStrategy"]["type"] == "OnDelete"
}
