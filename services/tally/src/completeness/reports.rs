//! Publishes what this process knows: its batches in flight, and the signals that it received.
//!
//! Reports are in the store of the log, where the other processes read them.

use std::{sync::Arc, time::Duration};

use ballots::{BallotStore, InFlightReport};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;

use super::processes::CountingProcesses;

/// Pause between two reports. Every second one is left out if nobody needs it.
const REPORT_PAUSE: Duration = Duration::from_millis(500);
/// Time after a marker in which an audit may wait for reports.
const AUDIT_TIME: Duration = Duration::from_secs(2);
/// Time to collect further markers before a report.
const MARKER_COLLECT_TIME: Duration = Duration::from_millis(10);
/// Pause between attempts to send the first report.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Interval at which this process removes reports of processes that are gone, and stops tracking postponed batches that
/// are in the ledger.
const CLEANUP_PAUSE: Duration = Duration::from_secs(1);

/// Publishes the reports of this process, and removes those of processes that are gone.
pub(crate) struct ReportPublisher {
    pub(crate) ballots: Arc<dyn BallotStore>,
    pub(crate) processes: Arc<CountingProcesses>,
}

impl ReportPublisher {
    /// Sends the first report, before this process receives messages. Returns `false` if it is stopped before that.
    pub(crate) async fn publish_first_report(&self, shutdown: &CancellationToken) -> bool {
        self.processes.in_flight.set_consuming(true);
        loop {
            let publish = async {
                self.ballots
                    .publish_report(&self.processes.create_report())
                    .await
            };
            let Some(published) = shutdown.run_until_cancelled(publish).await else {
                return false;
            };
            let Err(error) = published else { return true };
            tracing::warn!(%error, "could not send this process's first report; trying again");
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends reports until `finished`, then removes them.
    pub(crate) async fn publish_reports(&self, finished: CancellationToken) {
        let mut cleaned = Instant::now();
        let mut audited = Instant::now();

        // The report of the previous turn, if it was published.
        let mut previous = None;
        let mut ticks = interval(REPORT_PAUSE);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            tokio::select! {
                () = finished.cancelled() => break,
                _ = ticks.tick() => {}
                () = self.processes.in_flight.marker_arrived.notified() => {
                    audited = Instant::now();
                    sleep(MARKER_COLLECT_TIME).await;
                }
            }

            let report = self.processes.create_report();
            let is_known = previous
                .take()
                .is_some_and(|last| !has_news(&report, &last));
            if !is_known || audited.elapsed() < AUDIT_TIME {
                match self.ballots.publish_report(&report).await {
                    Ok(()) => previous = Some(report),
                    Err(error) => tracing::debug!(%error, "could not report the batches in flight"),
                }
            }

            if cleaned.elapsed() >= CLEANUP_PAUSE {
                cleaned = Instant::now();
                self.forget_counted_batches().await;
                self.processes.remove_gone_processes().await;
            }
        }

        self.stop_reporting().await;
    }

    /// Removes the last report, unless this process knows something that the others must wait for.
    async fn stop_reporting(&self) {
        self.forget_counted_batches().await;
        self.processes.in_flight.set_consuming(false);

        let postponed = self.processes.in_flight.list_postponed();
        if !postponed.is_empty() {
            // Keeps the last report, so that audits do not settle until the broker has delivered these batches again.
            let contests: Vec<_> = postponed.keys().collect();
            tracing::info!(
                ?contests,
                "stopping with postponed batches; audits settle later"
            );
            return;
        }

        if self.processes.create_report().stale_gates.is_some() {
            // The ingest that has sent the warning relies on it, and may be unable to repeat it.
            tracing::info!("stopping while an ingest cannot read gates; audits settle later");
            return;
        }

        if let Err(error) = self.ballots.withdraw_report(self.processes.own_id).await {
            tracing::debug!(%error, "could not withdraw the last report; audits settle later");
        }
    }

    /// Stops tracking postponed batches that are now in the ledger.
    async fn forget_counted_batches(&self) {
        for (contest, batches) in self.processes.in_flight.list_postponed() {
            for batch in batches {
                match self.ballots.find_entry(&contest, batch).await {
                    Ok(Some(_)) => self.processes.in_flight.forget_postponed(batch),
                    // One missing batch keeps its contest busy, so the others do not matter.
                    Ok(None) => break,
                    Err(error) => {
                        tracing::debug!(%error, contest, "could not look up a postponed batch");
                        break;
                    }
                }
            }
        }
    }
}

/// Returns true if the process has subscribed again, or a contest has become busy, since the `previous` report.
fn has_news(report: &InFlightReport, previous: &InFlightReport) -> bool {
    report.subscriptions != previous.subscriptions
        || report.busy_contests.keys().any(|contest| {
            report.was_busy(contest, previous.check) && !previous.was_busy(contest, previous.check)
        })
}
