//! Claims names of tasks and idempotency keys with records that can only be created once.
//!
//! Claims of a name are numbered, and the task in the last one has the name. To take over a name, a process creates the
//! claim with the next number. If several processes try this at the same time, only one can create it.
//!
//! Updating one record in place would need a compare-and-swap, which S3 and GCS offer but a folder does not.

use blobs::Error;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use task_model::{Revision, TaskId, TaskKey, TaskName, TenantName};

#[cfg(doc)]
use crate::CLAIM_TAKEOVER_AGE;
use crate::{IDEMPOTENCY_KEY_LIFETIME, Records, encode, keys, tasks::MAX_KEYS_PER_LIST};

#[cfg(test)]
mod tests;

/// Maximum number of attempts to claim a name while others claim it too.
const MAX_ATTEMPTS: usize = 8;

/// Highest number of a claim. Keys contain six digits.
const MAX_CLAIM_NUMBER: u32 = 999_999;

/// Age after which a claim is renewed if its task claims the name again. After [`CLAIM_TAKEOVER_AGE`], another task
/// could take over the old claim before the repeated request has stored its command.
const CLAIM_RENEWAL_AGE: SignedDuration = SignedDuration::from_secs(15);

/// Result of claiming a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameClaim {
    /// The task has the name.
    Claimed,
    /// Another task has the name. If that task was deleted, use [`Records::take_over_name`].
    Taken(TaskId),
}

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

/// Stored claim of a name. Claims are never changed, and only a purge deletes them. So creating claim 1 fails if the
/// name has any claim.
#[derive(Serialize, Deserialize)]
struct StoredNameClaim {
    /// Task that has the name. `None` if the sweep released the name.
    task: Option<TaskId>,
}

/// Last claim of a name.
pub(crate) struct LastNameClaim {
    pub(crate) number: u32,
    /// Task that has the name. `None` if the sweep released the name.
    pub(crate) holder: Option<TaskId>,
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

impl Records {
    /// Claims a name for a task. Repeated claims of the same task succeed.
    pub async fn claim_name(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        id: TaskId,
    ) -> Result<NameClaim, Error> {
        let first = encode(&StoredNameClaim { task: Some(id) });
        if self
            .blobs
            .create(&keys::name_claim_key(tenant, name, 1), first)
            .await?
        {
            return Ok(NameClaim::Claimed);
        }
        self.claim_name_from(tenant, name, None, id).await
    }

    /// Claims a name that task `from` has. The caller knows that `from` was deleted. If `from` was never stored, use
    /// [`Records::take_over_claim`], because a repeated request may renew its claim at the same time.
    pub async fn take_over_name(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        from: TaskId,
        id: TaskId,
    ) -> Result<NameClaim, Error> {
        self.claim_name_from(tenant, name, Some(from), id).await
    }

