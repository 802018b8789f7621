//! JSON encoding of stored facts.

use task_model::{Fact, TaskKey};

pub(crate) fn encode(fact: &Fact) -> String {
    serde_json::to_string(fact).expect("facts have string keys and finite numbers only")
}

/// Decodes a fact. Returns `None` for a fact that cannot be read, for example from a later version. The remaining facts
/// still show the task's state.
pub(crate) fn decode(key: &TaskKey, body: &str) -> Option<Fact> {
    match serde_json::from_str(body) {
        Ok(fact) => Some(fact),
        Err(error) => {
            let place = error.column();
            tracing::warn!(task.id = %key.id, tenant = %key.tenant, place, "ignoring a stored fact that cannot be read");
            None
        }
    }
}
