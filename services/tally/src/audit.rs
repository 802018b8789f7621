//! Audits: sums of the ledger, with proof that no ballot is on its way there ([`crate::completeness`]). Ballots that
//! ingest had accepted before the proof, and that the ledger lacks after it, are lost.
//!
//! Each contest has one audit at a time, shared by all callers. Standings only show whether the last audit was settled.
//! They wait only for the first audit of a contest, for a second at most.
//!
//! Without a request for it, a settled audit is not repeated, but *confirmed*: no ingest has accepted another ballot, and
//! no process has had a batch. That needs no message.

mod counts;
mod pace;
mod timed_audit;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use ballots::BallotLog;
use contest_records::{AcceptedBallots, AcceptedListing, ContestRecords};
use contests::{Audit, Definition, Gate, audit::AuditContext, round::strip_round};
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::task::TaskTracker;

pub use self::timed_audit::TimedAudit;
use self::{
    counts::{compare_counts, list_unstored_counts},
    pace::BatchPace,
    timed_audit::CALM_AUDIT_PAUSE,
};
use crate::{
    StoreError,
    completeness::{CompletenessProver, DeliveryProof},
    contest_close::ContestClose,
    definitions::{CurrentContest, DefinitionCache},
};

/// Minimum time between two audits for standings.
const AUDIT_PAUSE: Duration = Duration::from_secs(1);
/// Pause after an audit for standings, as a multiple of the audit's duration. A process's first audit of a contest
/// takes longest, because it reads the whole ledger. The next audits read only new entries.
const PAUSE_FACTOR: u32 = 5;
/// Maximum age of an audit that standings use, plus the time until the next audit ends, which `read_last_audit` adds.
/// While somebody reads unchanged standings, the last audit exceeds this sum only if the log does not answer.
/// Two pauses, because a client that polls may come just before the first one ends.
const MAX_AUDIT_AGE: Duration = CALM_AUDIT_PAUSE.saturating_mul(2);
/// Time that standings wait for the first audit of a contest.
const FIRST_AUDIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Audits contests, and remembers which ones are final.
pub struct Auditor {
    ballots: Arc<dyn BallotLog>,
    records: ContestRecords,
    definitions: Arc<DefinitionCache>,
    prover: CompletenessProver,
    by_contest: Mutex<HashMap<String, Arc<ContestAudits>>>,
    tasks: TaskTracker,
}

/// Audits of one contest, one at a time.
#[derive(Default)]
struct ContestAudits {
    /// Counts as the last audit read them. Locked while an audit runs.
    accepted: tokio::sync::Mutex<AcceptedBallots>,
    latest: watch::Sender<Option<Arc<TimedAudit>>>,
    /// True while an audit for standings is running.
    is_refreshing: AtomicBool,
    pace: Mutex<BatchPace>,
    /// Earliest time of the next audit for standings.
    next_due: Mutex<Option<Instant>>,
    /// Set once the contest is final. It stays final until it gets another batch, for example from a requeued dead
    /// letter, or loses ballots.
    final_ledger: Mutex<Option<FinalLedger>>,
}

/// Ledger of a contest that became final.
#[derive(Clone, Copy)]
struct FinalLedger {
    /// The close after which it became final.
    close: ContestClose,
    /// Number of batches in the ledger.
    batches: u64,
}

/// Evidence that no accepted ballot is on its way to the ledger.
enum Evidence {
    None,
    Proof(Arc<DeliveryProof>),
    /// The contest became final with this number of batches. If the ledger has more now, this proves nothing.
    FinalWithBatches(u64),
}

/// Condition under which the last audit is confirmed instead of repeated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AuditReuse {
    Never,
    /// The counts are the same, and no batch was reported. Needs no command to the log.
    IfQuiet,
    /// In addition, the ledger has the same sums.
    IfSameLedger,
}

impl Auditor {
    pub(crate) fn new(
        ballots: &Arc<dyn BallotLog>,
        records: ContestRecords,
        definitions: &Arc<DefinitionCache>,
        prover: CompletenessProver,
    ) -> Self {
        Self {
            ballots: ballots.clone(),
            records,
            definitions: definitions.clone(),
            prover,
            by_contest: Mutex::default(),
            tasks: TaskTracker::new(),
        }
    }

    /// Audits a contest's current state.
    pub(crate) async fn audit(&self, contest: &str) -> Result<Audit, StoreError> {
        Ok(self.audit_since(contest, None).await?.audit.clone())
    }

