//! Proves that the ledger has every ballot of a contest that was accepted before some moment. Without this proof, no
//! audit is settled.
//!
//! Until an accepted batch is in the ledger, it waits in a queue, or a `tally` process has it *in flight*: delivered,
//! but not counted yet. Four facts exclude both. Read their files in this order:
//!
//! 1. `processes`: every `tally` process reports its batches in flight, and none is silent.
//! 2. `consumers`: nobody else has batches, because each queue has exactly one consumer per process.
//! 3. `markers`: each queue has delivered the batches that it had, because messages sent behind them have arrived.
//! 4. `in_flight`: since then, each process has counted the batches of the contest that it had.
//!
//! For example, processes A and B consume one queue. Batch 7 waits in it when A audits its contest:
//!
//! 1. A and B have both reported within the last three seconds.
//! 2. The queue has two consumers.
//! 3. A sends two markers through the queue, behind batch 7. The consumers take turns: A gets batch 7, B the first
//!    marker, A the second. Once both processes report a marker, the queue has nothing left that it had before.
//! 4. A still reports a batch of the contest in flight. Its next report has none or only later ones, so batch 7 is in
//!    the ledger.
//!
//! Facts 1 to 3 concern all contests, so concurrent audits share their proof, the [`DeliveryProof`].
//!
//! The other files help: `reports` publishes what a process knows, `signals` receives the markers, `ballot_queues` asks
//! the bus, and `activity` shows which rounds need no new proof.

mod activity;
mod ballot_queues;
mod consumers;
mod in_flight;
mod markers;
mod processes;
mod reports;
mod signals;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::ensure;
use ballots::InFlightReport;
use contests::gate::DELIVERY_TIMEOUT;
use jiff::Timestamp;

use self::{
    ballot_queues::{BallotQueues, find_ballot_queues},
    consumers::SurplusConsumers,
    markers::Markers,
    processes::READ_PAUSE,
};

pub(crate) use self::{
    in_flight::{InFlightTracker, Reports},
    processes::CountingProcesses,
    reports::ReportPublisher,
    signals::read_signal,
};

/// Time after which an audit begins no further attempt, and no longer waits for a busy contest. Does not interrupt an
/// attempt to prove delivery, which has its own [`DELIVERY_TIMEOUT`].
const PROOF_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Proof of facts 1 to 3: the processes that report have received all ballots accepted before some time.
pub(crate) struct DeliveryProof {
    /// Ballots accepted before this time were delivered.
    pub(crate) at: Timestamp,
    /// One report per process that covers all of these ballots.
    reports: Reports,
}

impl DeliveryProof {
    /// Returns the time of the oldest gate data that any ingest uses because it cannot read newer data.
    pub(crate) fn stale_gates(&self) -> Option<Timestamp> {
        let reports = self.reports.values();
        reports.filter_map(|report| report.stale_gates).min()
    }
}

/// Proves the four facts for audits.
pub(crate) struct CompletenessProver {
    pub(crate) processes: Arc<CountingProcesses>,
    surplus_consumers: SurplusConsumers,
    markers: Markers,
    /// Last attempt to prove delivery, shared by concurrent callers.
    last_attempt: tokio::sync::Mutex<Option<DeliveryAttempt>>,
}

/// Start of an attempt, and its proof unless it has failed.
type DeliveryAttempt = (Instant, Option<Arc<DeliveryProof>>);

impl CompletenessProver {
    pub(crate) fn new(processes: &Arc<CountingProcesses>) -> Self {
        Self {
            processes: processes.clone(),
            surplus_consumers: SurplusConsumers::default(),
            markers: Markers::default(),
            last_attempt: tokio::sync::Mutex::default(),
        }
    }

    /// Proves that the ledger has all ballots of the contest accepted before `asked`.
    pub(crate) async fn prove_completeness(
        &self,
        contest: &str,
        mut asked: Instant,
    ) -> Option<Arc<DeliveryProof>> {
        let deadline = Instant::now() + PROOF_TIMEOUT;
        loop {
            if let Some(proof) = self.share_delivery_proof(asked).await
                && self.wait_until_counted(contest, &proof, deadline).await
            {
                return Some(proof);
            }

            if Instant::now() >= deadline {
                return None;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
            asked = Instant::now();
        }
    }

    /// Proves delivery at a moment after `asked`. One caller does it while the others wait.
    async fn share_delivery_proof(&self, asked: Instant) -> Option<Arc<DeliveryProof>> {
        let mut last = self.last_attempt.lock().await;
        if let Some((began, proof)) = &*last
            && *began >= asked
        {
            return proof.clone();
        }

        let began = Instant::now();
        let attempt = tokio::time::timeout(DELIVERY_TIMEOUT, self.prove_delivery()).await;
        if let Ok(Err(error)) = &attempt {
            tracing::debug!(%error, "no evidence that the ledger is complete");
        }

        let proof = attempt.ok().and_then(Result::ok).map(Arc::new);
        *last = Some((began, proof.clone()));
        proof
    }

    /// Proves facts 1 to 3, or says why there is no proof now.
    async fn prove_delivery(&self) -> anyhow::Result<DeliveryProof> {
        let (at, processes) = (Timestamp::now(), &*self.processes);
        let before = processes.read_reports().await?;
        ensure!(!processes.has_silent_process(), "a process is silent");

        let reports = match find_ballot_queues(&*processes.bus, &processes.in_flight).await? {
            BallotQueues::Empty => processes.wait_for_reports(&before).await?,
            BallotQueues::MayHaveBatches(queues) => {
                let surplus = &self.surplus_consumers;
                surplus
                    .check_consumers(&*processes.bus, &queues, before.len())
                    .await?;
                self.markers
                    .pass_through(processes, &queues, &before)
                    .await?
            }
        };
        Ok(DeliveryProof { at, reports })
    }

    /// Proves fact 4: waits until each process has counted the delivered batches of the contest. Returns `false` if
    /// that takes too long, or if a process stopped.
    async fn wait_until_counted(
        &self,
        contest: &str,
        delivered: &DeliveryProof,
        deadline: Instant,
    ) -> bool {
        let mut busy: Vec<&InFlightReport> = delivered.reports.values().collect();
        busy.retain(|then| !has_counted_all(then, contest, then.check));

        while !busy.is_empty() {
            if Instant::now() >= deadline {
                return false;
            }

            tokio::time::sleep(READ_PAUSE).await;
            let now = match self.processes.read_reports().await {
                Ok(now) => now,
                Err(error) => {
                    tracing::debug!(%error, contest, "could not read the reports of batches in flight");
                    return false;
                }
            };
            // The batches of a process that stopped are in a queue again.
            if !busy.iter().all(|then| now.contains_key(&then.process)) {
                return false;
            }

            busy.retain(|then| !has_counted_all(&now[&then.process], contest, then.check));
        }
        true
    }
}

/// Returns true if a process has counted the batches of the contest that it had at this check.
fn has_counted_all(report: &InFlightReport, contest: &str, check: u64) -> bool {
    let busy_since = report.busy_since.get(contest);
    busy_since.is_none_or(|busy_since| *busy_since > check)
}
