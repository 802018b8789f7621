//! Decides which Deployments a trial copies, and what else these need. Writes nothing.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use manifests::{
    ROLLOUT_NOT_POSSIBLE,
    annotations::SCALING_RULES,
    describe_obstacle, find_claim_obstacle,
    rollouts::{RolloutStrategy, read_overlap_time, read_strategy, selects_workload},
};
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{
    ObjectRef, Problem, Rendered,
    api::{Change, ChangeKind, DryRunResult},
    trial::{COPY_LABEL, TrialStep},
};

use super::{
    capacity::choose_floor,
    checks::list_checks,
    copies::{list_dependencies, list_manifests, list_other_workloads},
    lost_labels::find_scheduling_obstacle,
    policies::{extend_policy, remove_closed_egress},
    selectors::choose_labels,
    state::{PlannedCopy, ServiceRouting, Trial},
};
use crate::{
    StepError,
    desired::{DesiredObject, VALUE_MAPS, desired_objects},
    fields,
    ownership::{Owner, find_owner},
    plan::PODS_RESTART,
    setting_references::{SettingReference, list_references, list_settings},
    task_api::TaskApi,
    view,
};

/// See [`Session::plan_trial`](crate::Session::plan_trial).
pub(crate) async fn plan_trial(
    cluster: &TaskApi,
    rendered: &Rendered,
    plan: &DryRunResult,
) -> Result<Option<Trial>, StepError> {
    let mut copies = vec![];
    let mut originals = vec![];
    let mut canary_time = Some(SignedDuration::ZERO);
    for desired in desired_objects(rendered) {
        let Some(strategy) = read_strategy(&desired.manifest) else {
            continue;
        };
        if !replaces_pods(&desired.object, plan) {
            continue;
        }
        let Some(copy) = plan_copy(cluster, &desired, strategy, rendered).await? else {
            continue;
        };

        if let RolloutStrategy::Canary { time, .. } = strategy {
            canary_time = canary_time.zip(time).map(|(longest, own)| longest.max(own));
        }
        copies.push(copy);
        originals.push(desired.manifest);
    }

    if copies.is_empty() {
        return Ok(None);
    }

    let policies = plan_policies(cluster, rendered, &copies, &originals).await?;
    let in_use = list_settings_in_use(cluster, rendered).await?;
    let early = choose_early_objects(rendered, plan, &originals, &in_use);
    let copied_settings = choose_copied_settings(plan, &early);

    let mut trial = Trial {
        step: TrialStep::StartingCopy,
        is_applied: false,
        since: cluster.now(),
        copies,
        canary_time,
        jobs_with_new_settings: find_jobs_with_new_settings(rendered, plan, &copied_settings),
        early,
        copied_settings,
        policies,
        switch_time: originals
            .iter()
            .map(read_overlap_time)
            .max()
            .unwrap_or_default(),
        ready_since: BTreeMap::new(),
        holds_floor: true,
        scale_ups: 0,
    };

    trial.holds_floor = rendered
        .objects
        .iter()
        .any(|object| trial.raise_minimum(object).is_some());
    Ok(Some(trial))
}

pub(super) fn replaces_pods(workload: &ObjectRef, plan: &DryRunResult) -> bool {
    let update = plan
        .changes
        .iter()
        .find(|change| change.object == *workload && change.change == ChangeKind::Update);
    update.is_some_and(|update| {
        let has_new_settings = plan
            .problems
            .iter()
            .any(|found| found.code == PODS_RESTART && found.object == workload.to_string());
        has_new_settings
            || update
                .fields
                .iter()
                .any(|change| change.field.starts_with("spec.template"))
    })
}

