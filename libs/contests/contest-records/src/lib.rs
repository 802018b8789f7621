//! Typed records of contests above a store of blobs.
//!
//! ```text
//! _contests/<name>/current    _contests/<name>/<revision>    _contests/<name>/gates/<number>
//! _contests/<name>/withdrawn    _contests/<name>/unvoted    _contests/<name>/revealed    _organized/<number>
//! ```
//!
//! Only `current` and `revealed` are replaced. Of the other records, the first writer wins.

mod contest;
mod organized;

use std::sync::Arc;

use blobs::Blobs;
pub use contest::{ContestChanges, GateChangeError};
pub use organized::{OrganizedContest, OrganizedContests};

/// Records of contests. Cheap to clone.
#[derive(Clone)]
pub struct ContestRecords {
    blobs: Arc<dyn Blobs>,
}

impl ContestRecords {
    /// Wraps a store.
    pub fn new(blobs: Arc<dyn Blobs>) -> Self {
        Self { blobs }
    }
}
