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
    gate::ContestState,
    round::{parse_log_name, strip_round},
    seal::LastActs,
    standings::Counts,
    unread::{UnreadCounts, UnreadRecords},
};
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

    /// Returns its state at this moment.
    pub(crate) fn find_state(&self) -> ContestState {
        self.gate.state_at(&self.definition.open, Timestamp::now())
    }

    /// Returns true if it is closed or withdrawn.
    pub(crate) fn has_ended(&self) -> bool {
        [ContestState::Closed, ContestState::Withdrawn].contains(&self.find_state())
    }

    /// Returns since when it is closed; `None` if it is not.
    pub(crate) fn find_close(&self) -> Option<Timestamp> {
        let period = &self.definition.open;
        self.gate.closed_since(period, Timestamp::now())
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
        let rounds = self.gate.round.list_up_to();
        rounds.map(|round| round.name_log(&stored_name)).collect()
    }

    /// Returns the contest as it is in a round: closed if that has ended. `None` if it has not begun.
    pub(crate) fn select_round(self, round: Round) -> Option<Self> {
        Some(Self {
            gate: self.gate.select_round(round, &self.definition.open)?,
            definition: self.definition,
        })
    }
}

/// Cached values by the name of their contest.
struct RecordCache<T>(Mutex<HashMap<String, (ReadTime, T)>>);

/// Time and version of the records before a look-up, so that a value is never older than they say.
#[derive(Clone, Copy)]
struct ReadTime {
    at: Instant,
    version: RecordsVersion,
}

impl<T: Clone> RecordCache<T> {
    /// Returns a value, unless it is too old.
    fn find_recent(&self, name: &str) -> Option<T> {
        let (read, value) = self.0.lock().get(name)?.clone();
        (read.at.elapsed() < MAX_CACHE_AGE).then_some(value)
    }

    /// Returns a value if the records still have its version.
    fn find_unchanged(&self, name: &str, now: ReadTime, is_in_use: bool) -> Option<T> {
        let (read, value) = self.0.lock().get(name)?.clone();
        let is_too_old = is_in_use && read.at.elapsed() >= MAX_UNCHANGED_AGE;
        (now.version.is_same_as(read.version) && !is_too_old).then_some(value)
    }
}

/// Stored name of a contest, and one of its revisions.
type RevisionKey = (String, ContestRevision);

