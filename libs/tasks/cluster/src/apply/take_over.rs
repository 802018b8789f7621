//! Completes a take-over. A forced apply takes only the fields whose values differ. The earlier managers would still
//! share all others, and block the next change.

use domain::TaskId;
use serde_json::{Value, json};

use crate::{
    api::{Accept, Call, Error, WriteMode},
    desired::DesiredObject,
    fields,
    task_api::TaskApi,
    view,
};

/// Makes the task the only manager of the fields that it has just applied, and detaches the object from other tasks.
pub(super) async fn dismiss_other_managers(
    cluster: &TaskApi,
    desired: &DesiredObject,
    mut live: Value,
) -> Result<Value, Error> {
    let manager = cluster.task.manager();
    for attempt in 0.. {
        let Some(patch) = build_patch(&live, &manager) else { break };
        match cluster.api.send(&Call::merge_patch(&desired.path(), &manager, WriteMode::Persist, &patch)).await {
            Err(Error::Refused(refusal)) if refusal.is_race() => {
                cluster.api.pause_after_race(attempt, &refusal).await?
            }
            other => return Ok(other?.body),
        }
        let now = cluster.get_object(&desired.path(), Accept::Object).await?;
        let Some(now) = now.filter(|now| now["metadata"]["uid"] == live["metadata"]["uid"]) else { break };
        live = now;
    }
    Ok(live)
}

fn build_patch(live: &Value, manager: &str) -> Option<Value> {
    let own = fields::applied_by(live, manager);
    let entries = view::list(live, "/metadata/managedFields");
    let mut reduced = entries.to_vec();
    reduced.retain_mut(|entry| {
        if entry["manager"] == manager || !view::text(entry, "/subresource").is_empty() {
            return true;
        }
        // Helm and kubectl also own the defaults in the spec, which would keep removed containers and ports alive.
        entry["fieldsV1"].as_object_mut().map(|fields| fields.remove("f:spec"));
        subtract_fields(&mut entry["fieldsV1"], &own)
    });
    let is_other_parent = |owner: &Value| {
        let name = view::text(owner, "/name");
        name != manager && name.strip_prefix("marea-").is_some_and(|id| id.parse::<TaskId>().is_ok())
    };
    let owners = view::list(live, "/metadata/ownerReferences");
    let remaining: Vec<_> = owners.iter().filter(|owner| !is_other_parent(owner)).collect();
    let version = &live["metadata"]["resourceVersion"];
    (reduced != entries || remaining.len() < owners.len()).then(
        || json!({"metadata": {"resourceVersion": version, "managedFields": reduced, "ownerReferences": remaining}}),
    )
}

/// Returns true if any field remains.
fn subtract_fields(fields: &mut Value, taken: &Value) -> bool {
    let Some(members) = fields.as_object_mut() else { return false };
    members.retain(|name, below| taken.get(name).is_none_or(|taken| subtract_fields(below, taken)));
    !members.is_empty()
}
