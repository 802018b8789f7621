//! Writes the supplements that a round lacks, in one pass over its ledger.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use ballots::{BallotStore, LoggedBallot};
use contests::{
    ContestRevision, Definition, Increment, LedgerEntry,
    catch_up::{
        Addition, CountedBallot, CountedRows, Coverage, Cut, RevisionSurvey, Supplement,
        share_id_prefix,
    },
    definition::Tally,
    strike::Ruling,
};
use futures::TryStreamExt as _;
use uuid::Uuid;

use crate::{BatchCounter, StoreError, definitions::CurrentContest, verdicts::order_values};

/// Number of ballots at which a page ends. It bounds the memory, and the time for which new batches wait for the stores.
const MAX_PAGE_BALLOTS: u64 = 5_000;
/// Number of entries at which a page ends.
const MAX_PAGE_ENTRIES: usize = 500;
/// Number of increments at which a page ends, and at which supplements are written.
const MAX_PAGE_INCREMENTS: usize = 10_000;

/// Consecutive entries of the ledger. An entry is on the same page as its supplements.
#[derive(Default)]
struct LedgerPage {
    entries: Vec<LedgerEntry>,
    ballots: u64,
    increments: usize,
}

impl LedgerPage {
    fn add(&mut self, entry: LedgerEntry) {
        self.ballots += entry.counted;
        self.increments += entry.increments.len();
        self.entries.push(entry);
    }

    /// Returns the entries that have ballots.
    fn list_sources(&self) -> impl Iterator<Item = &LedgerEntry> {
        self.entries.iter().filter(|one| one.count_ballots() > 0)
    }

    fn ends_before(&self, next: Uuid) -> bool {
        let is_full = self.ballots >= MAX_PAGE_BALLOTS
            || self.entries.len() >= MAX_PAGE_ENTRIES
            || self.increments >= MAX_PAGE_INCREMENTS;
        let last = self.entries.last();
        is_full && last.is_some_and(|last| !share_id_prefix(last.batch, next))
    }
}

/// One attempt to complete a round.
pub(super) struct CatchUpPass<'a> {
    counter: &'a BatchCounter,
    log: &'a dyn BallotStore,
    definition: &'a Definition,
    log_name: String,
    /// Struck ballots at its beginning, by batch.
    struck: BTreeMap<Uuid, BTreeSet<String>>,
    needs_survey: bool,
    /// Supplements that wait to be written together, and the number of their increments.
    unwritten: Vec<LedgerEntry>,
    unwritten_increments: usize,
    /// Number of new entries.
    written: u64,
}

impl<'a> CatchUpPass<'a> {
    pub(super) async fn begin(
        counter: &'a BatchCounter,
        contest: &'a CurrentContest,
    ) -> Result<Self, StoreError> {
        let log_name = contest.log_name();
        let counts = counter.counter_cache.read_counts(&log_name).await?.counts;
        Ok(Self {
            counter,
            log: &*counter.stores.ballots,
            definition: &contest.definition,
            log_name,
            struck: counts.group_struck(),
            needs_survey: counts.count_unsurveyed() > 0,
            unwritten: vec![],
            unwritten_increments: 0,
            written: 0,
        })
    }

    /// Adds what the coverage lacks. Strikes wait for a later pass while batches lack their supplements. Returns the
    /// number of new entries, without that of a survey.
    pub(super) async fn run(mut self, coverage: &Coverage) -> Result<u64, StoreError> {
        self.survey_if_needed().await?;

        if coverage.missing.is_empty() && coverage.recounts.is_empty() {
            for (batch, struck) in &coverage.untraced {
                self.trace_strikes(*batch, struck).await?;
            }
        } else {
            self.supplement_ledger(coverage).await?;
        }
        self.flush().await?;
        Ok(self.written)
    }

    /// Counts the ballots of earlier versions by revision.
    pub(super) async fn survey_if_needed(&self) -> Result<(), StoreError> {
        if !self.needs_survey {
            return Ok(());
        }

        let mut survey = RevisionSurvey::default();
        let mut entries = self.log.stream_entries(&self.log_name, None);
        while let Some(entry) = entries.try_next().await? {
            survey.add_entry(&entry);
        }

        let result = Vec::from_iter(survey.finish());
        self.counter.count_supplements(result).await.map(drop)
    }

