//! Claims idempotency keys with records that can only be created once.

use std::sync::Arc;

use blobs::{Blobs, Error};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use task_model::{Revision, TaskId, TenantName};

use crate::{keys, task_keys::WrappingKeys};

/// Maximum number of attempts to claim a key while others change it.
const MAX_ATTEMPTS: usize = 8;
/// Age after which an idempotency key can be used for another request. The next sweep deletes its record.
pub const IDEMPOTENCY_KEY_LIFETIME: SignedDuration = SignedDuration::from_hours(24);

/// Result of checking an idempotency key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdempotencyClaim {
    /// First request with this key.
    New,
    /// Repeated request. Continue with this task.
    Same {
        /// Id of the task.
        id: TaskId,
        /// Lowest revision number that the command can have. If another command gets this number first, the command has
        /// a higher one.
        revision: Revision,
    },
    /// The key was already used for another request.
    OtherRequest,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct IdempotencyRecord {
    #[serde(rename = "body")]
    request_hash: String,
    task: TaskId,
    revision: Revision,
    /// Time of the first request. `None` in records of earlier versions, which expire when the sweep deletes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    created: Option<Timestamp>,
}

/// Claims of idempotency keys.
pub struct IdempotencyKeys {
    pub(crate) blobs: Arc<dyn Blobs>,
    pub(crate) wrapping_keys: Arc<WrappingKeys>,
}

impl IdempotencyKeys {
    /// Stores an idempotency key for a request, or returns its earlier use. Hashes are in hexadecimal. Keys expire
    /// after [`IDEMPOTENCY_KEY_LIFETIME`].
    pub async fn claim_key(
        &self,
        tenant: &TenantName,
        key_hash: &str,
        request_hash: &str,
        id: TaskId,
        revision: Revision,
    ) -> Result<IdempotencyClaim, Error> {
        let claim = keys::idempotency_key(tenant, key_hash);
        let now = Timestamp::now();
        // The hash covers the values of Secrets, so it would confirm guesses of them.
        let wrapped = self
            .wrapping_keys
            .wrap_text(&claim, request_hash)
            .unwrap_or_else(|| request_hash.to_owned());
        let request = IdempotencyRecord {
            request_hash: wrapped,
            task: id,
            revision,
            created: Some(now),
        };

        for _ in 0..MAX_ATTEMPTS {
            if self.blobs.create_json(&claim, &request).await? {
                return Ok(IdempotencyClaim::New);
            }

            let stored = self.blobs.read_json::<IdempotencyRecord>(&claim).await?;
            let created = stored.as_ref().and_then(|stored| stored.created);
            if let Some(created) =
                created.filter(|at| now.duration_since(*at) > IDEMPOTENCY_KEY_LIFETIME)
            {
                self.replace_expired_key(&claim, created, &request).await?;
                continue;
            }

            match stored {
                Some(stored) if stored == request => return Ok(IdempotencyClaim::New),
                Some(stored) => {
                    let unwrapped = self.wrapping_keys.unwrap_text(&claim, &stored.request_hash);
                    if unwrapped.as_deref().unwrap_or(stored.request_hash.as_str()) != request_hash
                    {
                        return Ok(IdempotencyClaim::OtherRequest);
                    }
                    return Ok(IdempotencyClaim::Same {
                        id: stored.task,
                        revision: stored.revision,
                    });
                }
                // The sweep deleted the key in the meantime.
                None => {}
            }
        }

        Err(Error::Unavailable(
            "the idempotency key was changed concurrently; try again".to_owned(),
        ))
    }

    /// Replaces the record of an expired key, which was created at `created`. If several requests use the key at the
    /// same time, the record of the first one is valid for all.
    async fn replace_expired_key(
        &self,
        claim: &str,
        created: Timestamp,
        request: &IdempotencyRecord,
    ) -> Result<(), Error> {
        // The successor can be created only once. It is copied to the key, because the next request looks there.
        let successor = format!("{claim}-{}", created.as_millisecond());
        self.blobs.create_json(&successor, request).await?;
        if let Some(first) = self
            .blobs
            .read_json::<IdempotencyRecord>(&successor)
            .await?
        {
            self.blobs.put_json(claim, &first).await?;
        }
        Ok(())
    }

    /// Returns the task of the request that has used an idempotency key within its lifetime.
    pub async fn find_task(
        &self,
        tenant: &TenantName,
        key_hash: &str,
    ) -> Result<Option<TaskId>, Error> {
        let claim = keys::idempotency_key(tenant, key_hash);
        let Some(stored) = self.blobs.read_json::<IdempotencyRecord>(&claim).await? else {
            return Ok(None);
        };

        let age = stored.created.map(|at| Timestamp::now().duration_since(at));
        Ok(age
            .is_none_or(|age| age <= IDEMPOTENCY_KEY_LIFETIME)
            .then_some(stored.task))
    }

    /// Returns true if an idempotency key was first used within its lifetime. `claim` is its record.
    pub(crate) async fn is_key_valid(&self, claim: &str, now: Timestamp) -> Result<bool, Error> {
        let created = match self.blobs.read_json::<IdempotencyRecord>(claim).await {
            Err(Error::Corrupt { .. }) => None,
            stored => stored?.and_then(|stored| stored.created),
        };
        Ok(created.is_some_and(|at| now.duration_since(at) <= IDEMPOTENCY_KEY_LIFETIME))
    }
}
