//! Recognizes repeated requests by their `Idempotency-Key`.

use blobs::records::IdempotencyClaim;
use bootstrap::HttpError;
use computation::{Computation, InputFile};
use domain::{Options, Revision, SourceFile, TaskId, TenantName};
use sha2::{Digest, Sha256};

use crate::{
    EntrypointService,
    computations::{SentComputation, SentRun, list_attached},
    request_files::hash_files,
};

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
    hasher.update(serde_json::to_vec(options).expect("options are a map of scalars"));
    hash_files(files, &mut hasher);
    to_hex(&hasher.finalize())
}

/// Returns a hash of a computation and its files.
pub fn hash_sent_computation(sent: &SentComputation) -> String {
    match sent {
        SentComputation::Programs(computation) => hash_computation(computation),
        // Without the secrets, because a stored hash would allow guessing them.
        SentComputation::Command(sent) => {
            let SentRun { run, files, .. } = &**sent;
            let json = serde_json::to_vec(&(run, list_attached(files).0)).expect("a computation has only text as keys");
            to_hex(&Sha256::digest(json))
        }
    }
}

fn hash_computation(computation: &Computation) -> String {
    let json = serde_json::to_vec(computation).expect("a computation has only text as keys");
    let mut hasher = Sha256::new_with_prefix(json);
    for InputFile { name, content } in &computation.inputs {
        for part in [name.as_bytes(), content.as_slice()] {
            hasher.update(part.len().to_le_bytes());
            hasher.update(part);
        }
    }
    to_hex(&hasher.finalize())
}

/// Returns the stored form of a key. Keys may be long and are private to the client.
pub fn hash_key(key: &str) -> String {
    to_hex(&Sha256::digest(key))
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(64), |mut text, byte| {
        text.push(char::from_digit(u32::from(byte >> 4), 16).expect("four bits"));
        text.push(char::from_digit(u32::from(byte & 15), 16).expect("four bits"));
        text
    })
}

impl EntrypointService {
    /// Returns the task id and revision number that belong to a key: the given ones for a new key, otherwise those of
    /// the first request.
    pub async fn bind_idempotency_key(
        &self,
        tenant: &TenantName,
        key: &str,
        digest: &str,
        task: TaskId,
        revision: Revision,
    ) -> Result<IdempotencyBinding, HttpError> {
        match self.context.records.claim_idempotency_key(tenant, &hash_key(key), digest, task, revision).await? {
            IdempotencyClaim::New => Ok(IdempotencyBinding { task, revision, is_repeated: false }),
            IdempotencyClaim::Same { id, revision } => Ok(IdempotencyBinding { task: id, revision, is_repeated: true }),
            IdempotencyClaim::OtherRequest => {
                let detail = "the Idempotency-Key was already used for another request; use a new one";
                Err(HttpError::unprocessable("idempotency-key-reused", detail))
            }
        }
    }
}
