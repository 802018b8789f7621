//! Finds the volume claims that a task's StatefulSets have created from templates. They lack the task's label.

use schema::kinds::Kind;
use serde_json::Value;

use crate::{
    StepError,
    data_objects::has_claim_templates,
    desired::DesiredObject,
    ownership::{Owner, find_owner},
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

        let kind = Kind::PersistentVolumeClaim.definition();
        for claim in cluster
            .list_selected(kind, &set.object.namespace, "")
            .await?
            .items
        {
            let is_others = matches!(find_owner(Some(&claim), &cluster.task), Owner::OtherTask(_));
            if is_claim_of(view::text(&claim, "/metadata/name"), &set.manifest) && !is_others {
                found.push(TemplateClaim {
                    claim,
                    set: live.clone(),
                });
            }
        }
    }
    Ok(found)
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
