//! Stores commands of tasks, with the results.

use std::collections::BTreeMap;

use blobs::{BlobEntry, Error};
use jiff::{SignedDuration, Timestamp};
use serde::{Serialize, de::DeserializeOwned};
use task_model::{
    Action, Command, Outcome, Rendered, Revision, TaskId, TaskKey, TenantName,
    record::ValidationReport,
};

use crate::{Records, keys, listing::MAX_KEYS_PER_LIST};

/// Time without a new record after which the messages of an unfinished command are probably lost.
pub const LOST_AFTER: SignedDuration = SignedDuration::from_mins(10);
/// Time without a new record after which a command is abandoned. Longer than any message waits.
pub const ABANDONED_AFTER: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Existing records of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ExistingRecords {
    /// `command`: the request.
    pub command: bool,
    /// `rendered`: the objects to apply.
    pub rendered: bool,
    /// `report`: the result of validation.
    pub report: bool,
    /// `outcome`: the final result.
    pub outcome: bool,
    /// Any note of [`Records::put_note`].
    pub notes: bool,
    /// Time of `command`, by the store's clock.
    pub created: Timestamp,
    /// Time of the newest record, by the store's clock.
    pub modified: Timestamp,
}

/// Task in a list of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedTask {
    /// Id of the task.
    pub id: TaskId,
    /// False if the list proves that the last command is no deletion.
    pub may_be_deleted: bool,
    /// True if the last command has the records of a deletion that has ended.
    pub has_ended_deletion: bool,
}

impl ExistingRecords {
    pub(crate) fn add(&mut self, part: &str, modified: Timestamp) {
        match part {
            keys::COMMAND => (self.command, self.created) = (true, modified),
            keys::RENDERED => self.rendered = true,
            keys::REPORT => self.report = true,
            keys::OUTCOME => self.outcome = true,
            _ => self.notes = true,
        }
        self.modified = self.modified.max(modified);
    }

    /// Returns true if the command has no records of other services than entrypoint.
    pub(crate) fn is_unprocessed(&self) -> bool {
        !(self.rendered || self.report || self.outcome || self.notes)
    }

    /// Returns true if the existing records prove that the command supersedes earlier ones: it was accepted, or it
    /// deletes the task and a service has processed it. An unprocessed deletion supersedes them too, but only its
    /// command shows that. Commands that delete a task have no report.
    fn supersedes(&self) -> bool {
        self.rendered || ((self.outcome || self.notes) && !self.report)
    }

    /// Returns true if the command with this number may delete its task. A deletion is never the first command, and has
    /// no report.
    pub fn may_be_deletion(&self, revision: Revision) -> bool {
        !self.command || (!self.report && (revision > 1 || self.outcome))
    }

    /// Returns true if a command in progress needs a new record, so that its messages do not count as lost.
    pub fn needs_renewal(&self, now: Timestamp) -> bool {
        now.duration_since(self.modified) > LOST_AFTER / 2
    }

    /// Returns true if the command has no outcome and its messages are probably lost. False if the command is too old
    /// to continue by itself.
    fn is_lost(&self, now: Timestamp) -> bool {
        let unchanged_for = now.duration_since(self.modified);
        // Deletions have notes, but are not rendered. They are never abandoned.
        let is_deletion = !self.rendered && !self.report;
        let may_continue = self.is_unprocessed() || is_deletion || unchanged_for < ABANDONED_AFTER;
        self.command && !self.outcome && unchanged_for > LOST_AFTER && may_continue
    }
}

/// Returns commands that no service has processed, in order. Their messages are on their way or lost, and may be
/// published again. Leaves out commands below an accepted revision or a processed deletion, but not those below an
/// unprocessed deletion: `republish_commands` stops there.
pub fn find_unprocessed(existing: &BTreeMap<Revision, ExistingRecords>) -> Vec<Revision> {
    let above = existing.iter().rev().take_while(|(_, c)| !c.supersedes());
    let mut found: Vec<_> = above
        .filter(|(_, c)| c.command && c.is_unprocessed())
        .map(|(revision, _)| *revision)
        .collect();
    found.reverse();
    found
}

/// Returns commands without an outcome whose messages are probably lost at `now`, in order: unprocessed ones, and those
/// that a service stopped working on. Leaves out commands below an accepted revision or a processed deletion.
pub fn find_lost(existing: &BTreeMap<Revision, ExistingRecords>, now: Timestamp) -> Vec<Revision> {
    let in_force = existing
        .iter()
        .rev()
        .find(|(_, c)| c.supersedes())
        .map_or(0, |(revision, _)| *revision);
    existing
        .range(in_force..)
        .filter(|(_, c)| c.is_lost(now))
        .map(|(revision, _)| *revision)
        .collect()
}

fn group_by_revision(entries: &[BlobEntry]) -> BTreeMap<Revision, ExistingRecords> {
    let mut all = BTreeMap::<Revision, ExistingRecords>::new();
    for entry in entries {
        if let Some((_, revision, part)) = keys::parse_record_key(&entry.key) {
            all.entry(revision).or_default().add(part, entry.modified);
        }
    }
    all
}