/// Returns `None` if the task has no pods of this Deployment to protect, or asks for none.
async fn plan_copy(
    cluster: &TaskApi,
    desired: &DesiredObject,
    strategy: RolloutStrategy,
    rendered: &Rendered,
) -> Result<Option<PlannedCopy>, StepError> {
    let DesiredObject {
        object, manifest, ..
    } = desired;
    let live = cluster.read_live_object(desired).await?.unwrap_or_default();
    let running = view::int(&live, "/spec/replicas");
    if !matches!(
        find_owner(Some(&live), &cluster.task),
        Owner::ThisTask { .. }
    ) || running == 0
        || manifest["spec"]["replicas"] == 0
    {
        return Ok(None);
    }
    let list_all = async |kind: Kind| {
        cluster
            .list_selected(kind.definition(), &object.namespace, "")
            .await
    };
    let (claims, live_services) = tokio::try_join!(
        list_all(Kind::PersistentVolumeClaim),
        list_all(Kind::Service)
    )?;
    if let Some(obstacle) = claims
        .items
        .iter()
        .find_map(|claim| find_claim_obstacle(manifest, claim))
    {
        return Err(refuse_trial(desired, &obstacle));
    }
    let is_canary = strategy != RolloutStrategy::BlueGreen;
    let mut wanted_services = list_manifests(rendered);
    wanted_services.retain(|service| selects_workload(service, manifest));
    let mut services = BTreeMap::new();
    let mut has_new_ports = false;
    for old in live_services
        .items
        .iter()
        .filter(|service| selects_workload(service, &live))
    {
        let name = view::text(old, "/metadata/name");
        let Some(new) = wanted_services
            .iter()
            .find(|new| new["metadata"]["name"] == name)
        else {
            continue;
        };
        has_new_ports |= !list_routes(old).is_subset(&list_routes(new));
        if is_canary && has_new_ports {
            return Err(refuse_trial(
                desired,
                &format!("the ports of Service/{name} change, which only blue-green can try"),
            ));
        }
        let own = fields::extract(&fields::applied_by(old, &cluster.task.manager()), old);
        let ports = own["spec"]
            .get("ports")
            .unwrap_or(&new["spec"]["ports"])
            .clone();
        services.insert(
            name.to_owned(),
            ServiceRouting {
                selector: old["spec"]["selector"].clone(),
                ports,
            },
        );
    }
    if is_canary
        && services.is_empty()
        && let Some(other) = live_services
            .items
            .iter()
            .find(|service| selects_workload(service, &live))
    {
        let obstacle = format!(
            "its {} is not in this revision, so a canary would get no requests",
            view::object_ref(other)
        );
        return Err(refuse_trial(desired, &obstacle));
    }

    let replicas = match strategy {
        RolloutStrategy::Canary { replicas, .. } => replicas,
        RolloutStrategy::BlueGreen => running.max(view::int(manifest, "/spec/replicas")),
    };
    let has_checks = list_checks(rendered)
        .iter()
        .any(|(_, workload)| *workload == manifest);
    let labels = choose_labels(manifest, live_services.items.iter().chain(wanted_services));
    if let Some(obstacle) =
        find_scheduling_obstacle(manifest, &labels, &list_other_workloads(manifest, rendered))
    {
        return Err(refuse_trial(desired, &obstacle));
    }
    let floor = if is_canary || services.is_empty() {
        0
    } else {
        choose_floor(object, running, rendered)
    };
    Ok(Some(PlannedCopy {
        original: object.clone(),
        is_canary,
        has_checks,
        replicas,
        labels,
        services,
        has_new_ports,
        floor,
    }))
}

fn list_routes(service: &Value) -> BTreeSet<String> {
    let ports = view::list(service, "/spec/ports").iter();
    ports
        .map(|port| {
            format!(
                "{} {}",
                port["port"],
                port.get("targetPort").unwrap_or(&port["port"])
            )
        })
        .collect()
}

fn refuse_trial(desired: &DesiredObject, obstacle: &str) -> StepError {
    StepError::Failed(vec![desired.locate_problem(Problem::error(
        ROLLOUT_NOT_POSSIBLE,
        describe_obstacle(obstacle),
    ))])
}

fn refuse_policy(original: &ObjectRef, policy: &ObjectRef) -> StepError {
    let obstacle = format!(
        "{policy} allows egress that only an operator may allow, by a label that a copy lacks (an operator can repeat the \
         rule for pods with `{COPY_LABEL}: {}`)",
        original.name
    );
    StepError::Failed(vec![
        Problem::error(ROLLOUT_NOT_POSSIBLE, describe_obstacle(&obstacle)).on(original),
    ])
}

async fn plan_policies(
    cluster: &TaskApi,
    rendered: &Rendered,
    copies: &[PlannedCopy],
    originals: &[Value],
) -> Result<Vec<Value>, StepError> {
    let mut planned = vec![];
    for namespace in copies
        .iter()
        .map(|copy| &copy.original.namespace)
        .collect::<BTreeSet<_>>()
    {
        let no_copies = format!("!{COPY_LABEL}");
        let live = cluster
            .list_selected(Kind::NetworkPolicy.definition(), namespace, &no_copies)
            .await?
            .items;

        // The revision's version of a policy replaces the live one.
        let mut policies: BTreeMap<_, _> = live
            .iter()
            .chain(list_manifests(rendered))
            .map(|found| (view::object_ref(found), found))
            .collect();
        policies
            .retain(|object, _| object.kind == "NetworkPolicy" && object.namespace == *namespace);

        let here: Vec<_> = copies
            .iter()
            .zip(originals)
            .filter(|(copy, _)| copy.original.namespace == *namespace)
            .collect();
        for (object, policy) in policies {
            let is_foreign = live.iter().any(|live| std::ptr::eq(live, policy));
            for mut extension in extend_policy(policy, &here) {
                if let Some(copy) = is_foreign
                    .then(|| remove_closed_egress(&mut extension, &here, &live))
                    .flatten()
                {
                    return Err(refuse_policy(&copy.original, &object));
                }
                planned.push(extension);
            }
        }
    }

    Ok(planned)
}

