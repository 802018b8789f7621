//! Completes a take-over, or the adoption of an edit. An apply takes only the fields whose values differ. The earlier
//! managers would still share all others, and block the next change.

use serde_json::{Value, json};
use task_model::TaskId;

use crate::{
    api::{Accept, Call, Error, WriteMode},
    desired::DesiredObject,
    fields,
    ignored_fields::is_ignored_manager,
    manual_fields::is_manual,
    task_api::TaskApi,
    view,
};

/// Takes the fields that the task has just applied from people's tools. A take-over takes them from all managers, and
/// detaches the object from other tasks.
pub(super) async fn dismiss_other_managers(
    cluster: &TaskApi,
    desired: &DesiredObject,
    mut live: Value,
    take_over: bool,
) -> Result<Value, Error> {
    let manager = cluster.task.manager();
    for attempt in 0.. {
        let Some(patch) = build_patch(&live, &manager, take_over) else {
            break;
        };
        match cluster
            .api
            .send(&Call::merge_patch(
                &desired.path(),
                &manager,
                WriteMode::Persist,
                &patch,
            ))
            .await
        {
            Err(Error::Refused(refusal)) if refusal.is_race() => {
                cluster.api.pause_after_race(attempt, &refusal).await?
            }
            other => return Ok(other?.body),
        }

        let now = cluster.get_object(&desired.path(), Accept::Object).await?;
        let Some(now) = now.filter(|now| now["metadata"]["uid"] == live["metadata"]["uid"]) else {
            break;
        };
        live = now;
    }

    Ok(live)
}

/// Returns the `managedFields` after that; `None` if they stay as they are.
pub(crate) fn reduce_other_managers(
    live: &Value,
    manager: &str,
    take_over: bool,
) -> Option<Vec<Value>> {
    let is_dismissed = |entry: &Value| {
        if take_over {
            entry["manager"] != manager && view::text(entry, "/subresource").is_empty()
        } else {
            is_manual(entry)
        }
    };
    let entries = view::list(live, "/metadata/managedFields");
    if !entries.iter().any(is_dismissed) {
        return None;
    }

    let own = fields::applied_by(live, manager);
    let mut reduced = entries.to_vec();
    reduced.retain_mut(|entry| {
        if !is_dismissed(entry) || is_ignored_manager(live, entry) {
            return true;
        }

        let keeps_items = is_manual(entry);
        // Helm and kubectl also own the defaults in the spec, which would keep removed containers and ports alive.
        if take_over && let Some(theirs) = entry["fieldsV1"].as_object_mut() {
            theirs.retain(|name, spec| {
                name != "f:spec" || (keeps_items && keep_other_items(spec, &own["f:spec"]))
            });
        }
        subtract_fields(&mut entry["fieldsV1"], &own)
    });
    (reduced != entries).then_some(reduced)
}

/// Keeps only the list items that the task does not have, so that a warning can name them. Returns true if any remain.
fn keep_other_items(fields: &mut Value, own: &Value) -> bool {
    let Some(members) = fields.as_object_mut() else {
        return false;
    };
    members.retain(|name, below| {
        (name.starts_with("k:") && own.get(name).is_none()) || keep_other_items(below, &own[name])
    });
    !members.is_empty()
}

/// Returns true for the name of another task's parent.
fn is_other_task(name: &str, manager: &str) -> bool {
    name != manager
        && name
            .strip_prefix("marea-")
            .is_some_and(|id| id.parse::<TaskId>().is_ok())
}

fn build_patch(live: &Value, manager: &str, take_over: bool) -> Option<Value> {
    let reduced = reduce_other_managers(live, manager, take_over);
    let owners = view::list(live, "/metadata/ownerReferences");
    let remaining: Vec<_> = owners
        .iter()
        .filter(|owner| !is_other_task(view::text(owner, "/name"), manager))
        .collect();
    if reduced.is_none() && remaining.len() == owners.len() {
        return None;
    }

    let entries = reduced
        .as_deref()
        .unwrap_or(view::list(live, "/metadata/managedFields"));
    let version = &live["metadata"]["resourceVersion"];
    let patch = json!({"metadata": {"resourceVersion": version, "managedFields": entries, "ownerReferences": remaining}});
    Some(patch)
}

/// Returns true if any field remains.
fn subtract_fields(fields: &mut Value, taken: &Value) -> bool {
    let Some(members) = fields.as_object_mut() else {
        return false;
    };
    members.retain(|name, below| {
        taken
            .get(name)
            .is_none_or(|taken| subtract_fields(below, taken))
    });
    // The member `.` is the ownership of the map or the list itself.
    members.keys().any(|name| name != ".")
}
