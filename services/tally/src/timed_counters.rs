//! Reads from the ledger what Redis does not keep: the counters of a period, and when rows have reached their values.
//!
//! A period is a range of ids, so its first reading costs as much as the period. After that, only new entries are read.

use std::{collections::HashSet, sync::Arc};

use ballots::EntryRange;
use contests::{
    Definition, EntryNumbers,
    ledger::MAX_ID_SKEW,
    period::Period,
    standings::{Counts, LedgerFold, TimedCounters},
};
use futures::TryStreamExt as _;
use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    StoreError,
    counter_cache::{CounterCache, unfinished_repair},
    round_state::folds::FollowedLedger,
};

/// Bits of an id after its time in milliseconds.
const BITS_AFTER_TIME: u32 = 80;

/// Returns the counters of a period, or of the whole round, with at least the entries of these counts. A cancelled call keeps
/// its progress.
pub(crate) async fn read_timed_counters(
    cache: &CounterCache,
    log_name: &str,
    definition: &Definition,
    period: Option<Period>,
    counts: &Arc<Counts>,
) -> Result<Arc<TimedCounters>, StoreError> {
    let shared = cache
        .rounds
        .open(log_name)
        .folds
        .lock()
        .open(period.as_ref());
    let mut known = shared.lock().await;
    known.take_if(|known| !known.fold.fits(definition, counts));
    if let Some((made_for, result)) = known.as_ref().and_then(|known| known.result.as_ref())
        && made_for.as_ptr() == Arc::as_ptr(counts)
    {
        return Ok(result.clone());
    }

    let numbers = match cache
        .ledger_contests
        .find_counters_or_last(log_name)
        .await?
    {
        Some(set) => cache.stores.counters.read_numbers(&set).await?,
        None => EntryNumbers::default(),
    };
    if numbers.count() < counts.totals.batches {
        return Err(unfinished_repair());
    }

    // The ledger may have been restored from a backup.
    known.take_if(|known| !known.numbers.without(&numbers).is_empty());
    let followed =
        known.get_or_insert_with(|| begin(definition, period.as_ref(), counts, &numbers));
    let reader = LedgerReader {
        ledger: &*cache.stores.ballots,
        log_name,
        period: period.as_ref(),
    };
    reader.scan_period(followed).await?;
    reader.add_new_entries(followed, &numbers).await?;
    reader.add_strays(followed, counts).await?;

    let result = Arc::new(followed.fold.to_counters(counts));
    followed.result = Some((Arc::downgrade(counts), result.clone()));
    Ok(result)
}

fn begin(
    definition: &Definition,
    period: Option<&Period>,
    counts: &Counts,
    numbers: &EntryNumbers,
) -> FollowedLedger {
    let to_id = |time: Timestamp| {
        Uuid::from_u128(u128::try_from(time.as_millisecond()).unwrap_or(0) << BITS_AFTER_TIME)
    };

    FollowedLedger {
        fold: LedgerFold::new(definition, period.cloned(), counts),
        numbers: period.map_or_else(EntryNumbers::default, |_| numbers.clone()),
        scan: period.map(|period| {
            (
                to_id(period.from - MAX_ID_SKEW),
                to_id(period.to + MAX_ID_SKEW),
            )
        }),
        strays: HashSet::new(),
        result: None,
    }
}

struct LedgerReader<'a> {
    ledger: &'a dyn ballots::Ledger,
    log_name: &'a str,
    period: Option<&'a Period>,
}

impl LedgerReader<'_> {
    async fn scan_period(&self, followed: &mut FollowedLedger) -> Result<(), ballots::Error> {
        let Some((after, end)) = followed.scan else {
            return Ok(());
        };

        let mut entries = self.ledger.stream_entries(self.log_name, Some(after));
        while let Some(entry) = entries.try_next().await?.filter(|entry| entry.batch < end) {
            if followed.numbers.contains(entry.producer, entry.number) && !entry.is_stray() {
                followed.fold.add_entry(&entry);
            }
            followed.scan = Some((entry.batch, end));
        }
        followed.scan = None;
        Ok(())
    }

    async fn add_new_entries(
        &self,
        followed: &mut FollowedLedger,
        numbers: &EntryNumbers,
    ) -> Result<(), ballots::Error> {
        for (producer, range) in numbers.without(&followed.numbers).list_ranges() {
            let mut entries = self
                .ledger
                .stream_range(self.log_name, EntryRange::Numbered(producer, range));
            while let Some(entry) = entries.try_next().await? {
                if self.period.is_none() || !entry.is_stray() {
                    followed.fold.add_entry(&entry);
                }
                followed
                    .numbers
                    .insert(producer, entry.number..=entry.number);
            }
        }
        Ok(())
    }

    async fn add_strays(
        &self,
        followed: &mut FollowedLedger,
        counts: &Counts,
    ) -> Result<(), ballots::Error> {
        let own = Vec::from_iter(
            counts
                .list_strays()
                .filter(|(_, time)| self.period.is_some_and(|period| period.contains(*time))),
        );

        for (id, _) in own {
            if !followed.strays.contains(&id)
                && let Some(entry) = self.ledger.find_entry(self.log_name, id).await?
            {
                followed.fold.add_entry(&entry);
                followed.strays.insert(id);
            }
        }
        Ok(())
    }
}
