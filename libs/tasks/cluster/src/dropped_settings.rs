//! Handles the ConfigMaps and Secrets that leave a revision although its workloads still name them.
//!
//! A prune comes only after the new pods have started. So an apply empties an optional setting, which replaces its
//! readers like any other change. A required one is not pruned, because no further pod could start without it.

use domain::{ObjectRef, Rendered};
use manifests::find_keep_annotation;
use serde_json::Value;

use crate::{
    StepError,
    desired::{DesiredObject, ObjectPair},
    ownership::{Owner, find_owner},
    prune::dropped_objects,
    settings::list_references,
    task::DEPENDS_ON_ANNOTATION,
    task_api::TaskApi,
    view,
};

/// Returns the optional settings that `current` drops and still names, without their values. Pure.
pub(crate) fn list_emptied_settings(current: &Rendered, earlier: &[Rendered]) -> Vec<DesiredObject> {
    if earlier.is_empty() {
        return vec![];
    }
    let mut dropped = dropped_objects(current, earlier);
    dropped.retain(|setting| {
        let is_named = find_reader(current, &setting.object, |_| true).is_some();
        is_named && find_dependent(current, &setting.object).is_none() && can_be_emptied(&setting.manifest)
    });
    for DesiredObject { manifest, .. } in &mut dropped {
        manifest.as_object_mut().map(|fields| [fields.remove("data"), fields.remove("binaryData")]);
        if let Some(Value::Object(annotations)) = manifest.pointer_mut("/metadata/annotations") {
            annotations.remove(DEPENDS_ON_ANNOTATION);
        }
    }
    dropped
}

/// Returns those of the emptied settings that the task still has, and that a prune would delete.
pub(crate) async fn read_emptied_settings(
    cluster: &TaskApi,
    emptied: Vec<DesiredObject>,
) -> Result<Vec<ObjectPair>, StepError> {
    let mut pairs = cluster.read_live_objects(emptied).await?;
    pairs.retain(|(_, live)| {
        matches!(find_owner(live.as_ref(), &cluster.task), Owner::ThisTask { .. })
            && live.as_ref().is_some_and(can_be_emptied)
    });
    Ok(pairs)
}

/// Returns a workload of the revision whose pods cannot start without a setting. Pure.
pub(crate) fn find_dependent(current: &Rendered, setting: &ObjectRef) -> Option<ObjectRef> {
    find_reader(current, setting, |is_optional| !is_optional)
}

fn find_reader(current: &Rendered, setting: &ObjectRef, accepts: fn(bool) -> bool) -> Option<ObjectRef> {
    if !["ConfigMap", "Secret"].contains(&setting.kind.as_str()) {
        return None;
    }
    let reads = |workload: &&Value| {
        view::kind(workload).has_rollouts()
            && list_references(workload).iter().any(|found| found.setting == *setting && accepts(found.is_optional))
    };
    current.objects.iter().map(|object| &object.manifest).find(reads).map(view::object_ref)
}

/// Secrets of other types have required keys.
fn can_be_emptied(setting: &Value) -> bool {
    setting["immutable"] != true
        && ["", "Opaque"].contains(&view::text(setting, "/type"))
        && find_keep_annotation(setting).is_none()
}
