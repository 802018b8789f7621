//! Reads the commands or the outcomes of a task backwards, several at the same time.

use std::collections::HashMap;

use blobs::Error;
use futures::future::{BoxFuture, join_all};
use jiff::Timestamp;
use task_model::{Action, Command, Options, Outcome, Rendered, Revision, record::Ending};

use crate::history::{History, MAX_CONCURRENT_READS};

/// Reads records in descending order of their revisions. The first call reads a single record. Later calls also read
/// records below it, more of them each time, because a task may have thousands of reverts or failures in a row.
pub struct RecordReader<'a, T> {
    history: &'a History<'a>,
    read_record: ReadRecord<'a, T>,
    /// Results of the last reads that no call has returned yet. An error counts only if its record is needed.
    read_ahead: HashMap<Revision, Result<Option<T>, Error>>,
    /// Number of records to read next.
    batch_size: usize,
}

type ReadRecord<'a, T> = fn(&'a History<'a>, Revision) -> BoxFuture<'a, Result<Option<T>, Error>>;

impl<'a> RecordReader<'a, Command> {
    /// Creates a reader of commands.
    pub(crate) fn for_commands(history: &'a History<'a>) -> Self {
        Self::new(history, |history, revision| {
            Box::pin(history.command(revision))
        })
    }
}

impl<'a> RecordReader<'a, Outcome> {
    /// Creates a reader of outcomes.
    pub fn for_outcomes(history: &'a History<'a>) -> Self {
        Self::new(history, |history, revision| {
            Box::pin(history.outcome(revision))
        })
    }
}

impl<'a, T> RecordReader<'a, T> {
    fn new(history: &'a History<'a>, read_record: ReadRecord<'a, T>) -> Self {
        Self {
            history,
            read_record,
            read_ahead: HashMap::new(),
            batch_size: 1,
        }
    }

    /// Returns the record of a command. `revision` must be lower than in the previous call.
    pub async fn read(&mut self, revision: Revision) -> Result<Option<T>, Error> {
        if !self.read_ahead.contains_key(&revision) {
            let history = self.history;
            let read_record = self.read_record;
            let batch = (1..=revision).rev().take(self.batch_size);
            let reads = batch
                .map(|revision| async move { (revision, read_record(history, revision).await) });
            self.read_ahead = join_all(reads).await.into_iter().collect();
            self.batch_size = (2 * self.batch_size).min(MAX_CONCURRENT_READS);
        }
        self.read_ahead.remove(&revision).unwrap_or(Ok(None))
    }
}

impl History<'_> {
    /// Follows reverts from `command` to the command that contains the files. Returns that command, and all revisions
    /// on the way, newest first, including both ends. If the returned command is a revert, the revision that it names
    /// does not exist.
    pub async fn follow_reverts(
        &self,
        mut command: Command,
    ) -> Result<(Command, Vec<Revision>), Error> {
        let mut reader = RecordReader::for_commands(self);
        let mut revisions = vec![command.revision];
        while let Action::Revert { to } = command.action {
            // A revert always names a lower revision. An invalid record must not cause an endless loop.
            let earlier = if to < command.revision {
                reader.read(to).await?
            } else {
                None
            };
            let Some(earlier) = earlier else { break };
            revisions.push(to);
            command = earlier;
        }
        Ok((command, revisions))
    }

    /// Returns `no_rotation_since` for the command after `last`. Reads earlier commands only if `last` lacks the field.
    pub async fn find_last_possible_rotation(&self, last: &Command) -> Revision {
        let read_rotation = |command: &Command| {
            if command.options.rotate_credentials {
                Some(command.revision)
            } else {
                command.no_rotation_since
            }
        };
        if let Some(known) = read_rotation(last) {
            return known;
        }

        let mut reader = RecordReader::for_commands(self);
        for revision in (2..last.revision).rev() {
            // A command that cannot be read may have asked for a rotation.
            let Ok(Some(command)) = reader.read(revision).await else {
                return revision;
            };
            if let Some(known) = read_rotation(&command) {
                return known;
            }
        }
        1
    }

    /// Returns the revision to which a revert goes: the last healthy one whose objects differ from the latest one. If
    /// the latest one only restarts or reruns something and has not become healthy, going back means to give that up.
    pub async fn find_previous(
        &self,
        are_same: fn(&Rendered, &Rendered) -> bool,
    ) -> Result<Option<Revision>, Error> {
        if let Some(previous) = self.search_previous(are_same).await? {
            return Ok(Some(previous));
        }
        match self.read_whole().await? {
            Some(whole) => whole.search_previous(are_same).await,
            None => Ok(None),
        }
    }

    async fn search_previous(
        &self,
        are_same: fn(&Rendered, &Rendered) -> bool,
    ) -> Result<Option<Revision>, Error> {
        let Some(latest) = self.last_command().await? else {
            return Ok(None);
        };

        let Options {
            restart,
            rotate_credentials,
            rerun,
            ..
        } = &latest.options;
        let is_repeat = matches!(latest.action, Action::Revert { .. })
            && (*restart || *rotate_credentials || rerun.is_some());
        let is_healthy = |outcome: Option<Outcome>| {
            outcome.is_some_and(|outcome| outcome.ending == Ending::Applied)
        };
        let gives_up = is_repeat && !is_healthy(self.outcome(latest.revision).await?);
        let current = self.rendered(latest.revision).await?;
        let unwanted = if gives_up { None } else { current };

        let mut outcomes = RecordReader::for_outcomes(self);
        for revision in self.accepted_below(latest.revision) {
            if is_healthy(outcomes.read(revision).await?)
                && let Some(rendered) = self.rendered(revision).await?
                && unwanted
                    .as_ref()
                    .is_none_or(|unwanted| !are_same(unwanted, &rendered))
            {
                return Ok(Some(revision));
            }
        }
        Ok(None)
    }

    /// Returns the time at which the files of a revision were sent, unless it has been healthy.
    pub async fn find_unproven_time(&self, revision: Revision) -> Result<Option<Timestamp>, Error> {
        if self
            .outcome(revision)
            .await?
            .is_some_and(|outcome| outcome.ending == Ending::Applied)
        {
            return Ok(None);
        }
        let Some(command) = self.command(revision).await? else {
            return Ok(None);
        };
        Ok(Some(self.follow_reverts(command).await?.0.created))
    }

    /// Returns the rendered objects of the live revision below `revision`.
    pub async fn read_live_below(&self, revision: Revision) -> Result<Option<Rendered>, Error> {
        match self.live_below(revision).await? {
            Some(live) => self.rendered(live).await,
            None => Ok(None),
        }
    }

    /// Returns the live revision below `revision`, if there is one.
    pub async fn live_below(&self, revision: Revision) -> Result<Option<Revision>, Error> {
        let mut outcomes = RecordReader::for_outcomes(self);
        for (below, _) in self.existing_records_below(revision) {
            match outcomes.read(below).await? {
                Some(outcome) if outcome.ending == Ending::RolledBack => return Ok(None),
                // Rejected and superseded commands do not change the live revision. Their `live` may be outdated,
                // because an earlier command may have ended after them.
                Some(outcome)
                    if matches!(outcome.ending, Ending::Rejected | Ending::Superseded) => {}
                Some(outcome) if outcome.live.is_some() => return Ok(outcome.live),
                _ => {}
            }
        }
        Ok(None)
    }
}
