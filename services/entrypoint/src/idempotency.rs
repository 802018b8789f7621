//! Recognizes repeated requests by their `Idempotency-Key`.

use bootstrap::HttpError;
use sha2::{Digest, Sha256};
use task_model::{Options, Revision, SourceFile, TaskId, TenantName};
use task_records::{IdempotencyClaim, Records};

use crate::request_files::hash_files;

/// Task id and revision number that belong to an idempotency key.
pub struct IdempotencyBinding {
    /// Id of the task.
    pub task: TaskId,
    /// Lowest revision number that the command can have. If another command gets this number first, the command has a
    /// higher one.
    pub revision: Revision,
    /// True if an earlier request used the key.
    pub is_repeated: bool,
}

/// Returns a hash of the request. If the same key arrives with another hash, it is another request.
pub fn hash_request(operation: &str, options: &Options, files: &[SourceFile]) -> String {
    let mut hasher = Sha256::new();
    hasher.update(operation.len().to_le_bytes());
    hasher.update(operation);
    hasher.update(serde_json::to_vec(options).expect("options have string keys only"));
    hash_files(files, &mut hasher);
    hex::encode(hasher.finalize())
}

/// Returns the stored form of a key. Keys may be long and are private to the client.
pub fn hash_key(key: &str) -> String {
    hex::encode(Sha256::digest(key))
}

/// Returns the refusal of a repeated request whose command may have been removed since.
pub fn explain_removed_request() -> HttpError {
    let detail = "the Idempotency-Key belongs to a request whose records are removed; to send it again, use a new key";
    HttpError::unprocessable("idempotency-key-reused", detail)
}

/// Returns the task id and revision number that belong to a key: the given ones for a new key, otherwise those of
/// the first request.
pub async fn bind_idempotency_key(
    records: &Records,
    tenant: &TenantName,
    key: &str,
    digest: &str,
    task: TaskId,
    revision: Revision,
) -> Result<IdempotencyBinding, HttpError> {
    match records
        .idempotency()
        .claim_key(tenant, &hash_key(key), digest, task, revision)
        .await?
    {
        IdempotencyClaim::New => Ok(IdempotencyBinding {
            task,
            revision,
            is_repeated: false,
        }),
        IdempotencyClaim::Same { id, revision } => Ok(IdempotencyBinding {
            task: id,
            revision,
            is_repeated: true,
        }),
        IdempotencyClaim::OtherRequest => {
            let detail = "the Idempotency-Key was already used for another request; use a new one";
            Err(HttpError::unprocessable("idempotency-key-reused", detail))
        }
    }
}
