//! Cached contest definitions. A revision never changes. The current one and the gate are read at most once per
//! second, and only if the catalog shows that they may have changed.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};

use bootstrap::state_log::{LoggedContest, LoggedRequest};
use contest_records::{Catalog, ContestChanges, ContestRecords, RecordsVersion};
use contests::{
    ContestRevision, Definition, Edition, Gate, Round,
    catch_up::Coverage,
    edition::parse_stored_name,
    round::{parse_log_name, strip_round},
    seal::LastActs,
    standings::Counts,
    unread::{UnreadCounts, UnreadRecords},
};
use futures::future::OptionFuture;
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::catalog::ContestCatalog;

const MAX_DEFINITIONS: usize = 1_000;
/// Maximum delay until a new revision or a gate change is visible.
const MAX_CACHE_AGE: Duration = Duration::from_secs(1);
/// Age at which a contest that is in use is read again without a notice, in case a writer has sent none.
const MAX_UNCHANGED_AGE: Duration = Duration::from_mins(5);
/// Time for which an unreadable revision is not read again. Many of its batches may wait, and each read delays the
/// batches of other contests in the same round.
const UNREADABLE_TIME: Duration = Duration::from_secs(5);

/// A contest as it is now.
#[derive(Clone)]
pub(crate) struct CurrentContest {
    pub(crate) definition: Arc<Definition>,
    pub(crate) gate: Gate,
}

impl CurrentContest {
    /// Returns the name of the gate's round in log, ledger and counters.
    pub(crate) fn log_name(&self) -> String {
        self.gate.name_log(&self.definition.name)
    }

    /// Logs a new state.
    pub(crate) fn log_state(
        &self,
        catalog: &Catalog,
        state: &str,
        cause: &str,
        request: Option<LoggedRequest<'_>>,
    ) {
        let name = &self.definition.name;
        let owner = catalog.by_name.get(name).map(|organized| &organized.tenant);
        let revision = Some(self.definition.revision().to_string());
        let logged = LoggedContest {
            id: self.gate.edition.qualify(name),
            name,
            owner,
            revision,
        };
        logged.log_state("tally", state, cause, request);
    }

    /// Returns the log names of this round and all earlier ones, the latest first.
    pub(crate) fn list_log_names(&self) -> Vec<String> {
        let stored_name = self.gate.edition.qualify(&self.definition.name);
        self.gate
            .round
            .list_up_to()
            .map(|round| round.name_log(&stored_name))
            .collect()
    }

    /// Returns the contest as it is in a round: closed if that has ended. `None` if it has not begun.
    pub(crate) fn select_round(self, round: Round) -> Option<Self> {
        Some(Self {
            gate: self.gate.select_round(round, &self.definition.open)?,
            definition: self.definition,
        })
    }
}

/// A cached value.
struct Cached<T> {
    /// Time before the look-up, so that the value is never older than its age says.
    read_at: Instant,
    /// Version of the records before the look-up.
    version: RecordsVersion,
    value: T,
}

impl<T> Cached<T> {
    /// Returns the value, unless it is too old.
    fn recent_value(&self) -> Option<&T> {
        (self.read_at.elapsed() < MAX_CACHE_AGE).then_some(&self.value)
    }

    /// Returns the value if the records still have its version.
    fn unchanged_value(&self, version: RecordsVersion, is_in_use: bool) -> Option<&T> {
        let is_too_old = is_in_use && self.read_at.elapsed() >= MAX_UNCHANGED_AGE;
        (version.is_same_as(self.version) && !is_too_old).then_some(&self.value)
    }
}

/// Reports of unread records, which are valid as long as the changes of their contest.
struct CachedUnread {
    changes: Arc<ContestChanges>,
    counts: UnreadCounts,
}

/// A [`blobs::Error::Corrupt`], and the time at which it occurred.
struct UnreadableRecord {
    read_at: Instant,
    key: String,
    reason: String,
}

