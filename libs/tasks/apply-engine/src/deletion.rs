//! Deletes a task: every object in reverse order of tiers, and the parent last.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join_all, try_join_all};
use schema::kinds::{AllowedKind, Kind};
use serde_json::{Value, json};
use task_model::{
    Health, ObjectRef, ObjectStatus, Problem, Rendered,
    api::{Change, ChangeKind, DryRunResult},
    trial::COPY_LABEL,
};

use crate::{
    StepError,
    api::{Accept, Call, Error, WriteMode},
    claims::{list_claims, list_kept_template_claims},
    desired::{DesiredObject, KindsByNamespace, desired_objects, is_kept, kinds_by_namespace},
    parent,
    references::find_stranded_users,
    step_error::object_error,
    task_api::TaskApi,
    view,
};

/// Progress of deleting a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Deletion {
    /// No object with the task's label is left, and the parents are gone.
    Done {
        /// Objects that were kept on purpose.
        kept: Vec<ObjectRef>,
    },
    /// Some objects still exist.
    Pending {
        /// Reasons why objects still exist, reported if the deadline has passed.
        problems: Vec<Problem>,
        /// Health of the objects.
        objects: Vec<ObjectStatus>,
    },
}

/// Listed objects: to delete, to keep, and parents.
#[derive(Debug, Default)]
struct ListedObjects {
    remaining: Vec<Value>,
    kept: Vec<Value>,
    parents: Vec<Value>,
}

/// See [`Session::delete_task`](crate::Session::delete_task).
pub(crate) async fn delete_task(
    cluster: &TaskApi,
    inventory: &[Rendered],
    keeps_all: bool,
) -> Result<Deletion, StepError> {
    let all: Vec<_> = inventory.iter().flat_map(desired_objects).collect();
    let kinds = list_kinds(&all);
    let mut listed = list_objects(cluster, &kinds, keeps_all).await?;
    if !listed.remaining.is_empty() {
        delete_all(cluster, &kinds, &listed.remaining).await?;
        listed = list_objects(cluster, &kinds, keeps_all).await?;
    }
    if !listed.remaining.is_empty() {
        return Ok(report_remaining(cluster, &listed.remaining).await);
    }
    let mut kept: Vec<_> = listed.kept.iter().map(view::object_ref).collect();
    kept.extend(list_kept_template_claims(cluster, &all).await?);
    kept.sort();
    kept.dedup();
    release_kept_objects(cluster, &kinds, &listed.kept).await?;
    delete_parents(cluster, &listed.parents).await?;
    Ok(Deletion::Done { kept })
}

/// See [`Session::plan_deletion`](crate::Session::plan_deletion).
pub(crate) async fn plan_deletion(
    cluster: &TaskApi,
    inventory: &Rendered,
    keeps_all: bool,
) -> Result<DryRunResult, StepError> {
    let all = desired_objects(inventory);
    let listed = list_objects(cluster, &list_kinds(&all), keeps_all).await?;
    let mut changes = BTreeMap::new();
    let of_claims = if keeps_all {
        ChangeKind::Keep
    } else {
        ChangeKind::Delete
    };
    changes.extend(
        list_claims(cluster, inventory)
            .await?
            .into_iter()
            .map(|claim| (claim, of_claims)),
    );
    changes.extend(
        list_kept_template_claims(cluster, &all)
            .await?
            .into_iter()
            .map(|claim| (claim, ChangeKind::Keep)),
    );
    changes.extend(
        listed
            .kept
            .iter()
            .map(|object| (view::object_ref(object), ChangeKind::Keep)),
    );
    let deleted: Vec<_> = listed.remaining.iter().map(view::object_ref).collect();
    let problems = find_stranded_users(cluster, &deleted, false).await?;
    changes.extend(
        deleted
            .into_iter()
            .map(|object| (object, ChangeKind::Delete)),
    );
    let copies = listed
        .kept
        .iter()
        .filter(|object| !view::label(object, COPY_LABEL).is_empty());
    changes.extend(copies.map(|copy| (view::object_ref(copy), ChangeKind::Delete)));
    let changes = changes
        .into_iter()
        .map(|(object, change)| Change {
            object,
            change,
            fields: vec![],
        })
        .collect();
    Ok(DryRunResult {
        changes,
        problems,
        summary: None,
    })
}