    async fn supplement_ledger(&mut self, coverage: &Coverage) -> Result<(), StoreError> {
        let mut check = None;
        let mut page = LedgerPage::default();
        let mut entries = self.log.stream_entries(&self.log_name, None);

        while let Some(entry) = entries.try_next().await? {
            if page.ends_before(entry.batch) {
                self.supplement_page(std::mem::take(&mut page), coverage)
                    .await?;
            }
            check.get_or_insert_with(|| {
                let tallies = coverage.recounts.iter();
                entry.create_note(tallies.map(|tally| Cut::confirm_check(tally)).collect())
            });
            page.add(entry);
        }
        self.supplement_page(page, coverage).await?;

        match check {
            Some(note) if coverage.missing.is_empty() => self.store(note).await,
            _ => Ok(()),
        }
    }

    async fn supplement_page(
        &mut self,
        page: LedgerPage,
        coverage: &Coverage,
    ) -> Result<(), StoreError> {
        // A recount builds on the supplement of a late tally.
        if coverage.missing.is_empty() {
            return self.recount_page(page, &coverage.recounts).await;
        }

        let stored = HashSet::<Uuid>::from_iter(page.entries.iter().map(|entry| entry.batch));
        let mut sources = Vec::new();
        let mut wanted: BTreeMap<_, Vec<&LedgerEntry>> = BTreeMap::new();

        for source in page.list_sources() {
            for addition in coverage.missing.get(&source.revision).into_iter().flatten() {
                if !stored.contains(&addition.name_entry(source.batch)) {
                    let group = (source.revision, addition);
                    wanted.entry(group).or_default().push(source);
                    sources.push(source);
                }
            }
        }
        if sources.is_empty() {
            return Ok(());
        }

        sources.dedup_by_key(|source| source.batch);
        let rows = self.log.read_counted(&self.log_name, &sources).await?;
        let ballots = group_ballots(self.definition, &rows);

        for ((revision, addition), sources) in wanted {
            let Some(earlier) = self.read_revision(revision).await? else {
                continue;
            };
            let supplement = Supplement::new(addition.clone(), self.definition, &earlier);
            for source in sources {
                let ballots = ballots.get(&source.batch).map_or(&[][..], Vec::as_slice);
                let mut entry = supplement.create_entry(source, ballots);
                self.limit_keys(&supplement, &mut entry).await?;

                // In the same entry, because `retention` may delete the ballots before a later pass.
                if let Some(struck) = self.struck.get(&source.batch) {
                    let effects = supplement.trace_strikes(source.batch, &entry, ballots, struck);
                    entry.add_rulings(effects);
                }
                self.store(entry).await?;
            }
        }
        self.flush().await
    }

    /// Gives rows to the ballots that a lower limit has cut from these tallies.
    async fn recount_page(
        &mut self,
        page: LedgerPage,
        tallies: &BTreeSet<String>,
    ) -> Result<(), StoreError> {
        let by_id =
            HashMap::<_, _>::from_iter(page.entries.iter().map(|entry| (entry.batch, entry)));
        let mut cut = Vec::new();
        for source in page.list_sources() {
            let names = tallies.iter();
            for tally in names.filter_map(|name| self.definition.find_tally(name)) {
                let rows = CountedRows::collect(tally, source, |id| by_id.get(&id).copied());
                if rows.needs_recount() {
                    cut.push((tally, rows));
                }
            }
        }
        if cut.is_empty() {
            return Ok(());
        }

        let mut sources = Vec::from_iter(cut.iter().map(|(_, rows)| rows.source()));
        sources.dedup_by_key(|source| source.batch);
        let logged = self.log.read_counted(&self.log_name, &sources).await?;
        let ballots = group_ballots(self.definition, &logged);

        for (tally, rows) in cut {
            let source = rows.source();
            let Some(earlier) = self.read_revision(source.revision).await? else {
                continue;
            };
            let supplement = Supplement::new(Addition::rows_of(tally), self.definition, &earlier);
            let ballots = ballots.get(&source.batch).map_or(&[][..], Vec::as_slice);

            let mut entry = rows.begin_recount(&supplement, ballots);
            self.limit_keys(&supplement, &mut entry).await?;
            rows.finish_recount(&mut entry);
            if let Some(struck) = self.struck.get(&source.batch) {
                entry.add_rulings(rows.trace_strikes(&supplement, &entry, ballots, struck));
            }
            self.store(entry).await?;
        }
        self.flush().await
    }

