//! Audits: sums of the ledger, with proof that no ballot is on its way there ([`crate::completeness`]). Ballots that
//! ingest had accepted before the proof, and that the ledger lacks after it, are lost.
//!
//! Each contest has one audit at a time, shared by all callers. Standings only show whether the last audit was settled.
//! They wait only for the first audit of a contest, for a second at most.
//!
//! Without a request for it, a settled audit is not repeated, but *confirmed*: no ingest has accepted another ballot, and
//! no process has had a batch. That needs no message.

mod counts;

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use ballots::BallotStore;
use contest_records::{AcceptedBallots, AcceptedListing};
use contests::{Audit, audit::AuditContext, round::strip_round, seal::FinalResult};
use jiff::Timestamp;

use self::counts::{compare_counts, list_unstored_counts};
use crate::{
    StoreError,
    completeness::{CompletenessProver, DeliveryProof},
    contest_close::ContestClose,
    definitions::DefinitionCache,
    round_state::{RoundStates, audits::ContestAudits},
    seals::Seals,
    timed_audit::{CALM_AUDIT_PAUSE, TimedAudit},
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

/// Audits contests.
pub struct Auditor {
    pub(crate) ballots: Arc<dyn BallotStore>,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) seals: Arc<Seals>,
    pub(crate) prover: CompletenessProver,
    pub(crate) rounds: Arc<RoundStates>,
}

/// Evidence that no accepted ballot is on its way to the ledger.
enum Evidence {
    None,
    Proof(Arc<DeliveryProof>),
    /// The standings are final, so further ballots are late.
    Final,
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
    /// Audits a contest's current state.
    pub(crate) async fn audit(&self, contest: &str) -> Result<Arc<TimedAudit>, StoreError> {
        self.update_audit(contest, None, None, AuditReuse::Never)
            .await
    }

    /// Like [`Self::audit`], but reuses an audit that was asked for at `asked` or later, and may confirm an earlier one. A
    /// `listing` from after `asked` saves a request.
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
        let earlier = audits.find_latest();
        if let Some(latest) = &earlier
            && latest.asked >= earliest
        {
            return Ok(latest.clone());
        }

        let audited = self
            .run_audit(contest, asked, listing, reuse, &mut accepted)
            .await;
        let is_settled = audited.as_ref().is_ok_and(|audited| audited.audit.settled);
        metrics::gauge!("tally_settled", "contest" => contest.to_owned()).set(u8::from(is_settled));

        let audited = Arc::new(audited?);
        let earlier_loss = earlier.map_or(0, |earlier| earlier.audit.count_unaccepted_loss());
        report_loss(contest, &audited.audit, earlier_loss);
        audits.latest.send_replace(Some(audited.clone()));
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
        let (began, records) = (Instant::now(), &self.definitions.records);
        match listing {
            Some(listing) => records.follow_listed(contest, listing, accepted).await?,
            None => records.follow_accepted(contest, accepted).await?,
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
        let result = self.find_result(contest).await;
        let is_final = result.is_some();
        let evidence = if is_final {
            Evidence::Final
        } else {
            self.prove(contest, asked.unwrap_or(counted)).await
        };
        let mut audited = self
            .audit_ledger(contest, evidence, is_final, accepted)
            .await?;

        let is_fresh = asked.is_none() && !is_final;
        if audited.is_proven && !is_fresh && audited.audit.count_unaccepted_loss() > 0 {
            // The counts may include ballots that were accepted after this evidence.
            let evidence = self.prove(contest, counted).await;
            audited = self
                .audit_ledger(contest, evidence, is_final, accepted)
                .await?;
        }

        // A loss that the result names was accepted after this audit read the records.
        if let Some(result) = result
            && audited.is_proven
            && audited.audit.count_unaccepted_loss() > 0
            && audited.audit.lost != result.lost
        {
            self.seals.revoke_result(contest, result).await?;
        }

        if audited.is_proven
            && audited.audit.in_flight.at_least == 0
            && audited.audit.lost < accepted.accepted_loss
        {
            // Ballots have come back. The consent must not cover a later loss of the same size.
            records.accept_loss(contest, 0).await?;
        }

        (audited.asked, audited.began) = (asked.unwrap_or(began), began);
        Ok(audited)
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
        evidence: Evidence,
        is_final: bool,
        accepted: &AcceptedBallots,
    ) -> Result<TimedAudit, StoreError> {
        let earlier = self.find_latest_audit(contest);
        let began = Instant::now();
        let now = Timestamp::now();
        let replacements = self.ballots.count_replacements();
        let ledger = self.ballots.sum_ledger(contest).await?;

        let (at, is_proven, stale_gates) = match evidence {
            Evidence::None => (now, false, None),
            Evidence::Proof(proof) => (proof.at, true, proof.stale_gates()),
            Evidence::Final => (now, true, None),
        };
        let counts = accepted.list_counts();
        let context = AuditContext {
            now: at,
            complete: is_proven,
            is_final,
            counts: &compare_counts(&*self.ballots, contest, &counts, &ledger).await?,
            earlier_loss: earlier.map_or(0, |earlier| earlier.audit.lost),
            accepted_loss: accepted.accepted_loss,
        };
        let name = strip_round(contest);
        let audit = Audit::from_summaries(name, &ledger.producers, ledger.totals, context);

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

    async fn prove(&self, contest: &str, asked: Instant) -> Evidence {
        let proof = self.prover.prove_completeness(contest, asked).await;
        proof.map_or(Evidence::None, Evidence::Proof)
    }

    /// Returns the result of a round that is final and still closed. It needs no new proof.
    async fn find_result(&self, contest: &str) -> Option<FinalResult> {
        let found = async {
            if let Some(current) = self.definitions.read_round(contest).await?
                && let Some(close) = ContestClose::find(&self.definitions, &current).await?
            {
                return self.seals.read_result(contest, close).await;
            }
            Ok(None)
        };
        found.await.unwrap_or_else(|error| {
            tracing::debug!(%error, contest, "could not read a contest; its audit needs a new proof");
            None
        })
    }

    /// Returns a contest's last audit, however old.
    pub(crate) fn find_latest_audit(&self, contest: &str) -> Option<Arc<TimedAudit>> {
        self.contest_audits(contest).find_latest()
    }

    /// Forgets the settled audits, because the ledger is another one.
    pub(crate) fn forget_settled_audits(&self) {
        let states = self.rounds.list();
        for audits in states.values().filter_map(|state| state.audits.get()) {
            audits
                .latest
                .send_modify(|last| drop(last.take_if(|last| last.audit.settled)));
        }
    }

    fn contest_audits(&self, contest: &str) -> Arc<ContestAudits> {
        let state = self.rounds.open(contest);
        state.audits.get_or_init(Arc::default).clone()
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

        let last = audits.find_latest();
        if closing {
            self.start_audit_if_due(contest, &audits, AuditReuse::Never);
        } else if last.is_none_or(|last| !last.is_calm(batches, is_busy)) {
            self.start_audit_if_due(contest, &audits, AuditReuse::IfSameLedger);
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
        let is_due = *audits.next_due.lock() <= Some(Instant::now());
        if !is_due || audits.is_refreshing.swap(true, Ordering::Relaxed) {
            return;
        }

        let (auditor, contest, audits) = (self.clone(), contest.to_owned(), audits.clone());
        // Not awaited at shutdown, because it only reads.
        tokio::spawn(async move {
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
