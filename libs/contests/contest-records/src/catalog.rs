//! The catalog: who owns which contest, which contests rest, and which are deleted. It is the result of a list of
//! numbered changes, which `catalog_log` stores.

use std::{collections::BTreeMap, time::Duration};

use contests::{
    ContestRevision, Edition,
    edition::parse_stored_name,
    round::{parse_log_name, strip_round},
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use task_model::TenantName;

use crate::write_notices::{AnnouncedWrites, RecordsVersion, WriteNotice};

/// State of a contest after a change by its organizer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrganizedContest {
    /// Name of the contest.
    pub name: String,
    /// Tenant that owns the name.
    pub tenant: TenantName,
    /// Revision in force; `None` if the contest is withdrawn.
    pub revision: Option<ContestRevision>,
    /// True if the tenant is deleted. The contest then takes no ballots, and only administrators can read it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_orphaned: bool,
}

/// Stands for the name of a contest in records that outlive it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NameDigest(String);

impl NameDigest {
    /// Computes the digest of a name.
    pub fn of(name: &str) -> Self {
        Self(hex::encode(&Sha256::digest(name)[..16]))
    }
}

/// State in which a contest has come to rest. Services then read it only when a request names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rest {
    /// Its revision; `None` if it is withdrawn.
    pub revision: Option<ContestRevision>,
    /// Number of its gate.
    pub gate: u32,
    /// Time of the close after which its standings became final; `None` if it is only withdrawn.
    pub closed: Option<Timestamp>,
    /// Number of batches in its last round.
    pub batches: u64,
    /// Time for which its ballots stay in the log.
    pub retention: Option<Duration>,
    /// True if it has a public page.
    pub has_audience: bool,
    /// True if its voters are judges.
    pub is_jury: bool,
    /// Time at which it came to rest.
    pub since: Timestamp,
}

/// A change of the catalog that contains no name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CatalogEvent {
    /// The contest has come to rest.
    Rested(NameDigest, Rest),
    /// The contest has changed since it came to rest.
    Woken(NameDigest),
    /// The contest is deleted, and its name has the next edition.
    Deleted(NameDigest),
    /// No store has the data of the name's earlier editions any more.
    Erased(NameDigest),
}

/// A change of the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatalogChange {
    /// An organizer has stored or withdrawn a contest, or its tenant has changed.
    Organized(OrganizedContest),
    /// Writes to the records of contests begin or have ended.
    Writes(Vec<WriteNotice>),
    /// Any other change.
    Event(CatalogEvent),
    /// Takes the place of a change of a deleted contest.
    Blank,
}

/// The catalog after some number of changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    /// Number of the last change.
    pub(crate) number: u32,
    /// The contests of organizers, by name.
    pub by_name: BTreeMap<String, OrganizedContest>,
    /// Numbers of the changes that contain each of these names.
    named_changes: BTreeMap<String, Vec<u32>>,
    rests: BTreeMap<NameDigest, Rest>,
    /// Current editions of the names of deleted contests.
    editions: BTreeMap<NameDigest, Edition>,
    /// Deleted contests whose data may still be stored, with the numbers of the changes that contain their names.
    pub(crate) erasures: BTreeMap<NameDigest, Vec<u32>>,
    #[serde(default)]
    writes: AnnouncedWrites,
    /// Number of the last change that was not about writes.
    #[serde(default)]
    last_decision: u32,
}

impl Catalog {
    pub(crate) fn apply(&mut self, change: CatalogChange) {
        self.number += 1;
        if !matches!(change, CatalogChange::Writes(_)) {
            self.last_decision = self.number;
        }

        match change {
            CatalogChange::Writes(notices) => {
                for notice in notices {
                    self.writes.apply(self.number, notice);
                }
            }
            CatalogChange::Organized(contest) => {
                self.rests.remove(&NameDigest::of(&contest.name));
                self.named_changes
                    .entry(contest.name.clone())
                    .or_default()
                    .push(self.number);
                self.by_name.insert(contest.name.clone(), contest);
            }
            CatalogChange::Event(CatalogEvent::Rested(contest, rest)) => {
                _ = self.rests.insert(contest, rest)
            }
            CatalogChange::Event(CatalogEvent::Woken(contest)) => _ = self.rests.remove(&contest),
            CatalogChange::Event(CatalogEvent::Deleted(contest)) => self.delete_contest(contest),
            CatalogChange::Event(CatalogEvent::Erased(contest)) => {
                _ = self.erasures.remove(&contest)
            }
            CatalogChange::Blank => {}
        }
    }

