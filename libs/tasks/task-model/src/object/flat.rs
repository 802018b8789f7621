//! JSON form of [`ObjectStatus`]. Deserializing through serde's `flatten` would buffer every value.

use jiff::Timestamp;
use serde::Deserialize;

use super::{Health, ObjectRef, ObjectStatus};

#[derive(Deserialize)]
pub(super) struct FlatStatus {
    namespace: String,
    api_version: String,
    kind: String,
    name: String,
    health: Health,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    message: String,
    since: Option<Timestamp>,
}

impl From<FlatStatus> for ObjectStatus {
    fn from(flat: FlatStatus) -> Self {
        let FlatStatus {
            namespace,
            api_version,
            kind,
            name,
            health,
            reason,
            message,
            since,
        } = flat;
        Self {
            object: ObjectRef {
                namespace,
                api_version,
                kind,
                name,
            },
            health,
            reason,
            message,
            since,
        }
    }
}