/// Returns the settings that the live workloads name, even if they do not exist yet.
async fn list_settings_in_use(
    cluster: &TaskApi,
    rendered: &Rendered,
) -> Result<Vec<ObjectRef>, StepError> {
    let mut workloads = desired_objects(rendered);
    workloads.retain(|desired| desired.kind.id.has_rollouts());
    let pairs = cluster.read_live_objects(workloads).await?;
    Ok(pairs
        .iter()
        .flat_map(|(_, live)| live)
        .flat_map(list_settings)
        .collect())
}

/// Chooses the settings that the revision changes or deletes later.
fn choose_copied_settings(plan: &DryRunResult, early: &[ObjectRef]) -> Vec<ObjectRef> {
    plan.changes
        .iter()
        .filter(|Change { object, change, .. }| {
            matches!(
                Kind::of(&object.api_version, &object.kind),
                Kind::ConfigMap | Kind::Secret
            ) && !matches!(change, ChangeKind::Unchanged | ChangeKind::Keep)
                && !early.contains(object)
        })
        .map(|change| change.object.clone())
        .collect()
}

fn find_jobs_with_new_settings(
    rendered: &Rendered,
    plan: &DryRunResult,
    copied: &[ObjectRef],
) -> Vec<ObjectRef> {
    let jobs = list_manifests(rendered)
        .into_iter()
        .filter(|manifest| view::is_job(manifest));
    jobs.filter(|job| {
        list_references(job)
            .into_iter()
            .any(|read| reads_new_value(&read, plan, copied))
    })
    .map(view::object_ref)
    .collect()
}

fn reads_new_value(read: &SettingReference, plan: &DryRunResult, copied: &[ObjectRef]) -> bool {
    let changes = plan
        .changes
        .iter()
        .filter(|change| change.object == read.setting && copied.contains(&change.object));
    let mut keys = changes
        .flat_map(|change| &change.fields)
        .filter_map(|change| {
            let key = VALUE_MAPS
                .iter()
                .find_map(|map| change.field.strip_prefix(map))?;
            Some(
                key.strip_prefix('.')
                    .unwrap_or(key)
                    .trim_matches(['[', '"', ']']),
            )
        });
    keys.any(|key| read.keys.is_empty() || read.keys.iter().any(|own| own == key))
}

/// Chooses the Jobs that the copies wait for, and new objects that pods may use, unless they wait for an original or
/// old pods would read them.
fn choose_early_objects(
    rendered: &Rendered,
    plan: &DryRunResult,
    originals: &[Value],
    settings_in_use: &[ObjectRef],
) -> Vec<ObjectRef> {
    let awaited: Vec<_> = originals
        .iter()
        .flat_map(|original| list_dependencies(original, rendered))
        .collect();

    list_manifests(rendered)
        .into_iter()
        .filter(|manifest| {
            let object = view::object_ref(manifest);
            let can_happen_now = |kind| {
                plan.changes
                    .iter()
                    .any(|change| change.object == object && change.change == kind)
                    && !list_dependencies(manifest, rendered)
                        .into_iter()
                        .any(|other| originals.contains(other))
            };
            match view::kind(manifest) {
                Kind::Job | Kind::Pod => view::is_job(manifest) && awaited.contains(manifest),
                Kind::ConfigMap | Kind::Secret => {
                    let has_rules = manifest["metadata"]["labels"].get(SCALING_RULES).is_some();
                    // Without the numbers of unchanged settings, their readers would restart when the original is updated.
                    can_happen_now(ChangeKind::Unchanged)
                        || (!has_rules
                            && !settings_in_use.contains(&object)
                            && can_happen_now(ChangeKind::Create))
                }
                Kind::Deployment
                | Kind::DaemonSet
                | Kind::ReplicaSet
                | Kind::Other
                | Kind::PersistentVolumeClaim
                | Kind::Role
                | Kind::RoleBinding
                | Kind::Service
                | Kind::ServiceAccount
                | Kind::StatefulSet => can_happen_now(ChangeKind::Create),
                Kind::CronJob
                | Kind::HorizontalPodAutoscaler
                | Kind::Ingress
                | Kind::NetworkPolicy
                | Kind::PodDisruptionBudget => false,
            }
        })
        .map(view::object_ref)
        .collect()
}
