//! Names a task in a cluster: labels, annotations, field manager and parent.

use manifests::annotations;
use serde_json::Value;
use task_model::{TaskKey, TaskName};

use crate::view;

/// Label of the parent, by which the watches skip it.
pub(crate) const PARENT_LABEL: &str = "marea.dev/parent";
/// Selects the objects of all tasks, without their parents.
pub(crate) const WATCHED_OBJECTS: &str = "marea.dev/task,!marea.dev/parent";
/// Together, these select all other objects.
pub(crate) const OTHER_OBJECTS: [&str; 2] = ["!marea.dev/task", "marea.dev/task,marea.dev/parent"];
/// Annotation on the parent: the task's name, for errors of other tasks that contain the same object.
pub const NAME_ANNOTATION: &str = "marea.dev/task-name";

/// Annotation of a `kind: Job` in a trial that reads values which the originals of its settings do not have yet.
pub(crate) const NEW_SETTINGS_ANNOTATION: &str = "marea.dev/new-settings";

/// Annotation of a running check: the revision that it tests.
pub(crate) const CHECKED_ANNOTATION: &str = "marea.dev/checked-revision";

/// End of the field manager with which a trial patches objects.
pub(crate) const TRIAL_MANAGER_SUFFIX: &str = "trial";

/// Task that a session works on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// Tenant and id.
    pub key: TaskKey,
    /// Name for people.
    pub name: TaskName,
}

impl Task {
    /// Returns the name of the field manager, which is also the name of the parent.
    pub fn manager(&self) -> String {
        format!("marea-{}", self.key.id)
    }

    /// Returns the manager that owns the records in the parent's `data`. If [`manager`](Self::manager) owned the
    /// records, each apply of the parent would delete them, because its manifest contains none.
    pub(crate) fn records_manager(&self) -> String {
        format!("{}-state", self.manager())
    }

    /// Returns the label selector of the task's objects.
    pub(crate) fn selector(&self) -> String {
        format!("{}={}", annotations::TASK, self.key.id)
    }
}

/// Returns the task that the labels of an object name. `None` if they name none; another writer may have changed them.
pub(crate) fn read_task_key(object: &Value) -> Option<TaskKey> {
    let tenant = view::label(object, annotations::TENANT).parse().ok()?;
    Some(TaskKey {
        tenant,
        id: view::label(object, annotations::TASK).parse().ok()?,
    })
}
