//! Compares ledger, log, counters and the numbers of accepted ballots.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use contests::{
    api::{CounterDifference, VerifyResult},
    catch_up::RevisionSurvey,
    ledger::KEY_SEPARATOR,
    standings::{Counts, Totals},
};
use futures::TryStreamExt;

use crate::{
    StoreError, Stores, audit::Auditor, catch_up::CatchUp, completeness::CountingProcesses,
    definitions::DefinitionCache, ledger_contests::LedgerContestCache,
};

const MAX_DIFFERENCES: usize = 100;
/// Attempts to compare counters and ledger in the same state while ballots arrive.
const MAX_ATTEMPTS: usize = 5;
/// Pause after a comparison that found a difference. Meanwhile, every process reports at least once, so its last report
/// shows which batches were in flight during the comparison.
const PAUSE: Duration = Duration::from_secs(1);

/// Returns by how much each counter differs from the ledger.
fn list_gaps(result: &VerifyResult) -> Vec<(Vec<String>, i64)> {
    let differences = result.differences.iter();
    Vec::from_iter(differences.map(|one| (one.counter.clone(), one.ledger - one.counters)))
}

#[derive(Default)]
struct TallyGaps {
    /// Numbers of ballots by tally.
    gaps: BTreeMap<String, u64>,
    /// True if they are being counted without a rebuild.
    are_closing: bool,
}

/// Compares ledger, log and counters.
pub struct ContestVerifier {
    pub(crate) stores: Stores,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) catch_up: Arc<CatchUp>,
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    pub(crate) processes: Arc<CountingProcesses>,
    pub(crate) auditor: Arc<Auditor>,
}

impl ContestVerifier {
    /// Compares the stores, and audits the ledger. For `expires`, see [`VerifyResult`].
    pub(crate) async fn verify(
        &self,
        contest: &str,
        expires: bool,
    ) -> Result<VerifyResult, StoreError> {
        let found = self.compare_stores(contest, expires).await?;
        let audited = self.auditor.audit(contest).await?;
        let audit = &audited.audit;
        let has_loss = audit.count_unaccepted_loss() > 0;
        let may_have_loss = !audited.is_proven && audit.in_flight.at_least > 0;
        let TallyGaps { gaps, are_closing } = self.find_gaps(contest).await?;

        Ok(VerifyResult {
            agrees: found.agrees && !has_loss && !may_have_loss && gaps.is_empty(),
            moving: !has_loss && (found.moving || (found.agrees && (may_have_loss || are_closing))),
            gaps,
            lost: audit.lost,
            loss_accepted: audit.loss_accepted,
            ..found
        })
    }

    /// Finds the earlier ballots that tallies lack, apart from those that the standings report as left out.
    async fn find_gaps(&self, log_name: &str) -> Result<TallyGaps, StoreError> {
        let Some(contest) = self.definitions.read_round(log_name).await? else {
            return Ok(TallyGaps::default());
        };
        if !self.catch_up.may_have_gaps(&contest).await? {
            return Ok(TallyGaps::default());
        }

        let mut counts = Counts::default();
        let mut survey = RevisionSurvey::default();
        let mut entries = self.stores.ballots.stream_entries(log_name, None);
        while let Some(entry) = entries.try_next().await? {
            counts.add_entry(&entry);
            survey.add_entry(&entry);
        }

        let shown = self.definitions.assess_coverage(&contest, &counts).await?;
        if let Some(result) = survey.finish() {
            counts.add_entry(&result);
        }
        let actual = self.definitions.assess_coverage(&contest, &counts).await?;

        let mut gaps = BTreeMap::new();
        for tally in &contest.definition.tallies {
            let (shown, actual) = (shown.find_gaps(&tally.name), actual.find_gaps(&tally.name));
            let uncounted = actual
                .catching_up
                .map_or(0, |progress| progress.total - progress.done);
            let unreported = actual.left_out.saturating_sub(shown.left_out);
            let ballots =
                (uncounted + unreported).max(actual.other_limit.saturating_sub(shown.other_limit));
            if ballots > 0 {
                gaps.insert(tally.name.clone(), ballots);
            }
        }
        Ok(TallyGaps {
            gaps,
            are_closing: !shown.is_complete(),
        })
    }