    /// Audits a contest's current state, or reuses an audit that was asked for at `asked` or later.
    pub(crate) async fn audit_since(
        &self,
        contest: &str,
        asked: Option<Instant>,
    ) -> Result<Arc<TimedAudit>, StoreError> {
        self.update_audit(contest, asked, None, AuditReuse::Never)
            .await
    }

    /// Like [`Self::audit_since`], but may confirm the last audit. A `listing` from after `asked` saves a request.
    pub(crate) async fn update_audit(
        &self,
        contest: &str,
        asked: Option<Instant>,
        listing: Option<&AcceptedListing>,
        reuse: AuditReuse,
    ) -> Result<Arc<TimedAudit>, StoreError> {
        let earliest = asked.unwrap_or_else(Instant::now);
        let audits = self.contest_audits(contest);
        let mut accepted = audits.accepted.lock().await;
        if let Some(latest) = audits
            .latest
            .borrow()
            .as_ref()
            .filter(|latest| latest.asked >= earliest)
        {
            return Ok(latest.clone());
        }

        let audited = self
            .run_audit(contest, asked, listing, reuse, &mut accepted)
            .await;
        let is_settled = audited.as_ref().is_ok_and(|audited| audited.audit.settled);
        metrics::gauge!("tally_settled", "contest" => contest.to_owned()).set(if is_settled {
            1.0
        } else {
            0.0
        });

        let audited = Arc::new(audited?);
        let earlier = audits.latest.send_replace(Some(audited.clone()));
        report_loss(
            contest,
            &audited.audit,
            earlier.map_or(0, |earlier| earlier.audit.count_unaccepted_loss()),
        );
        Ok(audited)
    }

    async fn run_audit(
        &self,
        contest: &str,
        asked: Option<Instant>,
        listing: Option<&AcceptedListing>,
        reuse: AuditReuse,
        accepted: &mut AcceptedBallots,
    ) -> Result<TimedAudit, StoreError> {
        let began = Instant::now();
        match listing {
            Some(listing) => {
                self.records
                    .follow_listed(contest, listing, accepted)
                    .await?
            }
            None => self.records.follow_accepted(contest, accepted).await?,
        }

        if let Some(last) = self.find_latest_audit(contest)
            && last.has_settled_with(accepted)
            && self.can_reuse(contest, &last, reuse).await?
        {
            return Ok(TimedAudit {
                confirmed: Instant::now(),
                unstored_counts: vec![],
                ..TimedAudit::clone(&last)
            });
        }

        let counted = Instant::now();
        let evidence = self
            .find_evidence(contest, asked.unwrap_or(counted), Timestamp::now())
            .await;
        let is_fresh = asked.is_none() && !matches!(evidence, Evidence::FinalWithBatches(_));
        let mut audited = self.audit_ledger(contest, evidence, accepted).await?;

        if audited.is_proven && !is_fresh && audited.audit.count_unaccepted_loss() > 0 {
            // The counts may include ballots that were accepted after this evidence.
            let proof = self.prover.prove_completeness(contest, counted).await;
            audited = self
                .audit_ledger(
                    contest,
                    proof.map_or(Evidence::None, Evidence::Proof),
                    accepted,
                )
                .await?;
        }

        if audited.audit.count_unaccepted_loss() > 0 {
            *self.contest_audits(contest).final_ledger.lock() = None;
        }

        if audited.is_proven
            && audited.audit.in_flight.at_least == 0
            && audited.audit.lost < accepted.accepted_loss
        {
            // Ballots have come back. The consent must not cover a later loss of the same size.
            self.records.accept_loss(contest, 0).await?;
        }

        Ok(TimedAudit {
            asked: asked.unwrap_or(began),
            began,
            ..audited
        })
    }

    async fn can_reuse(
        &self,
        contest: &str,
        last: &TimedAudit,
        reuse: AuditReuse,
    ) -> Result<bool, StoreError> {
        let processes = &self.prover.processes;
        if reuse == AuditReuse::Never {
            return Ok(false);
        }

        if reuse == AuditReuse::IfSameLedger {
            processes.read_reports().await?;
            if self.ballots.sum_ledger(contest).await?.totals != last.audit.totals {
                return Ok(false);
            }
        }

        Ok(processes.find_quiet_since(contest) < last.asked
            && !processes.has_silent_process()
            && self.ballots.count_replacements() == last.replacements)
    }