    fn delete_contest(&mut self, contest: NameDigest) {
        let numbers = self.erasures.entry(contest.clone()).or_default();
        if let Some(name) = self
            .by_name
            .keys()
            .find(|name| NameDigest::of(name) == contest)
            .cloned()
        {
            self.by_name.remove(&name);
            numbers.extend(self.named_changes.remove(&name).unwrap_or_default());
        }
        self.rests.remove(&contest);
        let edition = self.editions.entry(contest).or_default();
        *edition = edition.next();
    }

    /// Returns the version of a contest's gate, current revision, withdrawal and reveal.
    pub fn find_version(&self, name: &str) -> RecordsVersion {
        self.writes
            .find_version(&NameDigest::of(name), Timestamp::now())
    }

    /// Returns true if anything but notices of writes was added since an earlier catalog.
    pub fn has_decisions_since(&self, earlier: &Self) -> bool {
        self.last_decision > earlier.number
    }

    /// Returns the edition that a contest of this name has, or would get.
    pub fn find_edition(&self, name: &str) -> Edition {
        if self.editions.is_empty() {
            return Edition::FIRST;
        }
        self.editions
            .get(&NameDigest::of(name))
            .copied()
            .unwrap_or_default()
    }

    pub(crate) fn has_same_edition(&self, other: &Self, contest: &NameDigest) -> bool {
        self.editions.get(contest) == other.editions.get(contest)
    }

    /// Returns true if the same contests are deleted in both catalogs.
    pub fn has_same_editions(&self, other: &Self) -> bool {
        self.editions == other.editions
    }

    /// Returns true if a log name or a stored name belongs to a deleted contest.
    pub fn is_deleted(&self, log_name: &str) -> bool {
        let contest =
            parse_log_name(log_name).and_then(|(stored_name, _)| parse_stored_name(stored_name));
        contest.is_some_and(|(name, edition)| edition < self.find_edition(name))
    }

    /// Returns true if the data of a deleted contest of this name may still be stored.
    pub fn is_being_erased(&self, name: &str) -> bool {
        self.erasures.contains_key(&NameDigest::of(name))
    }

    /// Returns true if a log name or a stored name belongs to a deleted contest whose data may still be stored.
    pub fn awaits_erasure(&self, log_name: &str) -> bool {
        self.is_deleted(log_name) && self.is_being_erased(strip_round(log_name))
    }

    /// Leaves a name out of the erasures that this copy of the catalog finishes.
    pub fn leave_out_erasure(&mut self, name: &str) {
        self.erasures.remove(&NameDigest::of(name));
    }

    /// Returns true if the data of any deleted contest may still be stored.
    pub fn has_erasures(&self) -> bool {
        !self.erasures.is_empty()
    }

    /// Returns true if any contest was ever deleted.
    pub fn has_deletions(&self) -> bool {
        !self.editions.is_empty()
    }

    /// Returns the state in which a contest rests.
    pub fn find_rest(&self, name: &str) -> Option<&Rest> {
        self.rests.get(&NameDigest::of(name))
    }

    /// Returns true if the contest belongs to a deleted tenant.
    pub fn is_orphaned(&self, name: &str) -> bool {
        self.by_name
            .get(name)
            .is_some_and(|contest| contest.is_orphaned)
    }

    /// Returns the contests of a tenant.
    pub fn list_owned<'a>(
        &'a self,
        tenant: &'a TenantName,
    ) -> impl Iterator<Item = &'a OrganizedContest> + Clone {
        self.by_name
            .values()
            .filter(move |contest| contest.tenant == *tenant)
    }
}
