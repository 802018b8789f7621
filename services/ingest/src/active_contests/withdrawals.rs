//! Marks stored contests whose file is not in the folder as withdrawn, so that other services show that they accept no
//! ballots.
//!
//! Folders of several processes may differ for a while. A process in which a contest is in force therefore removes
//! marks that others set.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use blobs::Error;
use contest_records::ContestRecords;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use parking_lot::Mutex;

use super::CONCURRENT_CALLS;

/// Reason why a withdrawn contest accepts no ballots, and what to do. The file may exist in a folder that this process
/// was not started with.
pub const WITHDRAWAL_REASON: &str = "it is not in the folder of contests; start with `--contests DIR` or put the file back, unless its organizer has withdrawn it";

/// Interval between checks for marks by other processes.
const OTHERS_INTERVAL: Duration = Duration::from_secs(10);

/// Mark of a stored contest.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    /// Not checked since the start.
    Unknown,
    /// The contest is marked as withdrawn.
    Withdrawn,
    /// The contest has no mark.
    Absent,
}

/// Marks of all stored contests as this process last saw or set them.
#[derive(Default)]
pub(super) struct Withdrawals {
    /// `None` until the stored contests are listed.
    marks: Mutex<Option<BTreeMap<String, Mark>>>,
    /// Time of the last check for marks by other processes.
    checked_others_at: Mutex<Option<Instant>>,
}

impl Withdrawals {
    /// Returns true if this process marked the contest.
    pub(super) fn is_withdrawn(&self, name: &str) -> bool {
        self.marks.lock().as_ref().is_some_and(|marks| marks.get(name) == Some(&Mark::Withdrawn))
    }

    /// Removes marks from contests that are in force and marks the others, except those `in_doubt`.
    pub(super) async fn update_marks(
        &self,
        records: &ContestRecords,
        in_force: &BTreeSet<String>,
        in_doubt: impl Fn(&str) -> bool,
    ) -> Result<(), Error> {
        if self.marks.lock().is_none() {
            let stored = records.list_contests().await?;
            *self.marks.lock() = Some(stored.into_iter().map(|name| (name, Mark::Unknown)).collect());
        }
        let restore = async |name: &String| {
            if records.read_withdrawal(name).await?.is_some() {
                records.restore_contest(name).await?;
            }
            self.set_mark(name, Mark::Absent);
            Ok::<_, Error>(())
        };
        let withdraw = async |name: &String| {
            records.withdraw_contest(name, Timestamp::now()).await?;
            tracing::warn!(contest = name, "contest withdrawn: {WITHDRAWAL_REASON}");
            self.set_mark(name, Mark::Withdrawn);
            Ok::<_, Error>(())
        };
        let restored = self.find_contests_to_restore(in_force);
        stream::iter(&restored).map(restore).buffer_unordered(CONCURRENT_CALLS).try_collect::<()>().await?;
        let mut withdrawn = self.find_contests_to_withdraw(in_force);
        withdrawn.retain(|name| !in_doubt(name));
        stream::iter(&withdrawn).map(withdraw).buffer_unordered(CONCURRENT_CALLS).try_collect::<()>().await
    }

    /// Returns the contests that are in force but might have a mark, because this process has not yet checked or
    /// removed it. At intervals, returns all that are in force, because other processes may have marked them.
    fn find_contests_to_restore(&self, in_force: &BTreeSet<String>) -> Vec<String> {
        let mut checked_at = self.checked_others_at.lock();
        if checked_at.is_none_or(|at| at.elapsed() >= OTHERS_INTERVAL) {
            // Set before the marks are read. Otherwise, every refresh would try to read all of them while the store is
            // down.
            *checked_at = Some(Instant::now());
            return in_force.iter().cloned().collect();
        }
        let marks = self.marks.lock();
        let has_no_mark = |name: &String| marks.as_ref().is_some_and(|marks| marks.get(name) == Some(&Mark::Absent));
        in_force.iter().filter(|name| !has_no_mark(name)).cloned().collect()
    }

    fn find_contests_to_withdraw(&self, in_force: &BTreeSet<String>) -> Vec<String> {
        let mut found = Vec::new();
        for (name, mark) in self.marks.lock().iter().flatten() {
            if *mark != Mark::Withdrawn && !in_force.contains(name) {
                found.push(name.clone());
            }
        }
        found
    }

    fn set_mark(&self, name: &str, mark: Mark) {
        self.marks.lock().get_or_insert_default().insert(name.to_owned(), mark);
    }
}