    /// Compares ledger, log and counters, repeatedly while ballots arrive.
    async fn compare_stores(
        &self,
        contest: &str,
        expires: bool,
    ) -> Result<VerifyResult, StoreError> {
        let mut attempt = 1;
        let mut last_gaps = None;

        loop {
            let reports = self.processes.read_reports().await?;
            let (mut found, log_agrees) = self.compare_once(contest, expires).await?;
            if found.agrees {
                return Ok(found);
            }

            tokio::time::sleep(PAUSE).await;
            if log_agrees {
                // A batch is in the ledger before it is in the counters. Such a gap closes, while that of lost counts
                // stays the same even if votes arrive steadily.
                let gaps = list_gaps(&found);
                let lacks_counts = gaps.iter().any(|(_, gap)| *gap > 0);
                let is_constant = last_gaps.as_ref() == Some(&gaps);
                found.moving = !(is_constant && (lacks_counts || !found.moving));
                last_gaps = Some(gaps);
            } else {
                // A batch may be in the log but not in the ledger yet, while neither changes.
                found.moving |= self.processes.was_busy_since(&reports, contest).await?;
            }

            if !found.moving || attempt == MAX_ATTEMPTS {
                return Ok(found);
            }
            attempt += 1;
        }
    }

    /// Compares once. Reads counters and ledger before and after the log: if they changed, ballots arrived meanwhile.
    /// Also returns true if log and ledger agree.
    async fn compare_once(
        &self,
        contest: &str,
        expires: bool,
    ) -> Result<(VerifyResult, bool), StoreError> {
        let counters_before = self.sum_counters(contest).await?.totals;
        let ledger = self.sum_ledger_counts(contest).await?;
        let logged = self.stores.ballots.count_ballots(contest).await?;
        let counters = self.sum_counters(contest).await?;
        let mut ledger_after = Totals::default();
        let mut entries = self.stores.ballots.stream_entries(contest, None);
        while let Some(entry) = entries.try_next().await? {
            ledger_after.add_entry(&entry);
        }

        let moving = counters_before != counters.totals || ledger.totals != ledger_after;
        let agrees =
            |in_log: u64, in_ledger: u64| in_log == in_ledger || (expires && in_log < in_ledger);
        let log_agrees = agrees(logged.counted, ledger_after.counted)
            && agrees(logged.over_limit, ledger_after.over_limit);

        let found = VerifyResult {
            agrees: ledger == counters && log_agrees,
            lost: 0,
            loss_accepted: false,
            moving,
            ledger: ledger.totals,
            counters: counters.totals,
            logged: logged.counted,
            logged_over_limit: logged.over_limit,
            expires,
            differences: find_differences(&ledger, &counters),
            gaps: BTreeMap::new(),
        };
        Ok((found, log_agrees))
    }

    async fn sum_ledger_counts(&self, contest: &str) -> Result<Counts, StoreError> {
        let mut counts = Counts::default();
        let mut entries = self.stores.ballots.stream_entries(contest, None);
        while let Some(entry) = entries.try_next().await? {
            counts.add_entry(&entry);
        }
        Ok(counts)
    }

    async fn sum_counters(&self, contest: &str) -> Result<Counts, StoreError> {
        match self.ledger_contests.find_counters(contest).await? {
            Some(set) => Ok(self.stores.counters.read_counts(&set).await?),
            None => Ok(Counts::default()),
        }
    }
}

fn find_differences(ledger: &Counts, counters: &Counts) -> Vec<CounterDifference> {
    let changes = ledger.counters.list_changes(&counters.counters);
    let found = changes.map(|(name, ledger, counters)| CounterDifference {
        counter: name.split(KEY_SEPARATOR).map(str::to_owned).collect(),
        ledger: ledger.unwrap_or(0),
        counters: counters.unwrap_or(0),
    });
    let differences = found.filter(|found| found.ledger != found.counters);
    differences.take(MAX_DIFFERENCES).collect()
}
