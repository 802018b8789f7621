//! Makes a task the successor of another one in an object, before its first apply. That apply then removes the fields
//! which only the other task had, as it would after an earlier revision.

use serde_json::{Value, json};
use task_model::annotations::{KEPT_BY, TAKEN_FROM};

use crate::{
    api::{Call, Error, WriteMode},
    desired::DesiredObject,
    ownership::is_kept_for,
    task::read_task_key,
    task_api::TaskApi,
    view,
};

/// Returns the object afterwards, or unchanged if it is no other task's.
pub(super) async fn inherit_fields(
    cluster: &TaskApi,
    desired: &DesiredObject,
    live: Value,
) -> Result<Value, Error> {
    let Some(other) = read_task_key(&live).filter(|other| other.id != cluster.task.key.id) else {
        return Ok(live);
    };
    let manager = cluster.task.manager();
    let predecessor = format!("marea-{}", other.id);

    let mut entries = view::list(&live, "/metadata/managedFields").to_vec();
    entries.retain(|entry| entry["manager"] != predecessor || entry["operation"] == "Apply");
    for entry in entries
        .iter_mut()
        .filter(|entry| entry["manager"] == predecessor)
    {
        entry["manager"] = manager.as_str().into();
    }

    // The apply may fail. The next one then still needs the mark.
    let heir = is_kept_for(&live, &cluster.task).then_some(cluster.task.name.as_str());
    let patch = json!({"metadata": {
        "resourceVersion": live["metadata"]["resourceVersion"],
        "managedFields": entries,
        "annotations": {TAKEN_FROM: other.id, KEPT_BY: heir},
    }});
    let call = Call::merge_patch(&desired.path(), &manager, WriteMode::Persist, &patch);
    Ok(cluster.api.send(&call).await?.body)
}
