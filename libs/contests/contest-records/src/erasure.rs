//! Deletes the records of a contest, and stores which voters are being forgotten.

use std::collections::BTreeSet;

use blobs::Error;
use contests::Round;
use serde::{Deserialize, Serialize};
use task_model::TenantName;

use crate::{ContestRecords, accepted::ACCEPTED, contest::CONTESTS, file_casts::CASTS};

const FORGETTING: &str = "_forgetting/";

/// A voter who is being forgotten. Every attempt must use the same new name, or corrections would count twice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingVoter {
    /// Stored name of the contest.
    pub contest: String,
    /// Name of the voter.
    pub voter: String,
    /// Name that replaces it.
    pub pseudonym: String,
    /// Who has asked for it.
    pub actor: String,
    /// Tenant that they acted for.
    pub tenant: TenantName,
}

/// A contest forgets one voter at a time.
fn pending_key(stored_name: &str) -> String {
    format!("{FORGETTING}{stored_name}/voter")
}

impl ContestRecords {
    /// Returns the stored names of all contests that have any record.
    pub async fn list_stored_names(&self) -> Result<BTreeSet<String>, Error> {
        let mut names = BTreeSet::new();
        for prefix in [CONTESTS, ACCEPTED, CASTS, FORGETTING] {
            let entries = self.blobs.list(prefix, None, usize::MAX).await?;
            names.extend(
                entries
                    .iter()
                    .filter_map(|entry| entry.key.split('/').nth(1))
                    .map(str::to_owned),
            );
        }
        Ok(names)
    }

    /// Deletes all records of a deleted contest.
    pub async fn erase_contest(&self, name: &str) -> Result<(), Error> {
        let stored_name = self.qualify(name)?;
        for prefix in [FORGETTING, CASTS, ACCEPTED, CONTESTS] {
            self.blobs
                .delete_folder(&format!("{prefix}{stored_name}/"))
                .await?;
        }
        Ok(())
    }

    /// Stores that a voter is being forgotten. Returns the contest's pending voter, who may be another one, or `None` if
    /// that one has just been removed.
    pub async fn add_pending_voter(
        &self,
        pending: &PendingVoter,
    ) -> Result<Option<PendingVoter>, Error> {
        self.blobs
            .create_json(&pending_key(&pending.contest), pending)
            .await?;
        self.blobs.read_json(&pending_key(&pending.contest)).await
    }

    /// Returns the voters of all contests who are being forgotten.
    pub async fn list_pending_voters(&self) -> Result<Vec<PendingVoter>, Error> {
        let mut pending = Vec::new();
        for entry in self.blobs.list(FORGETTING, None, usize::MAX).await? {
            pending.extend(self.blobs.read_json::<PendingVoter>(&entry.key).await?);
        }
        Ok(pending)
    }

    /// Records that a round can no longer recognize one of its voters.
    pub async fn mark_forgetful(&self, name: &str, round: Round) -> Result<(), Error> {
        self.blobs
            .put_json(&self.forgetful_key(name, round)?, &true)
            .await
    }

    /// Returns true if a round has forgotten a voter.
    pub async fn is_forgetful(&self, name: &str, round: Round) -> Result<bool, Error> {
        Ok(self
            .blobs
            .get(&self.forgetful_key(name, round)?)
            .await?
            .is_some())
    }

    fn forgetful_key(&self, name: &str, round: Round) -> Result<String, Error> {
        Ok(format!(
            "{CONTESTS}{}/forgotten-{round}",
            self.qualify(name)?
        ))
    }

    /// Records that a voter is forgotten.
    pub async fn remove_pending_voter(&self, pending: &PendingVoter) -> Result<(), Error> {
        let key = pending_key(&pending.contest);
        // Another process may have finished this voter and begun the next.
        if self.blobs.read_json::<PendingVoter>(&key).await?.as_ref() == Some(pending) {
            self.blobs.delete(&key).await?;
        }
        Ok(())
    }
}
