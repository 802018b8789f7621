//! Deletes a task: custom objects, definitions, all others in reverse order of tiers, Namespaces, and the parent last.

mod selection;

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use schema::kinds::{AllowedKind, Kind};
use serde_json::{Value, json};
use task_model::{
    Health, ObjectRef, ObjectStatus, Options, Problem, Rendered,
    annotations::{KEPT_BY, TASK, TENANT},
    api::{Change, ChangeKind, DryRunResult},
    object::KEPT,
    trial::COPY_LABEL,
};

use self::selection::Selection;
use crate::containers::{find_deletion_place, find_deletion_step};
use crate::{
    StepError,
    api::{Accept, Call, Error, WriteMode},
    claims::list_template_claims,
    data_objects::{has_volumes, is_claim, is_generated_secret},
    desired::{DesiredObject, KindsByNamespace, is_kept},
    parent,
    step_error::object_error,
    task::Task,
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

/// See [`Session::delete_task`](crate::Session::delete_task).
pub(crate) async fn delete_task(
    cluster: &TaskApi,
    inventory: &[Rendered],
    options: &Options,
) -> Result<Deletion, StepError> {
    let mut selection = Selection::read(cluster, inventory, options).await?;
    let mut last_step = None;
    while let Some(step) = find_next_step(&selection)
        && last_step.replace(step) < Some(step)
    {
        delete_step(cluster, &selection, step).await?;
        selection = Selection::read(cluster, inventory, options).await?;
    }
    if !selection.remaining.is_empty() {
        return Ok(report_remaining(cluster, &selection).await);
    }

    release_kept_objects(cluster, &selection, options).await?;
    delete_parents(cluster, &selection.parents).await?;
    Ok(Deletion::Done {
        kept: selection.list_kept(),
    })
}

/// See [`Session::plan_deletion`](crate::Session::plan_deletion).
pub(crate) async fn plan_deletion(
    cluster: &TaskApi,
    inventory: &Rendered,
    options: &Options,
) -> Result<DryRunResult, StepError> {
    let Selection {
        remaining,
        dependent,
        kept,
        warnings: mut problems,
        ..
    } = Selection::read(cluster, std::slice::from_ref(inventory), options).await?;
    if !inventory.needs.is_empty() {
        let servers: Vec<_> = inventory.needs.iter().map(ToString::to_string).collect();
        let text = format!(
            "the task's data on these servers is deleted with it: {}",
            servers.join(", ")
        );
        problems.push(Problem::warning("server_data_deleted", text));
    }

    let mut changes = BTreeMap::new();
    for object in remaining.iter().chain(&dependent) {
        changes.insert(view::object_ref(object), ChangeKind::Delete);
    }
    for object in &kept {
        let is_copy = !view::label(object, COPY_LABEL).is_empty();
        changes.insert(
            view::object_ref(object),
            if is_copy {
                ChangeKind::Delete
            } else {
                ChangeKind::Keep
            },
        );
    }

    let changes = changes.into_iter().map(|(object, change)| Change {
        object,
        change,
        fields: vec![],
    });
    Ok(DryRunResult {
        changes: changes.collect(),
        problems,
        summary: None,
    })
}

/// See [`Session::list_claims`](crate::Session::list_claims).
pub(crate) async fn list_claims(
    cluster: &TaskApi,
    inventory: &Rendered,
    options: &Options,
) -> Result<Vec<ObjectRef>, StepError> {
    if !has_volumes(inventory) {
        return Ok(vec![]);
    }

    let Selection {
        remaining,
        dependent,
        ..
    } = Selection::read(cluster, std::slice::from_ref(inventory), options).await?;
    let claims = remaining
        .iter()
        .chain(&dependent)
        .filter(|object| is_claim(object));
    Ok(claims.map(view::object_ref).collect())
}

/// Returns the first step of the deletion that has objects left.
fn find_next_step(selection: &Selection) -> Option<u8> {
    let kinds = selection
        .remaining
        .iter()
        .filter_map(|object| find_listed_kind(&selection.kinds, object));
    kinds.map(find_deletion_step).min()
}

/// Requests the deletion of the objects of a step, in reverse order of tiers.
async fn delete_step(cluster: &TaskApi, selection: &Selection, step: u8) -> Result<(), StepError> {
    let remaining = selection
        .remaining
        .iter()
        .filter(|o| !view::is_terminating(o));
    let mut deletable: Vec<_> = remaining
        .filter_map(|o| Some((find_listed_kind(&selection.kinds, o)?, o)))
        .collect();
    deletable.retain(|(kind, _)| find_deletion_step(kind) == step);

    let find_place = |(kind, object): &(&AllowedKind, &Value)| find_deletion_place(kind, object);
    deletable.sort_by_key(find_place);
    for tier in deletable.chunk_by(|a, b| find_place(a) == find_place(b)) {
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
/// with the parents. Marks the data for the next task of this name, unless the deletion hands everything to another tool.
async fn release_kept_objects(
    cluster: &TaskApi,
    selection: &Selection,
    options: &Options,
) -> Result<(), StepError> {
    let mut releases = vec![];
    for object in &selection.kept {
        if !view::is_terminating(object)
            && let Some(kind) = find_listed_kind(&selection.kinds, object)
        {
            let is_data = is_claim(object) || is_generated_secret(object) || !is_kept(object);
            let heir = (is_data && !options.keep_objects).then_some(&*cluster.task);
            releases.push(release_object(cluster, kind, object, heir));
        }
    }
    join_all(releases).await.into_iter().collect()
}

/// Marks the claims of a StatefulSet that is about to be pruned, so that no other task mounts them unasked. Returns a
/// warning for each.
pub(crate) async fn keep_template_claims(
    cluster: &TaskApi,
    set: &DesiredObject,
) -> Result<Vec<Problem>, StepError> {
    let kind = Kind::PersistentVolumeClaim.definition();
    let mut warnings = vec![];
    for found in list_template_claims(cluster, std::slice::from_ref(set)).await? {
        if found.goes_with_set() || !view::label(&found.claim, TASK).is_empty() {
            continue;
        }

        release_object(cluster, kind, &found.claim, Some(&cluster.task)).await?;
        let text = format!(
            "was kept with the data of {}; deleting the task with `--prune-volumes` deletes it",
            set.object
        );
        warnings.push(Problem::warning("not_pruned", text).on(view::object_ref(&found.claim)));
    }
    Ok(warnings)
}

async fn release_object(
    cluster: &TaskApi,
    kind: &'static AllowedKind,
    object: &Value,
    heir: Option<&Task>,
) -> Result<(), StepError> {
    let desired = DesiredObject::from_live(kind, object);
    let manager = cluster.task.manager();
    let path = desired.path();
    let to_step_error = |error| object_error(&desired, error);
    let mut live = Some(object.clone());

    for attempt in 0.. {
        let Some(patch) = live
            .as_ref()
            .and_then(|live| build_release_patch(live, &manager, heir))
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

/// Reports the remaining objects with the reasons, and the kept ones.
async fn report_remaining(cluster: &TaskApi, selection: &Selection) -> Deletion {
    let remaining = &selection.remaining;
    let namespaces: BTreeSet<_> = remaining
        .iter()
        .map(|o| view::text(o, "/metadata/namespace").to_owned())
        .filter(|namespace| !namespace.is_empty())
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
    let step = find_next_step(selection);
    let explanations = remaining.iter().map(|object| {
        let text = if find_listed_kind(&selection.kinds, object).map(find_deletion_step) > step {
            "stays until the objects that may need it are gone".to_owned()
        } else {
            explain_remaining(object, &pods)
        };
        (view::object_ref(object), text)
    });
    let (problems, mut objects): (_, Vec<_>) = explanations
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

    objects.extend(
        selection
            .list_kept()
            .into_iter()
            .map(|object| ObjectStatus {
                object,
                health: Health::Healthy,
                reason: KEPT.to_owned(),
                message: "stays in the cluster".to_owned(),
                since: None,
            }),
    );
    Deletion::Pending { problems, objects }
}

/// Returns the kind with which an object was listed.
pub(crate) fn find_listed_kind(
    kinds: &KindsByNamespace,
    object: &Value,
) -> Option<&'static AllowedKind> {
    let api_version = view::text(object, "/apiVersion");
    let kind = view::text(object, "/kind");
    let mut listed = kinds.values().flatten().copied();
    listed.find(|listed| listed.kind == kind && listed.api_version() == api_version)
}

/// Returns a patch that removes the owner references to the task's parent, and names the `heir`. `None` if the object
/// needs neither.
fn build_release_patch(object: &Value, manager: &str, heir: Option<&Task>) -> Option<Value> {
    let owners = view::list(object, "/metadata/ownerReferences");
    let others: Vec<_> = owners
        .iter()
        .filter(|owner| !refers_to_parent(owner, manager))
        .collect();
    let name = heir.map(|task| task.name.as_str());
    if others.len() == owners.len() && view::annotation(object, KEPT_BY) == name.unwrap_or_default()
    {
        return None;
    }

    let metadata = &object["metadata"];
    let mut patch = json!({"metadata": {
        "uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"], "ownerReferences": others,
        "annotations": {KEPT_BY: name},
    }});
    if let Some(task) = heir {
        // The claims of a StatefulSet lack the label.
        patch["metadata"]["labels"][TENANT] = task.key.tenant.as_str().into();
    }
    Some(patch)
}

fn refers_to_parent(owner: &Value, manager: &str) -> bool {
    owner["kind"] == "ConfigMap" && view::text(owner, "/name") == manager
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
    if names.is_empty() {
        "not deleted yet; another program may have created it again".to_owned()
    } else {
        format!("not deleted yet; owner: {}", names.join(", "))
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
