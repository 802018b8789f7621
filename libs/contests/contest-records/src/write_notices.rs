//! Notices in the catalog before and after each write to a contest's gate, current revision, withdrawal or reveal.
//! Readers poll these records only between the two notices, so a writer that crashes hides nothing.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::NameDigest;

/// Time after which a write without a second notice is considered over. Far longer than any request or clock difference.
const MAX_WRITE_TIME: SignedDuration = SignedDuration::from_hours(1);

/// Notice that a write to the records of a contest begins or has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteNotice {
    pub(crate) id: Uuid,
    pub(crate) contest: NameDigest,
    pub(crate) began: Timestamp,
    pub(crate) has_ended: bool,
}

impl WriteNotice {
    fn may_run_at(&self, time: Timestamp) -> bool {
        !self.has_ended && time.duration_since(self.began) < MAX_WRITE_TIME
    }
}

/// Version of a contest's records. Take it before reading them. The default is an unknown version.
#[derive(Debug, Clone, Copy, Default)]
pub struct RecordsVersion(Option<u32>);

impl RecordsVersion {
    /// Returns true if the records are certainly the same as at an earlier version.
    pub fn is_same_as(self, earlier: Self) -> bool {
        self.0.is_some() && self.0 == earlier.0
    }
}

/// Result of all notices in the catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AnnouncedWrites {
    /// Number of the last change of the catalog with a notice, by contest.
    versions: BTreeMap<NameDigest, u32>,
    running: Vec<WriteNotice>,
}

impl AnnouncedWrites {
    /// Applies a notice from the change with this number.
    pub(crate) fn apply(&mut self, number: u32, notice: WriteNotice) {
        self.versions.insert(notice.contest.clone(), number);
        self.running
            .retain(|other| other.id != notice.id && other.may_run_at(notice.began));
        if !notice.has_ended {
            self.running.push(notice);
        }
    }

    pub(crate) fn find_version(&self, contest: &NameDigest, now: Timestamp) -> RecordsVersion {
        if self
            .running
            .iter()
            .any(|write| write.contest == *contest && write.may_run_at(now))
        {
            return RecordsVersion::default();
        }
        RecordsVersion(Some(
            self.versions.get(contest).copied().unwrap_or_default(),
        ))
    }
}