/// Cached definitions, gates and times of changes.
pub struct DefinitionCache {
    pub(crate) records: ContestRecords,
    pub(crate) catalog: Arc<ContestCatalog>,
    revisions: Mutex<HashMap<(String, ContestRevision), Arc<Definition>>>,
    unreadable: Mutex<HashMap<(String, ContestRevision), UnreadableRecord>>,
    current: Mutex<HashMap<String, Cached<CurrentContest>>>,
    /// Locked while a contest is read.
    reads: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
    changes: Mutex<HashMap<String, Cached<Arc<ContestChanges>>>>,
    /// Reports of unread records by log name.
    unread: Mutex<HashMap<String, CachedUnread>>,
    /// Stored names of contests that existed when the catalog was read.
    with_known_owner: Mutex<HashSet<String>>,
}

impl DefinitionCache {
    pub(crate) fn new(records: &ContestRecords) -> Self {
        Self {
            records: records.clone(),
            catalog: Arc::new(ContestCatalog::new(records)),
            revisions: Mutex::default(),
            unreadable: Mutex::default(),
            current: Mutex::default(),
            reads: Mutex::default(),
            changes: Mutex::default(),
            unread: Mutex::default(),
            with_known_owner: Mutex::default(),
        }
    }

    /// Fails if the revision was unreadable within the last [`UNREADABLE_TIME`].
    fn check_readable(&self, revision: &(String, ContestRevision)) -> Result<(), blobs::Error> {
        match self.unreadable.lock().get(revision) {
            Some(UnreadableRecord {
                read_at,
                key,
                reason,
            }) if read_at.elapsed() < UNREADABLE_TIME => Err(blobs::Error::Corrupt {
                key: key.clone(),
                reason: reason.clone(),
            }),
            _ => Ok(()),
        }
    }

    fn note_unreadable(&self, revision: (String, ContestRevision), key: &str, reason: &str) {
        let mut unreadable = self.unreadable.lock();
        unreadable.retain(|_, record| record.read_at.elapsed() < UNREADABLE_TIME);
        let record = UnreadableRecord {
            read_at: Instant::now(),
            key: key.to_owned(),
            reason: reason.to_owned(),
        };
        unreadable.insert(revision, record);
    }

    /// Returns a contest's definition at a revision, or `None` if ingest never stored it. `contest` is a log name.
    pub(crate) async fn read_definition(
        &self,
        contest: &str,
        revision: ContestRevision,
    ) -> Result<Option<Arc<Definition>>, blobs::Error> {
        let Some((stored_name, _)) = parse_log_name(contest) else {
            return Ok(None);
        };
        let Some((contest, edition)) = parse_stored_name(stored_name) else {
            return Ok(None);
        };

        let key = (stored_name.to_owned(), revision);
        if let Some(kept) = self.revisions.lock().get(&key) {
            return Ok(Some(kept.clone()));
        }

        self.check_readable(&key)?;
        let read = self
            .records
            .in_edition(edition)
            .read_for_counting(contest, revision)
            .await;
        if let Err(blobs::Error::Corrupt {
            key: record,
            reason,
        }) = &read
        {
            self.note_unreadable(key.clone(), record, reason);
        }

        let found = read?.map(Arc::new);
        if let Some(found) = &found {
            let mut kept = self.revisions.lock();
            if kept.len() >= MAX_DEFINITIONS {
                kept.clear();
            }
            kept.insert(key, found.clone());
        }

        Ok(found)
    }

    /// Returns all revisions of the contest with this stored name.
    pub(crate) async fn read_revisions(
        &self,
        stored_name: &str,
    ) -> Result<Vec<Arc<Definition>>, blobs::Error> {
        let Some((contest, edition)) = parse_stored_name(stored_name) else {
            return Ok(vec![]);
        };
        self.read_definitions(
            stored_name,
            self.records
                .in_edition(edition)
                .list_revisions(contest)
                .await?,
        )
        .await
    }

    /// Returns those of these revisions that ingest has stored. `contest` is a log name.
    pub(crate) async fn read_definitions(
        &self,
        contest: &str,
        revisions: Vec<ContestRevision>,
    ) -> Result<Vec<Arc<Definition>>, blobs::Error> {
        let mut definitions = Vec::new();
        for revision in revisions {
            if let Some(definition) = self.read_definition(contest, revision).await? {
                definitions.push(definition);
            }
        }
        Ok(definitions)
    }

