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
use bootstrap::state_log::LoggedContest;
use contest_records::{Catalog, ContestRecords, RecordsVersion};
use contests::{gate::ContestState, round::strip_round};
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
    /// This process has begun to write the mark, so others may see it already.
    Withdrawing,
    /// The contest is marked as withdrawn.
    Withdrawn,
    /// The contest has no mark.
    Absent,
}

/// Names of the contests that have a file, or an organizer who has not withdrawn them.
#[derive(Clone, Copy)]
pub(super) struct PresentContests<'a> {
    pub(super) in_force: &'a BTreeSet<String>,
    pub(super) resting: &'a BTreeSet<String>,
    pub(super) catalog: &'a Catalog,
}

/// Marks of all stored contests as this process last saw or set them.
#[derive(Default)]
pub(super) struct Withdrawals {
    /// By stored name; `None` until the stored contests are listed.
    marks: Mutex<Option<BTreeMap<String, Mark>>>,
    /// Time of the last check for marks by other processes.
    checked_others_at: Mutex<Option<Instant>>,
    /// Versions at which the marks of the contests in force were last read, by name.
    versions: Mutex<BTreeMap<String, RecordsVersion>>,
}

impl Withdrawals {
    /// Returns true if this process knows the contest with this stored name to be marked.
    pub(super) fn is_withdrawn(&self, stored_name: &str) -> bool {
        matches!(
            self.find_mark(stored_name),
            Some(Mark::Withdrawing | Mark::Withdrawn)
        )
    }

    /// Removes marks from contests that are present and marks the others, except those `in_doubt`.
    pub(super) async fn update_marks(
        &self,
        records: &ContestRecords,
        PresentContests {
            in_force,
            resting,
            catalog,
        }: PresentContests<'_>,
        in_doubt: impl Fn(&str) -> bool,
    ) -> Result<(), Error> {
        if self.marks.lock().is_none() {
            // Only the marks of resting contests are taken from the list, because there may be thousands.
            let mut marks = BTreeMap::new();
            for (name, is_withdrawn) in records.list_withdrawals().await? {
                let mark = match catalog.find_rest(strip_round(&name)) {
                    Some(_) if is_withdrawn => Mark::Withdrawn,
                    Some(_) => Mark::Absent,
                    None => Mark::Unknown,
                };
                marks.insert(name, mark);
            }
            *self.marks.lock() = Some(marks);
        }

        if let Some(marks) = self.marks.lock().as_mut() {
            marks.retain(|name, _| !catalog.is_deleted(name));
        }
        self.versions
            .lock()
            .retain(|name, _| in_force.contains(name));

        let checks_others = self.begin_check_of_others();
        let may_have_mark = |name: &&String| {
            self.find_mark(&catalog.find_edition(name).qualify(name)) != Some(Mark::Absent)
        };
        let loaded = in_force.iter().filter(|name| {
            (checks_others && self.has_changed(name, catalog.find_version(name)))
                || may_have_mark(name)
        });
        let restored: Vec<String> = loaded
            .chain(resting.iter().filter(may_have_mark))
            .cloned()
            .collect();
        let restorations: Vec<_> = restored
            .iter()
            .map(|name| self.restore_contest(records, catalog, name))
            .collect();
        stream::iter(restorations)
            .buffer_unordered(CONCURRENT_CALLS)
            .try_collect::<()>()
            .await?;

        let mut withdrawn = self.list_unmarked();
        withdrawn
            .retain(|name| !in_force.contains(name) && !resting.contains(name) && !in_doubt(name));
        let withdrawals: Vec<_> = withdrawn
            .iter()
            .map(|name| self.withdraw_contest(records, catalog, name))
            .collect();
        stream::iter(withdrawals)
            .buffer_unordered(CONCURRENT_CALLS)
            .try_collect::<()>()
            .await
    }

    /// Removes the contest's mark of withdrawal, if it has one.
    async fn restore_contest(
        &self,
        records: &ContestRecords,
        catalog: &Catalog,
        name: &str,
    ) -> Result<(), Error> {
        let edition = catalog.find_edition(name);
        if records
            .in_edition(edition)
            .read_withdrawal(name)
            .await?
            .is_some()
        {
            records.in_edition(edition).restore_contest(name).await?;
        }

        self.set_mark(&edition.qualify(name), Mark::Absent);
        self.versions
            .lock()
            .insert(name.to_owned(), catalog.find_version(name));
        Ok(())
    }

    /// Marks the contest as withdrawn, and logs why.
    async fn withdraw_contest(
        &self,
        records: &ContestRecords,
        catalog: &Catalog,
        name: &str,
    ) -> Result<(), Error> {
        let edition = catalog.find_edition(name);
        self.set_mark(&edition.qualify(name), Mark::Withdrawing);
        records
            .in_edition(edition)
            .withdraw_contest(name, Timestamp::now())
            .await?;

        match catalog.by_name.get(name) {
            Some(contest) if contest.is_orphaned => {
                let revision = contest.revision.map(|revision| revision.to_string());
                let logged = LoggedContest {
                    id: edition.qualify(name),
                    name,
                    owner: Some(&contest.tenant),
                    revision,
                };
                logged.log_state(
                    "ingest",
                    ContestState::Withdrawn.as_str(),
                    "tenant deleted",
                    None,
                );
            }
            // The organizer's request has logged it.
            Some(_) => {}
            None => tracing::warn!(contest = name, "contest withdrawn: {WITHDRAWAL_REASON}"),
        }

        self.set_mark(&edition.qualify(name), Mark::Withdrawn);
        Ok(())
    }

    fn has_changed(&self, name: &str, version: RecordsVersion) -> bool {
        !self
            .versions
            .lock()
            .get(name)
            .is_some_and(|read| version.is_same_as(*read))
    }

    /// Returns true at intervals, when the marks of changed contests must be read, because other processes may have
    /// set them.
    fn begin_check_of_others(&self) -> bool {
        let mut checked_at = self.checked_others_at.lock();
        let is_due = checked_at.is_none_or(|at| at.elapsed() >= OTHERS_INTERVAL);
        // Set before the marks are read. Otherwise, every refresh would try to read all of them while the store is down.
        if is_due {
            *checked_at = Some(Instant::now());
        }
        is_due
    }

    /// Returns the names of the stored contests that this process does not know to be marked.
    fn list_unmarked(&self) -> Vec<String> {
        let marks = self.marks.lock();
        let unmarked = marks
            .iter()
            .flatten()
            .filter(|(_, mark)| **mark != Mark::Withdrawn);
        unmarked
            .map(|(name, _)| strip_round(name).to_owned())
            .collect()
    }

    fn find_mark(&self, stored_name: &str) -> Option<Mark> {
        self.marks.lock().as_ref()?.get(stored_name).copied()
    }

    fn set_mark(&self, name: &str, mark: Mark) {
        self.marks
            .lock()
            .get_or_insert_default()
            .insert(name.to_owned(), mark);
    }
}