fn group_by_task(entries: &[BlobEntry]) -> Vec<ListedTask> {
    let mut last_commands = BTreeMap::<TaskId, (Revision, ExistingRecords)>::new();
    for entry in entries {
        let Some((id, revision, part)) = keys::parse_record_key(&entry.key) else {
            continue;
        };
        let (last, existing) = last_commands.entry(id).or_default();
        if revision > *last {
            *last = revision;
            *existing = ExistingRecords::default();
        }
        existing.add(part, entry.modified);
    }

    last_commands
        .into_iter()
        .map(|(id, (last, existing))| ListedTask {
            id,
            may_be_deleted: existing.may_be_deletion(last),
            has_ended_deletion: last > 1
                && existing.outcome
                && !existing.report
                && !existing.rendered,
        })
        .collect()
}

impl Records {
    /// Creates a command. Returns `false` if another command has the number.
    pub async fn create_command(&self, command: &Command) -> Result<bool, Error> {
        self.create_command_with_secrets(command, command).await
    }

    /// Like [`Self::create_command`], but stores only `hidden` in plain text.
    pub async fn create_command_with_secrets(
        &self,
        command: &Command,
        hidden: &Command,
    ) -> Result<bool, Error> {
        self.note_new_command();
        if command.action == Action::Delete {
            self.deletions().note_deletion(command.task).await?;
        }

        let key = command.key();
        self.encryption()
            .create_sealed(
                &key,
                &keys::record_key(&key, command.revision, keys::COMMAND),
                command,
                hidden,
            )
            .await
    }

    /// Returns a command of a task.
    pub async fn read_command(
        &self,
        key: &TaskKey,
        revision: Revision,
    ) -> Result<Option<Command>, Error> {
        self.encryption()
            .read_sealed(key, &keys::record_key(key, revision, keys::COMMAND))
            .await
    }

    /// Returns the existing records of a task by command, with one list call.
    pub async fn list_existing_records(
        &self,
        key: &TaskKey,
    ) -> Result<BTreeMap<Revision, ExistingRecords>, Error> {
        Ok(group_by_revision(
            &self
                .blobs
                .list(&keys::task_prefix(key), None, usize::MAX)
                .await?,
        ))
    }

    /// Like [`Self::list_existing_records`], but leaves out the commands below `first`.
    pub async fn list_records_from(
        &self,
        key: &TaskKey,
        first: Revision,
    ) -> Result<BTreeMap<Revision, ExistingRecords>, Error> {
        let after = (first > 1).then(|| keys::record_key(key, first - 1, "z"));
        Ok(group_by_revision(
            &self
                .blobs
                .list(&keys::task_prefix(key), after.as_deref(), usize::MAX)
                .await?,
        ))
    }

    /// Deletes objects that were stored at the same time as a report which rejects their revision.
    pub async fn discard_rendered(&self, key: &TaskKey, revision: Revision) -> Result<(), Error> {
        self.blobs
            .delete(&keys::record_key(key, revision, keys::RENDERED))
            .await
    }

    /// Stores the rendered objects of a revision. Returns `false` if the revision was already rendered.
    pub async fn put_rendered(
        &self,
        key: &TaskKey,
        revision: Revision,
        rendered: &Rendered,
    ) -> Result<bool, Error> {
        self.put_rendered_with_secrets(key, revision, rendered, rendered)
            .await
    }

    /// Like [`Self::put_rendered`], but stores only `hidden` in plain text.
    pub async fn put_rendered_with_secrets(
        &self,
        key: &TaskKey,
        revision: Revision,
        rendered: &Rendered,
        hidden: &Rendered,
    ) -> Result<bool, Error> {
        self.encryption()
            .create_sealed(
                key,
                &keys::record_key(key, revision, keys::RENDERED),
                rendered,
                hidden,
            )
            .await
    }

    /// Returns the rendered objects of a revision.
    pub async fn read_rendered(
        &self,
        key: &TaskKey,
        revision: Revision,
    ) -> Result<Option<Rendered>, Error> {
        self.encryption()
            .read_sealed(key, &keys::record_key(key, revision, keys::RENDERED))
            .await
    }

    /// Stores the result of validation. Returns `false` if there already is a result.
    pub async fn put_report(
        &self,
        key: &TaskKey,
        revision: Revision,
        report: &ValidationReport,
    ) -> Result<bool, Error> {
        self.blobs
            .create_json(&keys::record_key(key, revision, keys::REPORT), report)
            .await
    }

    /// Returns the result of validation.
    pub async fn read_report(
        &self,
        key: &TaskKey,
        revision: Revision,
    ) -> Result<Option<ValidationReport>, Error> {
        self.blobs
            .read_json(&keys::record_key(key, revision, keys::REPORT))
            .await
    }

