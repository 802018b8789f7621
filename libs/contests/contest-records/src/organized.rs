//! Stores which contests organizers have created through the API, as one list of numbered changes. A reader learns of all
//! changes by a single read, and of two concurrent writers only one gets the next number.

use std::collections::BTreeMap;

use blobs::Error;
use contests::ContestRevision;
use domain::TenantName;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::{Deserialize, Serialize};

use crate::ContestRecords;

/// Number of changes that the first read requests at the same time.
const CONCURRENT_READS: usize = 32;

/// State of a contest after a change by its organizer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrganizedContest {
    /// Name of the contest.
    pub name: String,
    /// Tenant that owns the name.
    pub tenant: TenantName,
    /// Revision in force; `None` if the contest is withdrawn.
    pub revision: Option<ContestRevision>,
}

/// All contests of organizers, after some number of changes.
#[derive(Debug, Clone, Default)]
pub struct OrganizedContests {
    /// Number of the last change that was read.
    number: u32,
    /// The contests by name.
    pub by_name: BTreeMap<String, OrganizedContest>,
}

impl OrganizedContests {
    fn apply(&mut self, change: OrganizedContest) {
        self.number += 1;
        self.by_name.insert(change.name.clone(), change);
    }
}

fn change_key(number: u32) -> String {
    format!("_organized/{number:08}")
}

impl ContestRecords {
    /// Applies the changes that `known` lacks. Needs a single read if there are none.
    pub async fn follow_organized(&self, known: &mut OrganizedContests) -> Result<(), Error> {
        let mut width = 1;
        loop {
            let reads = (known.number + 1..)
                .take(width)
                .map(|number| async move { self.blobs.read_json(&change_key(number)).await });
            let mut changes = stream::iter(reads).buffered(width);
            while let Some(change) = changes.try_next().await? {
                let Some(change) = change else { return Ok(()) };
                known.apply(change);
            }
            width = CONCURRENT_READS.min(2 * width);
        }
    }

    /// Stores a change as the next one after `known`. Returns false if another change has that number; then follow the
    /// changes, check again, and repeat.
    pub async fn add_organized(&self, known: &mut OrganizedContests, change: OrganizedContest) -> Result<bool, Error> {
        let is_stored = self.blobs.create_json(&change_key(known.number + 1), &change).await?;
        if is_stored {
            known.apply(change);
        }
        Ok(is_stored)
    }
}
