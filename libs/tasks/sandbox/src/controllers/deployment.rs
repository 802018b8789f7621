//! Deployments: one ReplicaSet per version of the pod template. A rollout scales the newest one up and the others down.

mod status;

use std::sync::Arc;

use serde_json::{Value, json};

use super::{
    MANAGER, Reconciliation, View, controller_reference, delete_object, is_terminating, pods,
};
use crate::{
    api::{Call, Verb},
    json::{as_map, at, flag, get_or_insert, int, put, text},
    resource::resource_of_kind,
    store::Key,
};

/// Label with a hash of the template, on ReplicaSets and their pods.
const HASH_LABEL: &str = "pod-template-hash";
/// Annotation with the number of a template among all that the Deployment has had.
const REVISION_ANNOTATION: &str = "deployment.kubernetes.io/revision";

type ReplicaSet<'a> = (&'a Key, &'a Arc<Value>);

pub(super) fn reconcile(view: View, key: &Key, deployment: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    if is_terminating(deployment) {
        return plan;
    }

    let sets = view.controlled_objects("ReplicaSet", text(deployment, "metadata.uid"));
    let newest = sets
        .iter()
        .find(|(_, set)| has_template(deployment, set))
        .copied();
    let old: Vec<ReplicaSet> = sets
        .iter()
        .filter(|(k, _)| newest.is_none_or(|(n, _)| n != *k))
        .copied()
        .collect();

    if flag(deployment, "spec.paused") {
        scale_paused(&mut plan, deployment, &sets);
    } else {
        roll_out(&mut plan, key, deployment, newest, &old);
    }

    if let Some(call) = copy_revision(key, deployment, newest, &old) {
        // This update reconciles the Deployment again, and then its status is updated.
        plan.push_call(call);
        return plan;
    }

    status::update_status(view, &mut plan, key, deployment, newest, &sets);
    plan
}

/// Takes the next step of a rollout: creates, updates or scales ReplicaSets, and deletes old ones.
fn roll_out(
    plan: &mut Reconciliation,
    key: &Key,
    deployment: &Value,
    newest: Option<ReplicaSet>,
    old: &[ReplicaSet],
) {
    let revision = newest_revision(newest, old);
    match newest {
        None => plan.push_call(create_replica_set(key, deployment, old)),
        // The change of the ReplicaSet reconciles the Deployment again.
        Some((key, set))
            if revision_of(set) != revision
                || min_ready_seconds(set) != min_ready_seconds(deployment) =>
        {
            plan.push_call(update_replica_set(deployment, key, set, revision))
        }
        Some(newest) => scale_replica_sets(plan, deployment, newest, old),
    }

    delete_old_replica_sets(plan, deployment, old);
}

/// Copies the revision of the newest ReplicaSet to the Deployment, if it differs.
fn copy_revision(
    key: &Key,
    deployment: &Value,
    newest: Option<ReplicaSet>,
    old: &[ReplicaSet],
) -> Option<Call> {
    let revision = newest
        .map(|_| newest_revision(newest, old))
        .filter(|r| *r != revision_of(deployment))?;
    let mut new = deployment.clone();
    set_revision(&mut new, revision);
    Some(
        Call::new(Verb::Update, key, MANAGER)
            .with_body(new)
            .with_subresource("status"),
    )
}

/// Returns the revision of the newest ReplicaSet. It is the highest of all, also if an earlier template is used again.
fn newest_revision(newest: Option<ReplicaSet>, old: &[ReplicaSet]) -> u64 {
    let next = old
        .iter()
        .map(|(_, set)| revision_of(set))
        .max()
        .unwrap_or(0)
        + 1;
    newest.map_or(next, |(_, set)| revision_of(set).max(next))
}

/// Returns the revision of a Deployment or ReplicaSet; 0 if it has none.
fn revision_of(object: &Value) -> u64 {
    let annotation = at(object, "metadata.annotations")
        .get(REVISION_ANNOTATION)
        .and_then(Value::as_str);
    annotation
        .and_then(|revision| revision.parse().ok())
        .unwrap_or(0)
}

