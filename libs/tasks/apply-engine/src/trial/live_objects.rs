//! Completes the copies of settings, and removes all copies.
//!
//! The removal reads only the cluster, so any later command can finish it.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use manifests::rollouts::{is_check, read_overlap_time, read_strategy};
use schema::kinds::Kind;
use serde_json::{Value, json};
use task_model::{
    Health, ObjectStatus, Rendered, Revision,
    trial::{COPY_LABEL, STEP_ANNOTATION, TrialStep},
};

use super::{
    copies::{ORIGINAL_ANNOTATION, list_manifests},
    routing::{RemainingCopies, overlap_return, restore_routing},
    state::SWITCH_TIME,
};
use crate::{
    StepError,
    api::{Accept, object_path},
    desired::{ObjectPair, VALUE_MAPS},
    fields::is_foreign_key,
    setting_references::list_settings,
    task::{CHECKED_ANNOTATION, TRIAL_MANAGER_SUFFIX},
    task_api::TaskApi,
    view,
};

/// Annotation of a copy: the time from which it gets no more requests.
const DRAINED_ANNOTATION: &str = "marea.dev/drained-at";
/// Longest wait for the pods of a deleted copy. Those on a lost node never end.
const MAX_ENDING_TIME: SignedDuration = SignedDuration::from_mins(2);

/// Returns the namespaces in which these revisions may have left copies or checks.
pub fn find_trial_namespaces<'a>(
    revisions: impl IntoIterator<Item = &'a Rendered>,
) -> BTreeSet<String> {
    let manifests = revisions.into_iter().flat_map(list_manifests);
    let tried =
        manifests.filter(|manifest| read_strategy(manifest).is_some() || is_check(manifest));
    tried
        .map(|manifest| view::text(manifest, "/metadata/namespace").to_owned())
        .collect()
}

/// Completes the copies of settings with the keys that others have added to their originals, and with the values of
/// originals that are never updated.
pub(crate) async fn add_foreign_keys(
    cluster: &TaskApi,
    pairs: &mut [ObjectPair],
) -> Result<(), StepError> {
    for (desired, _) in pairs {
        let name = view::annotation(&desired.manifest, ORIGINAL_ANNOTATION);
        if name.is_empty() {
            continue;
        }

        let original = cluster
            .get_object(
                &object_path(desired.kind, &desired.object.namespace, name),
                Accept::Object,
            )
            .await?;
        desired.keep_values(original.as_ref(), &cluster.task);

        let original = original.unwrap_or_default();
        let manifest = &mut desired.manifest;
        let manager = cluster.task.manager();
        for map in VALUE_MAPS {
            for (key, value) in original[map].as_object().into_iter().flatten() {
                if manifest.get(map).is_none_or(|own| own.get(key).is_none())
                    && is_foreign_key(&original, map, key, &manager)
                {
                    manifest[map][key] = value.clone();
                }
            }
        }
    }

    Ok(())
}

/// See [`Session::remove_copies`](crate::Session::remove_copies).
pub(crate) async fn remove_copies(
    cluster: &TaskApi,
    namespaces: BTreeSet<String>,
    revision: Revision,
) -> Result<RemainingCopies, StepError> {
    let mut remaining = overlap_return(cluster, &namespaces, false).await?;
    if remaining.are_serving {
        return Ok(remaining);
    }

    let selector = format!("{},{COPY_LABEL}", cluster.task.selector());
    for namespace in &namespaces {
        for service in cluster
            .list(
                Kind::Service.definition(),
                namespace.clone(),
                Accept::Object,
            )
            .await?
            .items
        {
            restore_routing(cluster, &service).await?;
        }

        let copies = cluster
            .list_selected(Kind::Deployment.definition(), namespace, &selector)
            .await?;
        remaining.resource_version = remaining.resource_version.max(copies.version);
        for copy in &copies.items {
            remaining
                .objects
                .extend(drain_and_delete(cluster, copy).await?);
        }
    }

    // Pods need their settings and policies until they have ended.
    if remaining.objects.is_empty() {
        for namespace in &namespaces {
            delete_other_objects(cluster, namespace, &selector, revision).await?;
        }
    }
    Ok(remaining)
}

/// Returns the status of the copy as long as the caller has to wait for it.
async fn drain_and_delete(
    cluster: &TaskApi,
    copy: &Value,
) -> Result<Option<ObjectStatus>, StepError> {
    let now = cluster.now();
    let step = TrialStep::RemovingCopy;
    match (
        view::time(copy, "/metadata/deletionTimestamp"),
        view::annotation(copy, DRAINED_ANNOTATION).parse::<Timestamp>(),
    ) {
        (Some(deleted), _) if now.duration_since(deleted) > MAX_ENDING_TIME => return Ok(None),
        (None, Err(_)) => {
            let drained = now + read_overlap_time(copy).max(SWITCH_TIME);
            let annotations = json!({DRAINED_ANNOTATION: drained, STEP_ANNOTATION: step.as_str()});
            cluster
                .patch_live(
                    copy,
                    TRIAL_MANAGER_SUFFIX,
                    &json!({"metadata": {"annotations": annotations}}),
                )
                .await?;
        }
        (None, Ok(drained)) if drained <= now => {
            cluster
                .delete_live(Kind::Deployment.definition(), copy)
                .await?
        }
        _ => {}
    }

    Ok(Some(ObjectStatus {
        object: view::object_ref(copy),
        health: Health::Progressing,
        reason: step.as_str().to_owned(),
        message: step.describe().to_owned(),
        since: None,
    }))
}

/// The checks of this revision stay for their logs, and so do the settings of Jobs that still run, and of new workloads
/// that came with the copies and are neither updated nor pruned yet.
async fn delete_other_objects(
    cluster: &TaskApi,
    namespace: &str,
    selector: &str,
    revision: Revision,
) -> Result<(), StepError> {
    let mut in_use = vec![];
    for job in cluster
        .list(Kind::Job.definition(), namespace.to_owned(), Accept::Object)
        .await?
        .items
    {
        match (
            view::annotation(&job, CHECKED_ANNOTATION).parse::<Revision>(),
            view::job_result(&job),
        ) {
            (Ok(checked), _) if checked != revision => {
                cluster.delete_live(Kind::Job.definition(), &job).await?
            }
            (Err(_), None) => in_use.extend(list_settings(&job)),
            _ => {}
        }
    }

    for kind in [Kind::Deployment, Kind::StatefulSet].map(Kind::definition) {
        let workloads = cluster
            .list(kind, namespace.to_owned(), Accept::Object)
            .await?
            .items;
        in_use.extend(
            workloads
                .iter()
                .filter(|workload| !view::is_terminating(workload))
                .flat_map(list_settings),
        );
    }

    for kind in [
        Kind::Service,
        Kind::ConfigMap,
        Kind::Secret,
        Kind::NetworkPolicy,
    ]
    .map(Kind::definition)
    {
        for object in cluster
            .list_selected(kind, namespace, selector)
            .await?
            .items
        {
            if !in_use.contains(&view::object_ref(&object)) {
                cluster.delete_live(kind, &object).await?;
            }
        }
    }

    Ok(())
}
