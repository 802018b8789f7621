//! The requests of a trial that are not applies: labels for old pods, keys for copies, and the removal of copies.
//!
//! The removal reads only the cluster, so any later command can finish it.

use std::collections::BTreeSet;

use domain::{
    Health, ObjectStatus, Rendered, Revision,
    trial::{COPY_LABEL, STEP_ANNOTATION, TrialStep},
};
use futures::future::try_join_all;
use jiff::{SignedDuration, Timestamp};
use manifests::{
    annotations::SERVES,
    rollouts::{is_check, read_strategy},
};
use schema::kinds::Kind;
use serde_json::{Value, json};

use super::{
    copies::{ORIGINAL_ANNOTATION, OWN_ROUTING_ANNOTATION, list_manifests},
    state::{SWITCH_TIME, ServiceRouting, Trial},
};
use crate::{
    StepError,
    api::{Accept, Call, Conflicts, WriteMode, object_path},
    desired::{DesiredObject, ObjectPair},
    fields, health,
    settings::{is_foreign_key, list_settings},
    task::CHECKED_ANNOTATION,
    task_api::TaskApi,
    view,
};

/// Annotation of a copy: the time from which it gets no more requests.
const DRAINED_ANNOTATION: &str = "marea.dev/drained-at";
/// Longest wait for the pods of a deleted copy. Those on a lost node never end.
const MAX_ENDING_TIME: SignedDuration = SignedDuration::from_mins(2);
const MANAGER_SUFFIX: &str = "trial";

/// Copies that still drain, or whose pods still end.
#[derive(Debug, Default)]
pub struct RemainingCopies {
    /// Their states.
    pub objects: Vec<ObjectStatus>,
    /// Highest resourceVersion in the responses.
    pub resource_version: u64,
}

/// Returns the namespaces in which these revisions may have left copies or checks.
pub fn find_trial_namespaces<'a>(revisions: impl IntoIterator<Item = &'a Rendered>) -> BTreeSet<String> {
    let manifests = revisions.into_iter().flat_map(list_manifests);
    let tried = manifests.filter(|manifest| read_strategy(manifest).is_some() || is_check(manifest));
    tried.map(|manifest| view::text(manifest, "/metadata/namespace").to_owned()).collect()
}

/// See [`Session::label_old_pods`](crate::Session::label_old_pods).
pub(crate) async fn label_old_pods(cluster: &TaskApi, trial: &Trial) -> Result<(), StepError> {
    for copy in trial.copies.iter().filter(|copy| copy.is_canary && copy.serves_in(trial.step)) {
        let original = json!({"kind": "Deployment", "metadata": copy.original});
        let unlabeled = format!("{},!{SERVES}", cluster.task.selector());
        let pods = cluster.list_selected(Kind::Pod.definition(), &copy.original.namespace, &unlabeled).await?.items;
        let patch = json!({"metadata": {"labels": {SERVES: copy.original.name}}});
        let old = pods.iter().filter(|pod| health::belongs_to(pod, &original));
        try_join_all(old.map(|pod| cluster.patch_live(pod, MANAGER_SUFFIX, &patch))).await?;
    }
    Ok(())
}

/// Completes the copies of settings with the keys that others have added to their originals.
pub(crate) async fn add_foreign_keys(cluster: &TaskApi, pairs: &mut [ObjectPair]) -> Result<(), StepError> {
    for (DesiredObject { kind, object, manifest, .. }, _) in pairs {
        let name = view::annotation(manifest, ORIGINAL_ANNOTATION);
        if name.is_empty() {
            continue;
        }
        let original = cluster.get_object(&object_path(kind, &object.namespace, name), Accept::Object).await?;
        let original = original.unwrap_or_default();
        let manager = cluster.task.manager();
        for map in ["data", "binaryData"] {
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
    let mut remaining = RemainingCopies::default();
    let selector = format!("{},{COPY_LABEL}", cluster.task.selector());
    for namespace in &namespaces {
        for service in cluster.list(Kind::Service.definition(), namespace.clone(), Accept::Object).await?.items {
            restore_routing(cluster, &service).await?;
        }
        let copies = cluster.list_selected(Kind::Deployment.definition(), namespace, &selector).await?;
        remaining.resource_version = remaining.resource_version.max(copies.version);
        for copy in &copies.items {
            remaining.objects.extend(drain_and_delete(cluster, copy).await?);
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

async fn restore_routing(cluster: &TaskApi, service: &Value) -> Result<(), StepError> {
    let Ok(ServiceRouting { selector, ports }) =
        serde_json::from_str(view::annotation(service, OWN_ROUTING_ANNOTATION))
    else {
        return Ok(());
    };
    let manager = cluster.task.manager();
    let mut manifest = fields::extract_manifest(&fields::applied_by(service, &manager), service);
    manifest["spec"]["selector"] = selector;
    if !ports.is_null() {
        manifest["spec"]["ports"] = ports;
    }
    manifest["metadata"]["annotations"].as_object_mut().map(|annotations| annotations.remove(OWN_ROUTING_ANNOTATION));
    let path = DesiredObject::from_live(Kind::Service.definition(), service).path();
    cluster.api.send(&Call::apply(&path, &manager, Conflicts::Force, WriteMode::Persist, &manifest)).await?;
    Ok(())
}

/// Returns the status of the copy as long as the caller has to wait for it.
async fn drain_and_delete(cluster: &TaskApi, copy: &Value) -> Result<Option<ObjectStatus>, StepError> {
    let now = cluster.now();
    let step = TrialStep::RemovingCopy;
    match (
        view::time(copy, "/metadata/deletionTimestamp"),
        view::annotation(copy, DRAINED_ANNOTATION).parse::<Timestamp>(),
    ) {
        (Some(deleted), _) if now.duration_since(deleted) > MAX_ENDING_TIME => return Ok(None),
        (None, Err(_)) => {
            let annotations = json!({DRAINED_ANNOTATION: now + SWITCH_TIME, STEP_ANNOTATION: step.as_str()});
            cluster.patch_live(copy, MANAGER_SUFFIX, &json!({"metadata": {"annotations": annotations}})).await?;
        }
        (None, Ok(drained)) if drained <= now => cluster.delete_live(Kind::Deployment.definition(), copy).await?,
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

/// The checks of this revision stay for their logs, and so do the settings of Jobs that still run.
async fn delete_other_objects(
    cluster: &TaskApi,
    namespace: &str,
    selector: &str,
    revision: Revision,
) -> Result<(), StepError> {
    let mut in_use = vec![];
    for job in cluster.list(Kind::Job.definition(), namespace.to_owned(), Accept::Object).await?.items {
        match (view::annotation(&job, CHECKED_ANNOTATION).parse::<Revision>(), view::job_result(&job)) {
            (Ok(checked), _) if checked != revision => cluster.delete_live(Kind::Job.definition(), &job).await?,
            (Err(_), None) => in_use.extend(list_settings(&job)),
            _ => {}
        }
    }
    for kind in [Kind::Service, Kind::ConfigMap, Kind::Secret, Kind::NetworkPolicy].map(Kind::definition) {
        for object in cluster.list_selected(kind, namespace, selector).await?.items {
            if !in_use.contains(&view::object_ref(&object)) {
                cluster.delete_live(kind, &object).await?;
            }
        }
    }
    Ok(())
}
