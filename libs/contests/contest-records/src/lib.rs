//! Typed records of contests above a store of blobs.
//!
//! ```text
//! _contests/<name>/current    _contests/<name>/<revision>    _contests/<name>/gates/<number>
//! _contests/<name>/withdrawn    _contests/<name>/unvoted    _contests/<name>/revealed
//! _accepted/<name>/<round>/<producer>[.ledger]    _accepted/<name>/<round>/loss    _forgetting/<name>/voter
//! _organized/<number>    _organized/snapshot
//! ```
//!
//! `<name>` is a [stored name](contests::edition). Only `current`, `revealed`, the snapshot and the records in `_accepted`
//! are replaced, and the changes in `_organized` that name a deleted contest. Of the other records, the first writer wins.

mod accepted;
mod catalog;
mod catalog_log;
mod contest;
mod erasure;

use std::sync::Arc;

pub use accepted::{AcceptedBallots, CountSource};
use blobs::{Blobs, Error};
pub use catalog::{Catalog, CatalogChange, CatalogEvent, NameDigest, OrganizedContest, Rest};
pub use catalog_log::CatalogLog;
pub use contest::{ContestChanges, GateChangeError};
use contests::Edition;
pub use erasure::PendingVoter;

/// Records of contests. Cheap to clone.
#[derive(Clone)]
pub struct ContestRecords {
    blobs: Arc<dyn Blobs>,
    /// Edition that the name of a contest stands for. Log names contain their own.
    edition: Edition,
}

impl ContestRecords {
    /// Wraps a store.
    pub fn new(blobs: Arc<dyn Blobs>) -> Self {
        Self { blobs, edition: Edition::FIRST }
    }

    /// Returns the records of contests with this edition, which the [`Catalog`] knows for each name.
    #[must_use]
    pub fn in_edition(&self, edition: Edition) -> Self {
        Self { blobs: self.blobs.clone(), edition }
    }

    /// Returns the stored name for a name that may come from any caller.
    fn qualify(&self, name: &str) -> Result<String, Error> {
        if contests::definition::is_contest_name(name) {
            return Ok(self.edition.qualify(name));
        }
        Err(Error::Corrupt { key: contest::CONTESTS.to_owned(), reason: "not the name of a contest".to_owned() })
    }
}