    /// Compares the counts of a round with the revisions under which its ballots were cast.
    pub(crate) async fn assess_coverage(
        &self,
        contest: &CurrentContest,
        counts: &Counts,
    ) -> Result<Coverage, blobs::Error> {
        let mut earlier: Vec<ContestRevision> = counts.count_by_revision().into_keys().collect();
        earlier.retain(|revision| *revision != contest.definition.revision());
        let earlier = self.read_definitions(&contest.log_name(), earlier).await?;
        Ok(Coverage::assess(
            &contest.definition,
            &Vec::from_iter(earlier.iter().map(Arc::as_ref)),
            counts,
        ))
    }

    /// Returns a catalog that has the owners of these existing contests. An owner is stored before its contest, so only
    /// new names cause a read.
    pub(crate) async fn read_owners(
        &self,
        names: &[&String],
    ) -> Result<Arc<Catalog>, blobs::Error> {
        let last = self.catalog.log.last();
        let stored_names = || {
            names
                .iter()
                .map(|name| last.find_edition(name).qualify(name))
        };
        if stored_names().any(|name| !self.with_known_owner.lock().contains(&name)) {
            self.catalog.log.read().await?;
            self.with_known_owner.lock().extend(stored_names());
        }
        Ok(self.catalog.log.last())
    }

    /// Returns when the contest was last changed, at most 1 s out of date.
    pub(crate) async fn read_changes(
        &self,
        contest: &str,
        edition: Edition,
    ) -> Result<Arc<ContestChanges>, blobs::Error> {
        let stored_name = edition.qualify(contest);
        if let Some(changes) = self
            .changes
            .lock()
            .get(&stored_name)
            .and_then(Cached::recent_value)
        {
            return Ok(changes.clone());
        }

        let version = self.catalog.read_version(contest).await?;
        let is_in_use = self.catalog.is_in_use(contest);
        if let Some(changes) = self
            .changes
            .lock()
            .get(&stored_name)
            .and_then(|cached| cached.unchanged_value(version, is_in_use))
        {
            return Ok(changes.clone());
        }

        let read_at = Instant::now();
        let changes = Arc::new(
            self.records
                .in_edition(edition)
                .find_contest_changes(contest)
                .await?,
        );
        self.changes.lock().insert(
            stored_name,
            Cached {
                read_at,
                version,
                value: changes.clone(),
            },
        );
        Ok(changes)
    }

    /// Reads the last acts of a round's contest, without a cache.
    pub(crate) async fn read_last_acts(&self, log_name: &str) -> Result<LastActs, blobs::Error> {
        let parsed = parse_log_name(log_name).and_then(|(stored, _)| parse_stored_name(stored));
        let Some((name, edition)) = parsed else {
            return Ok(LastActs::default());
        };
        let records = self.records.in_edition(edition);
        Ok(records.find_contest_changes(name).await?.last_acts())
    }

    /// Returns the unread records of the gate's round if it is closed, at most 1 s out of date.
    pub(crate) async fn read_unread(
        &self,
        definition: &Definition,
        gate: &Gate,
    ) -> Result<UnreadRecords, blobs::Error> {
        let (name, now) = (&definition.name, Timestamp::now());
        if gate.closed_since(&definition.open, now).is_none() {
            return Ok(UnreadRecords::default());
        }
        let changes = self.read_changes(name, gate.edition).await?;
        if !changes.has_unread {
            return Ok(UnreadRecords::default());
        }

        let close = gate.find_close(gate.round, &definition.open, now);
        let log_name = gate.name_log(name);
        if let Some(cached) = self.unread.lock().get(&log_name)
            && Arc::ptr_eq(&cached.changes, &changes)
        {
            return Ok(cached.counts.sum_for_close(close));
        }

        let records = self.records.in_edition(gate.edition);
        let counts = records.read_unread(name, gate.round).await?;
        let unread = counts.sum_for_close(close);
        self.unread
            .lock()
            .insert(log_name, CachedUnread { changes, counts });
        Ok(unread)
    }

