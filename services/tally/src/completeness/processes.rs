//! Fact 1: every `tally` process reports its batches in flight, and none is silent.
//!
//! A process that stops withdraws its report. One that crashed stays silent, and prevents proof until the broker has
//! delivered its batches to others.

use std::{
    cmp::Reverse,
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{Coordination, InFlightReport};
use messaging::Bus;
use parking_lot::Mutex;
use tokio::time::sleep;
use uuid::Uuid;

use super::{
    activity::RoundActivity,
    ballot_queues::have_postponed_batches_returned,
    in_flight::{InFlightTracker, Reports},
};

/// Pause between two looks at the reports while waiting for one.
pub(super) const READ_PAUSE: Duration = Duration::from_millis(25);
/// Silence of a process after which nothing can be proven. A running one reports at least once per second.
const MAX_SILENCE: Duration = Duration::from_secs(3);
/// Interval at which the reports are read while nothing else needs them, and no process is silent.
const WATCH_INTERVAL: Duration = Duration::from_secs(5);
/// Number of further reports after which one is newer than a read. The first may only have been published later.
const COVERING_REPORTS: usize = 2;

/// The processes that count ballots, including this one. Reads their reports.
pub(crate) struct CountingProcesses {
    ballots: Arc<dyn Coordination>,
    pub(super) bus: Arc<dyn Bus>,
    pub(crate) in_flight: Arc<InFlightTracker>,
    /// Id of this process in reports and markers.
    pub(super) own_id: Uuid,
    others: OtherProcesses,
    activity: Mutex<RoundActivity>,
}

/// Other processes, as this one knows them from their reports.
struct OtherProcesses {
    /// Silence after which a process is gone: the broker has delivered its batches to others.
    gone_after: Duration,
    last_checks: Mutex<HashMap<Uuid, LastCheck>>,
}

/// Last check that a process has reported.
#[derive(Clone, Copy)]
struct LastCheck {
    number: u64,
    /// Time at which this process first read it.
    seen: Instant,
    /// Time at which the process was found to be gone.
    gone_since: Option<Instant>,
}

impl OtherProcesses {
    /// Replaces the known processes by those with a report.
    fn update<'a>(&self, reports: impl Iterator<Item = &'a InFlightReport>) {
        let mut last_checks = self.last_checks.lock();
        let mut known = HashMap::new();
        for report in reports {
            let check = match last_checks.get(&report.process) {
                Some(last) if last.number == report.check => *last,
                _ => LastCheck {
                    number: report.check,
                    seen: Instant::now(),
                    gone_since: None,
                },
            };
            known.insert(report.process, check);
        }
        *last_checks = known;
    }

    /// Returns the processes that are gone and for how long this is known, the longest first.
    fn list_gone(&self) -> Vec<(Uuid, Duration)> {
        let mut gone = Vec::new();
        for (process, last) in self.last_checks.lock().iter_mut() {
            if last.seen.elapsed() >= self.gone_after {
                let since = last.gone_since.get_or_insert_with(Instant::now);
                gone.push((*process, since.elapsed()));
            }
        }
        gone.sort_unstable_by_key(|(_, known_for)| Reverse(*known_for));
        gone
    }

    /// Forgets for how long processes are gone. While the log or the broker does not answer, a silent process may still
    /// run, and postpone batches.
    fn forget_gone(&self) {
        for last in self.last_checks.lock().values_mut() {
            last.gone_since = None;
        }
    }
}

impl CountingProcesses {
    pub(crate) fn new(
        ballots: Arc<dyn Coordination>,
        bus: &Arc<dyn Bus>,
        gone_after: Duration,
    ) -> Self {
        Self {
            ballots,
            bus: bus.clone(),
            in_flight: Arc::default(),
            own_id: Uuid::now_v7(),
            others: OtherProcesses {
                gone_after,
                last_checks: Mutex::default(),
            },
            activity: Mutex::new(RoundActivity::new(Instant::now())),
        }
    }

    /// Returns a report of this process.
    pub(super) fn create_report(&self) -> InFlightReport {
        let subscriptions = self.bus.count_subscriptions();
        InFlightReport {
            subscriptions,
            ..self.in_flight.create_report(self.own_id)
        }
    }

