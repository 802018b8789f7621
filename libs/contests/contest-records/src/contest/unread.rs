//! Stores the reports of [unread records](contests::unread), one per source, and the number that an organizer has
//! given up. A source has one reader at a time, so several bridges never need to merge a record.

use std::collections::BTreeMap;

use blobs::Error;
use contests::{
    Round,
    unread::{MAX_SOURCES, UnreadCount, UnreadCounts, UnreadReport},
};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;

use super::digest_key;
use crate::ContestRecords;

pub(super) const UNREAD: &str = "unread/";
const ACCEPTED: &str = "accepted";
/// Concurrent reads or writes of reports.
const CONCURRENT_CALLS: usize = 32;

impl ContestRecords {
    /// Stores reports. In a round before `current`, a number can only grow: its source has passed the records, so
    /// after a crash it counts only the rest of them.
    ///
    /// # Errors
    /// [`Error::Refused`] if a round would have too many sources.
    pub async fn put_unread(
        &self,
        name: &str,
        reports: &[UnreadReport],
        current: Round,
    ) -> Result<(), Error> {
        let reads: Vec<_> = reports
            .iter()
            .map(|report| self.find_unread_change(name, report, current))
            .collect();
        let changes: Vec<_> = stream::iter(reads)
            .buffered(CONCURRENT_CALLS)
            .try_collect()
            .await?;
        let changes: Vec<UnreadChange> = changes.into_iter().flatten().collect();
        if changes.is_empty() {
            return Ok(());
        }
        self.check_source_limit(name, &changes).await?;

        let writes: Vec<_> = changes
            .iter()
            .map(|change| self.blobs.put_json(&change.key, &change.count))
            .collect();
        let writes = stream::iter(writes).buffer_unordered(CONCURRENT_CALLS);
        self.writes.announce(name, writes.try_collect::<()>()).await
    }

    async fn find_unread_change(
        &self,
        name: &str,
        report: &UnreadReport,
        current: Round,
    ) -> Result<Option<UnreadChange>, Error> {
        let key = self.unread_key(name, report.round, &digest_key(&[&report.source]))?;
        let stored: Option<UnreadCount> = self.blobs.read_json(&key).await?;
        let known = stored
            .filter(|stored| stored.closed == report.closed)
            .map_or(0, |stored| stored.records);

        let is_change =
            report.records > known || (report.records < known && report.round == current);
        Ok(is_change.then_some(UnreadChange {
            key,
            round: report.round,
            is_new: stored.is_none(),
            count: UnreadCount {
                closed: report.closed,
                records: report.records,
            },
        }))
    }

    async fn check_source_limit(&self, name: &str, changes: &[UnreadChange]) -> Result<(), Error> {
        let mut new_sources = BTreeMap::<Round, usize>::new();
        for change in changes.iter().filter(|change| change.is_new) {
            *new_sources.entry(change.round).or_default() += 1;
        }

        for (round, new) in new_sources {
            let prefix = self.unread_key(name, round, "")?;
            if self.blobs.list(&prefix, None, usize::MAX).await?.len() + new > MAX_SOURCES {
                return Err(Error::Refused(format!(
                    "a round takes reports from at most {MAX_SOURCES} sources"
                )));
            }
        }
        Ok(())
    }

    /// Stores that an organizer gives up this number of a round's unread records.
    pub async fn accept_unread(
        &self,
        name: &str,
        round: Round,
        count: UnreadCount,
    ) -> Result<(), Error> {
        let key = self.unread_key(name, round, ACCEPTED)?;
        self.writes
            .announce(name, self.blobs.put_json(&key, &count))
            .await
    }

    /// Returns everything that is stored about the unread records of a round.
    pub async fn read_unread(&self, name: &str, round: Round) -> Result<UnreadCounts, Error> {
        let prefix = self.unread_key(name, round, "")?;
        let entries = self.blobs.list(&prefix, None, usize::MAX).await?;
        let reads: Vec<_> = entries
            .iter()
            .map(|entry| self.blobs.read_json::<UnreadCount>(&entry.key))
            .collect();
        let stored: Vec<_> = stream::iter(reads)
            .buffered(CONCURRENT_CALLS)
            .try_collect()
            .await?;

        let mut counts = UnreadCounts::default();
        for (entry, count) in entries.iter().zip(stored) {
            if entry.key.ends_with(ACCEPTED) {
                counts.accepted = count;
            } else {
                counts.reported.extend(count);
            }
        }
        Ok(counts)
    }

    /// Returns the time of a contest's oldest record, by the store's clock.
    pub async fn find_creation_time(&self, name: &str) -> Result<Option<Timestamp>, Error> {
        let prefix = self.key(name, "")?;
        let entries = self.blobs.list(&prefix, None, usize::MAX).await?;
        Ok(entries.iter().map(|entry| entry.modified).min())
    }

    fn unread_key(&self, name: &str, round: Round, part: &str) -> Result<String, Error> {
        self.key(name, &format!("{UNREAD}{round}/{part}"))
    }
}

/// A report that differs from the stored one.
struct UnreadChange {
    key: String,
    round: Round,
    is_new: bool,
    count: UnreadCount,
}
