//! Determines the owner of an object from its metadata. Pure.

use serde_json::Value;
use task_model::annotations;

use crate::{task::Task, view};

/// Owner of a live object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Owner {
    /// The object does not exist.
    Absent,
    /// This task.
    ThisTask { uid: String },
    /// This task, but the object is being deleted. An apply must wait.
    Terminating,
    /// Another task, by id.
    OtherTask(String),
    /// Not a task of Marea.
    Foreign,
}

/// Finds the owner by the task label.
pub(crate) fn find_owner(live: Option<&Value>, task: &Task) -> Owner {
    let Some(live) = live else {
        return Owner::Absent;
    };
    match view::label(live, annotations::TASK) {
        "" => Owner::Foreign,
        id if id != task.key.id.to_string() => Owner::OtherTask(id.to_owned()),
        _ if view::is_terminating(live) => Owner::Terminating,
        _ => Owner::ThisTask {
            uid: view::text(live, "/metadata/uid").to_owned(),
        },
    }
}

/// Returns true if a deleted task of the same tenant and name has kept the object, so that this one gets it back.
pub(crate) fn is_kept_for(live: &Value, task: &Task) -> bool {
    view::label(live, annotations::TENANT) == task.key.tenant.as_str()
        && view::annotation(live, annotations::KEPT_BY) == task.name.as_str()
}

/// Returns true if the object's task has it from another task.
pub(crate) fn is_taken(live: &Value) -> bool {
    !view::annotation(live, annotations::TAKEN_FROM).is_empty()
}

/// Returns another writer of an object that this task meant to create. Ignores controllers, which write into every new
/// object.
pub(crate) fn other_writer<'a>(live: &'a Value, manager: &str) -> Option<&'a str> {
    let entries = view::list(live, "/metadata/managedFields").iter();
    let others = entries
        .filter(|e| view::text(e, "/subresource").is_empty())
        .map(|e| view::text(e, "/manager"));
    others
        .into_iter()
        .find(|m| *m != manager && !is_kubernetes_controller(m))
}

fn is_kubernetes_controller(manager: &str) -> bool {
    matches!(
        manager,
        "kube-controller-manager" | "kube-scheduler" | "kubelet"
    )
}
