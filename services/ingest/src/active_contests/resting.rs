//! Contests that have ended and come to rest. They are not loaded, so they cost no requests, until a request names one.
//!
//! `tally` records a rest in the catalog, with the revision and the gate. A process that has loaded the contest with
//! another revision or gate wakes it there, and all others then load it within a second.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::{Duration, Instant},
};

use contest_records::{Catalog, CatalogChange, CatalogEvent, NameDigest, Rest};
use contests::ContestRevision;
use parking_lot::Mutex;

use super::{ActiveContest, ActiveContests};

/// Time for which a resting contest stays loaded after a request.
const LOADED_TIME: Duration = Duration::from_secs(30);
/// Time for which a request waits for a contest that is not loaded.
const LOAD_TIMEOUT: Duration = Duration::from_secs(5);

/// Resting contests that are not loaded, and those that requests need.
#[derive(Default)]
pub(super) struct RestingContests {
    unloaded: Mutex<BTreeMap<String, Rest>>,
    /// Time of the last request that needed a contest, by name.
    requested: Mutex<HashMap<String, Instant>>,
    /// Start of the last refresh for such a request. Locked during it, so that a whole hall shares one.
    loading: tokio::sync::Mutex<Option<Instant>>,
}

impl RestingContests {
    pub(super) fn contains(&self, name: &str) -> bool {
        self.unloaded.lock().contains_key(name)
    }

    pub(super) fn list_names(&self) -> BTreeSet<String> {
        self.unloaded.lock().keys().cloned().collect()
    }

    pub(super) fn add(&self, more: &BTreeMap<String, Rest>) {
        self.unloaded.lock().extend(more.clone());
    }

    pub(super) fn replace(&self, all: BTreeMap<String, Rest>) {
        *self.unloaded.lock() = all;
        self.requested
            .lock()
            .retain(|_, at| at.elapsed() < LOADED_TIME);
    }
}

impl ActiveContests {
    /// Loads a contest if it rests, or waits for it if another process has just created or opened it. If the store does not
    /// answer, the contest stays unloaded.
    pub async fn wake_contest(&self, name: &str) {
        if self.contests.load().contains_key(name) {
            return self.wait_for_lease(name).await;
        }
        if !self.resting.contains(name) {
            let _elapsed =
                tokio::time::timeout(LOAD_TIMEOUT, Box::pin(self.wait_for_new_contest(name))).await;
            return;
        }

        let asked = Instant::now();
        self.keep_loaded(name);
        let load = async {
            let mut last_began = self.resting.loading.lock().await;
            if last_began.is_none_or(|began| began < asked)
                && !self.contests.load().contains_key(name)
            {
                *last_began = Some(Instant::now());
                self.refresh_contests().await;
            }
        };
        let _elapsed = tokio::time::timeout(LOAD_TIMEOUT, Box::pin(load)).await;
    }

    /// Keeps a contest loaded for a while, even if it comes to rest.
    pub fn keep_loaded(&self, name: &str) {
        self.resting
            .requested
            .lock()
            .insert(name.to_owned(), Instant::now());
    }

    /// Returns the resting contests with a public page that are not loaded, each with true for a jury.
    pub fn list_resting_public(&self) -> Vec<(String, bool)> {
        let unloaded = self.resting.unloaded.lock();
        unloaded
            .iter()
            .filter(|(_, rest)| rest.has_audience)
            .map(|(name, rest)| (name.clone(), rest.is_jury))
            .collect()
    }

    /// Returns the rest of a contest with this revision if it need not be loaded.
    pub(super) fn find_unused_rest(
        &self,
        name: &str,
        revision: ContestRevision,
        catalog: &Catalog,
    ) -> Option<Rest> {
        let rest = catalog
            .find_rest(name)
            .filter(|rest| rest.revision == Some(revision))?;
        if self.resting.requested.lock().contains_key(name) {
            return None;
        }

        let contest = self.find_contest(name);
        let is_needed = contest.is_some_and(|contest| {
            has_changed(&contest, rest) || !self.is_idle(&contest.log_name())
        });
        if is_needed { None } else { Some(*rest) }
    }

    /// Returns true if this process has nothing left to send or store for a round.
    pub(super) fn is_idle(&self, log_name: &str) -> bool {
        self.batch_numbers
            .lock()
            .get(log_name)
            .is_none_or(|numbers| numbers.is_idle())
    }

    /// Records in the catalog which loaded contests have changed since they came to rest.
    pub(super) async fn wake_changed_contests(&self) -> Result<(), blobs::Error> {
        for (name, contest) in self.contests.load_full().iter() {
            let decide = |catalog: &Catalog| {
                let is_outdated = catalog
                    .find_rest(name)
                    .is_some_and(|rest| has_changed(contest, rest));
                is_outdated.then(|| CatalogChange::Event(CatalogEvent::Woken(NameDigest::of(name))))
            };
            if decide(&self.catalog.last()).is_some() {
                self.catalog.change(decide).await?;
            }
        }
        Ok(())
    }

    /// Stops reporting on the rounds of deleted contests, which would leave records of them.
    pub(super) fn drop_deleted(&self, catalog: &Catalog) {
        self.batch_numbers
            .lock()
            .retain(|log_name, _| !catalog.is_deleted(log_name));
        self.with_noted_ballots
            .lock()
            .retain(|log_name| !catalog.is_deleted(log_name));
    }
}

fn has_changed(contest: &ActiveContest, rest: &Rest) -> bool {
    rest.revision != Some(contest.definition.revision()) || rest.gate < contest.known_gate().number
}
