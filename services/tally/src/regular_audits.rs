//! Audits all contests without a request, and finds out which closed ones are final.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::Ledger;
use bootstrap::Periodic;
use contest_records::{AcceptedListing, ContestRecords, CountSource};
use contests::{definition::RESERVED_NAME, round::strip_round};
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::{
    StoreError,
    audit::{AuditReuse, Auditor},
    definitions::DefinitionCache,
    resting::RestKeeper,
    standings::StandingsReader,
    timed_audit::TimedAudit,
};

/// Interval of audits without a request. They feed the alerts on lost ballots and on audits that do not settle.
const REGULAR_AUDIT_PAUSE: Duration = Duration::from_mins(1);
/// Interval of these audits while it is open whether missing ballots are lost.
const REPEAT_PAUSE: Duration = Duration::from_secs(10);
/// Number of contests whose records fill about one page of a list.
const CONTESTS_PER_LIST: usize = 200;
/// Number of records on one page of a list.
const RECORDS_PER_LIST: usize = 1_000;
/// Age from which the audit of a quiet round is repeated when it has its turn.
const REPEATED_AUDIT_AGE: Duration = Duration::from_mins(10);
/// Number of quiet rounds that have their turn in each pass. They share one proof.
const REPEATED_AUDITS: usize = 4;
/// All audits log under one target, so that one filter selects them.
const LOG_TARGET: &str = "tally::audit";

/// Runs the audits that nobody requests.
pub struct RegularAudits {
    pub(crate) ballots: Arc<dyn Ledger>,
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
    /// Number of requests for a list of all counts.
    count_pages: usize,
    /// Time of the next lists.
    due: Instant,
}

impl RegularAudits {
    /// Audits all contests regularly, and announces their ends, until `shutdown`.
    pub(crate) async fn audit_regularly(&self, shutdown: CancellationToken) {
        let audits = Periodic::every("audits", REGULAR_AUDIT_PAUSE)
            .retry_within(REPEAT_PAUSE)
            .woken_by(&self.due);
        tokio::join!(
            audits.run(&shutdown, || self.audit_until_conclusive()),
            shutdown.run_until_cancelled(self.standings.finalizer.announcer.announce_ends())
        );
    }

    async fn audit_until_conclusive(&self) -> Result<(), StoreError> {
        while !self.audit_all().await? {
            let _elapsed = tokio::time::timeout(REPEAT_PAUSE, self.due.notified()).await;
        }
        Ok(())
    }

    /// Audits all contests with accepted ballots in sequence. The audits share a `DeliveryProof` where it suffices. Also
    /// finds out which closed contests are final. Returns false if ballots are missing, and an audit could not find out
    /// whether they are lost.
    pub(crate) async fn audit_all(&self) -> Result<bool, StoreError> {
        let asked = Instant::now();
        let catalog = &self.definitions.catalog;
        let organized = catalog.read_recent().await?;
        let in_ledger = self
            .ballots
            .list_contests()
            .await?
            .into_iter()
            .map(|contest| contest.name)
            .collect();
        let (stored, mut listing) = self.list_stored(&in_ledger).await?;
        let StoredContests {
            rounds: mut counted,
            mut contests,
            count_pages,
            ..
        } = stored;
        counted.extend(in_ledger);
        counted.retain(|name| catalog.is_active(name));
        // Stored ledgers may have empty entries under this name.
        counted.remove(RESERVED_NAME);

        if listing.is_none() && counted.len() > count_pages {
            listing = Some(self.records.list_accepted().await?);
        }

        let mut is_conclusive = true;
        for (name, reuse) in self.plan_audits(&counted) {
            match self
                .auditor
                .update_audit(name, Some(asked), listing.as_ref(), reuse)
                .await
            {
                Ok(audited) => {
                    is_conclusive &= audited.is_proven || audited.audit.in_flight.at_least == 0;
                    self.store_counts(name, &audited).await;
                    if let Err(error) = self
                        .standings
                        .catch_up
                        .check_if_changed(name, audited.audit.totals.batches)
                        .await
                    {
                        tracing::debug!(target: LOG_TARGET, %error, contest = name, "could not check for late tallies");
                    }
                    self.check_final(name, asked, listing.as_ref()).await;
                }
                // Continues after a contest that cannot be read.
                Err(error) => {
                    tracing::debug!(target: LOG_TARGET, %error, contest = name, "could not audit a contest")
                }
            }
        }

        // A contest without ballots is not in the ledger, but becomes final too. One that is already final is checked
        // again: a new definition or a command may have opened it or changed its close, and only its records show that.
        contests.extend(
            organized
                .by_name
                .keys()
                .map(|name| organized.find_edition(name).qualify(name)),
        );
        let active = contests
            .iter()
            .filter(|name| catalog.is_active(name))
            .chain(&counted);
        let active: BTreeSet<&str> = active.map(|name| strip_round(name)).collect();
        for name in &active {
            let current = match self.definitions.read_current(name).await {
                Ok(Some(current)) => current,
                Ok(None) => continue,
                Err(error) => {
                    tracing::debug!(target: LOG_TARGET, %error, contest = name, "could not read a contest");
                    continue;
                }
            };
            if !counted.contains(&current.log_name()) {
                self.check_final(&current.log_name(), asked, listing.as_ref())
                    .await;
            }
        }

        // Last, so that all contests become final at the same time.
        for name in active {
            if let Err(error) = self.rests.update_rest(name).await {
                tracing::debug!(target: LOG_TARGET, %error, contest = name, "could not find out whether the contest rests");
            }
        }

        Ok(is_conclusive)
    }

