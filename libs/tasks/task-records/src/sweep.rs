//! Deletes records of commands that no service has processed, and old idempotency keys.

use std::collections::{BTreeMap, HashMap};

use blobs::{BlobEntry, Error};
use jiff::{SignedDuration, Timestamp};
use task_model::{Action, Revision, TaskId, TaskKey, TaskName, TenantName};

use crate::{
    ExistingRecords, Records,
    idempotency::IDEMPOTENCY_KEY_LIFETIME,
    keys,
    listing::{MAX_KEYS_PER_LIST, skip_invalid},
    tasks::{self, ABANDONED_AFTER},
};

/// Age after which claims of names are no longer checked. Claims are checked between the ages of 7 and 9 days, because
/// checking every claim in every sweep would cost too many reads in large tenants. Even if no sweep checks a claim,
/// another task can take over the name.
const MAX_CHECKED_CLAIM_AGE: SignedDuration = SignedDuration::from_hours(9 * 24);

/// Time for which the marker of a purged task stays. Longer than any message waits.
const PURGE_MARKER_LIFETIME: SignedDuration = SignedDuration::from_hours(8 * 24);

/// Time within which a request that has stored secrets also stores its command.
const REQUEST_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Limits beyond which a sweep reports tasks.
#[derive(Debug, Clone, Copy, Default)]
pub struct SweepLimits {
    /// Time before which deleted tasks are due to be purged.
    pub deleted_before: Option<Timestamp>,
    /// Number of revisions that a task keeps.
    pub revisions: Option<usize>,
}

/// Result of a sweep.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SweepReport {
    /// Tasks whose records the sweep deleted, because none of their commands was ever processed. The caller must call
    /// `StateStore::remove_task` for each.
    pub tasks: Vec<TaskKey>,
    /// Last commands that the sweep deleted from other tasks, because no service had processed them. The caller must
    /// remove the states of these tasks and compute them again.
    pub commands: Vec<(TaskKey, Revision)>,
    /// Commands whose messages are probably lost, in order. The caller must publish the commands again.
    pub lost_commands: Vec<(TaskKey, Vec<Revision>)>,
    /// Number of deleted idempotency keys.
    pub idempotency_keys: u64,
    /// Number of names that were released because their tasks do not exist.
    pub names: u64,
    /// Tasks that the caller must purge if they are deleted, and those whose purge was interrupted.
    pub purges: Vec<TaskKey>,
    /// Tasks with more revisions than the limit.
    pub long_histories: Vec<TaskKey>,
}

/// Deletes, as of `now`:
/// - tasks whose commands have no other records (report, rendering, note or outcome) and are all older than 7 days.
///   No service has stored a result for them in this time.
/// - the last command of any other task, if this command has no other records and is older than 7 days, because the
///   task would stay `PENDING`. Such a command is kept if it deletes the task, because objects may still exist.
/// - idempotency keys older than 24 h
/// - secrets, keys, checks of repositories and announced states of tasks that do not exist
///
/// Also frees the names of tasks that do not exist. Other commands whose messages are probably lost are only
/// reported. Tasks that were processed are kept, however long they run. Tasks and names with invalid records are
/// kept too. Only one sweep may run at a time, under a lease.
///
/// If the store fails in the middle, logs the error and returns the report so far, because the caller has to act on
/// the deletions in it. The next sweep continues.
pub async fn sweep(records: &Records, now: Timestamp) -> Result<SweepReport, Error> {
    sweep_with_limits(records, now, SweepLimits::default()).await
}

/// Like [`sweep()`], and reports the tasks that are beyond these limits.
pub async fn sweep_with_limits(
    records: &Records,
    now: Timestamp,
    limits: SweepLimits,
) -> Result<SweepReport, Error> {
    let mut report = SweepReport::default();
    let mut purged = records.purges().list_purged().await?;
    for tenant in records.list_tenants_with_task_records().await? {
        let mut sweep = Sweep {
            records,
            tenant,
            now,
            limits,
            purged: &mut purged,
            report: &mut report,
        };
        if let Err(error) = sweep.run().await {
            tracing::warn!(%error, "sweep interrupted; the next one continues");
            purged.clear();
            break;
        }
    }

    let expired = purged
        .into_iter()
        .filter(|(_, marked)| is_older(now, *marked, PURGE_MARKER_LIFETIME));
    if let Err(error) = records
        .purges()
        .unmark_purged(expired.map(|(id, _)| id))
        .await
    {
        tracing::warn!(%error, "could not delete the markers of purged tasks; the next sweep tries again");
    }
    if let Err(error) = records.deletions().sweep_deletions(now).await {
        tracing::warn!(%error, "could not shorten the index of deletions; the next sweep tries again");
    }

    for prefix in [
        keys::SECRETS,
        keys::TASK_KEYS,
        keys::FOLLOWS,
        keys::ANNOUNCED_TASKS,
    ] {
        if let Err(error) = sweep_secrets(records, prefix, now).await {
            tracing::warn!(%error, "could not look for abandoned secrets; the next sweep tries again");
        }
    }
    Ok(report)
}

