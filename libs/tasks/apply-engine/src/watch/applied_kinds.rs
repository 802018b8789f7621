//! Wakes the watch of all kinds for a custom kind that it may not know yet.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use schema::kinds::AllowedKind;
use tokio::sync::Notify;

use crate::desired::DesiredObject;

/// The custom kinds of which this process has applied an object.
#[derive(Debug, Default)]
pub(crate) struct AppliedKinds {
    known: Mutex<BTreeSet<&'static AllowedKind>>,
    news: Notify,
}

impl AppliedKinds {
    pub(crate) fn add_object(&self, object: &DesiredObject) {
        let is_first = object.kind.is_custom && self.known.lock().insert(object.kind);
        if is_first || object.has_new_definition {
            self.news.notify_one();
        }
    }

    pub(crate) async fn wait_for_new_kind(&self) {
        self.news.notified().await;
    }
}