fn set_revision(object: &mut Value, revision: u64) {
    let annotations = as_map(get_or_insert(object, "metadata.annotations"));
    annotations.insert(REVISION_ANNOTATION.to_owned(), revision.to_string().into());
}

/// Returns true if a ReplicaSet was created for the Deployment's current template.
fn has_template(deployment: &Value, set: &Value) -> bool {
    let mut template = at(set, "spec.template").clone();
    if let Some(labels) = get_or_insert(&mut template, "metadata.labels").as_object_mut() {
        labels.remove(HASH_LABEL);
    }
    &template == at(deployment, "spec.template")
}

fn min_ready_seconds(object: &Value) -> i64 {
    int(object, "spec.minReadySeconds", 0)
}

fn update_replica_set(deployment: &Value, key: &Key, set: &Value, revision: u64) -> Call {
    let mut new = set.clone();
    put(
        &mut new,
        "spec.minReadySeconds",
        min_ready_seconds(deployment),
    );
    set_revision(&mut new, revision);
    Call::new(Verb::Update, key, MANAGER).with_body(new)
}

fn create_replica_set(key: &Key, deployment: &Value, old: &[ReplicaSet]) -> Call {
    let template = at(deployment, "spec.template").clone();
    let hash = pods::hash_template(&template);
    let name = format!("{}-{hash}", key.name);
    let mut set = json!({
        "metadata": {"name": name, "ownerReferences": controller_reference(key, deployment)},
        "spec": {
            "replicas": first_size(deployment, old), "minReadySeconds": min_ready_seconds(deployment),
            "selector": at(deployment, "spec.selector"), "template": template,
        },
    });

    set_revision(&mut set, newest_revision(None, old));
    for labels in ["spec.selector.matchLabels", "spec.template.metadata.labels"] {
        as_map(get_or_insert(&mut set, labels)).insert(HASH_LABEL.to_owned(), hash.clone().into());
    }
    let labels = at(&set, "spec.template.metadata.labels").clone();
    put(&mut set, "metadata.labels", labels);

    Call::new(
        Verb::Create,
        &Key::new(resource_of_kind("ReplicaSet"), &key.namespace, &name),
        MANAGER,
    )
    .with_body(set)
}

/// Returns the number of pods with which a new ReplicaSet starts.
fn first_size(deployment: &Value, old: &[ReplicaSet]) -> i64 {
    let existing = total_replicas(old);
    let wanted = int(deployment, "spec.replicas", 1);
    if is_recreate(deployment) && existing > 0 {
        return 0;
    }
    (wanted + max_surge(deployment) - existing).clamp(0, wanted)
}

/// Returns true if all old pods must be gone before new ones start.
fn is_recreate(deployment: &Value) -> bool {
    text(deployment, "spec.strategy.type") == "Recreate"
}

fn max_surge(deployment: &Value) -> i64 {
    let wanted = int(deployment, "spec.replicas", 1);
    if is_recreate(deployment) {
        0
    } else {
        pods::resolve_percentage(
            at(deployment, "spec.strategy.rollingUpdate.maxSurge"),
            wanted,
            true,
        )
    }
}

fn max_unavailable(deployment: &Value) -> i64 {
    let wanted = int(deployment, "spec.replicas", 1);
    let most = pods::resolve_percentage(
        at(deployment, "spec.strategy.rollingUpdate.maxUnavailable"),
        wanted,
        false,
    );
    // With few replicas both values round to zero. One pod may be unavailable in this case.
    if most == 0 && max_surge(deployment) == 0 {
        1
    } else {
        most.min(wanted)
    }
}

fn total_replicas(sets: &[ReplicaSet]) -> i64 {
    sets.iter()
        .map(|(_, set)| int(set, "spec.replicas", 0))
        .sum()
}

