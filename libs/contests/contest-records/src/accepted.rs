//! Stores how many ballots each producer has accepted, and the loss that an organizer has accepted.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::{Duration, Instant},
};

use blobs::{BlobEntry, Error};
use contests::{Round, audit::AcceptedCount, round::parse_log_name};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::ContestRecords;

pub(crate) const ACCEPTED: &str = "_accepted/";
const LOSS: &str = "loss";
/// Stores show the time of a write in whole seconds. So a record may change for this long without showing it.
const TIME_RESOLUTION: Duration = Duration::from_secs(2);
/// Concurrent reads of records. A contest has one for each ingest process that ever ran in it.
const CONCURRENT_READS: usize = 32;

/// Source of an [`AcceptedCount`]. Each has a record of its own, so that every record has one writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CountSource {
    /// The producer itself.
    Producer,
    /// The ledger, for a producer that was killed before it stored its count, or that is older than 0.6.0.
    Ledger,
}

#[derive(Serialize, Deserialize)]
struct LossRecord {
    lost: u64,
}

/// Counts of one round of a contest, as [`ContestRecords::follow_accepted`] last read them.
#[derive(Default)]
pub struct AcceptedBallots {
    /// Lost ballots that an organizer has accepted.
    pub accepted_loss: u64,
    by_key: HashMap<String, KnownCount>,
}

/// Records of counts that one list has found.
#[derive(Default)]
pub struct AcceptedListing {
    by_round: BTreeMap<String, Vec<BlobEntry>>,
    /// Time of the last write. The store's clock has passed it.
    newest: Timestamp,
}

impl AcceptedListing {
    /// Returns the log names of the rounds that have accepted ballots.
    pub fn list_rounds(&self) -> BTreeSet<String> {
        self.by_round.keys().cloned().collect()
    }

    /// Returns the number of records.
    pub fn count_records(&self) -> usize {
        self.by_round.values().map(Vec::len).sum()
    }
}

struct KnownCount {
    count: AcceptedCount,
    modified: Timestamp,
    /// Time at which a list first showed `modified`.
    listed_at: Instant,
    /// True if the record was read so long after that time that any further write would show.
    is_current: bool,
}

impl AcceptedBallots {
    /// Returns one count for each producer.
    pub fn list_counts(&self) -> Vec<AcceptedCount> {
        let mut counts = BTreeMap::<_, AcceptedCount>::new();
        for KnownCount { count, .. } in self.by_key.values() {
            counts
                .entry(count.producer)
                .and_modify(|other| *other = other.merge(*count))
                .or_insert(*count);
        }
        counts.into_values().collect()
    }
}

impl ContestRecords {
    /// Stores a producer's count for the round with this log name.
    pub async fn put_accepted(
        &self,
        log_name: &str,
        count: &AcceptedCount,
        source: CountSource,
    ) -> Result<(), Error> {
        let suffix = if source == CountSource::Ledger {
            ".ledger"
        } else {
            ""
        };
        self.blobs
            .put_json(
                &format!("{}{}{suffix}", round_prefix(log_name)?, count.producer),
                count,
            )
            .await
    }

    /// Stores that an organizer accepts this number of lost ballots in the round with this log name.
    pub async fn accept_loss(&self, log_name: &str, lost: u64) -> Result<(), Error> {
        self.blobs
            .put_json(&(round_prefix(log_name)? + LOSS), &LossRecord { lost })
            .await
    }

    /// Updates the counts of the round with this log name. Without changes and without a loss, needs a single list.
    pub async fn follow_accepted(
        &self,
        log_name: &str,
        known: &mut AcceptedBallots,
    ) -> Result<(), Error> {
        let listing = self.list_counts_below(&round_prefix(log_name)?).await?;
        self.follow_listed(log_name, &listing, known).await
    }

    /// Updates the counts of a round by a recent list. Without changes and without a loss, needs no request.
    pub async fn follow_listed(
        &self,
        log_name: &str,
        listing: &AcceptedListing,
        known: &mut AcceptedBallots,
    ) -> Result<(), Error> {
        let loss_key = round_prefix(log_name)? + LOSS;
        let entries = listing.by_round.get(log_name).cloned().unwrap_or_default();
        let now = Instant::now();
        let (losses, counts): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|entry| entry.key == loss_key);

        let keys: BTreeSet<&String> = counts.iter().map(|entry| &entry.key).collect();
        known.by_key.retain(|key, _| keys.contains(key));

        let mut changed = Vec::new();
        for entry in counts {
            match known
                .by_key
                .get(&entry.key)
                .filter(|known| known.modified == entry.modified)
            {
                Some(same) if same.is_current => {}
                same => changed.push(self.read_count(
                    entry,
                    same.map_or(now, |same| same.listed_at),
                    listing.newest,
                )),
            }
        }

        let mut reads = stream::iter(changed).buffer_unordered(CONCURRENT_READS);
        while let Some(read) = reads.try_next().await? {
            known.by_key.extend(read);
        }

        let loss: Option<LossRecord> = if losses.is_empty() {
            None
        } else {
            self.blobs.read_json(&loss_key).await?
        };
        known.accepted_loss = loss.map_or(0, |loss| loss.lost);
        Ok(())
    }

    async fn read_count(
        &self,
        entry: BlobEntry,
        listed_at: Instant,
        newest: Timestamp,
    ) -> Result<Option<(String, KnownCount)>, Error> {
        let BlobEntry { key, modified } = entry;
        let is_current =
            listed_at.elapsed() >= TIME_RESOLUTION || newest >= modified + TIME_RESOLUTION;

        let count = self.blobs.read_json(&key).await?;
        Ok(count.map(|count| {
            (
                key,
                KnownCount {
                    count,
                    modified,
                    listed_at,
                    is_current,
                },
            )
        }))
    }

    /// Lists the counts of all rounds, with one request per thousand records.
    pub async fn list_accepted(&self) -> Result<AcceptedListing, Error> {
        self.list_counts_below(ACCEPTED).await
    }

    async fn list_counts_below(&self, prefix: &str) -> Result<AcceptedListing, Error> {
        let mut listing = AcceptedListing::default();
        for entry in self.blobs.list(prefix, None, usize::MAX).await? {
            if let Some(log_name) = find_log_name(&entry.key) {
                listing.newest = listing.newest.max(entry.modified);
                listing.by_round.entry(log_name).or_default().push(entry);
            }
        }
        Ok(listing)
    }
}

fn find_log_name(key: &str) -> Option<String> {
    let mut parts = key.strip_prefix(ACCEPTED)?.split('/');
    let contest = parts.next()?;
    Some(parts.next()?.parse::<Round>().ok()?.name_log(contest))
}

fn round_prefix(log_name: &str) -> Result<String, Error> {
    let (contest, round) = parse_log_name(log_name).ok_or_else(|| Error::Corrupt {
        key: ACCEPTED.to_owned(),
        reason: "not the name of a contest".to_owned(),
    })?;
    Ok(format!("{ACCEPTED}{contest}/{round}/"))
}