fn list_kinds(all: &[DesiredObject]) -> KindsByNamespace {
    let mut kinds = kinds_by_namespace(all);
    for kinds in kinds.values_mut() {
        kinds.insert(parent::kind());
    }
    kinds
}

async fn list_objects(
    cluster: &TaskApi,
    kinds: &KindsByNamespace,
    keeps_all: bool,
) -> Result<ListedObjects, StepError> {
    let mut lists = vec![];
    for (namespace, kinds) in kinds {
        lists.extend(
            kinds
                .iter()
                .map(|kind| cluster.list(kind, namespace.clone(), Accept::MetadataList)),
        );
    }
    let items = try_join_all(lists).await?.into_iter().flat_map(|l| l.items);
    let mut listed = classify(items, &cluster.task.manager());
    if keeps_all {
        listed.kept.append(&mut listed.remaining);
    }
    Ok(listed)
}

/// Requests the deletion of all objects, in reverse order of tiers.
async fn delete_all(
    cluster: &TaskApi,
    kinds: &KindsByNamespace,
    remaining: &[Value],
) -> Result<(), StepError> {
    let remaining = remaining.iter().filter(|o| !view::is_terminating(o));
    let mut deletable: Vec<_> = remaining
        .filter_map(|o| Some((find_listed_kind(kinds, o)?, o)))
        .collect();
    deletable.sort_by_key(|(kind, _)| std::cmp::Reverse(kind.tier));
    for tier in deletable.chunk_by(|(a, _), (b, _)| a.tier == b.tier) {
        let deletes = tier
            .iter()
            .map(|&(kind, object)| cluster.delete_live(kind, object));
        join_all(deletes)
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
    }
    Ok(())
}

/// Removes the owner references of kept objects to the parents. Otherwise, Kubernetes would delete these objects
/// with the parents. Objects have such references if they were annotated in the cluster, not in the manifests.
async fn release_kept_objects(
    cluster: &TaskApi,
    kinds: &KindsByNamespace,
    kept: &[Value],
) -> Result<(), StepError> {
    let listed = kept
        .iter()
        .filter_map(|object| Some((find_listed_kind(kinds, object)?, object)));
    let releases = listed.map(|(kind, object)| release_object(cluster, kind, object));
    join_all(releases).await.into_iter().collect()
}

async fn release_object(
    cluster: &TaskApi,
    kind: &'static AllowedKind,
    object: &Value,
) -> Result<(), StepError> {
    let desired = DesiredObject::from_live(kind, object);
    let manager = cluster.task.manager();
    let path = desired.path();
    let to_step_error = |error| object_error(&desired, error);
    let mut live = Some(object.clone());
    for attempt in 0.. {
        let Some(patch) = live
            .as_ref()
            .and_then(|live| build_release_patch(live, &manager))
        else {
            break;
        };
        let call =
            Call::merge_patch(&path, &manager, WriteMode::Persist, &patch).returning_metadata();
        match cluster.api.send(&call).await {
            Err(Error::Refused(refusal)) if refusal.is_race() => {
                cluster
                    .api
                    .pause_after_race(attempt, &refusal)
                    .await
                    .map_err(to_step_error)?;
            }
            Err(error) if !error.is_not_found() => return Err(to_step_error(error)),
            _ => break,
        }
        live = cluster
            .get_object(&path, Accept::Metadata)
            .await
            .map_err(to_step_error)?;
    }
    Ok(())
}

async fn delete_parents(cluster: &TaskApi, parents: &[Value]) -> Result<(), StepError> {
    join_all(
        parents
            .iter()
            .map(|p| cluster.delete_live(parent::kind(), p)),
    )
    .await
    .into_iter()
    .collect()
}

