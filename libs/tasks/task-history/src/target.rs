//! Determines the cluster of a task, and what the task may have written there.

use blobs::Error;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use task_model::{Action, Command, Options, Outcome, Rendered, Revision, record::Ending};
use task_records::ExistingRecords;

use crate::{
    history::{History, MAX_CONCURRENT_READS},
    record_reader::RecordReader,
};

/// Codes of problems with which a revision fails in cluster-applier before its first write.
const CODES_BEFORE_FIRST_WRITE: [&str; 4] = [
    "unknown_target",
    "already_exists",
    "owned_by_task",
    "generated_value_exists",
];

/// Objects that a task may have left in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remains {
    /// Nothing.
    Nothing,
    /// Unknown, because a revision has not ended yet.
    InProgress(Revision),
    /// Some objects.
    Objects,
}

impl History<'_> {
    /// Returns the target of the newest command up to `last` that names one.
    pub async fn read_target(&self, last: &Command) -> Result<String, Error> {
        let mut reader = RecordReader::for_commands(self);
        let mut newest = last.clone();
        // A command with `no_rotation_since` has stored the result of this search.
        while !names_target(&newest) && newest.no_rotation_since.is_none() {
            match reader.read(newest.revision - 1).await? {
                Some(below) => newest = below,
                None => break,
            }
        }
        Ok(newest.options.target)
    }

    /// Finds the last accepted revision below `revision` that names an existing target, and returns this target. A
    /// revision whose target does not exist was not applied.
    pub async fn find_existing_target_below(
        &self,
        revision: Revision,
        exists: impl Fn(&str) -> bool,
    ) -> Result<Option<String>, Error> {
        if let Some(target) = self.search_target_below(revision, &exists).await? {
            return Ok(Some(target));
        }
        match self.read_whole().await? {
            Some(whole) => whole.search_target_below(revision, &exists).await,
            None => Ok(None),
        }
    }

    async fn search_target_below(
        &self,
        revision: Revision,
        exists: &impl Fn(&str) -> bool,
    ) -> Result<Option<String>, Error> {
        let mut reader = RecordReader::for_commands(self);
        for (below, _) in self
            .existing_records_below(revision)
            .filter(|(_, existing)| existing.command && existing.rendered)
        {
            let Some(command) = reader.read(below).await? else {
                continue;
            };
            if names_target(&command) && exists(&command.options.target) {
                return Ok(Some(command.options.target));
            }
        }
        Ok(None)
    }

    /// Finds out whether the task may have left objects in its cluster. A task without remains can move to another
    /// cluster.
    pub async fn find_remains(&self) -> Result<Remains, Error> {
        for (revision, existing) in self
            .existing_records_below(Revision::MAX)
            .filter(|(_, existing)| existing.command)
        {
            if !existing.rendered && self.is_rejected(revision, existing).await? {
                continue;
            }
            match self.outcome(revision).await? {
                None => return Ok(Remains::InProgress(revision)),
                Some(outcome) if wrote_nothing(&outcome, existing) => {}
                Some(_) => return Ok(Remains::Objects),
            }
        }
        Ok(Remains::Nothing)
    }

    /// Returns every accepted revision below `revision` that may have written into the cluster, newest first.
    pub async fn written_below(&self, revision: Revision) -> Result<Vec<Revision>, Error> {
        let accepted: Vec<_> = self
            .existing_records_below(revision)
            .filter(|(_, existing)| existing.rendered)
            .collect();
        let reads = accepted.into_iter().map(|(below, existing)| async move {
            let outcome = self.outcome(below).await?;
            let may_have_written = outcome.is_none_or(|outcome| !wrote_nothing(&outcome, existing));
            Ok::<_, Error>(may_have_written.then_some(below))
        });
        let written: Vec<_> = stream::iter(reads)
            .buffered(MAX_CONCURRENT_READS)
            .try_collect()
            .await?;
        Ok(written.into_iter().flatten().collect())
    }

    /// Returns the revision that shows where the task's objects are, if `options` ask for a namespace: the live one
    /// below `revision`, or else the last one that may have written.
    pub async fn read_placed_below(
        &self,
        revision: Revision,
        options: &Options,
    ) -> Result<Option<Rendered>, Error> {
        if options.namespace.is_empty() {
            return Ok(None);
        }
        if let Some(live) = self.read_live_below(revision).await? {
            return Ok(Some(live));
        }

        match self.written_below(revision).await?.first() {
            Some(written) => self.rendered(*written).await,
            None => Ok(None),
        }
    }

    async fn is_rejected(
        &self,
        revision: Revision,
        existing: ExistingRecords,
    ) -> Result<bool, Error> {
        let report = if existing.report {
            self.report(revision).await?
        } else {
            None
        };
        Ok(report.is_some_and(|report| report.rejected))
    }
}

/// Returns true if the command names the cluster of its task. For an apply, an empty target means the default cluster.
/// For a revert or a deletion, it can also mean that an earlier version stored the command without its cluster. The
/// commands before it then show the cluster.
fn names_target(command: &Command) -> bool {
    matches!(command.action, Action::Apply { .. }) || !command.options.target.is_empty()
}

/// Returns true if the revision ended before the first write. Notes of cluster-applier show that the revision needed
/// further steps or a revert, so it may have written.
fn wrote_nothing(outcome: &Outcome, existing: ExistingRecords) -> bool {
    match outcome.ending {
        Ending::Rejected => true,
        Ending::Failed => {
            !existing.notes
                && !outcome.problems.is_empty()
                && outcome
                    .problems
                    .iter()
                    .all(|problem| CODES_BEFORE_FIRST_WRITE.contains(&problem.code.as_str()))
        }
        _ => false,
    }
}