/// Cached definitions, gates and times of changes.
pub struct DefinitionCache {
    pub(crate) records: ContestRecords,
    pub(crate) catalog: Arc<ContestCatalog>,
    revisions: Mutex<HashMap<RevisionKey, Arc<Definition>>>,
    /// Time, key and reason of each [`blobs::Error::Corrupt`].
    unreadable: Mutex<HashMap<RevisionKey, (Instant, String, String)>>,
    current: RecordCache<CurrentContest>,
    /// Locked while a contest is read.
    reads: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
    changes: RecordCache<Arc<ContestChanges>>,
    /// Reports of unread records by log name. They are valid as long as the changes of their contest.
    unread: Mutex<HashMap<String, (Arc<ContestChanges>, UnreadCounts)>>,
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
            current: RecordCache(Mutex::default()),
            reads: Mutex::default(),
            changes: RecordCache(Mutex::default()),
            unread: Mutex::default(),
            with_known_owner: Mutex::default(),
        }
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

        if let Some((at, key, reason)) = self.unreadable.lock().get(&key).cloned()
            && at.elapsed() < UNREADABLE_TIME
        {
            return Err(blobs::Error::Corrupt { key, reason });
        }

        let records = self.records.in_edition(edition);
        let read = records.read_for_counting(contest, revision).await;
        if let Err(blobs::Error::Corrupt { key: of, reason }) = &read {
            let mut unreadable = self.unreadable.lock();
            unreadable.retain(|_, (at, ..)| at.elapsed() < UNREADABLE_TIME);
            unreadable.insert(key.clone(), (Instant::now(), of.clone(), reason.clone()));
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

    /// Returns all revisions of a contest, without a cache of their list.
    pub(crate) async fn read_revisions(
        &self,
        contest: &CurrentContest,
    ) -> Result<Vec<Arc<Definition>>, blobs::Error> {
        let records = self.records.in_edition(contest.gate.edition);
        let revisions = records.list_revisions(&contest.definition.name).await?;
        self.read_definitions(&contest.log_name(), revisions).await
    }

    /// Returns those of these revisions that ingest has stored. `contest` is a log name.
    async fn read_definitions(
        &self,
        contest: &str,
        revisions: Vec<ContestRevision>,
    ) -> Result<Vec<Arc<Definition>>, blobs::Error> {
        let mut definitions = Vec::new();
        for revision in revisions {
            definitions.extend(self.read_definition(contest, revision).await?);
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
        let earlier = Vec::from_iter(earlier.iter().map(Arc::as_ref));
        Ok(Coverage::assess(&contest.definition, &earlier, counts))
    }

    /// Returns a catalog that has the owners of these existing contests. An owner is stored before its contest, so only
    /// new names cause a read.
    pub(crate) async fn read_owners(&self, names: &[&str]) -> Result<Arc<Catalog>, blobs::Error> {
        let last = self.catalog.log.last();
        let stored_names = names.iter().map(|one| last.find_edition(one).qualify(one));
        let mut new = Vec::from_iter(stored_names);
        new.retain(|name| !self.with_known_owner.lock().contains(name));
        if !new.is_empty() {
            self.catalog.log.read().await?;
            self.with_known_owner.lock().extend(new);
        }
        Ok(self.catalog.log.last())
    }

    async fn begin_read(&self, contest: &str) -> Result<ReadTime, blobs::Error> {
        let at = Instant::now();
        let version = self.catalog.read_recent().await?.find_version(contest);
        Ok(ReadTime { at, version })
    }

    /// Returns when the contest was last changed, at most 1 s out of date.
    pub(crate) async fn read_changes(
        &self,
        contest: &CurrentContest,
    ) -> Result<Arc<ContestChanges>, blobs::Error> {
        let (name, edition) = (&contest.definition.name, contest.gate.edition);
        let stored_name = edition.qualify(name);
        if let Some(changes) = self.changes.find_recent(&stored_name) {
            return Ok(changes);
        }

        let (now, is_in_use) = (self.begin_read(name).await?, self.catalog.is_in_use(name));
        if let Some(changes) = self.changes.find_unchanged(&stored_name, now, is_in_use) {
            return Ok(changes);
        }

        let records = self.records.in_edition(edition);
        let changes = Arc::new(records.find_contest_changes(name).await?);
        let cached = (now, changes.clone());
        self.changes.0.lock().insert(stored_name, cached);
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
        contest: &CurrentContest,
    ) -> Result<UnreadRecords, blobs::Error> {
        if contest.find_close().is_none() {
            return Ok(UnreadRecords::default());
        }
        let changes = self.read_changes(contest).await?;
        if !changes.has_unread {
            return Ok(UnreadRecords::default());
        }

        let CurrentContest { definition, gate } = contest;
        let close = gate.find_close(gate.round, &definition.open, Timestamp::now());
        let log_name = contest.log_name();
        if let Some((known, counts)) = self.unread.lock().get(&log_name)
            && Arc::ptr_eq(known, &changes)
        {
            return Ok(counts.sum_for_close(close));
        }

        let records = self.records.in_edition(gate.edition);
        let counts = records.read_unread(&definition.name, gate.round).await?;
        let unread = counts.sum_for_close(close);
        self.unread.lock().insert(log_name, (changes, counts));
        Ok(unread)
    }

    /// Makes the next call read the changes and the unread records of a contest again.
    pub(crate) fn forget_changes(&self, contest: &str, edition: Edition) {
        self.changes.0.lock().remove(&edition.qualify(contest));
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
        let selected = current.and_then(|current| current.select_round(round));
        Ok(selected.filter(|selected| selected.log_name() == log_name))
    }

    /// Frees the memory of the contests that `keep` does not select by a stored name.
    pub(crate) fn retain_contests(&self, keep: &dyn Fn(&str) -> bool) {
        self.revisions.lock().retain(|(name, _), _| keep(name));
        self.changes.0.lock().retain(|name, _| keep(name));
        self.unread.lock().retain(|name, _| keep(name));
        self.with_known_owner.lock().retain(|name| keep(name));
        let (mut current, mut reads) = (self.current.0.lock(), self.reads.lock());
        current.retain(|_, (_, contest)| keep(&contest.log_name()));
        reads.retain(|name, _| current.contains_key(name));
    }

    /// Makes the next call read the contest again.
    pub(crate) fn forget_current(&self, contest: &str) {
        self.current.0.lock().remove(contest);
    }

    /// Returns a contest's current definition and gate, or `None` if there is no such contest.
    pub(crate) async fn read_current(
        &self,
        contest: &str,
    ) -> Result<Option<CurrentContest>, blobs::Error> {
        if !contests::definition::is_contest_name(contest) {
            return Ok(None);
        }

        let find_edition = || self.catalog.log.last().find_edition(contest);
        let is_current = |known: &CurrentContest| known.gate.edition == find_edition();
        if let Some(current) = self.current.find_recent(contest).filter(is_current) {
            return Ok(Some(current));
        }

        // One caller reads a known contest, or else each waiting phone would. The others wait only briefly, so that they
        // do not fail one after the other during an outage.
        let mut reading = Arc::default();
        if self.current.0.lock().contains_key(contest) {
            reading = Arc::clone(self.reads.lock().entry(contest.to_owned()).or_default());
        }
        let _turn = timeout(MAX_CACHE_AGE, reading.lock()).await;
        if let Some(current) = self.current.find_recent(contest).filter(is_current) {
            return Ok(Some(current));
        }

        let now = self.begin_read(contest).await?;
        let is_in_use = self.catalog.is_in_use(contest);
        let unchanged = self.current.find_unchanged(contest, now, is_in_use);
        if let Some(current) = unchanged.filter(is_current) {
            return Ok(Some(current));
        }

        let edition = find_edition();
        let (records, stored_name) = (self.records.in_edition(edition), edition.qualify(contest));
        let Some(revision) = records.read_current_revision(contest).await? else {
            return Ok(None);
        };
        let Some(definition) = self.read_definition(&stored_name, revision).await? else {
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
        let gate = Gate { withdrawn, ..gate };
        let current = CurrentContest { definition, gate };

        let cached = (now, current.clone());
        let last = self.current.0.lock().insert(contest.to_owned(), cached);
        if last.is_some_and(|(_, last)| last.definition.revision() != revision) {
            self.forget_changes(contest, edition);
        }
        Ok(Some(current))
    }
}
