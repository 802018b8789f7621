//! Finds the fields of an applied revision that somebody else has changed. Pure.
//!
//! Whoever changes or removes a field takes it from the task's manager. Only those fields are compared, so defaults and
//! the changes of admission webhooks are not edits.

use serde_json::Value;
use task_model::{Health, ObjectStatus};

use crate::{
    claim_templates::first_changed_field,
    desired::{DesiredObject, ObjectPair},
    fields,
    problems::shorten,
    replicas, view,
};

/// Reason shown for an edited object.
pub const EDITED: &str = "Edited";

/// Marks edited objects as degraded. Names no value, because it may be secret.
pub(crate) fn mark_edits(pairs: &[ObjectPair], objects: &mut [ObjectStatus], manager: &str) {
    for ((desired, live), status) in pairs.iter().zip(objects) {
        let Some(field) = live
            .as_ref()
            .and_then(|live| find_edit(desired, live, manager))
        else {
            continue;
        };
        let field = shorten(field.trim_start_matches('.'));
        status.message = format!(
            "{}; {field} was edited in the cluster; to restore it, apply with --take-over",
            status.message
        );
        if status.health == Health::Healthy || status.reason.is_empty() {
            status.health = Health::Degraded;
            EDITED.clone_into(&mut status.reason);
        }
    }
}

fn find_edit(desired: &DesiredObject, live: &Value, manager: &str) -> Option<String> {
    // A Job that has run is not written again, so it may differ from its manifest.
    if desired.is_job() || desired.lacks_secrets() || view::is_terminating(live) {
        return None;
    }
    let mut manifest = desired.manifest.clone();
    if let Some(spec) = manifest.get_mut("spec").and_then(Value::as_object_mut) {
        if !replicas::is_scaled_by_hand(desired, live) {
            spec.remove("replicas");
        }
        // Queues suspend and resume such objects.
        spec.retain(|field, _| !desired.kind.is_extra || field != "suspend");
    }
    find_lost_field(
        "",
        &manifest,
        live,
        Some(&fields::applied_by(live, manager)),
    )
}

fn find_lost_field(
    path: &str,
    wanted: &Value,
    live: &Value,
    owned: Option<&Value>,
) -> Option<String> {
    let owned = owned.and_then(Value::as_object);
    match (wanted, owned) {
        (_, Some(members)) if members.is_empty() => None,
        (Value::Object(wanted), _) => wanted.iter().find_map(|(key, value)| {
            find_lost_field(
                &format!("{path}.{key}"),
                value,
                &live[key],
                owned.and_then(|owned| owned.get(&format!("f:{key}"))),
            )
        }),
        (Value::Array(wanted), Some(members)) => {
            wanted.iter().enumerate().find_map(|(index, item)| {
                let path = format!("{path}[{index}]");
                let mut items = view::list(live, "").iter();
                match members
                    .iter()
                    .find(|(member, _)| fields::is_item(item, member))
                {
                    Some((member, below)) => find_lost_field(
                        &path,
                        item,
                        items.find(|live| fields::is_item(live, member))?,
                        Some(below),
                    ),
                    None => items
                        .all(|live| first_changed_field("", live, item).is_some())
                        .then_some(path),
                }
            })
        }
        // The API server leaves out empty values.
        _ if live.is_null()
            && ["false", "0", "\"\"", "[]"].contains(&wanted.to_string().as_str()) =>
        {
            None
        }
        _ => first_changed_field(path, live, wanted),
    }
}