/// Reports the remaining objects, with the reasons.
async fn report_remaining(cluster: &TaskApi, remaining: &[Value]) -> Deletion {
    let namespaces: BTreeSet<_> = remaining
        .iter()
        .map(|o| view::text(o, "/metadata/namespace").to_owned())
        .collect();
    let pod = Kind::Pod.definition();
    let lists = join_all(
        namespaces
            .into_iter()
            .map(|n| cluster.list(pod, n, Accept::MetadataList)),
    )
    .await;
    // Pods only add explanations, so a failure to read them is ignored.
    let pods: Vec<_> = lists.into_iter().flatten().flat_map(|l| l.items).collect();
    let explanations = remaining
        .iter()
        .map(|object| (view::object_ref(object), explain_remaining(object, &pods)));
    let (problems, objects) = explanations
        .map(|(object, text)| {
            let problem = Problem::error("rollback_blocked", text.clone()).on(&object);
            let status = ObjectStatus {
                object,
                health: Health::Progressing,
                reason: "Terminating".to_owned(),
                message: text,
                since: None,
            };
            (problem, status)
        })
        .unzip();
    Deletion::Pending { problems, objects }
}

/// Returns the kind with which an object was listed.
fn find_listed_kind(kinds: &KindsByNamespace, object: &Value) -> Option<&'static AllowedKind> {
    let api_version = view::text(object, "/apiVersion");
    let kind = view::text(object, "/kind");
    let mut listed = kinds.values().flatten().copied();
    listed.find(|listed| listed.kind == kind && listed.api_version() == api_version)
}

/// Sorts the listed objects. Skips objects with a controller, which deletes them itself. Some controllers copy the task
/// label, for example to EndpointSlices.
fn classify(items: impl Iterator<Item = Value>, manager: &str) -> ListedObjects {
    let mut listed = ListedObjects::default();
    for object in items {
        if object["kind"] == "ConfigMap" && parent::is_parent(&object, manager) {
            listed.parents.push(object);
        } else if is_kept(&object) {
            listed.kept.push(object);
        } else if view::controller(&object).is_none() {
            listed.remaining.push(object);
        }
    }
    listed
}

/// Returns a patch that removes the owner references to the task's parent. `None` if the object has none.
fn build_release_patch(object: &Value, manager: &str) -> Option<Value> {
    let owners = view::list(object, "/metadata/ownerReferences");
    let is_parent =
        |owner: &Value| owner["kind"] == "ConfigMap" && view::text(owner, "/name") == manager;
    let others: Vec<_> = owners.iter().filter(|owner| !is_parent(owner)).collect();
    let metadata = &object["metadata"];
    (others.len() < owners.len()).then(|| {
        json!({"metadata": {
            "uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"], "ownerReferences": others,
        }})
    })
}

/// Returns why an object still exists.
fn explain_remaining(object: &Value, pods: &[Value]) -> String {
    let finalizers_of = |o: &Value| {
        let finalizers = view::list(o, "/metadata/finalizers")
            .iter()
            .filter_map(Value::as_str);
        finalizers
            .filter(|f| *f != "foregroundDeletion")
            .map(|f| format!("`{f}`"))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let own = finalizers_of(object);
    if !own.is_empty() {
        return format!("waits for the finalizer {own}, which its controller must remove");
    }
    let blocking = pods
        .iter()
        .find(|pod| crate::health::belongs_to(pod, object) && view::controller(pod).is_some());
    match blocking.map(|pod| (view::text(pod, "/metadata/name"), finalizers_of(pod))) {
        Some((pod, finalizers)) if !finalizers.is_empty() => {
            format!("waits for its Pod/{pod}, which waits for the finalizer {finalizers}")
        }
        Some((pod, _)) => format!("waits for its Pod/{pod} to end"),
        None if view::is_terminating(object) => "is being deleted".to_owned(),
        None => describe_owners(object),
    }
}

fn describe_owners(object: &Value) -> String {
    let owners = view::list(object, "/metadata/ownerReferences").iter();
    let names: Vec<_> = owners
        .map(|o| format!("{}/{}", view::text(o, "/kind"), view::text(o, "/name")))
        .collect();
    match names.is_empty() {
        true => "not deleted yet; another program may have created it again".to_owned(),
        false => format!("not deleted yet; owner: {}", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::explain_remaining;

    #[test]
    fn a_remaining_object_without_an_owner_is_explained() {
        let object = json!({"kind": "Secret", "metadata": {"name": "copied"}});
        assert_eq!(
            explain_remaining(&object, &[]),
            "not deleted yet; another program may have created it again"
        );
    }
}
