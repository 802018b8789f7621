//! Finds the volume claims that a task's StatefulSets have created from templates. They lack the task's label.

use schema::kinds::Kind;
use serde_json::Value;

use crate::{
    StepError,
    data_objects::has_claim_templates,
    desired::DesiredObject,
    ownership::{Owner, find_owner, is_kept_for},
    step_error::object_error,
    task_api::TaskApi,
    view,
};

/// Volume claim that a StatefulSet has created.
pub(crate) struct TemplateClaim {
    pub claim: Value,
    /// The StatefulSet, if it still exists.
    pub set: Option<Value>,
}

impl TemplateClaim {
    /// With the retention policy `Delete`, a StatefulSet or its pod owns the claim, and Kubernetes deletes it.
    pub(crate) fn goes_with_set(&self) -> bool {
        let mut owners = view::list(&self.claim, "/metadata/ownerReferences").iter();
        owners.any(|owner| matches!(view::kind(owner), Kind::StatefulSet | Kind::Pod))
    }
}

/// Finds the claims by name. If a StatefulSet belongs to somebody else now, so do its claims.
pub(crate) async fn list_template_claims(
    cluster: &TaskApi,
    all: &[DesiredObject],
) -> Result<Vec<TemplateClaim>, StepError> {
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

        for claim in list_claims_of(cluster, set).await? {
            if !matches!(find_owner(Some(&claim), &cluster.task), Owner::OtherTask(_)) {
                found.push(TemplateClaim {
                    claim,
                    set: live.clone(),
                });
            }
        }
    }
    Ok(found)
}

/// Lists the claims that a StatefulSet would use, whoever has created them.
pub(crate) async fn list_claims_of(
    cluster: &TaskApi,
    set: &DesiredObject,
) -> Result<Vec<Value>, StepError> {
    let mut claims = list_all_claims(cluster, &set.object.namespace).await?;
    claims.retain(|claim| is_claim_of(view::text(claim, "/metadata/name"), &set.manifest));
    Ok(claims)
}

/// Returns true if a StatefulSet of another tenant uses this claim.
pub(crate) async fn is_claim_of_other_tenant(
    cluster: &TaskApi,
    claim: &task_model::ObjectRef,
) -> Result<bool, StepError> {
    let selector = format!(
        "{0},{0}!={1}",
        task_model::annotations::TENANT,
        cluster.task.key.tenant
    );
    let sets = cluster
        .list_selected(Kind::StatefulSet.definition(), &claim.namespace, &selector)
        .await?;
    Ok(sets.items.iter().any(|set| is_claim_of(&claim.name, set)))
}

/// Returns true if a namespace has a claim that may be the task's, although none of its revisions in use shows that: one of
/// a StatefulSet, or one that an earlier task of its name has kept.
pub(crate) async fn has_unlisted_claims(
    cluster: &TaskApi,
    namespace: &str,
) -> Result<bool, StepError> {
    let claims = list_all_claims(cluster, namespace).await?;
    Ok(claims.iter().any(|claim| {
        find_owner(Some(claim), &cluster.task) == Owner::Foreign
            || is_kept_for(claim, &cluster.task)
    }))
}

async fn list_all_claims(cluster: &TaskApi, namespace: &str) -> Result<Vec<Value>, StepError> {
    let kind = Kind::PersistentVolumeClaim.definition();
    Ok(cluster.list_selected(kind, namespace, "").await?.items)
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
