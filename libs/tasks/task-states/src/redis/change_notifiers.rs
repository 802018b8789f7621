//! Callers in this process that wait for a task to change. Changes by this process wake the callers immediately.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use task_model::TaskId;
use tokio::sync::Notify;

/// Number of entries at which entries without waiting callers are removed.
const CLEANUP_SIZE: usize = 1_024;

#[derive(Default)]
pub(super) struct ChangeNotifiers(Mutex<HashMap<TaskId, Weak<Notify>>>);

impl ChangeNotifiers {
    /// Returns a notifier for the task's next change.
    pub(super) fn notifier(&self, task: TaskId) -> Arc<Notify> {
        let mut tasks = self.0.lock();
        if let Some(change) = tasks.get(&task).and_then(Weak::upgrade) {
            return change;
        }
        if tasks.len() >= CLEANUP_SIZE && tasks.len().is_multiple_of(CLEANUP_SIZE) {
            tasks.retain(|_, change| change.strong_count() > 0);
        }
        let change = Arc::new(Notify::new());
        tasks.insert(task, Arc::downgrade(&change));
        change
    }

    /// Notifies callers that wait for a changed task.
    pub(super) fn wake(&self, changed: impl Iterator<Item = TaskId>) {
        let mut tasks = self.0.lock();
        for change in changed.filter_map(|task| tasks.remove(&task)?.upgrade()) {
            change.notify_waiters();
        }
    }
}
