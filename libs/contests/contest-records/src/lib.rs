//! Typed records of contests above a store of blobs.
//!
//! ```text
//! _contests/<name>/current    _contests/<name>/<revision>    _contests/<name>/gates/<number>
//! _contests/<name>/withdrawn    _contests/<name>/unvoted    _contests/<name>/revealed    _organized/<number>
//! _accepted/<name>/<round>/<producer>[.ledger]    _accepted/<name>/<round>/loss
//! ```
//!
//! Only `current`, `revealed` and those in `_accepted` are replaced. Of the other records, the first writer wins.

mod accepted;
mod contest;
mod organized;

use std::sync::Arc;

pub use accepted::{AcceptedBallots, CountSource};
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
