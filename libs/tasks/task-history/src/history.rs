//! Reads the history of a task: its commands, the command in force, and the live revision.
//!
//! Only a delete, or a higher revision that `yaml-manager` has accepted, supersedes a revision. A higher one that is
//! merely stored may still be rejected, or never be published because `entrypoint` crashed. Neither case should cancel
//! the revision in progress. `SUPERSEDED` is computed from the facts of the higher revision, because a separate fact
//! could be lost or late.

use std::collections::BTreeMap;

use blobs::Error;
use futures::{
    future::{self, try_join_all},
    stream::{self, Stream, StreamExt as _, TryStreamExt as _},
};
use jiff::Timestamp;
use task_model::{
    Action, Command, Outcome, Rendered, Revision, TaskKey,
    record::{Ending, ValidationReport},
};
use task_records::{ExistingRecords, Records, find_lost, find_unprocessed};

/// Maximum number of commands of a task whose records are read at the same time.
pub(crate) const MAX_CONCURRENT_READS: usize = 16;

/// Number of earlier commands that [`History::read_recent`] lists.
const RECENT_COMMANDS: Revision = 16;
/// Code of the warning that a prune has left objects of earlier revisions, which the next one needs to know.
pub(crate) const PRUNE_HELD: &str = "prune_held";

/// Records of a task, listed once.
pub struct History<'a> {
    records: &'a Records,
    key: &'a TaskKey,
    existing: BTreeMap<Revision, ExistingRecords>,
    /// Lowest command that the list covers.
    first_listed: Revision,
    /// Records that were read in advance.
    known_outcomes: BTreeMap<Revision, Outcome>,
    known_rendered: BTreeMap<Revision, Rendered>,
}

/// Command that supersedes all earlier commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SupersedingCommand {
    /// Number of the command.
    pub revision: Revision,
    /// The command, if it deletes the task. `None` for an accepted revision.
    pub deletion: Option<Command>,
}

impl<'a> History<'a> {
    /// Lists all records of a task, with one request per thousand.
    pub async fn read(records: &'a Records, key: &'a TaskKey) -> Result<Self, Error> {
        Self::read_from(records, key, 1).await
    }

    /// Lists the records that a new `revision` depends on, and all later ones. The list reaches back at least to a
    /// revision that became live and pruned all objects of earlier ones. A deletion needs [`Self::complete`].
    pub async fn read_recent(
        records: &'a Records,
        key: &'a TaskKey,
        revision: Revision,
    ) -> Result<Self, Error> {
        if revision <= 1 {
            return Self::read(records, key).await;
        }

        let first = revision.saturating_sub(RECENT_COMMANDS).max(1);
        let (history, previous) = tokio::join!(
            Self::read_from(records, key, first),
            records.read_outcome(key, revision - 1)
        );
        let mut history = history?;
        // After an error, a caller that needs the outcome reads it again.
        if let Ok(Some(previous)) = previous {
            history.known_outcomes.insert(revision - 1, previous);
        }

        if first > 1 && !history.find_full_prune_below(revision).await? {
            history.complete().await?;
        }
        Ok(history)
    }

    async fn read_from(
        records: &'a Records,
        key: &'a TaskKey,
        first_listed: Revision,
    ) -> Result<Self, Error> {
        let existing = records.list_records_from(key, first_listed).await?;
        Ok(Self {
            records,
            key,
            existing,
            first_listed,
            known_outcomes: BTreeMap::new(),
            known_rendered: BTreeMap::new(),
        })
    }

