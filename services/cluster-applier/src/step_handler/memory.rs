//! Data about tasks that this process keeps in memory. Losing it does no harm.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    time::{Duration, Instant},
};

use messaging::topology::Delay;
use parking_lot::Mutex;
use task_model::{Revision, TaskKey};

use crate::task_step::TaskStep;

/// Maximum number of finished commands to remember. Their last messages may still arrive.
const MAX_FINISHED: usize = 20_000;
/// Number of entries at which a map removes its outdated ones. The same happens at each multiple.
const CLEANUP_SIZE: usize = 1_024;
/// Time after which a pending step may be forgotten, because another replica has probably run it.
const PENDING_TIME: Duration = Delay::S15.duration().saturating_mul(4);
/// Time after which a published health may be forgotten, even if the status does not show it yet. Longer than an
/// expected outage of status-worker.
const REPORTED_TIME: Duration = Duration::from_hours(1);

/// Memory of this process.
#[derive(Default)]
pub(super) struct Memory {
    /// Pending steps that this process published, or that follow a step which a watch triggered. A watch may trigger
    /// them early.
    pending: Mutex<RecentMap<TaskStep>>,
    /// Digests of the last published health of tasks whose last command has ended, until their status shows it.
    reported: Mutex<RecentMap<u64>>,
    finished: Mutex<FinishedCommands>,
}

/// Values by task, with the time at which each was added.
type RecentMap<T> = HashMap<TaskKey, (Instant, T)>;

fn insert_recent<T>(map: &mut RecentMap<T>, key: TaskKey, value: T, lifetime: Duration) {
    let now = Instant::now();
    if map.len() >= CLEANUP_SIZE && map.len().is_multiple_of(CLEANUP_SIZE) {
        map.retain(|_, (since, _)| now.duration_since(*since) < lifetime);
    }
    map.insert(key, (now, value));
}

/// Last commands that this process finished.
#[derive(Default)]
struct FinishedCommands {
    known: HashSet<(TaskKey, Revision)>,
    oldest_first: VecDeque<(TaskKey, Revision)>,
}

impl Memory {
    /// Returns the pending step of a task, which a watch may trigger early. None if the step would begin a series, or
    /// if its command has ended in the meantime.
    pub(super) fn pending_step(&self, key: &TaskKey) -> Option<TaskStep> {
        let step = self.pending.lock().get(key).map(|(_, step)| step.clone())?;

        // A step without a series begins one. A step that a watch triggers must not do that: it publishes no next step,
        // so nothing would continue the new series. Another replica may have begun a series with the pending message.
        // That series would end, because it is no longer the newest, and the command would be stuck.
        (step.series.is_some() && !self.is_finished(&step)).then_some(step)
    }

    /// Remembers a pending step. If another replica runs it, it is removed after a while.
    pub(super) fn remember_pending(&self, next: TaskStep) {
        insert_recent(
            &mut self.pending.lock(),
            next.key.clone(),
            next,
            PENDING_TIME,
        );
    }

    /// Adds to a step what this process learned in steps that a watch triggered.
    pub(super) fn add_early_results(&self, step: &mut TaskStep) {
        let pending = self.pending.lock().remove(&step.key);
        let Some(known) = pending
            .map(|(_, known)| known)
            .filter(|known| known.revision == step.revision)
        else {
            return;
        };

        // The steps that a watch triggered may have gone further than this one.
        if known.earlier_steps > step.earlier_steps {
            step.deadline = known.deadline;
            step.crashes = known.crashes;
        }

        if let Some(report) = known.reported
            && step.reported.as_ref().is_none_or(|own| own.at < report.at)
        {
            step.reported = Some(report);
        }
        step.jobs_version = known.jobs_version.max(step.jobs_version);
        step.start_logged |= known.start_logged;
    }

    /// Remembers the published health of a task whose last command has ended.
    pub(super) fn remember_reported(&self, key: &TaskKey, digest: u64) {
        insert_recent(
            &mut self.reported.lock(),
            key.clone(),
            digest,
            REPORTED_TIME,
        );
    }

    /// Returns true if the status does not show the last published health yet. `shown` is the digest of the status.
    pub(super) fn has_report_in_transit(&self, key: &TaskKey, shown: u64) -> bool {
        let mut reported = self.reported.lock();
        let is_in_transit = reported
            .get(key)
            .is_some_and(|(_, digest)| *digest != shown);
        if !is_in_transit {
            reported.remove(key);
        }
        is_in_transit
    }

    /// Returns true if this process has seen the end of the step's command.
    pub(super) fn is_finished(&self, step: &TaskStep) -> bool {
        self.finished
            .lock()
            .known
            .contains(&(step.key.clone(), step.revision))
    }

    /// Remembers the end of the step's command.
    pub(super) fn remember_finished(&self, step: &TaskStep) {
        let mut finished = self.finished.lock();
        let command = (step.key.clone(), step.revision);
        if finished.known.insert(command.clone()) {
            finished.oldest_first.push_back(command);
        }

        if finished.oldest_first.len() > MAX_FINISHED
            && let Some(oldest) = finished.oldest_first.pop_front()
        {
            finished.known.remove(&oldest);
        }
    }
}
