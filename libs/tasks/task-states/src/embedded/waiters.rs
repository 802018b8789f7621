//! Callers that wait for a task to change.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use task_model::TaskKey;
use tokio::sync::{Notify, futures::Notified};

type Notifiers = Arc<Mutex<HashMap<TaskKey, Arc<Notify>>>>;

/// Notifiers by task, only for tasks with waiting callers.
#[derive(Default)]
pub(super) struct Waiters(Notifiers);

/// A waiting caller, removed when dropped.
pub(super) struct Waiter {
    key: TaskKey,
    notify: Arc<Notify>,
    waiting: Notifiers,
}

impl Waiters {
    pub(super) fn register(&self, key: &TaskKey) -> Waiter {
        let notify = Arc::clone(self.0.lock().entry(key.clone()).or_default());
        Waiter {
            key: key.clone(),
            notify,
            waiting: Arc::clone(&self.0),
        }
    }

    pub(super) fn wake(&self, key: &TaskKey) {
        if let Some(notify) = self.0.lock().get(key) {
            notify.notify_waiters();
        }
    }
}

impl Waiter {
    pub(super) fn notified(&self) -> Notified<'_> {
        self.notify.notified()
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let mut waiting = self.waiting.lock();
        // One reference belongs to this waiter, the other to the map. New references are created only under the lock.
        if Arc::strong_count(&self.notify) == 2 {
            waiting.remove(&self.key);
        }
    }
}