    /// Returns true if a listed revision below `revision` became live and left no objects of earlier ones.
    async fn find_full_prune_below(&mut self, revision: Revision) -> Result<bool, Error> {
        for below in self.accepted_below(revision) {
            let outcome = match self.outcome(below).await {
                Ok(Some(outcome)) => outcome,
                Ok(None) | Err(Error::Corrupt { .. }) => continue,
                Err(error) => return Err(error),
            };
            let is_live = outcome.ending == Ending::Applied && outcome.live == Some(below);
            let is_held = outcome
                .problems
                .iter()
                .any(|problem| problem.code == PRUNE_HELD);

            self.known_outcomes.insert(below, outcome);
            if is_live && !is_held {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Adds the records that [`Self::read_recent`] has left out.
    pub async fn complete(&mut self) -> Result<(), Error> {
        if let Some(whole) = self.read_whole().await? {
            self.existing = whole.existing;
            self.first_listed = 1;
        }
        Ok(())
    }

    /// Lists all records, for a search that the recent ones have not ended. `None` if this history has them all.
    pub async fn read_whole(&self) -> Result<Option<Self>, Error> {
        if self.first_listed <= 1 {
            return Ok(None);
        }
        Ok(Some(Self::read(self.records, self.key).await?))
    }

    /// Lets [`Self::rendered`] return a revision without a request.
    pub fn remember_rendered(&mut self, revision: Revision, rendered: Rendered) {
        self.known_rendered.insert(revision, rendered);
    }

    /// Returns the existing records of a command.
    pub fn existing_records(&self, revision: Revision) -> ExistingRecords {
        self.existing.get(&revision).copied().unwrap_or_default()
    }

    /// Returns the existing records of all commands below `revision`, newest first.
    pub fn existing_records_below(
        &self,
        revision: Revision,
    ) -> impl Iterator<Item = (Revision, ExistingRecords)> {
        self.existing
            .range(..revision)
            .rev()
            .map(|(revision, existing)| (*revision, *existing))
    }

    /// Returns the number of the last command. `None` if the task does not exist.
    pub fn last_revision(&self) -> Option<Revision> {
        self.existing
            .iter()
            .rev()
            .find(|(_, existing)| existing.command)
            .map(|(revision, _)| *revision)
    }

    /// Returns the last command. `None` if the task does not exist.
    pub async fn last_command(&self) -> Result<Option<Command>, Error> {
        match self.last_revision() {
            Some(revision) => self.command(revision).await,
            None => Ok(None),
        }
    }

    /// Returns a command.
    pub async fn command(&self, revision: Revision) -> Result<Option<Command>, Error> {
        self.records.read_command(self.key, revision).await
    }

    /// Returns the result of a revision's validation.
    pub async fn report(&self, revision: Revision) -> Result<Option<ValidationReport>, Error> {
        self.records.read_report(self.key, revision).await
    }

    /// Returns the rendered objects of a revision.
    pub async fn rendered(&self, revision: Revision) -> Result<Option<Rendered>, Error> {
        if let Some(known) = self.known_rendered.get(&revision) {
            return Ok(Some(known.clone()));
        }
        self.records.read_rendered(self.key, revision).await
    }

    /// Returns true if a revision was accepted. Sends a request only if the list does not reach back to it.
    pub async fn is_accepted(&self, revision: Revision) -> Result<bool, Error> {
        if revision < self.first_listed {
            return Ok(self.rendered(revision).await?.is_some());
        }
        Ok(self.existing_records(revision).rendered)
    }

    /// Returns the newest rendered revision up to `revision`.
    pub async fn newest_rendered(&self, revision: Revision) -> Result<Option<Rendered>, Error> {
        match self
            .existing
            .range(..=revision)
            .rev()
            .find(|(_, existing)| existing.rendered)
        {
            Some((newest, _)) => self.rendered(*newest).await,
            None => Ok(None),
        }
    }

    /// Returns every accepted revision below `revision`, newest first, including those that wrote nothing.
    pub fn accepted_below(&self, revision: Revision) -> Vec<Revision> {
        self.existing_records_below(revision)
            .filter(|(_, existing)| existing.rendered)
            .map(|(below, _)| below)
            .collect()
    }

    /// Reads the rendered objects of several revisions, and returns what `reduce` keeps of each. A task may have
    /// thousands of large revisions, which do not fit into memory together.
    pub fn reduce_rendered<T>(
        &self,
        revisions: Vec<Revision>,
        reduce: fn(Rendered) -> T,
    ) -> impl Stream<Item = Result<T, Error>> {
        let reads = revisions.into_iter().map(move |revision| async move {
            Ok::<_, Error>(self.rendered(revision).await?.map(reduce))
        });
        stream::iter(reads)
            .buffered(MAX_CONCURRENT_READS)
            .try_filter_map(future::ok)
    }

    /// Returns true if an accepted revision below `revision` asked for servers for tasks.
    pub async fn needed_servers_below(&self, revision: Revision) -> Result<bool, Error> {
        self.reduce_rendered(self.accepted_below(revision), |rendered| {
            !rendered.needs.is_empty()
        })
        .try_any(future::ready)
        .await
    }

    /// Returns the generation of the credentials that `revision` uses: the newest accepted revision up to this one that
    /// asks for new credentials, or 1.
    pub async fn credentials_generation(&self, revision: Revision) -> Result<Revision, Error> {
        let mut candidate = revision;
        while candidate > 1 {
            let Some(command) = self.command(candidate).await? else {
                break;
            };
            if command.options.rotate_credentials && self.rendered(candidate).await?.is_some() {
                return Ok(candidate);
            }
            match command.no_rotation_since {
                Some(earlier) if earlier < candidate => candidate = earlier,
                _ => break,
            }
        }

        if candidate <= 1 {
            return Ok(1);
        }
        let whole = self.read_whole().await?;
        whole
            .as_ref()
            .unwrap_or(self)
            .search_rotation(candidate)
            .await
    }

    /// Finds the generation without `no_rotation_since`, which commands of versions up to 0.6.0 lack.
    async fn search_rotation(&self, revision: Revision) -> Result<Revision, Error> {
        let accepted = self
            .existing
            .range(..=revision)
            .rev()
            .filter(|(_, existing)| existing.rendered);
        let accepted: Vec<_> = accepted.map(|(accepted, _)| *accepted).collect();
        for chunk in accepted.chunks(MAX_CONCURRENT_READS) {
            let commands =
                try_join_all(chunk.iter().map(|accepted| self.command(*accepted))).await?;
            if let Some(newest) = commands
                .into_iter()
                .flatten()
                .find(|command| command.options.rotate_credentials)
            {
                return Ok(newest.revision);
            }
        }
        Ok(1)
    }

    /// Returns the outcome of a command. Sends no request if the list shows that there is none.
    pub async fn outcome(&self, revision: Revision) -> Result<Option<Outcome>, Error> {
        if revision >= self.first_listed && !self.existing_records(revision).outcome {
            return Ok(None);
        }
        if let Some(known) = self.known_outcomes.get(&revision) {
            return Ok(Some(known.clone()));
        }
        self.records.read_outcome(self.key, revision).await
    }

    /// Returns the outcome of the last command below `revision` that has one.
    pub async fn last_outcome_below(&self, revision: Revision) -> Result<Option<Outcome>, Error> {
        match self
            .existing_records_below(revision)
            .find(|(_, existing)| existing.outcome)
        {
            Some((below, _)) => self.outcome(below).await,
            None => Ok(None),
        }
    }

    /// Returns the outcomes of those commands that have one.
    pub async fn outcomes(&self, revisions: Vec<Revision>) -> Result<Vec<Outcome>, Error> {
        let reads = revisions.into_iter().map(|revision| self.outcome(revision));
        let outcomes: Vec<_> = stream::iter(reads)
            .buffered(MAX_CONCURRENT_READS)
            .try_collect()
            .await?;
        Ok(outcomes.into_iter().flatten().collect())
    }

    /// Returns true if a command is missing because its task was purged, or because it was removed as an old one.
    pub async fn is_removed(&self, revision: Revision) -> Result<bool, Error> {
        Ok(self.last_revision() > Some(revision)
            || self.records.purges().is_purged(self.key.id).await?)
    }

    /// Returns true if the last command has deleted the task completely.
    pub async fn is_deleted(&self) -> Result<bool, Error> {
        let Some(last) = self.last_revision() else {
            return Ok(false);
        };
        Ok(self
            .outcome(last)
            .await?
            .is_some_and(|outcome| outcome.ending == Ending::RolledBack))
    }

    /// Returns the last command above `revision` that supersedes earlier commands: a deletion or an accepted revision.
    /// Revisions that are rejected or not validated yet do not count, so that the current command continues.
    pub async fn find_superseding(
        &self,
        revision: Revision,
    ) -> Result<Option<SupersedingCommand>, Error> {
        for (&revision, existing) in self.existing.range(revision + 1..).rev() {
            // Neither deletions nor revisions that are not validated yet have a report. Their commands tell them apart.
            let may_supersede = existing.command && (existing.rendered || !existing.report);
            if !may_supersede {
                continue;
            }

            if existing.rendered {
                return Ok(Some(SupersedingCommand {
                    revision,
                    deletion: None,
                }));
            }

            let deletion = self
                .command(revision)
                .await?
                .filter(|command| command.action == Action::Delete);
            if deletion.is_some() {
                return Ok(Some(SupersedingCommand { revision, deletion }));
            }
        }
        Ok(None)
    }

    /// Returns the command in force: the last accepted revision, or a later deletion. `None` if there is neither.
    pub async fn command_in_force(&self) -> Result<Option<Command>, Error> {
        match self.find_superseding(0).await? {
            Some(SupersedingCommand {
                deletion: Some(deletion),
                ..
            }) => Ok(Some(deletion)),
            Some(accepted) => self.command(accepted.revision).await,
            None => Ok(None),
        }
    }

    /// Returns commands above `revision` that no service has processed. Their messages may be lost because of a crash.
    pub fn unprocessed_above(&self, revision: Revision) -> Vec<Revision> {
        let mut unprocessed = find_unprocessed(&self.existing);
        unprocessed.retain(|above| *above > revision);
        unprocessed
    }

    /// Returns commands without an outcome whose messages are probably lost.
    pub fn lost_commands(&self) -> Vec<Revision> {
        find_lost(&self.existing, Timestamp::now())
    }
}
