//! Audits all contests without a request, and finds out which closed ones are final.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::BallotLog;
use contest_records::{ContestRecords, CountSource};
use contests::{audit::Signal, round::strip_round};
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::{
    StoreError,
    audit::{Auditor, TimedAudit},
    definitions::{CurrentContest, DefinitionCache},
    resting::RestKeeper,
    standings::StandingsReader,
};

/// Interval of audits without a request. They feed the alerts on lost ballots and on audits that do not settle.
const REGULAR_AUDIT_PAUSE: Duration = Duration::from_mins(1);
/// Interval of these audits while it is open whether missing ballots are lost.
const REPEAT_PAUSE: Duration = Duration::from_secs(10);
/// Number of contests whose records fill about one page of a list.
const CONTESTS_PER_LIST: usize = 200;
/// All audits log under one target, so that one filter selects them.
const LOG_TARGET: &str = "tally::audit";

/// Runs the audits that nobody requests.
pub struct RegularAudits {
    pub(crate) ballots: Arc<dyn BallotLog>,
    pub(crate) records: ContestRecords,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) auditor: Arc<Auditor>,
    pub(crate) standings: Arc<StandingsReader>,
    pub(crate) rests: RestKeeper,
    /// Starts the next audits at once.
    pub(crate) due: Notify,
    /// Result of the last lists of object storage.
    pub(crate) stored: Mutex<Option<StoredContests>>,
}

/// Contests that do not rest, as object storage has them.
#[derive(Clone)]
pub(crate) struct StoredContests {
    /// Log names of the rounds with accepted ballots.
    rounds: BTreeSet<String>,
    /// Stored names.
    contests: BTreeSet<String>,
    /// Time of the next lists.
    due: Instant,
}

impl RegularAudits {
    /// Audits all contests regularly, and announces their ends, until `shutdown`.
    pub(crate) async fn audit_regularly(&self, shutdown: CancellationToken) {
        let audits = async {
            loop {
                let audited = self.audit_all().await;
                if let Err(error) = &audited {
                    tracing::debug!(target: LOG_TARGET, %error, "could not audit every contest");
                }
                let pause = if matches!(audited, Ok(true)) { REGULAR_AUDIT_PAUSE } else { REPEAT_PAUSE };
                let _elapsed = tokio::time::timeout(pause, self.due.notified()).await;
            }
        };
        shutdown.run_until_cancelled(futures::future::join(audits, self.standings.announcer.announce_ends())).await;
    }

    /// Audits all contests with accepted ballots in sequence. The audits share a `DeliveryProof` where it suffices. Also
    /// finds out which closed contests are final. Returns false if ballots are missing, and an audit could not find out
    /// whether they are lost.
    async fn audit_all(&self) -> Result<bool, StoreError> {
        let asked = Instant::now();
        let catalog = &self.definitions.catalog;
        let organized = catalog.read_recent().await?;
        let in_ledger = self.ballots.list_contests().await?.into_iter().map(|contest| contest.name).collect();
        let StoredContests { rounds: mut counted, mut contests, .. } = self.list_stored(&in_ledger).await?;
        counted.extend(in_ledger);
        counted.retain(|name| catalog.is_active(name));
        // The ledger entries that older releases wrote for signals.
        counted.remove(Signal::CONTEST);
        let mut is_conclusive = true;
        for name in &counted {
            match self.auditor.audit_since(name, Some(asked)).await {
                Ok(audited) => {
                    is_conclusive &= audited.is_proven || audited.audit.in_flight.at_least == 0;
                    self.store_counts(name, &audited).await;
                    self.check_final(name, asked).await;
                }
                // Continues after a contest that cannot be read.
                Err(error) => tracing::debug!(target: LOG_TARGET, %error, contest = name, "could not audit a contest"),
            }
        }
        // A contest without ballots is not in the ledger, but becomes final too. One that is already final is checked
        // again: a new definition or a command may have opened it or changed its close, and only its records show that.
        contests.extend(organized.by_name.keys().map(|name| organized.find_edition(name).qualify(name)));
        let active = contests.iter().filter(|name| catalog.is_active(name)).chain(&counted);
        for name in active.map(|name| strip_round(name)).collect::<BTreeSet<_>>() {
            let Ok(Some(current)) = self.definitions.read_current(name).await else { continue };
            if !counted.contains(&current.log_name()) {
                self.check_final(&current.log_name(), asked).await;
            }
            if let Err(error) = self.rests.update_rest(name).await {
                tracing::debug!(target: LOG_TARGET, %error, contest = name, "could not find out whether the contest rests");
            }
        }
        Ok(is_conclusive)
    }

    /// Lists object storage, less often the more it has, so that the rate of requests stays the same.
    async fn list_stored(&self, in_ledger: &BTreeSet<String>) -> Result<StoredContests, blobs::Error> {
        if let Some(last) = self.stored.lock().as_ref().filter(|last| Instant::now() < last.due) {
            return Ok(last.clone());
        }
        let catalog = &self.definitions.catalog;
        let mut rounds = self.records.list_accepted_rounds().await?;
        let mut contests = BTreeSet::from_iter(self.records.list_contests().await?);
        let pages = u32::try_from(contests.len() / CONTESTS_PER_LIST).unwrap_or(u32::MAX);
        // A restored database may lack a resting contest.
        rounds.difference(in_ledger).for_each(|lost| catalog.note_use(lost));
        rounds.retain(|name| catalog.is_active(name));
        contests.retain(|name| catalog.is_active(name));
        let stored = StoredContests { rounds, contests, due: Instant::now() + REGULAR_AUDIT_PAUSE * pages };
        *self.stored.lock() = Some(stored.clone());
        Ok(stored)
    }

    /// Stores the counts that only the ledger knows, so that later audits notice if it loses these ballots.
    async fn store_counts(&self, contest: &str, audited: &TimedAudit) {
        for count in &audited.unstored_counts {
            if let Err(error) = self.records.put_accepted(contest, count, CountSource::Ledger).await {
                return tracing::debug!(target: LOG_TARGET, %error, contest, "could not store a count of the ledger");
            }
        }
    }

    /// Finds out whether a closed contest is final, so that lists show it even if nobody reads its standings. Reuses an
    /// audit that was asked for at `asked` or later.
    async fn check_final(&self, contest: &str, asked: Instant) {
        let Ok(Some(CurrentContest { definition, gate })) = self.definitions.read_round(contest).await else {
            return;
        };
        if gate.closed_since(&definition.open, Timestamp::now()).is_none() {
            return;
        }
        // Reading the standings of a final contest also records that it is final. This needs a recent audit.
        let checked = match self.auditor.audit_since(contest, Some(asked)).await {
            Ok(_) => self.standings.read_standings_data(definition, &gate).await.map(drop),
            Err(error) => Err(error),
        };
        if let Err(error) = checked {
            tracing::debug!(target: LOG_TARGET, %error, contest, "could not find out whether the contest is final");
        }
    }
}