    /// Sums up the ledger after the evidence was found, so that the sums include everything that it covers.
    async fn audit_ledger(
        &self,
        contest: &str,
        mut evidence: Evidence,
        accepted: &AcceptedBallots,
    ) -> Result<TimedAudit, StoreError> {
        let audits = self.contest_audits(contest);
        let began = Instant::now();
        let now = Timestamp::now();
        let replacements = self.ballots.count_replacements();
        let ledger = self.ballots.sum_ledger(contest).await?;

        if let Evidence::FinalWithBatches(batches) = evidence
            && batches != ledger.totals.batches
        {
            // The next audit must prove again that the ledger is complete.
            *audits.final_ledger.lock() = None;
            evidence = Evidence::None;
        }

        let (at, is_proven, stale_gates) = match evidence {
            Evidence::None => (now, false, None),
            Evidence::Proof(proof) => (proof.at, true, proof.stale_gates()),
            Evidence::FinalWithBatches(_) => (now, true, None),
        };
        let counts = accepted.list_counts();
        let context = AuditContext {
            now: at,
            complete: is_proven,
            counts: &compare_counts(&*self.ballots, contest, &counts, &ledger).await?,
            earlier_loss: audits
                .latest
                .borrow()
                .as_ref()
                .map_or(0, |latest| latest.audit.lost),
            accepted_loss: accepted.accepted_loss,
        };
        let audit = Audit::from_summaries(
            strip_round(contest),
            &ledger.producers,
            ledger.totals,
            context,
        );

        let unstored_counts = list_unstored_counts(&counts, &ledger, now);
        let ended = Instant::now();
        Ok(TimedAudit {
            audit,
            is_proven,
            unstored_counts,
            at,
            stale_gates,
            asked: began,
            began,
            ended,
            confirmed: ended,
            counts,
            accepted_loss: accepted.accepted_loss,
            replacements,
        })
    }

    async fn find_evidence(&self, contest: &str, asked: Instant, now: Timestamp) -> Evidence {
        let current = self.definitions.read_round(contest).await.inspect_err(|error| {
            tracing::debug!(%error, contest, "could not read a contest; its audit needs a new proof");
        });

        // A contest that is final and still closed needs no new proof.
        if let Ok(Some(CurrentContest { definition, gate })) = current
            && let Some(close) =
                ContestClose::find(&self.definitions, &definition, &gate, now).await
            && let Some(batches) = self.find_final_batches(contest, close)
        {
            return Evidence::FinalWithBatches(batches);
        }
        self.prover
            .prove_completeness(contest, asked)
            .await
            .map_or(Evidence::None, Evidence::Proof)
    }

    /// Returns the number of batches with which the contest became final after this close, if it did.
    pub(crate) fn find_final_batches(&self, contest: &str, close: ContestClose) -> Option<u64> {
        let last = *self.contest_audits(contest).final_ledger.lock();
        last.filter(|ledger| ledger.close == close)
            .map(|ledger| ledger.batches)
    }

    /// Returns true if the contest is closed and was found to be final.
    pub(crate) async fn is_known_final(&self, definition: &Definition, gate: &Gate) -> bool {
        let log_name = gate.name_log(&definition.name);
        let Some(audits) = self.by_contest.lock().get(&log_name).cloned() else {
            let rest = self
                .definitions
                .catalog
                .log
                .last()
                .find_rest(&definition.name)
                .copied();
            let closed = gate.closed_since(&definition.open, Timestamp::now());
            return closed.is_some() && rest.is_some_and(|rest| rest.closed >= closed);
        };

        // Saves reading the times of changes, for which object storage charges.
        if audits.final_ledger.lock().is_none() {
            return false;
        }

        let close = ContestClose::find(&self.definitions, definition, gate, Timestamp::now()).await;
        let unread = self.definitions.read_unread(definition, gate).await;
        close.is_some_and(|close| self.find_final_batches(&log_name, close).is_some())
            && unread.is_ok_and(|unread| !unread.need_decision())
    }

    /// Takes from the catalog that a resting contest is final, unless this process has its own findings.
    pub(crate) fn recall_rest(&self, contest: &str, close: ContestClose) {
        if self.by_contest.lock().contains_key(contest) {
            return;
        }

        let rest = self
            .definitions
            .catalog
            .log
            .last()
            .find_rest(strip_round(contest))
            .copied();
        if let Some(rest) = rest
            && rest.closed == Some(close.at)
            && close.redefined <= Some(rest.since)
        {
            self.note_final(contest, close, rest.batches);
        }
    }

    /// Frees the memory of the rounds that `keep` does not select, and ends their alerts.
    pub(crate) fn retain_rounds(&self, keep: &dyn Fn(&str) -> bool) {
        for (contest, _) in self
            .by_contest
            .lock()
            .extract_if(|contest, _| !keep(contest))
        {
            metrics::gauge!("tally_lost_ballots", "contest" => contest.clone()).set(0.0);
            metrics::gauge!("tally_settled", "contest" => contest).set(1.0);
        }
    }

