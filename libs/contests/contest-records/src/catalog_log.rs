//! Stores the changes of the [`Catalog`] as one numbered list. A reader learns of all changes by a single read, and of
//! two concurrent writers only one gets the next number. A snapshot saves a new process from reading the whole list.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use blobs::{Blobs, Error};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use task_model::Tenant;

use crate::{Catalog, CatalogChange, CatalogEvent, ContestRecords, OrganizedContest, WriteNotice};

const SNAPSHOT: &str = "_organized/snapshot";
/// Number of changes that are read or replaced at the same time.
const CONCURRENT_CALLS: usize = 32;
/// Number of changes after which a new snapshot is due.
const SNAPSHOT_INTERVAL: u32 = 32;
/// Maximum number of attempts to store a change while others store theirs.
const MAX_ATTEMPTS: usize = 64;

/// Stored form of a change. Each has the fields of a contest, whose name is empty unless an organizer has changed it.
#[derive(Serialize, Deserialize)]
struct StoredChange {
    #[serde(flatten)]
    contest: OrganizedContest,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    event: Option<CatalogEvent>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    writes: Vec<WriteNotice>,
}

impl From<CatalogChange> for StoredChange {
    fn from(change: CatalogChange) -> Self {
        let contest = OrganizedContest {
            name: String::new(),
            tenant: Tenant::local().name,
            revision: None,
            is_orphaned: false,
        };
        let blank = Self {
            contest,
            event: None,
            writes: vec![],
        };

        match change {
            CatalogChange::Organized(contest) => Self { contest, ..blank },
            CatalogChange::Event(event) => Self {
                event: Some(event),
                ..blank
            },
            CatalogChange::Writes(writes) => Self { writes, ..blank },
            CatalogChange::Blank => blank,
        }
    }
}

impl From<StoredChange> for CatalogChange {
    fn from(
        StoredChange {
            contest,
            event,
            writes,
        }: StoredChange,
    ) -> Self {
        match event {
            Some(event) => Self::Event(event),
            None if !writes.is_empty() => Self::Writes(writes),
            None if contest.name.is_empty() => Self::Blank,
            None => Self::Organized(contest),
        }
    }
}

fn change_key(number: u32) -> String {
    format!("_organized/{number:08}")
}

/// Reads and changes the catalog, and remembers the last one.
pub struct CatalogLog {
    blobs: Arc<dyn Blobs>,
    last: Mutex<Arc<Catalog>>,
    /// Start of the last read that found all changes.
    read_at: Mutex<Option<Instant>>,
    /// Number of the last snapshot that this process has read or written.
    snapshot_number: AtomicU32,
}

impl CatalogLog {
    /// Starts with an empty catalog.
    pub fn new(records: &ContestRecords) -> Self {
        Self::in_store(records.blobs.clone())
    }

    pub(crate) fn in_store(blobs: Arc<dyn Blobs>) -> Self {
        Self {
            blobs,
            last: Mutex::default(),
            read_at: Mutex::default(),
            snapshot_number: AtomicU32::default(),
        }
    }

    /// Returns the catalog as it was last read.
    pub fn last(&self) -> Arc<Catalog> {
        self.last.lock().clone()
    }

    /// Returns a catalog that is at most this old.
    pub async fn read_recent(&self, max_age: Duration) -> Result<Arc<Catalog>, Error> {
        let is_recent = self.read_at.lock().is_some_and(|at| at.elapsed() < max_age);
        if is_recent {
            Ok(self.last())
        } else {
            self.read().await
        }
    }

    /// Returns the catalog as it was last read, but reads it if that has never happened.
    pub async fn read_once(&self) -> Result<Arc<Catalog>, Error> {
        self.read_recent(Duration::MAX).await
    }

    /// Returns the current catalog. Needs a single read if nothing has changed.
    pub async fn read(&self) -> Result<Arc<Catalog>, Error> {
        let began = Instant::now();
        let mut catalog = self.last();
        if catalog.number == 0 && self.read_at.lock().is_none() {
            catalog = Arc::new(self.read_snapshot().await?);
        }
        let followed = self.apply_new_changes(&mut catalog).await;
        self.remember(catalog);
        followed?;
        let mut read_at = self.read_at.lock();
        *read_at = read_at.max(Some(began));
        Ok(self.last())
    }

