//! Fact 1: every `tally` process reports its batches in flight, and none is silent.
//!
//! A process that stops withdraws its report. One that crashed stays silent, and prevents proof until the broker has
//! delivered its batches to others.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use ballots::{Coordination, InFlightReport};
use messaging::Bus;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{
    activity::RoundActivity, ballot_queues::have_postponed_batches_returned,
    in_flight::InFlightTracker, unproven::Unproven,
};

/// Pause between two looks at the reports while waiting for one.
pub(super) const READ_PAUSE: Duration = Duration::from_millis(25);
/// Silence of a process after which nothing can be proven. A running one reports at least once per second.
const MAX_SILENCE: Duration = Duration::from_secs(3);
/// Interval at which the reports are read while nothing else needs them, and no process is silent.
const WATCH_INTERVAL: Duration = Duration::from_secs(5);
/// Number of increases of `times_caught_up` to wait for. Needed if the embedded bus is empty, because then no
/// markers are sent.
///
/// A process increases the number when its handlers have received everything that was delivered before the previous
/// increase. The wait needs three increases to cover everything that was delivered before it:
///
/// 1. The first may have happened before the wait, and only its report came later.
/// 2. The second happens during the wait.
/// 3. The third covers everything that was delivered before the second, and so before the wait.
const COVERING_CATCH_UPS: u64 = 3;

/// Last report of every counting process, including this one.
pub(crate) type Reports = BTreeMap<Uuid, InFlightReport>;

/// The processes that count ballots, including this one. Reads their reports.
pub(crate) struct CountingProcesses {
    ballots: Arc<dyn Coordination>,
    bus: Arc<dyn Bus>,
    in_flight: Arc<InFlightTracker>,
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
        let mut last_checks = self.last_checks.lock();
        let gone = last_checks
            .iter_mut()
            .filter(|(_, last)| last.seen.elapsed() >= self.gone_after);
        let mut gone: Vec<_> = gone
            .map(|(process, last)| {
                (
                    *process,
                    last.gone_since.get_or_insert_with(Instant::now).elapsed(),
                )
            })
            .collect();
        gone.sort_unstable_by_key(|(_, known_for)| Reverse(*known_for));
        gone
    }

    /// Forgets for how long processes are gone. While the log or the broker does not answer, a silent process may still
    /// run, and postpone batches.
    fn forget_gone(&self) {
        self.last_checks
            .lock()
            .values_mut()
            .for_each(|last| last.gone_since = None);
    }
}

/// Returns true if the same processes report, with the same subscriptions.
pub(super) fn have_same_processes(before: &Reports, now: &Reports) -> bool {
    let is_same = |then: &InFlightReport| {
        now.get(&then.process)
            .is_some_and(|report| report.subscriptions == then.subscriptions)
    };
    before.len() == now.len() && before.values().all(is_same)
}

impl CountingProcesses {
    pub(crate) fn new(
        ballots: Arc<dyn Coordination>,
        bus: &Arc<dyn Bus>,
        in_flight: &Arc<InFlightTracker>,
        gone_after: Duration,
    ) -> Self {
        Self {
            ballots,
            bus: bus.clone(),
            in_flight: in_flight.clone(),
            own_id: Uuid::now_v7(),
            others: OtherProcesses {
                gone_after,
                last_checks: Mutex::default(),
            },
            activity: Mutex::new(RoundActivity::new(std::time::Instant::now())),
        }
    }

    /// Returns a report of this process. Other processes need `times_caught_up` only if their embedded bus is empty.
    pub(super) fn create_report(&self, times_caught_up: u64) -> InFlightReport {
        let subscriptions = self.bus.count_subscriptions();
        InFlightReport {
            times_caught_up,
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
            reports.push(self.create_report(0));
        }

        let reports = reports
            .into_iter()
            .map(|report| (report.process, report))
            .collect();
        self.activity
            .lock()
            .add_reports(&reports, std::time::Instant::now());
        Ok(reports)
    }

    /// Returns a time since which no process has reported a batch of a round. The reports are some seconds old.
    pub(crate) fn find_quiet_since(&self, contest: &str) -> std::time::Instant {
        self.activity
            .lock()
            .find_quiet_since(contest, std::time::Instant::now())
    }

    /// Frees the memory of the rounds that `keep` does not select.
    pub(crate) fn retain_rounds(&self, keep: &dyn Fn(&str) -> bool) {
        self.activity.lock().retain_rounds(keep);
    }

    /// Returns true if a process had not reported for some seconds when the reports were last read.
    pub(crate) fn has_silent_process(&self) -> bool {
        let read_at = Instant::from_std(self.activity.lock().read_at);
        self.others
            .last_checks
            .lock()
            .values()
            .any(|last| read_at - last.seen >= MAX_SILENCE)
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
    pub(super) async fn wait_for_reports(&self, before: &Reports) -> Result<Reports, Unproven> {
        let first = self.read_reports().await?;
        let covers_this_moment = |report: &InFlightReport| {
            if report.process == self.own_id {
                return true;
            }
            let then = first.get(&report.process);
            then.is_some_and(|then| {
                report.times_caught_up >= then.times_caught_up + COVERING_CATCH_UPS
            })
        };

        let mut now = first.clone();
        loop {
            if !have_same_processes(before, &now) {
                return Err(Unproven::ChangedProcesses);
            }
            if now.values().all(covers_this_moment) {
                return Ok(now);
            }

            sleep(READ_PAUSE).await;
            now = self.read_reports().await?;
        }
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