    /// Stores that the contest became final after this close.
    pub(crate) fn note_final(&self, contest: &str, close: ContestClose, batches: u64) {
        *self.contest_audits(contest).final_ledger.lock() = Some(FinalLedger { close, batches });
    }

    /// Takes back that the contest is final, because a ranking is still counting or records are unread.
    pub(crate) fn forget_final(&self, contest: &str) {
        *self.contest_audits(contest).final_ledger.lock() = None;
    }

    /// Returns a contest's last audit, however old.
    pub(crate) fn find_latest_audit(&self, contest: &str) -> Option<Arc<TimedAudit>> {
        self.contest_audits(contest).latest.borrow().clone()
    }

    /// Forgets which contests are final, because the ledger is another one.
    pub(crate) fn forget_final_contests(&self) {
        for audits in self.by_contest.lock().values() {
            *audits.final_ledger.lock() = None;
            audits.latest.send_modify(|latest| {
                *latest = latest.take().filter(|latest| !latest.audit.settled)
            });
        }
    }

    fn contest_audits(&self, contest: &str) -> Arc<ContestAudits> {
        self.by_contest
            .lock()
            .entry(contest.to_owned())
            .or_default()
            .clone()
    }

    /// Returns a contest's last audit, at most some seconds old, and starts the next one if due. The next one is due
    /// sooner if the number of batches in the counters differs from that in the last audit, or if the contest is
    /// `closing`: closed, but not known to be final. `None` if the log or the records do not answer in time, and
    /// often while batches keep arriving.
    pub(crate) async fn read_last_audit(
        self: &Arc<Self>,
        contest: &str,
        batches: u64,
        closing: bool,
    ) -> Option<Arc<TimedAudit>> {
        let audits = self.contest_audits(contest);
        let is_busy = audits.pace.lock().observe(batches, Instant::now());

        let is_calm = !closing
            && audits
                .latest
                .borrow()
                .as_ref()
                .is_some_and(|latest| latest.is_calm(batches, is_busy));
        if !is_calm {
            let reuse = if closing {
                AuditReuse::Never
            } else {
                AuditReuse::IfSameLedger
            };
            self.start_audit_if_due(contest, &audits, reuse);
        }

        let mut latest = audits.latest.subscribe();
        let first =
            tokio::time::timeout(FIRST_AUDIT_TIMEOUT, latest.wait_for(Option::is_some)).await;
        let latest = first.ok()?.ok()?.clone()?;

        // Adds the time until the next audit ends: the pause before it, and its duration, which is about that of the
        // last one.
        let max_age = MAX_AUDIT_AGE + latest.duration() * (PAUSE_FACTOR + 1);
        (latest.confirmed.elapsed() < max_age).then_some(latest)
    }

    /// Starts an audit in the background, if one is due.
    fn start_audit_if_due(
        self: &Arc<Self>,
        contest: &str,
        audits: &Arc<ContestAudits>,
        reuse: AuditReuse,
    ) {
        let is_due = audits
            .next_due
            .lock()
            .is_none_or(|due| Instant::now() >= due);
        if !is_due || audits.is_refreshing.swap(true, Ordering::Relaxed) {
            return;
        }

        let auditor = self.clone();
        let contest = contest.to_owned();
        let audits = audits.clone();
        // Not awaited at shutdown, because it only reads.
        self.tasks.spawn(async move {
            let began = Instant::now();
            if let Err(error) = auditor.update_audit(&contest, None, None, reuse).await {
                tracing::warn!(%error, contest, "audit failed; standings are shown as not settled");
            }
            *audits.next_due.lock() =
                Some(Instant::now() + AUDIT_PAUSE.max(began.elapsed() * PAUSE_FACTOR));
            audits.is_refreshing.store(false, Ordering::Relaxed);
        });
    }
}

/// Sets the gauge of lost ballots, and logs a loss that differs from that of the `earlier` audit.
fn report_loss(contest: &str, audit: &Audit, earlier: u64) {
    let lost = audit.count_unaccepted_loss();
    #[expect(clippy::cast_precision_loss, reason = "a gauge")]
    metrics::gauge!("tally_lost_ballots", "contest" => contest.to_owned()).set(lost as f64);

    if lost > 0 && lost != earlier {
        let accepted = audit.accepted;
        tracing::error!(
            contest,
            lost,
            accepted,
            "accepted ballots are lost; the standings cannot become final"
        );
    }
}
