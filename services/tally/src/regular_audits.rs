//! Audits all contests without a request, and finds out which closed ones are final.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::Ledger;
use bootstrap::Periodic;
use contest_records::{AcceptedListing, CountSource};
use contests::{definition::RESERVED_NAME, round::strip_round};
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
        let in_ledger = self.ballots.list_contests().await?;
        let in_ledger = in_ledger.into_iter().map(|contest| contest.name).collect();
        let (stored, mut listing) = self.list_stored(&in_ledger).await?;
        let (mut counted, mut contests) = (stored.rounds, stored.contests);
        counted.extend(in_ledger);
        counted.retain(|name| catalog.is_active(name));
        // Stored ledgers may have empty entries under this name.
        counted.remove(RESERVED_NAME);

        if listing.is_none() && counted.len() > stored.count_pages {
            listing = Some(self.definitions.records.list_accepted().await?);
        }

        // Each step continues after a contest that fails.
        let (listing, mut is_conclusive) = (listing.as_ref(), true);
        for (name, reuse) in self.plan_audits(&counted) {
            let audited = self.auditor.update_audit(name, Some(asked), listing, reuse);
            let Some(audited) = log_failure(audited.await, name, "audit a contest") else {
                continue;
            };
            is_conclusive &= audited.is_proven || audited.audit.in_flight.at_least == 0;

            let stored = self.store_counts(name, &audited).await;
            log_failure(stored, name, "store a count of the ledger");
            let batches = audited.audit.totals.batches;
            let checked = self.standings.catch_up.check_if_changed(name, batches);
            log_failure(checked.await, name, "check for late tallies");
            let checked = self.check_final(name, asked, listing).await;
            log_failure(checked, name, "find out whether a contest is final");
        }

        // A contest without ballots is not in the ledger, but becomes final too. One that is already final is checked
        // again: a new definition or a command may have opened it or changed its close, and only its records show that.
        let names = organized.by_name.keys();
        contests.extend(names.map(|name| organized.find_edition(name).qualify(name)));
        contests.retain(|name| catalog.is_active(name));
        let active: BTreeSet<&str> = contests
            .union(&counted)
            .map(|one| strip_round(one))
            .collect();
        for name in &active {
            let current = self.definitions.read_current(name).await;
            if let Some(Some(current)) = log_failure(current, name, "read a contest")
                && !counted.contains(&current.log_name())
            {
                let checked = self.check_final(&current.log_name(), asked, listing).await;
                log_failure(checked, name, "find out whether a contest is final");
            }
        }

        // Last, so that all contests become final at the same time.
        for name in active {
            let updated = self.rests.update_rest(name).await;
            log_failure(updated, name, "find out whether a contest rests");
        }

        Ok(is_conclusive)
    }

    /// Decides for each round when its last audit suffices.
    fn plan_audits<'a>(&self, rounds: &'a BTreeSet<String>) -> BTreeMap<&'a String, AuditReuse> {
        let (mut plan, mut audited) = (BTreeMap::new(), Vec::new());
        for name in rounds {
            plan.insert(name, AuditReuse::IfQuiet);
            if let Some(last) = self.auditor.find_latest_audit(name) {
                audited.push((name, last));
            }
        }

        // An older copy of the database lacks the newest entries. Summing them up reveals the replacement.
        let newest = audited.iter().max_by_key(|(_, last)| {
            let with_batches = last.audit.producers.iter().filter(|one| one.batches > 0);
            with_batches.map(|producer| producer.newest).max()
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
        if let Some(last) = &*self.stored.lock()
            && Instant::now() < last.due
        {
            return Ok((last.clone(), None));
        }

        let catalog = &self.definitions.catalog;
        let listing = self.definitions.records.list_accepted().await?;
        let count_pages = listing.count_records() / RECORDS_PER_LIST + 1;
        let mut rounds = listing.list_rounds();
        let mut contests = BTreeSet::from_iter(self.definitions.records.list_contests().await?);
        let pages = u32::try_from(contests.len() / CONTESTS_PER_LIST).unwrap_or(u32::MAX);

        // A restored database may lack a resting contest.
        for lost in rounds.difference(in_ledger) {
            catalog.note_use(lost);
        }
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
    async fn store_counts(&self, contest: &str, audited: &TimedAudit) -> Result<(), blobs::Error> {
        let (records, source) = (&self.definitions.records, CountSource::Ledger);
        for count in &audited.unstored_counts {
            records.put_accepted(contest, count, source).await?;
        }
        Ok(())
    }

    /// Finds out whether a closed contest is final, so that lists show it even if nobody reads its standings. Reuses an
    /// audit that was asked for at `asked` or later.
    async fn check_final(
        &self,
        contest: &str,
        asked: Instant,
        listing: Option<&AcceptedListing>,
    ) -> Result<(), StoreError> {
        let current = self.definitions.read_round(contest).await?;
        let Some(current) = current.filter(|current| current.find_close().is_some()) else {
            return Ok(());
        };

        // Checking the standings also makes them final. This needs a recent audit.
        let is_final = self.standings.is_known_final(&current).await;
        let reuse = if is_final {
            AuditReuse::IfQuiet
        } else {
            AuditReuse::Never
        };
        let audited = self
            .auditor
            .update_audit(contest, Some(asked), listing, reuse)
            .await?;
        if !is_final || audited.ended >= asked {
            self.standings.check_standings(&current).await?;
        }
        Ok(())
    }
}

fn log_failure<T>(result: Result<T, impl Display>, contest: &str, step: &str) -> Option<T> {
    if let Err(error) = &result {
        tracing::debug!(target: LOG_TARGET, %error, contest, "could not {step}");
    }
    result.ok()
}