    /// Makes the next call read the changes and the unread records of a contest again.
    pub(crate) fn forget_changes(&self, contest: &str, edition: Edition) {
        self.changes.lock().remove(&edition.qualify(contest));
    }

    /// Returns the contest in the round of a log name.
    pub(crate) async fn read_round(
        &self,
        log_name: &str,
    ) -> Result<Option<CurrentContest>, blobs::Error> {
        let Some((_, round)) = parse_log_name(log_name) else {
            return Ok(None);
        };
        let current = self.read_current(strip_round(log_name)).await?;
        Ok(current
            .and_then(|current| current.select_round(round))
            .filter(|current| current.log_name() == log_name))
    }

    /// Frees the memory of the contests that `keep` does not select by a stored name.
    pub(crate) fn retain_contests(&self, keep: &dyn Fn(&str) -> bool) {
        self.revisions.lock().retain(|(name, _), _| keep(name));
        self.changes.lock().retain(|name, _| keep(name));
        self.unread.lock().retain(|name, _| keep(name));
        self.with_known_owner.lock().retain(|name| keep(name));
        let mut current = self.current.lock();
        current.retain(|_, cached| keep(&cached.value.log_name()));
        self.reads
            .lock()
            .retain(|name, _| current.contains_key(name));
    }

    /// Makes the next call read the contest again.
    pub(crate) fn forget_current(&self, contest: &str) {
        self.current.lock().remove(contest);
    }

    /// Returns a contest's current definition and gate, or `None` if there is no such contest.
    pub(crate) async fn read_current(
        &self,
        contest: &str,
    ) -> Result<Option<CurrentContest>, blobs::Error> {
        if !contests::definition::is_contest_name(contest) {
            return Ok(None);
        }

        let find_recent = || {
            let current = self
                .current
                .lock()
                .get(contest)
                .and_then(Cached::recent_value)
                .cloned();
            current.filter(|current| {
                current.gate.edition == self.catalog.log.last().find_edition(contest)
            })
        };
        if let Some(current) = find_recent() {
            return Ok(Some(current));
        }

        // One caller reads a known contest, or else each waiting phone would. The others wait only briefly, so that they
        // do not fail one after the other during an outage.
        let reading = self.current.lock().contains_key(contest).then(|| {
            self.reads
                .lock()
                .entry(contest.to_owned())
                .or_default()
                .clone()
        });
        let _turn = OptionFuture::from(
            reading
                .as_ref()
                .map(|lock| timeout(MAX_CACHE_AGE, lock.lock())),
        )
        .await;
        if let Some(current) = find_recent() {
            return Ok(Some(current));
        }

        let read_at = Instant::now();
        let version = self.catalog.read_version(contest).await?;
        let is_in_use = self.catalog.is_in_use(contest);
        let edition = self.catalog.log.last().find_edition(contest);
        if let Some(current) = self
            .current
            .lock()
            .get(contest)
            .and_then(|cached| cached.unchanged_value(version, is_in_use))
            && current.gate.edition == edition
        {
            return Ok(Some(current.clone()));
        }

        let records = self.records.in_edition(edition);
        let Some(revision) = records.read_current_revision(contest).await? else {
            return Ok(None);
        };
        let Some(definition) = self
            .read_definition(&edition.qualify(contest), revision)
            .await?
        else {
            return Ok(None);
        };

        let read_gate = async {
            if definition.has_reveal() {
                Ok(records.read_revealed_gate(&definition).await?.gate)
            } else {
                records.read_gate(contest).await
            }
        };
        let (gate, withdrawn) = tokio::try_join!(read_gate, records.read_withdrawal(contest))?;
        let current = CurrentContest {
            definition,
            gate: Gate { withdrawn, ..gate },
        };

        let last = self.current.lock().insert(
            contest.to_owned(),
            Cached {
                read_at,
                version,
                value: current.clone(),
            },
        );
        if last.is_some_and(|last| last.value.definition.revision() != revision) {
            self.changes.lock().remove(&edition.qualify(contest));
        }
        Ok(Some(current))
    }
}