    /// Reads the last report of every counting process.
    pub(crate) async fn read_reports(&self) -> Result<Reports, ballots::Error> {
        let mut reports = self.ballots.list_reports().await?;
        reports.retain(|report| report.process != self.own_id);
        self.others.update(reports.iter());
        if self.in_flight.is_consuming() {
            reports.push(self.create_report());
        }

        let reports = Reports::from_iter(reports.into_iter().map(|one| (one.process, one)));
        self.activity.lock().add_reports(&reports, Instant::now());
        Ok(reports)
    }

    /// Reads the reports. Fails if a process has started, stopped or subscribed again, so that batches may have moved.
    pub(super) async fn read_same_processes(&self, before: &Reports) -> anyhow::Result<Reports> {
        let now = self.read_reports().await?;
        let identify = |report: &InFlightReport| (report.process, report.subscriptions);
        let are_same = before.values().map(identify).eq(now.values().map(identify));
        anyhow::ensure!(are_same, "the processes have changed");
        Ok(now)
    }

    /// Returns a time since which no process has reported a batch of a round. The reports are some seconds old.
    pub(crate) fn find_quiet_since(&self, contest: &str) -> Instant {
        let activity = self.activity.lock();
        activity.find_quiet_since(contest, Instant::now())
    }

    /// Frees the memory of the rounds that `keep` does not select.
    pub(crate) fn retain_rounds(&self, keep: &dyn Fn(&str) -> bool) {
        self.activity.lock().retain_rounds(keep);
    }

    /// Returns true if a process had not reported for some seconds when the reports were last read.
    pub(crate) fn has_silent_process(&self) -> bool {
        let read_at = self.activity.lock().read_at;
        let last_checks = self.others.last_checks.lock();
        let oldest = last_checks.values().map(|last| last.seen).min();
        oldest.is_some_and(|seen| read_at - seen >= MAX_SILENCE)
    }

    /// Returns true if a process may have had a batch of the contest in flight after it sent its report in `reports`.
    pub(crate) async fn was_busy_since(
        &self,
        reports: &Reports,
        contest: &str,
    ) -> Result<bool, ballots::Error> {
        let now = self.read_reports().await?;
        if self.has_silent_process() {
            return Ok(true);
        }

        Ok(now.values().any(|report| {
            let since = reports.get(&report.process).map_or(0, |then| then.check);
            report.was_busy(contest, since)
        }))
    }

    /// Waits until each process has sent a report that covers this moment. Fails if a process started or
    /// stopped meanwhile.
    pub(super) async fn wait_for_reports(&self, before: &Reports) -> anyhow::Result<Reports> {
        let mut now = self.read_same_processes(before).await?;
        for _ in 0..COVERING_REPORTS {
            let mut last = now.clone();
            last.remove(&self.own_id);
            while last.iter().any(|(id, last)| now[id].check == last.check) {
                sleep(READ_PAUSE).await;
                now = self.read_same_processes(before).await?;
            }
        }
        Ok(now)
    }

    /// Removes the reports of processes that are gone, once their postponed batches have been delivered again.
    pub(super) async fn remove_gone_processes(&self) {
        let others = &self.others;
        let is_recent =
            self.activity.lock().read_at.elapsed() < WATCH_INTERVAL.min(others.gone_after / 10);
        if is_recent && !self.has_silent_process() {
            return;
        }
        if let Err(error) = self.read_reports().await {
            tracing::debug!(%error, "could not read the reports of other processes");
            return others.forget_gone();
        }

        for (process, known_for) in others.list_gone() {
            match have_postponed_batches_returned(&*self.bus, known_for).await {
                Ok(true) => {
                    if let Err(error) = self.ballots.withdraw_report(process).await {
                        tracing::debug!(%error, %process, "could not remove a process's report; trying again");
                    }
                }
                Ok(false) => return,
                Err(error) => {
                    tracing::debug!(%error, "could not find out whether postponed batches have returned");
                    return others.forget_gone();
                }
            }
        }
    }
}