    /// Stores the outcome of a command. Returns the valid outcome, which is the first outcome written.
    pub async fn put_outcome(
        &self,
        key: &TaskKey,
        revision: Revision,
        outcome: &Outcome,
    ) -> Result<Outcome, Error> {
        let record = keys::record_key(key, revision, keys::OUTCOME);
        if self.blobs.create_json(&record, outcome).await? {
            return Ok(outcome.clone());
        }
        let first = self.blobs.read_json(&record).await?;
        first.ok_or_else(|| {
            Error::Unavailable(
                "the store refused the outcome but has no earlier one; try again".to_owned(),
            )
        })
    }

    /// Returns the outcome of a command.
    pub async fn read_outcome(
        &self,
        key: &TaskKey,
        revision: Revision,
    ) -> Result<Option<Outcome>, Error> {
        self.blobs
            .read_json(&keys::record_key(key, revision, keys::OUTCOME))
            .await
    }

    /// Stores a note about a command, or replaces it. Consumers use notes for data that they need while they process
    /// the command. `name` must differ from the names of the other records.
    pub async fn put_note<T: Serialize>(
        &self,
        key: &TaskKey,
        revision: Revision,
        name: &str,
        note: &T,
    ) -> Result<(), Error> {
        self.blobs
            .put_json(&keys::record_key(key, revision, name), note)
            .await
    }

    /// Returns a note of [`Records::put_note`].
    pub async fn read_note<T: DeserializeOwned>(
        &self,
        key: &TaskKey,
        revision: Revision,
        name: &str,
    ) -> Result<Option<T>, Error> {
        self.blobs
            .read_json(&keys::record_key(key, revision, name))
            .await
    }

    /// Returns ids of a tenant's tasks after `after`, oldest first.
    pub async fn list_tasks(
        &self,
        tenant: &TenantName,
        after: Option<TaskId>,
        limit: usize,
    ) -> Result<Vec<TaskId>, Error> {
        Ok(self
            .list_task_entries(tenant, after, limit)
            .await?
            .into_iter()
            .map(|task| task.id)
            .collect())
    }

    /// Like [`Self::list_tasks`], and also returns which tasks may be deleted.
    pub async fn list_task_entries(
        &self,
        tenant: &TenantName,
        after: Option<TaskId>,
        limit: usize,
    ) -> Result<Vec<ListedTask>, Error> {
        let mut tasks = Vec::<ListedTask>::new();
        let mut from = after.map(|id| keys::after_task(tenant, id));
        while tasks.len() < limit {
            let page = self
                .blobs
                .list(
                    &keys::tasks_prefix(tenant),
                    from.as_deref(),
                    MAX_KEYS_PER_LIST,
                )
                .await?;
            tasks.extend(group_by_task(&page));
            if page.len() < MAX_KEYS_PER_LIST {
                break;
            }

            // Skip the remaining records of the page's last task. They may contain its deletion.
            let Some(last) = tasks.last_mut() else { break };
            last.may_be_deleted = true;
            last.has_ended_deletion = false;
            from = Some(keys::after_task(tenant, last.id));
        }
        tasks.truncate(limit);
        Ok(tasks)
    }

    /// Returns the names of all tenants that have records of tasks, task names or idempotency keys, sorted. Leaves out
    /// tenants that never sent a task. Needs a single list call per tenant. Skips blobs of other programs.
    pub async fn list_tenants_with_task_records(&self) -> Result<Vec<TenantName>, Error> {
        let mut tenants = Vec::new();
        let mut from = keys::AFTER_SYSTEM_RECORDS.to_owned();
        while let [entry] = self.blobs.list("", Some(&from), 1).await?.as_slice() {
            let first = entry.key.split('/').next().unwrap_or_default();
            if let Ok(tenant) = first.parse::<TenantName>() {
                from = keys::after_tenant(&tenant);
                tenants.push(tenant);
            } else {
                tracing::warn!(key = entry.key, "skipped a blob that belongs to no tenant");
                from = keys::after_top_folder(&entry.key);
            }
        }
        Ok(tenants)
    }

    /// Returns true if a task has no records, or its last command deletes it.
    pub(crate) async fn is_gone(&self, key: &TaskKey) -> Result<bool, Error> {
        let Some(last) = self
            .list_existing_records(key)
            .await?
            .into_keys()
            .next_back()
        else {
            return Ok(true);
        };
        Ok(self
            .read_command(key, last)
            .await?
            .is_some_and(|command| command.action == Action::Delete))
    }

    /// Deletes the selected revisions of a task. The commands go first, because one without other records would count as
    /// unprocessed.
    pub async fn delete_revisions(
        &self,
        key: &TaskKey,
        is_selected: impl Fn(Revision) -> bool,
    ) -> Result<(), Error> {
        let mut commands = Vec::new();
        let mut others = Vec::new();
        for entry in self
            .blobs
            .list(&keys::task_prefix(key), None, usize::MAX)
            .await?
        {
            match keys::parse_record_key(&entry.key) {
                Some((_, revision, keys::COMMAND)) if is_selected(revision) => {
                    commands.push(entry.key)
                }
                Some((_, revision, _)) if is_selected(revision) => others.push(entry.key),
                _ => {}
            }
        }

        self.blobs.delete_all(commands).await?;
        self.blobs.delete_all(others).await
    }
}
