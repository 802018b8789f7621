//! Follows the ledger of a round in which the best value of a row is struck, to find the next best one.

use ballots::Ledger;
use contests::{standings::Counts, strike::BestValueSearch};
use futures::TryStreamExt as _;
use jiff::Timestamp;
use uuid::Uuid;

/// Age in seconds from which a batch is unlikely to reach the ledger still. If it does, the ledger is read again, and
/// the age doubles, because a backlog makes many batches late.
const LATE_SECONDS: i64 = 10;
/// Maximum number of such doublings.
const MAX_DOUBLINGS: u8 = 12;

/// A search with its position in the ledger.
#[derive(Default)]
pub(crate) struct LedgerSearch {
    search: BestValueSearch,
    /// Batch after which the next pass begins.
    after: Option<Uuid>,
    /// Number of entries up to that batch.
    passed: u64,
    /// Number of times that a batch was late.
    doublings: u8,
}

impl LedgerSearch {
    /// Returns the search for these counts, after it has seen all their entries. A cancelled call keeps its progress.
    pub(crate) async fn catch_up(
        &mut self,
        ballots: &dyn Ledger,
        contest: &str,
        counts: &Counts,
    ) -> Result<&BestValueSearch, ballots::Error> {
        let planned = counts.plan_search();
        if !self.search.has_same_goal(&planned) {
            *self = Self {
                search: planned,
                ..Self::default()
            };
        }

        if !self.search.is_needless()
            && self.read_further(ballots, contest).await? < counts.totals.batches
        {
            self.after = None;
            self.passed = 0;
            self.doublings = MAX_DOUBLINGS.min(self.doublings + 1);
            self.read_further(ballots, contest).await?;
        }

        Ok(&self.search)
    }

    /// Reads the entries after `after`, and returns the number of all that it has seen.
    async fn read_further(
        &mut self,
        ballots: &dyn Ledger,
        contest: &str,
    ) -> Result<u64, ballots::Error> {
        let recent =
            (Timestamp::now().as_second() - (LATE_SECONDS << self.doublings)).unsigned_abs();
        let mut seen = self.passed;
        let mut entries = ballots.stream_entries(contest, self.after);

        while let Some(entry) = entries.try_next().await? {
            self.search.add_entry(&entry);
            seen += 1;
            // By the id and not by the entry's time, because the ids of requeued dead letters are random.
            let time = entry.batch.get_timestamp();
            if time.is_some_and(|time| time.to_unix().0 < recent) {
                self.after = Some(entry.batch);
                self.passed = seen;
            }
        }

        Ok(seen)
    }
}