/// Scales the newest ReplicaSet up and the old ones down, as far as the strategy allows.
fn scale_replica_sets(
    plan: &mut Reconciliation,
    deployment: &Value,
    (key, newest): ReplicaSet,
    old: &[ReplicaSet],
) {
    let wanted = int(deployment, "spec.replicas", 1);
    let current = int(newest, "spec.replicas", 0);
    let old_replicas = total_replicas(old);
    let old_pods: i64 = old
        .iter()
        .map(|(_, set)| int(set, "status.replicas", 0))
        .sum();

    let target = if is_recreate(deployment) && old_replicas + old_pods > 0 {
        current
    } else if current > wanted {
        wanted
    } else {
        (wanted + max_surge(deployment) - old_replicas).clamp(current, wanted)
    };

    resize_replica_set(plan, key, newest, target);
    if is_recreate(deployment) {
        old.iter()
            .for_each(|(key, set)| resize_replica_set(plan, key, set, 0));
    } else {
        scale_down_old(plan, deployment, newest, old);
    }
}

/// Scales old ReplicaSets down as far as `maxUnavailable` allows, unavailable pods first.
fn scale_down_old(
    plan: &mut Reconciliation,
    deployment: &Value,
    newest: &Value,
    old: &[ReplicaSet],
) {
    let size = |set: &Value| int(set, "spec.replicas", 0);
    let available = |set: &Value| int(set, "status.availableReplicas", 0);
    let min_available = int(deployment, "spec.replicas", 1) - max_unavailable(deployment);
    // No old pod is removed in exchange for a new one that is not available yet.
    let starting = (size(newest) - available(newest)).max(0);
    // Old pods that may go, whether they are available or not.
    let mut removable = total_replicas(old) + size(newest) - min_available - starting;
    // Available pods of all ReplicaSets, beyond the minimum.
    let mut spare =
        old.iter().map(|(_, set)| available(set)).sum::<i64>() + available(newest) - min_available;

    for (key, set) in old {
        let unavailable = (size(set) - available(set)).clamp(0, removable.max(0));
        let healthy = spare
            .clamp(0, size(set) - unavailable)
            .min((removable - unavailable).max(0));
        removable -= unavailable + healthy;
        spare -= healthy;
        resize_replica_set(plan, key, set, size(set) - unavailable - healthy);
    }
}

/// Scales a paused Deployment without creating pods from a changed template.
fn scale_paused(plan: &mut Reconciliation, deployment: &Value, sets: &[ReplicaSet]) {
    let mut active = sets
        .iter()
        .filter(|(_, set)| int(set, "spec.replicas", 0) > 0);
    if let (Some((key, set)), None) = (active.next(), active.next()) {
        resize_replica_set(plan, key, set, int(deployment, "spec.replicas", 1));
    }
}

fn resize_replica_set(plan: &mut Reconciliation, key: &Key, set: &Arc<Value>, size: i64) {
    if int(set, "spec.replicas", 0) != size {
        let mut new = Value::clone(set);
        put(&mut new, "spec.replicas", size);
        plan.push_call(Call::new(Verb::Update, key, MANAGER).with_body(new));
    }
}

/// Deletes the oldest ReplicaSets without pods, if there are more than `revisionHistoryLimit`.
fn delete_old_replica_sets(plan: &mut Reconciliation, deployment: &Value, old: &[ReplicaSet]) {
    let keep = usize::try_from(int(deployment, "spec.revisionHistoryLimit", 10)).unwrap_or(0);
    let idle =
        |set: &Value| int(set, "spec.replicas", 0) == 0 && int(set, "status.replicas", 0) == 0;
    let mut idle: Vec<ReplicaSet> = old
        .iter()
        .filter(|(_, set)| idle(set) && !is_terminating(set))
        .copied()
        .collect();
    idle.sort_by_key(|(_, set)| revision_of(set));
    let surplus = idle.len().saturating_sub(keep);
    idle.iter()
        .take(surplus)
        .for_each(|(key, set)| plan.push_call(delete_object(key, set)));
}