    /// Returns the task that has a name. If that task was deleted, returns it until another task claims the name.
    pub async fn find_name_holder(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<TaskId>, Error> {
        Ok(self
            .read_last_name_claim(tenant, name)
            .await?
            .and_then(|last| last.holder))
    }

    /// Returns the number of a name's last claim and the time of its creation, by the store's clock.
    pub async fn find_last_claim(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<(u32, Timestamp)>, Error> {
        let prefix = keys::name_claims_prefix(tenant, name);
        let mut last = None::<(u32, Timestamp)>;
        let mut skipped = 0_u32;
        let mut has_passed_end = false;

        // Thousands of tasks may have had the name, one after the other. Their claims are numbered without gaps, so a
        // list may skip some: twice as many each time until there are none after them, then half as many.
        loop {
            let after = last.map(|(number, _)| (number + skipped).min(MAX_CLAIM_NUMBER));
            let after = after.map(|number| keys::name_claim_key(tenant, name, number));
            let page = self
                .blobs
                .list(&prefix, after.as_deref(), MAX_KEYS_PER_LIST)
                .await?;
            let found = page.last().and_then(|claim| {
                Some((keys::parse_name_claim_key(&claim.key)?.1, claim.modified))
            });
            match found {
                Some(_) if page.len() < MAX_KEYS_PER_LIST => return Ok(found),
                Some(_) => last = found,
                None if skipped == 0 => return Ok(last),
                None => has_passed_end = true,
            }

            let page_size = MAX_KEYS_PER_LIST as u32;
            skipped = if !has_passed_end {
                page_size.max(2 * skipped)
            } else if skipped > page_size {
                skipped / 2
            } else {
                // The next list contains all remaining claims.
                0
            };
        }
    }

    /// Claims a name if the claim with the number `abandoned` is still its last one. The caller knows that no task uses
    /// the name. Returns `false` if there is a newer claim, for example because the task of the abandoned claim has
    /// claimed the name again.
    pub async fn take_over_claim(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        abandoned: u32,
        id: TaskId,
    ) -> Result<bool, Error> {
        self.blobs
            .create_json(
                &keys::name_claim_key(tenant, name, abandoned + 1),
                &StoredNameClaim { task: Some(id) },
            )
            .await
    }

    /// Claims a name that is free or that task `from` has.
    async fn claim_name_from(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        from: Option<TaskId>,
        id: TaskId,
    ) -> Result<NameClaim, Error> {
        for _ in 0..MAX_ATTEMPTS {
            let last = self.read_last_name_claim(tenant, name).await?;
            let holder = last.as_ref().and_then(|last| last.holder);
            match holder {
                Some(holder) if holder == id && !self.is_old_claim(tenant, name).await? => {
                    return Ok(NameClaim::Claimed);
                }
                // Renew the claim, because others consider an old claim abandoned if its task has no command.
                Some(holder) if holder == id => {}
                Some(holder) if Some(holder) != from => return Ok(NameClaim::Taken(holder)),
                _ => {}
            }

            let number = last.map_or(0, |last| last.number) + 1;
            if self
                .blobs
                .create_json(
                    &keys::name_claim_key(tenant, name, number),
                    &StoredNameClaim { task: Some(id) },
                )
                .await?
            {
                self.restore_first_claim(tenant, name).await?;
                return Ok(NameClaim::Claimed);
            }
        }

        Err(Error::Unavailable(format!(
            "the name `{name}` is being claimed by others; try again"
        )))
    }

    /// Deletes all claims of a name, whose keys contain it, unless a task other than this purged one has it.
    pub(crate) async fn erase_name_claims(
        &self,
        key: &TaskKey,
        name: &TaskName,
    ) -> Result<(), Error> {
        let tenant = &key.tenant;
        let Some(last) = self.read_last_name_claim(tenant, name).await? else {
            return Ok(());
        };
        if last.holder.is_some_and(|holder| holder != key.id) {
            return self.restore_first_claim(tenant, name).await;
        }

        let to_key = |number| keys::name_claim_key(tenant, name, number);
        self.blobs
            .delete_all((2..last.number).map(to_key).collect())
            .await?;
        if last.number > 1 {
            self.blobs.delete(&to_key(last.number)).await?;
        }
        self.blobs.delete(&to_key(1)).await?;

        match self.find_last_claim(tenant, name).await? {
            Some(_) => self.restore_first_claim(tenant, name).await,
            None => Ok(()),
        }
    }

    /// Makes sure that claim 1 exists, after a purge and a later claim may have overlapped. Both sides do this.
    async fn restore_first_claim(&self, tenant: &TenantName, name: &TaskName) -> Result<(), Error> {
        self.blobs
            .create(
                &keys::name_claim_key(tenant, name, 1),
                encode(&StoredNameClaim { task: None }),
            )
            .await
            .map(drop)
    }

    async fn is_old_claim(&self, tenant: &TenantName, name: &TaskName) -> Result<bool, Error> {
        let claimed = self.find_last_claim(tenant, name).await?;
        Ok(claimed.is_none_or(|(_, at)| Timestamp::now().duration_since(at) > CLAIM_RENEWAL_AGE))
    }

    pub(crate) async fn read_last_name_claim(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<LastNameClaim>, Error> {
        let Some((number, _)) = self.find_last_claim(tenant, name).await? else {
            return Ok(None);
        };
        let claim = self
            .blobs
            .read_json::<StoredNameClaim>(&keys::name_claim_key(tenant, name, number))
            .await?;
        Ok(claim.map(|claim| LastNameClaim {
            number,
            holder: claim.task,
        }))
    }

    /// Releases a name if the task still has it. Adds a claim without a task instead of deleting the last claim, whose
    /// number could then be used twice.
    pub(crate) async fn release_name(
        &self,
        tenant: &TenantName,
        name: &TaskName,
        id: TaskId,
    ) -> Result<bool, Error> {
        match self.read_last_name_claim(tenant, name).await? {
            Some(LastNameClaim { number, holder }) if holder == Some(id) => {
                self.blobs
                    .create_json(
                        &keys::name_claim_key(tenant, name, number + 1),
                        &StoredNameClaim { task: None },
                    )
                    .await
            }
            _ => Ok(false),
        }
    }

    /// Stores an idempotency key for a request, or returns its earlier use. Hashes are in hexadecimal. Keys expire
    /// after [`IDEMPOTENCY_KEY_LIFETIME`].
    pub async fn claim_idempotency_key(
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
    pub async fn find_idempotent_task(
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
    pub(crate) async fn is_idempotency_key_valid(
        &self,
        claim: &str,
        now: Timestamp,
    ) -> Result<bool, Error> {
        let created = match self.blobs.read_json::<IdempotencyRecord>(claim).await {
            Err(Error::Corrupt { .. }) => None,
            stored => stored?.and_then(|stored| stored.created),
        };
        Ok(created.is_some_and(|at| now.duration_since(at) <= IDEMPOTENCY_KEY_LIFETIME))
    }
}
