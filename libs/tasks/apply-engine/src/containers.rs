//! Namespaces and CustomResourceDefinitions, whose deletion also deletes the objects in them or of them, and the order in
//! which a task's objects go.

use std::cmp::Reverse;

use schema::{
    kinds::{AllowedKind, Kind},
    other_kinds::{DEFINITION, intern_extra_kind},
};
use serde_json::Value;
use task_model::{ObjectRef, annotations::TASK, record::Options};

use crate::{
    StepError,
    api::{Accept, Call, all_namespaces_path, collection_path},
    desired::DesiredObject,
    parent,
    task_api::TaskApi,
    view,
};

/// Returns the step in which objects of a kind are deleted. A step begins when the objects of earlier ones are gone,
/// because finalizers need their controller.
pub(crate) fn find_deletion_step(kind: &AllowedKind) -> u8 {
    match kind {
        _ if kind.is_custom => 0,
        _ if kind.is(DEFINITION) => 1,
        _ if kind.is("Namespace") => 3,
        _ => 2,
    }
}

/// Returns the order within a step. Objects with the same place are deleted concurrently. `object` is a manifest, or the
/// metadata of a live object.
///
/// A ClusterRole that gathers the rules of others goes before them. Otherwise Kubernetes updates it for their deletion,
/// which creates it again.
pub(crate) fn find_deletion_place(kind: &AllowedKind, object: &Value) -> (Reverse<u8>, bool) {
    let gathers_rules = kind.is("ClusterRole")
        && (object["aggregationRule"].is_object()
            || view::list(object, "/metadata/managedFields")
                .iter()
                .any(|entry| entry["fieldsV1"]["f:aggregationRule"].is_object()));
    (Reverse(kind.tier), !gathers_rules)
}

/// Returns why a Namespace or a definition has to stay; `None` if it may be deleted. `staying` are the task's own objects
/// that stay.
pub(crate) async fn find_reason_to_keep(
    cluster: &TaskApi,
    container: &DesiredObject,
    staying: &[ObjectRef],
    options: &Options,
) -> Result<Option<String>, StepError> {
    if !options.prune_cluster_wide {
        let content = if container.kind.is(DEFINITION) {
            "all objects of its kind"
        } else {
            "everything in it"
        };
        return Ok(Some(format!(
            "was kept with {content}; to delete it, add `--prune-cluster-wide` (over HTTP `?prune_cluster_wide=true`)"
        )));
    }

    let found = if container.kind.is(DEFINITION) {
        find_defined_object(cluster, container, staying).await?
    } else {
        find_content(cluster, &container.object.name, staying, options).await?
    };
    Ok(found.map(|what| format!("was kept, because its deletion would also delete {what}")))
}

async fn find_defined_object(
    cluster: &TaskApi,
    definition: &DesiredObject,
    staying: &[ObjectRef],
) -> Result<Option<String>, StepError> {
    let Some(live) = cluster
        .get_object(&definition.path(), Accept::Object)
        .await?
    else {
        return Ok(None);
    };
    let group = view::text(&live, "/spec/group");
    let name = view::text(&live, "/spec/names/kind");
    if let Some(own) = staying
        .iter()
        .find(|own| own.kind == name && own.api_version.starts_with(&format!("{group}/")))
    {
        return Ok(Some(own.to_string()));
    }

    let Some(version) = view::list(&live, "/spec/versions")
        .iter()
        .find(|version| version["served"] == true)
    else {
        return Ok(None);
    };
    let api_version = format!("{group}/{}", view::text(version, "/name"));
    let kind = intern_extra_kind(
        &api_version,
        name,
        view::text(&live, "/spec/names/plural"),
        live["spec"]["scope"] != "Cluster",
    );
    let other = find_first(
        cluster,
        &all_namespaces_path(kind),
        &select_other_tasks(cluster),
    )
    .await?;
    Ok(other.map(|other| {
        format!(
            "{name}/{} of another task",
            view::text(&other, "/metadata/name")
        )
    }))
}

async fn find_content(
    cluster: &TaskApi,
    namespace: &str,
    staying: &[ObjectRef],
    options: &Options,
) -> Result<Option<String>, StepError> {
    if let Some(own) = staying.iter().find(|own| own.namespace == namespace) {
        return Ok(Some(own.to_string()));
    }

    let others = select_other_tasks(cluster);
    let claims = collection_path(Kind::PersistentVolumeClaim.definition(), namespace);
    for path in [&collection_path(parent::kind(), namespace), &claims] {
        if find_first(cluster, path, &others).await?.is_some() {
            return Ok(Some("objects of another task".to_owned()));
        }
    }

    if options.prune_volumes {
        return Ok(None);
    }
    let claim = find_first(cluster, &claims, "").await?;
    Ok(claim.map(|claim| {
        format!(
            "PersistentVolumeClaim/{}, which needs `--prune-volumes`",
            view::text(&claim, "/metadata/name")
        )
    }))
}

fn select_other_tasks(cluster: &TaskApi) -> String {
    format!("{TASK},{TASK}!={}", cluster.task.key.id)
}

async fn find_first(
    cluster: &TaskApi,
    path: &str,
    selector: &str,
) -> Result<Option<Value>, StepError> {
    match cluster
        .api
        .send(&Call::get(
            path,
            &[("labelSelector", selector)],
            Accept::MetadataList,
        ))
        .await
    {
        Err(error) if error.is_not_found() => Ok(None),
        list => Ok(view::list(&list?.body, "/items").first().cloned()),
    }
}
