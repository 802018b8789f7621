//! Decides when a contest comes to rest: it has ended, and nothing is left to do for it. Services then leave it alone
//! until a request names it, so their idle work does not grow with the number of contests.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ballots::{BallotStore, LogQuery};
use contest_records::{CatalogChange, CatalogEvent, NameDigest, Rest};
use contests::{gate::ContestState, round::strip_round};
use jiff::{SignedDuration, Timestamp};

use crate::{
    StoreError,
    audit::Auditor,
    catalog::ContestCatalog,
    contest_close::ContestClose,
    definitions::{CurrentContest, DefinitionCache},
    standings::StandingsReader,
};

/// Interval at which sweeps look for expiring ballots in resting contests.
pub(crate) const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_hours(1);
/// Time after which no process accepts ballots for a withdrawn contest any more, even if its folder is slow.
const WITHDRAWAL_TIME: SignedDuration = SignedDuration::from_mins(2);

/// Records in the catalog which contests rest.
pub(crate) struct RestKeeper {
    pub(crate) ballots: Arc<dyn BallotStore>,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) auditor: Arc<Auditor>,
    pub(crate) standings: Arc<StandingsReader>,
}

impl RestKeeper {
    /// Lets a contest rest or wakes it, by the last audits of its rounds.
    pub(crate) async fn update_rest(&self, name: &str) -> Result<(), StoreError> {
        let Some(contest) = self.definitions.read_current(name).await? else {
            return Ok(());
        };
        let wanted = self.find_rest(&contest).await?;

        let log = &self.definitions.catalog.log;
        let differs = |known: Option<&Rest>| match (known, wanted) {
            (Some(&known @ Rest { since, .. }), Some(wanted)) => known != Rest { since, ..wanted },
            _ => known.is_some() != wanted.is_some(),
        };
        if !differs(log.last().find_rest(name)) {
            return Ok(());
        }

        let event = match wanted {
            Some(rest) => CatalogEvent::Rested(NameDigest::of(name), rest),
            None => CatalogEvent::Woken(NameDigest::of(name)),
        };
        log.change(|catalog| {
            let is_needed = catalog.find_edition(name) == contest.gate.edition
                && differs(catalog.find_rest(name));
            is_needed.then(|| CatalogChange::Event(event.clone()))
        })
        .await?;
        Ok(())
    }

    /// Returns the number of ledger entries of a round that is final, once its end is announced.
    async fn find_final_batches(
        &self,
        contest: &CurrentContest,
        close: ContestClose,
    ) -> Result<Option<u64>, StoreError> {
        let (seals, finalizer) = (&self.standings.seals, &self.standings.finalizer);
        let log_name = contest.log_name();
        finalizer.wait(&log_name).await;

        let unread = self.definitions.read_unread(contest).await?;
        let result = seals.read_result(&log_name, close).await?;
        let (Some(result), false) = (result, unread.need_decision()) else {
            return Ok(None);
        };

        // The process that stored the result may have ended before it announced it.
        finalizer.announcer.note_end(&log_name, close, result);
        let catalog = self.definitions.catalog.log.last();
        let is_resting = catalog.find_rest(&contest.definition.name).is_some();
        if !is_resting && finalizer.announcer.is_pending(&log_name) {
            return Ok(None);
        }

        Ok(self.count_audited(&log_name).or(Some(result.version)))
    }

    /// Returns the number of batches in a round's last audit.
    fn count_audited(&self, log_name: &str) -> Option<u64> {
        let latest = self.auditor.find_latest_audit(log_name)?;
        Some(latest.audit.totals.batches)
    }

    async fn find_rest(&self, contest: &CurrentContest) -> Result<Option<Rest>, StoreError> {
        let CurrentContest { definition, gate } = contest;
        let now = Timestamp::now();
        let close = ContestClose::find(&self.definitions, contest).await?;
        let is_withdrawn = gate.withdrawn.is_some_and(|at| now > at + WITHDRAWAL_TIME);
        let batches = match (gate.state_at(&definition.open, now), close) {
            (ContestState::Closed, Some(close)) => self.find_final_batches(contest, close).await?,
            (ContestState::Withdrawn, _) if is_withdrawn => {
                self.count_audited(&contest.log_name()).or(Some(0))
            }
            _ => None,
        };
        let Some(batches) = batches else {
            return Ok(None);
        };

        for log_name in contest.list_log_names() {
            // A round without an audit has no ballots.
            let latest = self.auditor.find_latest_audit(&log_name);
            let is_settled = latest.is_none_or(|latest| latest.audit.settled);
            let is_complete = is_settled && !self.standings.catch_up.is_running(&log_name);
            if !is_complete
                || has_expiring_ballots(&*self.ballots, &log_name, definition.retention).await?
            {
                return Ok(None);
            }
        }

        let records = self.definitions.records.in_edition(gate.edition);
        let last = records.read_last_gate(&definition.name).await?;
        let rest = Rest {
            revision: gate.withdrawn.is_none().then(|| definition.revision()),
            gate: last.number,
            closed: close.map(|close| close.at),
            batches,
            retention: definition.retention,
            has_audience: definition.audience.is_some(),
            is_jury: definition.voters.is_jury,
            since: now,
        };
        Ok((last.gate.steps == gate.steps && last.gate.round == gate.round).then_some(rest))
    }
}

/// Has the resting contests audited whose ledger lacks batches, for example because it was restored from a backup.
pub(crate) async fn check_resting_ledgers(
    ballots: &dyn BallotStore,
    catalog: &ContestCatalog,
    rounds: &[String],
) -> Result<(), ballots::Error> {
    // The rest has only the number of the last round, and does not say which one that is.
    let mut is_complete = BTreeMap::<&str, bool>::new();
    for round in rounds {
        if let Some(rest) = catalog.find_unused_rest(round)
            && rest.batches > 0
        {
            let batches = ballots.sum_ledger(round).await?.totals.batches;
            *is_complete.entry(strip_round(round)).or_default() |= batches == rest.batches;
        }
    }

    is_complete.retain(|_, is_complete| !*is_complete);
    is_complete.keys().for_each(|name| catalog.note_use(name));
    Ok(())
}

/// Returns true if `retention` is due for a ballot of a round before the next check but one.
pub(crate) async fn has_expiring_ballots(
    ballots: &dyn BallotStore,
    log_name: &str,
    retention: Option<Duration>,
) -> Result<bool, ballots::Error> {
    let horizon = Timestamp::now() + 2 * EXPIRY_CHECK_INTERVAL;
    let Some(until) = retention.and_then(|kept| horizon.checked_sub(kept).ok()) else {
        return Ok(false);
    };
    let query = LogQuery {
        until: Some(until),
        limit: 1,
        ..LogQuery::default()
    };
    match ballots.query_log(log_name, &query).await {
        // The next check finds them. An error would end the sweep of all contests.
        Err(error) if error.is_migrating() => Ok(false),
        page => Ok(!page?.rows.is_empty()),
    }
}
