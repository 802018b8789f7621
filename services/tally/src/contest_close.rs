//! Finds out when a contest was closed, and checks that every process knows it.

use contests::seal::LastActs;
use jiff::{SignedDuration, Timestamp};

use crate::definitions::{CurrentContest, DefinitionCache};

/// Time within which all processes read a changed file. A kubelet updates a ConfigMap within about a minute.
const FILE_UPDATE_TIME: SignedDuration = SignedDuration::from_mins(2);
/// The same for an organizer's change, which each process reads from the store once per second.
const API_UPDATE_TIME: SignedDuration = SignedDuration::from_secs(5);

/// Times that determine since when a contest is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ContestClose {
    /// Start of the closed period.
    pub(crate) at: Timestamp,
    /// Until the last new definition, ballots were accepted under the earlier one, perhaps even after `at`.
    pub(crate) acts: LastActs,
    /// Time within which all processes know a new definition.
    update_time: SignedDuration,
}

impl ContestClose {
    /// Returns true if all processes that accept ballots have read the current definition. A changed file reaches them
    /// one by one.
    pub(crate) fn is_known_to_all(&self, now: Timestamp) -> bool {
        self.acts
            .redefined
            .is_none_or(|since| now.duration_since(since) >= self.update_time)
    }

    /// Returns how the contest was closed; `None` if it is not.
    pub(crate) async fn find(
        definitions: &DefinitionCache,
        contest: &CurrentContest,
    ) -> Result<Option<Self>, blobs::Error> {
        let Some(closed) = contest.find_close() else {
            return Ok(None);
        };
        let acts = definitions.read_changes(contest).await?.last_acts();

        // `closed` may be the time given in a command. If the store was slow, the command was stored only later, at
        // `commanded`, and no other process could know of it before.
        let at = closed.max(acts.commanded.unwrap_or(closed));
        let name = &contest.definition.name;
        let owners = definitions.read_owners(&[name]).await?;
        let update_time = if owners.by_name.contains_key(name) {
            API_UPDATE_TIME
        } else {
            FILE_UPDATE_TIME
        };
        Ok(Some(Self {
            at,
            acts,
            update_time,
        }))
    }
}