    async fn read_snapshot(&self) -> Result<Catalog, Error> {
        let snapshot: Catalog = match self.blobs.read_json(SNAPSHOT).await {
            // The changes lead to the same catalog.
            Err(Error::Corrupt { .. }) => Catalog::default(),
            read => read?.unwrap_or_default(),
        };
        self.snapshot_number
            .store(snapshot.number, Ordering::Relaxed);
        Ok(snapshot)
    }

    async fn apply_new_changes(&self, catalog: &mut Arc<Catalog>) -> Result<(), Error> {
        let mut width = 1;
        loop {
            let reads = (catalog.number + 1..).take(width).map(|number| async move {
                self.blobs
                    .read_json::<StoredChange>(&change_key(number))
                    .await
            });
            let mut changes = stream::iter(reads).buffered(width);
            while let Some(change) = changes.try_next().await? {
                let Some(change) = change else { return Ok(()) };
                Arc::make_mut(catalog).apply(change.into());
            }
            width = CONCURRENT_CALLS.min(2 * width);
        }
    }

    fn remember(&self, catalog: Arc<Catalog>) {
        let mut last = self.last.lock();
        if catalog.number > last.number {
            *last = catalog;
        }
    }

    /// Stores a change as the next one after `known`, apart from notices of writes. Returns false if another change
    /// came first; then read the catalog, check again, and repeat.
    pub async fn try_change(&self, known: &Catalog, change: CatalogChange) -> Result<bool, Error> {
        if self.append_change(known, change.clone()).await? {
            return Ok(true);
        }

        for _ in 0..MAX_ATTEMPTS {
            let now = self.read().await?;
            if now.has_decisions_since(known) {
                break;
            }
            if self.append_change(&now, change.clone()).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns false if another change has the number after `known`.
    async fn append_change(&self, known: &Catalog, change: CatalogChange) -> Result<bool, Error> {
        let stored = StoredChange::from(change.clone());
        let is_stored = self
            .blobs
            .create_json(&change_key(known.number + 1), &stored)
            .await?;
        if is_stored {
            let mut changed = known.clone();
            changed.apply(change);
            self.remember(Arc::new(changed));
        }
        Ok(is_stored)
    }

    /// Stores the change that `decide` returns for the current catalog, if any.
    pub async fn change(
        &self,
        decide: impl Fn(&Catalog) -> Option<CatalogChange>,
    ) -> Result<(), Error> {
        for _ in 0..MAX_ATTEMPTS {
            let known = self.read().await?;
            let Some(change) = decide(&known) else {
                return Ok(());
            };
            if self.append_change(&known, change).await? {
                return Ok(());
            }
        }
        Err(Error::Unavailable(
            "others are changing contests; try again".to_owned(),
        ))
    }

    /// Writes a snapshot if there were many changes since the last one.
    pub async fn write_snapshot_if_due(&self) -> Result<(), Error> {
        if self.is_snapshot_due() {
            // Another process may have written it.
            self.read_snapshot().await?;
        }
        if self.is_snapshot_due() {
            self.write_snapshot().await
        } else {
            Ok(())
        }
    }

    fn is_snapshot_due(&self) -> bool {
        self.last().number >= self.snapshot_number.load(Ordering::Relaxed) + SNAPSHOT_INTERVAL
    }

    async fn write_snapshot(&self) -> Result<(), Error> {
        loop {
            let catalog = self.read().await?;
            self.blobs.put_json(SNAPSHOT, &*catalog).await?;
            self.snapshot_number
                .store(catalog.number, Ordering::Relaxed);
            // A slow write may have replaced the snapshot of a deletion by one with the deleted name.
            if self.read().await?.has_same_editions(&catalog) {
                return Ok(());
            }
        }
    }

    /// Removes the names of the contests that were deleted in the catalog `known`, and records that they are erased.
    /// Their other data must be gone.
    pub async fn finish_erasures(&self, known: &Catalog) -> Result<(), Error> {
        let blank = &StoredChange::from(CatalogChange::Blank);
        let keys: Vec<String> = known
            .erasures
            .values()
            .flatten()
            .map(|number| change_key(*number))
            .collect();
        let writes =
            stream::iter(keys).map(|key| async move { self.blobs.put_json(&key, blank).await });
        writes
            .buffer_unordered(CONCURRENT_CALLS)
            .try_collect::<()>()
            .await?;

        self.write_snapshot().await?;
        for contest in known.erasures.keys() {
            self.change(|now| {
                let is_same =
                    now.erasures.contains_key(contest) && now.has_same_edition(known, contest);
                is_same.then(|| CatalogChange::Event(CatalogEvent::Erased(contest.clone())))
            })
            .await?;
        }
        Ok(())
    }
}
