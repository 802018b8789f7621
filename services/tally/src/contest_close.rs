//! Finds out when a contest was closed, and checks that every process knows it.

use contest_records::ContestChanges;
use contests::{Definition, Gate};
use jiff::{SignedDuration, Timestamp};

use crate::definitions::DefinitionCache;

/// Time within which all processes read a changed file. A kubelet updates a ConfigMap within about a minute.
const FILE_UPDATE_TIME: SignedDuration = SignedDuration::from_mins(2);
/// The same for an organizer's change, which each process reads from the store once per second.
const API_UPDATE_TIME: SignedDuration = SignedDuration::from_secs(5);

/// Times that determine since when a contest is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ContestClose {
    /// Start of the closed period.
    pub(crate) at: Timestamp,
    /// Time at which the contest's file was last replaced. Until then, ballots were accepted under the earlier version
    /// of the file, perhaps even after `at`.
    pub(crate) redefined: Option<Timestamp>,
    /// Time at which the last command that opened or closed the contest was stored.
    pub(crate) commanded: Option<Timestamp>,
    /// Time within which all processes know a new definition.
    update_time: SignedDuration,
}

impl ContestClose {
    /// Returns true if all processes that accept ballots have read the current definition. A changed file reaches them
    /// one by one.
    pub(crate) fn is_known_to_all(&self, now: Timestamp) -> bool {
        self.redefined
            .is_none_or(|since| now.duration_since(since) >= self.update_time)
    }

    /// Returns how the contest was closed. `None` if it is open, or if the store does not answer.
    pub(crate) async fn find(
        definitions: &DefinitionCache,
        definition: &Definition,
        gate: &Gate,
        now: Timestamp,
    ) -> Option<Self> {
        let closed = gate.closed_since(&definition.open, now)?;
        let contest = &definition.name;
        let changes = definitions.read_changes(contest, gate.edition).await;
        let changes = changes.inspect_err(
            |error| tracing::debug!(%error, contest, "could not read a contest's changes"),
        );
        let ContestChanges {
            redefined,
            commanded,
            ..
        } = *changes.ok()?;

        // `closed` may be the time given in a command. If the store was slow, the command was stored only later, at
        // `commanded`, and no other process could know of it before.
        let at = commanded.map_or(closed, |commanded| closed.max(commanded));

        let owners = definitions.read_owners(&[contest]).await;
        let owners = owners.inspect_err(
            |error| tracing::debug!(%error, contest, "could not read a contest's owner"),
        );
        let is_organized = owners.ok()?.by_name.contains_key(contest);
        let update_time = if is_organized {
            API_UPDATE_TIME
        } else {
            FILE_UPDATE_TIME
        };
        Some(Self {
            at,
            redefined,
            commanded,
            update_time,
        })
    }
}
