//! Handles the ConfigMaps and Secrets that leave a revision although its workloads still name them.
//!
//! A prune comes only after the new pods have started. So an apply empties an optional setting, which replaces its
//! readers like any other change. A required one is not pruned, because no further pod could start without it.

use manifests::{find_keep_annotation, is_never_updated};
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{ObjectRef, Rendered, annotations};

use crate::{
    StepError,
    data_objects::is_generated_secret,
    desired::{DesiredObject, ObjectPair},
    ownership::{Owner, find_owner},
    prune::dropped_objects,
    references::find_needed_objects,
    setting_references::list_references,
    task_api::TaskApi,
    view,
};

/// Returns the optional settings that `current` drops and still names, without their values. Pure.
pub(crate) fn list_emptied_settings(
    current: &Rendered,
    earlier: &[Rendered],
) -> Vec<DesiredObject> {
    let mut dropped = dropped_objects(current, earlier);
    dropped.retain(|setting| {
        let is_named = find_reader(current, &setting.object, |_| true).is_some();
        let is_required =
            find_reader(current, &setting.object, |is_optional| !is_optional).is_some();
        is_named && !is_required && can_be_emptied(&setting.manifest)
    });

    for DesiredObject { manifest, .. } in &mut dropped {
        manifest
            .as_object_mut()
            .map(|fields| [fields.remove("data"), fields.remove("binaryData")]);
        if let Some(Value::Object(annotations)) = manifest.pointer_mut("/metadata/annotations") {
            annotations.remove(annotations::DEPENDS_ON);
        }
    }

    dropped
}

/// Returns those of the emptied settings that the task still has, and that a prune would delete.
pub(crate) async fn read_emptied_settings(
    cluster: &TaskApi,
    current: &Rendered,
    emptied: Vec<DesiredObject>,
) -> Result<Vec<ObjectPair>, StepError> {
    let mut pairs = cluster.read_live_objects(emptied).await?;

    // A setting that a prune keeps for another object also keeps its values.
    let settings: Vec<_> = pairs
        .iter()
        .map(|(setting, _)| setting.object.clone())
        .collect();
    let needed = find_needed_objects(cluster, current, &settings).await?;
    pairs.retain(|(setting, _)| !needed.contains_key(&setting.object));

    pairs.retain(|(_, live)| {
        matches!(
            find_owner(live.as_ref(), &cluster.task),
            Owner::ThisTask { .. }
        ) && live.as_ref().is_some_and(can_be_emptied)
    });
    Ok(pairs)
}

fn find_reader(
    current: &Rendered,
    setting: &ObjectRef,
    accepts: fn(bool) -> bool,
) -> Option<ObjectRef> {
    if !["ConfigMap", "Secret"].contains(&setting.kind.as_str()) {
        return None;
    }
    current
        .objects
        .iter()
        .map(|object| &object.manifest)
        .find(|workload| {
            !matches!(view::kind(workload), Kind::Job | Kind::Pod)
                && list_references(workload)
                    .iter()
                    .any(|found| found.setting == *setting && accepts(found.is_optional))
        })
        .map(view::object_ref)
}

/// Secrets of other types have required keys.
fn can_be_emptied(setting: &Value) -> bool {
    setting["immutable"] != true
        && !is_never_updated(setting)
        && !is_generated_secret(setting)
        && ["", "Opaque"].contains(&view::text(setting, "/type"))
        && find_keep_annotation(setting).is_none()
}