    /// Decides for each round when its last audit suffices.
    fn plan_audits<'a>(&self, rounds: &'a BTreeSet<String>) -> BTreeMap<&'a String, AuditReuse> {
        let mut plan: BTreeMap<_, _> = rounds
            .iter()
            .map(|name| (name, AuditReuse::IfQuiet))
            .collect();
        let mut audited: Vec<_> = rounds
            .iter()
            .filter_map(|name| Some((name, self.auditor.find_latest_audit(name)?)))
            .collect();

        // An older copy of the database lacks the newest entries. Summing them up reveals the replacement.
        let newest = audited.iter().max_by_key(|(_, last)| {
            last.audit
                .producers
                .iter()
                .filter(|producer| producer.batches > 0)
                .map(|producer| producer.newest)
                .max()
        });
        if let Some((name, _)) = newest {
            plan.insert(*name, AuditReuse::IfSameLedger);
        }

        audited.retain(|(_, last)| last.ended.elapsed() >= REPEATED_AUDIT_AGE);
        audited.sort_by_key(|(_, last)| last.ended);
        for (name, _) in audited.into_iter().take(REPEATED_AUDITS) {
            plan.insert(name, AuditReuse::Never);
        }
        plan
    }

    /// Lists object storage, less often the more it has, so that the rate of requests stays the same. Also returns the
    /// list of counts if it is new.
    async fn list_stored(
        &self,
        in_ledger: &BTreeSet<String>,
    ) -> Result<(StoredContests, Option<AcceptedListing>), blobs::Error> {
        if let Some(last) = self
            .stored
            .lock()
            .as_ref()
            .filter(|last| Instant::now() < last.due)
        {
            return Ok((last.clone(), None));
        }

        let catalog = &self.definitions.catalog;
        let listing = self.records.list_accepted().await?;
        let count_pages = listing.count_records() / RECORDS_PER_LIST + 1;
        let mut rounds = listing.list_rounds();
        let mut contests = BTreeSet::from_iter(self.records.list_contests().await?);
        let pages = u32::try_from(contests.len() / CONTESTS_PER_LIST).unwrap_or(u32::MAX);

        // A restored database may lack a resting contest.
        rounds
            .difference(in_ledger)
            .for_each(|lost| catalog.note_use(lost));
        rounds.retain(|name| catalog.is_active(name));
        contests.retain(|name| catalog.is_active(name));

        let stored = StoredContests {
            rounds,
            contests,
            count_pages,
            due: Instant::now() + REGULAR_AUDIT_PAUSE * pages,
        };
        *self.stored.lock() = Some(stored.clone());
        Ok((stored, Some(listing)))
    }

    /// Stores the counts that only the ledger knows, so that later audits notice if it loses these ballots.
    async fn store_counts(&self, contest: &str, audited: &TimedAudit) {
        for count in &audited.unstored_counts {
            if let Err(error) = self
                .records
                .put_accepted(contest, count, CountSource::Ledger)
                .await
            {
                return tracing::debug!(target: LOG_TARGET, %error, contest, "could not store a count of the ledger");
            }
        }
    }

    /// Finds out whether a closed contest is final, so that lists show it even if nobody reads its standings. Reuses an
    /// audit that was asked for at `asked` or later.
    async fn check_final(&self, contest: &str, asked: Instant, listing: Option<&AcceptedListing>) {
        let current = match self.definitions.read_round(contest).await {
            Ok(Some(current)) => current,
            Ok(None) => return,
            Err(error) => {
                tracing::debug!(target: LOG_TARGET, %error, contest, "could not read a contest");
                return;
            }
        };
        if current
            .gate
            .closed_since(&current.definition.open, Timestamp::now())
            .is_none()
        {
            return;
        }

        // Checking the standings also makes them final. This needs a recent audit.
        let is_final = self.standings.is_known_final(&current).await;
        let reuse = if is_final {
            AuditReuse::IfQuiet
        } else {
            AuditReuse::Never
        };
        let checked = match self
            .auditor
            .update_audit(contest, Some(asked), listing, reuse)
            .await
        {
            Ok(audited) if is_final && audited.ended < asked => Ok(()),
            Ok(_) => self.standings.check_standings(&current).await.map(drop),
            Err(error) => Err(error),
        };

        if let Err(error) = checked {
            tracing::debug!(target: LOG_TARGET, %error, contest, "could not find out whether the contest is final");
        }
    }
}
