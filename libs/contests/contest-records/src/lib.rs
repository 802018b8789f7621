//! Typed records of contests above a store of blobs.
//!
//! ```text
//! _contests/<name>/current    _contests/<name>/<revision>    _contests/<name>/gates/<number>
//! _contests/<name>/withdrawn    _contests/<name>/unvoted    _contests/<name>/revealed    _contests/<name>/rulings/<round>
//! _accepted/<name>/<round>/<producer>[.ledger]    _accepted/<name>/<round>/loss    _forgetting/<name>/voter
//! _contests/<name>/added/<digest>    _contests/<name>/unread/<round>/<digest>|accepted
//! _casts/<name>/<round>/<tenant>/<number>
//! _organized/<number>    _organized/snapshot
//! ```
//!
//! `<name>` is a [stored name](contests::edition). Only `current`, `revealed`, `rulings`, the snapshot and the records in
//! `added`, `unread`, `_accepted` and `_casts` are replaced, and the changes in `_organized` that name a deleted contest.
//! Of the other records, the first writer wins.

mod accepted;
mod catalog;
mod catalog_log;
mod contest;
mod erasure;
mod file_casts;
mod rulings;
mod write_announcer;
mod write_notices;

use std::sync::Arc;

pub use accepted::{AcceptedBallots, AcceptedListing, CountSource};
use blobs::{Blobs, Error};
pub use catalog::{Catalog, CatalogChange, CatalogEvent, NameDigest, OrganizedContest, Rest};
pub use catalog_log::CatalogLog;
pub use contest::{ContestChanges, GateChangeError};
use contests::Edition;
pub use erasure::PendingVoter;
use write_announcer::WriteAnnouncer;
pub use write_notices::{RecordsVersion, WriteNotice};

/// Records of contests. Cheap to clone.
#[derive(Clone)]
pub struct ContestRecords {
    blobs: Arc<dyn Blobs>,
    writes: Arc<WriteAnnouncer>,
    /// Edition that the name of a contest stands for. Log names contain their own.
    edition: Edition,
}

impl ContestRecords {
    /// Wraps a store.
    pub fn new(blobs: Arc<dyn Blobs>) -> Self {
        let writes = Arc::new(WriteAnnouncer::new(CatalogLog::in_store(blobs.clone())));
        Self {
            blobs,
            writes,
            edition: Edition::FIRST,
        }
    }

    /// Returns the catalog that all clones of these records share. It knows of their writes at once.
    pub fn catalog(&self) -> Arc<CatalogLog> {
        self.writes.catalog.clone()
    }

    /// Returns the records of contests with this edition, which the [`Catalog`] knows for each name.
    #[must_use]
    pub fn in_edition(&self, edition: Edition) -> Self {
        Self {
            edition,
            ..self.clone()
        }
    }

    /// Returns the stored name for a name that may come from any caller.
    fn qualify(&self, name: &str) -> Result<String, Error> {
        if contests::definition::is_contest_name(name) {
            return Ok(self.edition.qualify(name));
        }
        Err(Error::Corrupt {
            key: contest::CONTESTS.to_owned(),
            reason: "not the name of a contest".to_owned(),
        })
    }
}
