//! Finds the volume claims of a task, to report which of them its deletion removes.

use schema::kinds::Kind;
use serde_json::Value;
use task_model::{ObjectRef, Rendered};

use crate::{
    StepError,
    api::Accept,
    desired::{DesiredObject, desired_objects, kinds_by_namespace},
    ownership::{Owner, find_owner},
    step_error::object_error,
    task_api::TaskApi,
    view,
};

/// See [`Session::list_claims`](crate::Session::list_claims).
pub(crate) async fn list_claims(
    cluster: &TaskApi,
    inventory: &Rendered,
) -> Result<Vec<ObjectRef>, StepError> {
    let all = desired_objects(inventory);
    let kind = Kind::PersistentVolumeClaim.definition();
    let mut claims = list_template_claims(cluster, &all).await?;
    claims.retain(|claim| !stays(claim));
    for (namespace, _) in kinds_by_namespace(&all)
        .into_iter()
        .filter(|(_, kinds)| kinds.contains(kind))
    {
        claims.extend(
            cluster
                .list(kind, namespace, Accept::MetadataList)
                .await?
                .items,
        );
    }
    Ok(claims.iter().map(view::object_ref).collect())
}

/// Returns the claims of StatefulSets that outlive them.
pub(crate) async fn list_kept_template_claims(
    cluster: &TaskApi,
    all: &[DesiredObject],
) -> Result<Vec<ObjectRef>, StepError> {
    Ok(list_template_claims(cluster, all)
        .await?
        .iter()
        .filter(|claim| stays(claim))
        .map(view::object_ref)
        .collect())
}

/// With the retention policy `Delete`, a StatefulSet or its pod owns the claim, and Kubernetes deletes it.
fn stays(claim: &Value) -> bool {
    let mut owners = view::list(claim, "/metadata/ownerReferences").iter();
    !view::is_terminating(claim)
        && !owners.any(|owner| matches!(view::kind(owner), Kind::StatefulSet | Kind::Pod))
}

/// Returns the claims that StatefulSets created from templates. They are found by name. If the StatefulSet belongs to
/// somebody else now, so do its claims.
async fn list_template_claims(
    cluster: &TaskApi,
    all: &[DesiredObject],
) -> Result<Vec<Value>, StepError> {
    let mut found = vec![];
    for set in all
        .iter()
        .filter(|desired| has_claim_templates(&desired.manifest))
    {
        let live = cluster
            .read_live_object(set)
            .await
            .map_err(|error| object_error(set, error))?;
        if matches!(
            find_owner(live.as_ref(), &cluster.task),
            Owner::OtherTask(_) | Owner::Foreign
        ) {
            continue;
        }
        let claims = cluster
            .list_selected(
                Kind::PersistentVolumeClaim.definition(),
                &set.object.namespace,
                "",
            )
            .await?;
        found.extend(
            claims
                .items
                .into_iter()
                .filter(|claim| is_claim_of(view::text(claim, "/metadata/name"), &set.manifest)),
        );
    }
    Ok(found)
}

fn has_claim_templates(manifest: &Value) -> bool {
    manifest["kind"] == "StatefulSet"
        && !view::list(manifest, "/spec/volumeClaimTemplates").is_empty()
}

/// Returns true if a claim is named `<template>-<set>-<ordinal>`.
fn is_claim_of(name: &str, set: &Value) -> bool {
    let set_name = view::text(set, "/metadata/name");
    view::list(set, "/spec/volumeClaimTemplates")
        .iter()
        .any(|template| {
            let prefix = format!("{}-{set_name}-", view::text(template, "/metadata/name"));
            name.strip_prefix(&prefix).is_some_and(|ordinal| {
                !ordinal.is_empty() && ordinal.bytes().all(|b| b.is_ascii_digit())
            })
        })
}