    /// Returns what the struck ballots of a batch have added to its recounts of a tally. A later recount traces them itself.
    async fn trace_recounts(
        &self,
        source: &LedgerEntry,
        earlier: &Definition,
        tally: &Tally,
        struck: &BTreeSet<String>,
    ) -> Result<Vec<Increment>, StoreError> {
        let (log, contest) = (self.log, &self.log_name);
        let late = Addition::Tally(tally.name.clone()).name_entry(source.batch);
        let mut entries = Vec::from_iter(log.find_entry(contest, late).await?);
        for number in 0.. {
            let id = CountedRows::name_recount(source.batch, &tally.name, number);
            match log.find_entry(contest, id).await? {
                Some(recount) => entries.push(recount),
                None => break,
            }
        }

        let rows = CountedRows::collect(tally, source, |id| {
            entries.iter().find(|one| one.batch == id)
        });
        let addition = Addition::rows_of(tally);
        let mut increments = addition.confirm_strikes(struck);
        if rows.list_recounts().is_empty() {
            return Ok(increments);
        }

        let logged = log.read_counted(contest, &[source]).await?;
        let ballots = list_ballots(self.definition, &logged);
        let supplement = Supplement::new(addition, self.definition, earlier);
        for recount in rows.list_recounts() {
            increments.extend(rows.trace_strikes(&supplement, recount, &ballots, struck));
        }
        Ok(increments)
    }

    /// Notes what the struck ballots of a batch have added to late tallies and recounts.
    async fn trace_strikes(
        &mut self,
        batch: Uuid,
        struck: &BTreeMap<Addition, BTreeSet<String>>,
    ) -> Result<(), StoreError> {
        let (log, contest) = (self.log, &self.log_name);
        let Some(source) = log.find_entry(contest, batch).await? else {
            return Ok(());
        };
        let Some(earlier) = self.read_revision(source.revision).await? else {
            return Ok(());
        };

        let mut increments = Vec::new();
        for (addition, struck) in struck {
            if let Addition::Rows(name, _) = addition
                && let Some(tally) = self.definition.find_tally(name)
            {
                let traced = self.trace_recounts(&source, &earlier, tally, struck);
                increments.extend(traced.await?);
                continue;
            }

            // Without a supplement, the strike's own entry has all effects.
            let Some(entry) = log.find_entry(contest, addition.name_entry(batch)).await? else {
                if !addition.is_missing_from(&earlier, self.definition) {
                    increments.extend(addition.confirm_strikes(struck));
                }
                continue;
            };

            let rows = log.read_counted(contest, &[&source]).await?;
            let ballots = list_ballots(self.definition, &rows);
            let supplement = Supplement::new(addition.clone(), self.definition, &earlier);
            increments.extend(supplement.trace_strikes(batch, &entry, &ballots, struck));
        }
        self.store(source.create_note(increments)).await
    }

    async fn read_revision(
        &self,
        wanted: ContestRevision,
    ) -> Result<Option<Arc<Definition>>, blobs::Error> {
        let definitions = &self.counter.definitions;
        definitions.read_definition(&self.log_name, wanted).await
    }

    async fn limit_keys(&self, by: &Supplement, entry: &mut LedgerEntry) -> Result<(), StoreError> {
        let limits = &self.counter.key_limits;
        limits.limit_keys(by.definition(), entry).await
    }

    async fn store(&mut self, entry: LedgerEntry) -> Result<(), StoreError> {
        self.unwritten_increments += entry.increments.len();
        self.unwritten.push(entry);
        if self.unwritten_increments >= MAX_PAGE_INCREMENTS
            || self.unwritten.len() >= MAX_PAGE_ENTRIES
        {
            self.flush().await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<(), StoreError> {
        self.unwritten_increments = 0;
        let entries = std::mem::take(&mut self.unwritten);
        self.written += self.counter.count_supplements(entries).await?;
        Ok(())
    }
}

/// Returns the ballots by batch, without an organizer's entries.
fn group_ballots<'r>(
    definition: &Definition,
    rows: &'r [LoggedBallot],
) -> HashMap<Uuid, Vec<CountedBallot<'r>>> {
    let mut by_batch = HashMap::<Uuid, Vec<_>>::new();
    for row in rows {
        if Ruling::of_tenant(&row.tenant).is_some() {
            continue;
        }

        let ballot = CountedBallot {
            tenant: &row.tenant,
            id: &row.id,
            values: order_values(definition, row),
        };
        by_batch.entry(row.batch).or_default().push(ballot);
    }
    by_batch
}

/// The same for the rows of one batch.
fn list_ballots<'r>(definition: &Definition, rows: &'r [LoggedBallot]) -> Vec<CountedBallot<'r>> {
    let mut batches = group_ballots(definition, rows).into_values();
    batches.next().unwrap_or_default()
}
