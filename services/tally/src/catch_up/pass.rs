//! Writes the supplements that a round lacks, in one pass over its ledger.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use ballots::{LoggedBallot, StoredEntry};
use contests::{
    Definition, LedgerEntry,
    catch_up::{Addition, CountedBallot, Coverage, RevisionSurvey, Supplement, share_id_prefix},
    standings::Counts,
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
    entries: Vec<StoredEntry>,
    ballots: u64,
    increments: usize,
}

impl LedgerPage {
    fn add(&mut self, stored: StoredEntry) {
        self.ballots += stored.entry.counted;
        self.increments += stored.entry.increments.len();
        self.entries.push(stored);
    }

    fn ends_before(&self, next: Uuid) -> bool {
        let is_full = self.ballots >= MAX_PAGE_BALLOTS
            || self.entries.len() >= MAX_PAGE_ENTRIES
            || self.increments >= MAX_PAGE_INCREMENTS;
        is_full
            && self
                .entries
                .last()
                .is_some_and(|last| !share_id_prefix(last.entry.batch, next))
    }
}

/// One attempt to complete a round.
pub(super) struct CatchUpPass<'a> {
    counter: &'a BatchCounter,
    definition: &'a Definition,
    log_name: String,
    /// Counts at its beginning.
    counts: Arc<Counts>,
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
            counts,
            unwritten: vec![],
            unwritten_increments: 0,
            written: 0,
        })
    }

    /// Adds what the coverage lacks. Strikes wait for a later pass while batches lack their supplements. Returns the
    /// number of new entries, without that of a survey.
    pub(super) async fn run(mut self, coverage: &Coverage) -> Result<u64, StoreError> {
        self.survey_if_needed().await?;

        if coverage.missing.is_empty() {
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
        if self.counts.count_unsurveyed() == 0 {
            return Ok(());
        }

        let mut survey = RevisionSurvey::default();
        let mut entries = self
            .counter
            .stores
            .ballots
            .stream_entries(&self.log_name, None);
        while let Some(stored) = entries.try_next().await? {
            survey.add_entry(&stored.entry);
        }

        self.counter
            .count_supplements(survey.finish().as_slice())
            .await
            .map(drop)
    }

    async fn supplement_ledger(&mut self, coverage: &Coverage) -> Result<(), StoreError> {
        let struck = self.counts.group_struck();
        let mut page = LedgerPage::default();
        let mut entries = self
            .counter
            .stores
            .ballots
            .stream_entries(&self.log_name, None);

        while let Some(stored) = entries.try_next().await? {
            if page.ends_before(stored.entry.batch) {
                self.supplement_page(std::mem::take(&mut page), coverage, &struck)
                    .await?;
            }
            page.add(stored);
        }
        self.supplement_page(page, coverage, &struck).await
    }

    async fn supplement_page(
        &mut self,
        page: LedgerPage,
        coverage: &Coverage,
        struck: &BTreeMap<Uuid, BTreeSet<String>>,
    ) -> Result<(), StoreError> {
        let by_id: HashMap<Uuid, &StoredEntry> = page
            .entries
            .iter()
            .map(|one| (one.entry.batch, one))
            .collect();
        let mut sources = Vec::new();
        let mut wanted: BTreeMap<_, Vec<&LedgerEntry>> = BTreeMap::new();

        for source in page
            .entries
            .iter()
            .map(|stored| &stored.entry)
            .filter(|entry| entry.count_ballots() > 0)
        {
            for addition in coverage.missing.get(&source.revision).into_iter().flatten() {
                match by_id.get(&addition.name_entry(source.batch)) {
                    // Its writer may have crashed before it reached the counters.
                    Some(stored) if stored.durable_generation == 0 => {
                        self.store(stored.entry.clone()).await?
                    }
                    Some(_) => {}
                    None => {
                        wanted
                            .entry((source.revision, addition))
                            .or_default()
                            .push(source);
                        sources.push(source);
                    }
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

    /// Notes what the struck ballots of a batch have added to late tallies.
    async fn trace_strikes(
        &mut self,
        batch: Uuid,
        struck: &BTreeMap<Addition, BTreeSet<String>>,
    ) -> Result<(), StoreError> {
        let log = &self.counter.stores.ballots;
        let Some(StoredEntry { entry: source, .. }) = log.find_entry(&self.log_name, batch).await?
        else {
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
            // Without a supplement, the strike's own entry has all effects.
            let Some(stored) = log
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
            increments.extend(supplement.trace_strikes(batch, &stored.entry, &ballots, struck));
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
            .count_supplements(&std::mem::take(&mut self.unwritten))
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
