//! Writes the supplements that a round lacks, in one pass over its ledger.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use ballots::LoggedBallot;
use contests::{
    Definition, Increment, LedgerEntry,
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

    fn ends_before(&self, next: Uuid) -> bool {
        let is_full = self.ballots >= MAX_PAGE_BALLOTS
            || self.entries.len() >= MAX_PAGE_ENTRIES
            || self.increments >= MAX_PAGE_INCREMENTS;
        is_full
            && self
                .entries
                .last()
                .is_some_and(|last| !share_id_prefix(last.batch, next))
    }
}

/// One attempt to complete a round.
pub(super) struct CatchUpPass<'a> {
    counter: &'a BatchCounter,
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
        let definition = &contest.definition;
        Ok(Self {
            counter,
            definition,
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
        let mut entries = self
            .counter
            .stores
            .ballots
            .stream_entries(&self.log_name, None);
        while let Some(entry) = entries.try_next().await? {
            survey.add_entry(&entry);
        }

        self.counter
            .count_supplements(Vec::from_iter(survey.finish()))
            .await
            .map(drop)
    }

    async fn supplement_ledger(&mut self, coverage: &Coverage) -> Result<(), StoreError> {
        let struck = std::mem::take(&mut self.struck);
        let mut check = None;
        let mut page = LedgerPage::default();
        let mut entries = self
            .counter
            .stores
            .ballots
            .stream_entries(&self.log_name, None);

        while let Some(entry) = entries.try_next().await? {
            if page.ends_before(entry.batch) {
                self.supplement_page(std::mem::take(&mut page), coverage, &struck)
                    .await?;
            }
            check.get_or_insert_with(|| {
                let checks = coverage
                    .recounts
                    .iter()
                    .map(|tally| Cut::confirm_check(tally));
                entry.create_note(checks.collect())
            });
            page.add(entry);
        }
        self.supplement_page(page, coverage, &struck).await?;

        match check {
            Some(note) if coverage.missing.is_empty() => self.store(note).await,
            _ => Ok(()),
        }
    }

    async fn supplement_page(
        &mut self,
        page: LedgerPage,
        coverage: &Coverage,
        struck: &BTreeMap<Uuid, BTreeSet<String>>,
    ) -> Result<(), StoreError> {
        // A recount builds on the supplement of a late tally.
        if coverage.missing.is_empty() {
            return self.recount_page(page, &coverage.recounts, struck).await;
        }

        let stored = HashSet::<Uuid>::from_iter(page.entries.iter().map(|entry| entry.batch));
        let mut sources = Vec::new();
        let mut wanted: BTreeMap<_, Vec<&LedgerEntry>> = BTreeMap::new();

        for source in page
            .entries
            .iter()
            .filter(|entry| entry.count_ballots() > 0)
        {
            for addition in coverage.missing.get(&source.revision).into_iter().flatten() {
                if !stored.contains(&addition.name_entry(source.batch)) {
                    wanted
                        .entry((source.revision, addition))
                        .or_default()
                        .push(source);
                    sources.push(source);
                }
            }
        }
        if sources.is_empty() {
            return Ok(());
        }

        sources.dedup_by_key(|source| source.batch);
        let rows = self
            .counter
            .stores
            .ballots
            .read_counted(&self.log_name, &sources)
            .await?;
        let ballots = group_ballots(self.definition, &rows);

        for ((revision, addition), sources) in wanted {
            let Some(earlier) = self
                .counter
                .definitions
                .read_definition(&self.log_name, revision)
                .await?
            else {
                continue;
            };
            let supplement = Supplement::new(addition.clone(), self.definition, &earlier);
            for source in sources {
                let ballots = ballots.get(&source.batch).map_or(&[][..], Vec::as_slice);
                let mut entry = supplement.create_entry(source, ballots);
                self.counter
                    .key_limits
                    .limit_keys(supplement.definition(), &mut entry)
                    .await?;

                // In the same entry, because `retention` may delete the ballots before a later pass.
                if let Some(struck) = struck.get(&source.batch) {
                    entry.add_rulings(supplement.trace_strikes(
                        source.batch,
                        &entry,
                        ballots,
                        struck,
                    ));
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
        struck: &BTreeMap<Uuid, BTreeSet<String>>,
    ) -> Result<(), StoreError> {
        let by_id =
            HashMap::<_, _>::from_iter(page.entries.iter().map(|entry| (entry.batch, entry)));
        let mut cut = Vec::new();
        for source in page
            .entries
            .iter()
            .filter(|entry| entry.count_ballots() > 0)
        {
            for tally in tallies
                .iter()
                .filter_map(|name| self.definition.find_tally(name))
            {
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
        let BatchCounter {
            stores,
            definitions,
            key_limits,
            ..
        } = self.counter;
        let logged = stores
            .ballots
            .read_counted(&self.log_name, &sources)
            .await?;
        let ballots = group_ballots(self.definition, &logged);

        for (tally, rows) in cut {
            let source = rows.source();
            let Some(earlier) = definitions
                .read_definition(&self.log_name, source.revision)
                .await?
            else {
                continue;
            };
            let supplement = Supplement::new(Addition::rows_of(tally), self.definition, &earlier);
            let ballots = ballots.get(&source.batch).map_or(&[][..], Vec::as_slice);

            let mut entry = rows.begin_recount(&supplement, ballots);
            key_limits
                .limit_keys(supplement.definition(), &mut entry)
                .await?;
            rows.finish_recount(&mut entry);
            if let Some(struck) = struck.get(&source.batch) {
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
        let log = &self.counter.stores.ballots;
        let late = Addition::Tally(tally.name.clone()).name_entry(source.batch);
        let mut entries = Vec::from_iter(log.find_entry(&self.log_name, late).await?);
        for number in 0.. {
            let id = CountedRows::name_recount(source.batch, &tally.name, number);
            match log.find_entry(&self.log_name, id).await? {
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

        let logged = log.read_counted(&self.log_name, &[source]).await?;
        let ballots = group_ballots(self.definition, &logged)
            .remove(&source.batch)
            .unwrap_or_default();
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
        let log = &self.counter.stores.ballots;
        let Some(source) = log.find_entry(&self.log_name, batch).await? else {
            return Ok(());
        };
        let Some(earlier) = self
            .counter
            .definitions
            .read_definition(&self.log_name, source.revision)
            .await?
        else {
            return Ok(());
        };

        let mut increments = Vec::new();
        for (addition, struck) in struck {
            if let Addition::Rows(name, _) = addition
                && let Some(tally) = self.definition.find_tally(name)
            {
                increments.extend(
                    self.trace_recounts(&source, &earlier, tally, struck)
                        .await?,
                );
                continue;
            }

            // Without a supplement, the strike's own entry has all effects.
            let Some(entry) = log
                .find_entry(&self.log_name, addition.name_entry(batch))
                .await?
            else {
                if !addition.is_missing_from(&earlier, self.definition) {
                    increments.extend(addition.confirm_strikes(struck));
                }
                continue;
            };

            let rows = log.read_counted(&self.log_name, &[&source]).await?;
            let ballots = group_ballots(self.definition, &rows)
                .remove(&batch)
                .unwrap_or_default();
            let supplement = Supplement::new(addition.clone(), self.definition, &earlier);
            increments.extend(supplement.trace_strikes(batch, &entry, &ballots, struck));
        }
        self.store(source.create_note(increments)).await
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
        self.written += self
            .counter
            .count_supplements(std::mem::take(&mut self.unwritten))
            .await?;
        Ok(())
    }
}

/// Returns the ballots by batch, without an organizer's entries.
fn group_ballots<'r>(
    definition: &Definition,
    rows: &'r [LoggedBallot],
) -> HashMap<Uuid, Vec<CountedBallot<'r>>> {
    let mut by_batch = HashMap::<Uuid, Vec<_>>::new();
    for row in rows
        .iter()
        .filter(|row| Ruling::of_tenant(&row.tenant).is_none())
    {
        let ballot = CountedBallot {
            tenant: &row.tenant,
            id: &row.id,
            values: order_values(definition, row),
        };
        by_batch.entry(row.batch).or_default().push(ballot);
    }
    by_batch
}