/// Deletes the records under `prefix` whose task was never stored, or was deleted meanwhile.
async fn sweep_secrets(records: &Records, prefix: &str, now: Timestamp) -> Result<(), Error> {
    let mut after = None;
    loop {
        let page = records
            .blobs
            .list(prefix, after.as_deref(), MAX_KEYS_PER_LIST)
            .await?;
        let old = page
            .iter()
            .filter(|entry| now.duration_since(entry.modified) > REQUEST_TIME);
        for entry in old {
            let Some(key) = parse_secrets_key(&entry.key) else {
                continue;
            };
            if skip_invalid(records.is_gone(&key).await)? == Some(true) {
                records.blobs.delete(&entry.key).await?;
            }
        }

        if page.len() < MAX_KEYS_PER_LIST {
            return Ok(());
        }
        after = page.into_iter().next_back().map(|last| last.key);
    }
}

fn parse_secrets_key(key: &str) -> Option<TaskKey> {
    let mut parts = key.split('/').skip(1);
    Some(TaskKey {
        tenant: parts.next()?.parse().ok()?,
        id: parts.next()?.parse().ok()?,
    })
}

struct Sweep<'a> {
    records: &'a Records,
    tenant: TenantName,
    now: Timestamp,
    limits: SweepLimits,
    /// Markers of purged tasks, without those that still have records.
    purged: &'a mut HashMap<TaskId, Timestamp>,
    report: &'a mut SweepReport,
}

fn is_older(now: Timestamp, modified: Timestamp, age: SignedDuration) -> bool {
    now.duration_since(modified) > age
}

/// Returns the key after which the next page begins, or `None` after the last page, which is the only one that is not
/// full. Keys that are created later are left to the next sweep.
fn next_page_start(page: Vec<BlobEntry>) -> Option<String> {
    if page.len() < MAX_KEYS_PER_LIST {
        return None;
    }
    page.into_iter().next_back().map(|last| last.key)
}

