//! The values of a computation's secrets. Unlike its commands, they are replaced, and deleted with the task.

use std::{collections::BTreeSet, sync::Arc};

use blobs::{Blobs, Error};
use serde::{Deserialize, Serialize};
use task_model::TaskKey;

use crate::{keys::SECRETS, listing::skip_invalid};

/// Encrypted values, which only `cluster-applier` can open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSecrets {
    /// Their names.
    pub names: BTreeSet<String>,
    /// The values.
    pub sealed: String,
}

fn secrets_key(key: &TaskKey) -> String {
    format!("{SECRETS}{}/{}", key.tenant, key.id)
}

/// Secrets of computations.
pub struct SecretRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl SecretRecords {
    /// Returns the secrets of a task; `None` if it has none, or if they are damaged.
    pub async fn read_secrets(&self, key: &TaskKey) -> Result<Option<SealedSecrets>, Error> {
        Ok(skip_invalid(self.blobs.read_json(&secrets_key(key)).await)?.flatten())
    }

    /// Replaces the secrets of a task.
    pub async fn put_secrets(&self, key: &TaskKey, secrets: &SealedSecrets) -> Result<(), Error> {
        self.blobs.put_json(&secrets_key(key), secrets).await
    }

    /// Deletes the secrets of a task.
    pub async fn delete_secrets(&self, key: &TaskKey) -> Result<(), Error> {
        self.blobs.delete(&secrets_key(key)).await
    }
}
