//! Claims names of tasks with records that can only be created once.
//!
//! Claims of a name are numbered, and the task in the last one has the name. To take over a name, a process creates the
//! claim with the next number. If several processes try this at the same time, only one can create it.
//!
//! Updating one record in place would need a compare-and-swap, which S3 and GCS offer but a folder does not.

use std::sync::Arc;

use blobs::{Blobs, Error, json::encode};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use task_model::{TaskId, TaskKey, TaskName, TenantName};

use crate::{keys, listing::MAX_KEYS_PER_LIST};

#[cfg(test)]
mod tests;

/// Maximum number of attempts to claim a name while others claim it too.
const MAX_ATTEMPTS: usize = 8;

/// Highest number of a claim. Keys contain six digits.
const MAX_CLAIM_NUMBER: u32 = 999_999;

/// Age after which a claim is renewed if its task claims the name again. After [`crate::CLAIM_TAKEOVER_AGE`], another
/// task could take over the old claim before the repeated request has stored its command.
const CLAIM_RENEWAL_AGE: SignedDuration = SignedDuration::from_secs(15);

/// Result of claiming a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameClaim {
    /// The task has the name.
    Claimed,
    /// Another task has the name. If that task was deleted, use [`NameClaims::take_over_name`].
    Taken(TaskId),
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

/// Claims of the names of tasks.
pub struct NameClaims {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl NameClaims {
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
    /// [`NameClaims::take_over_claim`], because a repeated request may renew its claim at the same time.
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
}