impl Sweep<'_> {
    async fn run(&mut self) -> Result<(), Error> {
        self.sweep_tasks().await?;
        self.sweep_idempotency_keys().await?;
        self.sweep_names().await
    }

    async fn list_page(&self, prefix: &str, after: Option<&str>) -> Result<Vec<BlobEntry>, Error> {
        self.records
            .blobs
            .list(prefix, after, MAX_KEYS_PER_LIST)
            .await
    }

    /// Checks all tasks. Keys are sorted, so a task is complete when the next one begins.
    async fn sweep_tasks(&mut self) -> Result<(), Error> {
        let mut open: Option<(TaskId, BTreeMap<Revision, ExistingRecords>)> = None;
        let prefix = keys::tasks_prefix(&self.tenant);
        let mut after = None;
        loop {
            let page = self.list_page(&prefix, after.as_deref()).await?;
            for entry in &page {
                let Some((id, revision, part)) = keys::parse_record_key(&entry.key) else {
                    continue;
                };
                if open.as_ref().is_none_or(|(o, _)| *o != id)
                    && let Some((id, existing)) = open.replace((id, BTreeMap::new()))
                {
                    skip_invalid(self.sweep_task(id, &existing).await)?;
                }
                if let Some((_, existing)) = &mut open {
                    existing
                        .entry(revision)
                        .or_default()
                        .add(part, entry.modified);
                }
            }

            after = next_page_start(page);
            if after.is_none() {
                break;
            }
        }

        match open {
            Some((id, existing)) => skip_invalid(self.sweep_task(id, &existing).await).map(drop),
            None => Ok(()),
        }
    }

    async fn sweep_task(
        &mut self,
        id: TaskId,
        existing: &BTreeMap<Revision, ExistingRecords>,
    ) -> Result<(), Error> {
        if self.report_limits(id, existing) {
            return Ok(());
        }

        let abandoned = |c: &ExistingRecords| {
            c.is_unprocessed() && is_older(self.now, c.modified, ABANDONED_AFTER)
        };
        let Some((last, true)) = existing
            .last_key_value()
            .map(|(revision, c)| (*revision, abandoned(c)))
        else {
            self.report_lost(id, existing);
            return Ok(());
        };

        let all_abandoned = existing.values().all(abandoned);
        let key = TaskKey {
            tenant: self.tenant.clone(),
            id,
        };
        // Check again just before the deletion, because a command may have been added or processed since the page was
        // listed.
        if self.records.list_existing_records(&key).await? != *existing {
            return Ok(());
        }

        if all_abandoned {
            return self.remove_task(key, existing).await;
        }
        match self.records.read_command(&key, last).await? {
            Some(command) if command.action != Action::Delete => {
                self.records
                    .blobs
                    .delete(&keys::record_key(&key, last, keys::COMMAND))
                    .await?;
                self.report.commands.push((key, last));
                Ok(())
            }
            _ => {
                self.report_lost(key.id, existing);
                Ok(())
            }
        }
    }

    /// Reports a task that is beyond a limit. Returns true if it is to be purged.
    fn report_limits(
        &mut self,
        id: TaskId,
        existing: &BTreeMap<Revision, ExistingRecords>,
    ) -> bool {
        let key = || TaskKey {
            tenant: self.tenant.clone(),
            id,
        };

        // Only a deletion has an outcome and no report.
        let deletion = existing
            .values()
            .next_back()
            .filter(|last| last.outcome && !last.report);
        let is_due =
            deletion.is_some_and(|deletion| Some(deletion.modified) < self.limits.deleted_before);
        if self.purged.remove(&id).is_some() || is_due {
            self.report.purges.push(key());
            return true;
        }

        if self
            .limits
            .revisions
            .is_some_and(|limit| existing.len() > limit)
        {
            self.report.long_histories.push(key());
        }
        false
    }

    fn report_lost(&mut self, id: TaskId, existing: &BTreeMap<Revision, ExistingRecords>) {
        let lost = tasks::find_lost(existing, self.now);
        if !lost.is_empty() {
            self.report.lost_commands.push((
                TaskKey {
                    tenant: self.tenant.clone(),
                    id,
                },
                lost,
            ));
        }
    }

    /// Deletes a task, last command first, so that the next sweep can continue after a crash.
    async fn remove_task(
        &mut self,
        key: TaskKey,
        existing: &BTreeMap<Revision, ExistingRecords>,
    ) -> Result<(), Error> {
        let name = self
            .records
            .read_command(&key, 1)
            .await?
            .map(|command| command.name);

        self.records.deletions().note_deletion(key.id).await?;
        for revision in existing.keys().rev() {
            self.records
                .blobs
                .delete(&keys::record_key(&key, *revision, keys::COMMAND))
                .await?;
        }

        let id = key.id;
        self.report.tasks.push(key);
        match name {
            Some(name) => self.release_name(&name, id).await,
            None => Ok(()),
        }
    }

    async fn release_name(&mut self, name: &TaskName, id: TaskId) -> Result<(), Error> {
        let released = self
            .records
            .names()
            .release_name(&self.tenant, name, id)
            .await?;
        self.report.names += u64::from(released);
        Ok(())
    }

    async fn sweep_idempotency_keys(&mut self) -> Result<(), Error> {
        let prefix = keys::idempotency_prefix(&self.tenant);
        let mut after = None;
        let now = self.now;
        loop {
            let page = self.list_page(&prefix, after.as_deref()).await?;
            for entry in page
                .iter()
                .filter(|e| is_older(now, e.modified, IDEMPOTENCY_KEY_LIFETIME))
            {
                // A request may have used the expired key again since the list was read.
                if !self
                    .records
                    .idempotency()
                    .is_key_valid(&entry.key, now)
                    .await?
                {
                    self.records.blobs.delete(&entry.key).await?;
                    self.report.idempotency_keys += 1;
                }
            }

            after = next_page_start(page);
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn sweep_names(&mut self) -> Result<(), Error> {
        let prefix = keys::names_prefix(&self.tenant);
        let mut after = None;
        let now = self.now;
        loop {
            let page = self.list_page(&prefix, after.as_deref()).await?;
            for entry in page
                .iter()
                .filter(|e| is_older(now, e.modified, ABANDONED_AFTER))
            {
                if !is_older(self.now, entry.modified, MAX_CHECKED_CLAIM_AGE) {
                    skip_invalid(self.sweep_name(entry).await)?;
                }
            }
            after = next_page_start(page);
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Checks a claim if it is the last one of its name. A newer claim may belong to a task that is about to be stored.
    async fn sweep_name(&mut self, entry: &BlobEntry) -> Result<(), Error> {
        let Some((name, number)) = keys::parse_name_claim_key(&entry.key) else {
            return Ok(());
        };

        let last = self
            .records
            .names()
            .read_last_name_claim(&self.tenant, &name)
            .await?;
        let Some(id) = last
            .filter(|last| last.number == number)
            .and_then(|last| last.holder)
        else {
            return Ok(());
        };

        let key = TaskKey {
            tenant: self.tenant.clone(),
            id,
        };
        if self.records.list_existing_records(&key).await?.is_empty() {
            self.release_name(&name, id).await?;
        }
        Ok(())
    }
}
