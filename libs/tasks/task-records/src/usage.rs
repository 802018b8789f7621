//! The times for which pods have reserved resources, by day and tenant.
//!
//! Each process writes pages of its own, so a pod may be in several. Reading merges them by the pod's uid, and so no
//! pod counts twice, whatever restarts and however many replicas watch it. One further record per day and process says
//! until when the running pods of all tenants were seen, so that their pages need not be written again.

use std::{
    collections::{BTreeSet, HashMap, hash_map::Entry},
    sync::Arc,
};

use blobs::{Blobs, Error};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::{Timestamp, civil::Date, tz::TimeZone};
use serde::{Deserialize, Serialize};
use task_model::{Revision, TaskId, TaskName, TenantName, api::Reserved};

use crate::{
    keys::{USAGE, USAGE_DELETION},
    listing::{
        CONCURRENT_READS, MAX_KEYS_PER_LIST, list_with_tenant, read_all_under, skip_invalid,
    },
};

/// Prefix of the times until which pods were seen running.
const RUNNING_PODS: &str = "_usage-running/";

/// Number of days before today for which pages are still written, for example after an outage.
pub const USAGE_BACKFILL_DAYS: i32 = 3;

/// Returns the day to which usage at this time belongs. Days are in UTC.
pub fn find_day(time: Timestamp) -> Date {
    TimeZone::UTC.to_datetime(time).date()
}

/// How well the end of a pod is known, best last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PodEnd {
    /// It was still running.
    Open,
    /// It has disappeared.
    Estimated,
    /// Its status has the time.
    Exact,
}

/// A pod on one day.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PodUsage {
    /// Uid of the pod.
    pub uid: String,
    /// Tenant of its task.
    pub tenant: TenantName,
    /// Id of its task.
    pub task: TaskId,
    /// Name of its task.
    pub name: TaskName,
    /// Revision during which it was created.
    pub revision: Revision,
    /// Sender of that revision.
    pub person: String,
    /// Resources that the pod reserves.
    pub reserved: Reserved,
    /// True if its node is a spot node.
    pub is_spot: bool,
    /// Its start, or that of the day.
    pub from: Timestamp,
    /// Its end, that of the day, or the last time at which it was seen.
    pub until: Timestamp,
    /// What `until` means.
    pub end: PodEnd,
}

/// Usage of pods.
pub struct UsageRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl UsageRecords {
    /// Writes a page, or replaces it. Its name must be unique to this process.
    pub async fn put_usage(
        &self,
        day: Date,
        tenant: &TenantName,
        page: &str,
        pods: &[&PodUsage],
    ) -> Result<(), Error> {
        self.blobs
            .put_json(&format!("{USAGE}{day}/{tenant}/{page}"), &pods)
            .await
    }

    /// Records until when pods were running on a day, by their uids. `writer` must be unique to this process.
    pub async fn put_running_pods(
        &self,
        day: Date,
        writer: &str,
        pods: &HashMap<&str, Timestamp>,
    ) -> Result<(), Error> {
        self.blobs
            .put_json(&format!("{RUNNING_PODS}{day}/{writer}"), pods)
            .await
    }

    /// Deletes the usage of all days before this one.
    pub async fn delete_usage_before(&self, day: Date) -> Result<(), Error> {
        self.delete_days_before(USAGE, day).await?;
        self.delete_days_before(RUNNING_PODS, day).await
    }

    async fn delete_days_before(&self, prefix: &str, day: Date) -> Result<(), Error> {
        let end = format!("{prefix}{day}/");
        loop {
            let oldest = self.blobs.list(prefix, None, MAX_KEYS_PER_LIST).await?;
            let old: Vec<String> = oldest
                .into_iter()
                .map(|blob| blob.key)
                .filter(|key| *key < end)
                .collect();
            if old.is_empty() {
                return Ok(());
            }
            self.delete_usage(old).await?;
        }
    }

    pub(crate) async fn delete_usage(&self, keys: Vec<String>) -> Result<(), Error> {
        self.blobs.delete_all(keys).await?;
        self.blobs.put_json(USAGE_DELETION, &Timestamp::now()).await
    }

    /// Returns when usage was last deleted. If that changes, remembered days are outdated.
    pub async fn read_usage_deletion(&self) -> Result<Option<Timestamp>, Error> {
        self.blobs.read_json(USAGE_DELETION).await
    }

    /// Returns each pod of a day once: those of one tenant, or of all.
    pub async fn read_usage(
        &self,
        day: Date,
        tenant: Option<&TenantName>,
    ) -> Result<Vec<PodUsage>, Error> {
        let prefix = format!(
            "{USAGE}{day}/{}",
            tenant.map(|name| format!("{name}/")).unwrap_or_default()
        );
        let listed = self.blobs.list(&prefix, None, usize::MAX).await?;
        let reads = listed.into_iter().map(|blob| async move {
            skip_invalid(self.blobs.read_json::<Vec<PodUsage>>(&blob.key).await)
        });
        let mut pages = stream::iter(reads).buffered(CONCURRENT_READS);
        let mut by_uid: HashMap<String, PodUsage> = HashMap::new();
        while let Some(page) = pages.try_next().await? {
            for pod in page.into_iter().flatten().flatten() {
                match by_uid.entry(pod.uid.clone()) {
                    Entry::Vacant(unknown) => _ = unknown.insert(pod),
                    Entry::Occupied(mut known) => merge_pods(known.get_mut(), pod),
                }
            }
        }

        if by_uid.values().any(|pod| pod.end == PodEnd::Open) {
            self.extend_running_pods(day, &mut by_uid).await?;
        }
        Ok(by_uid.into_values().collect())
    }

    async fn extend_running_pods(
        &self,
        day: Date,
        by_uid: &mut HashMap<String, PodUsage>,
    ) -> Result<(), Error> {
        let seen: Vec<HashMap<String, Timestamp>> =
            read_all_under(&self.blobs, &format!("{RUNNING_PODS}{day}/")).await?;
        for (uid, until) in seen.into_iter().flatten() {
            if let Some(pod) = by_uid.get_mut(&uid)
                && pod.end == PodEnd::Open
            {
                pod.until = pod.until.max(until);
            }
        }
        Ok(())
    }

    /// Returns the number of days on which a tenant has usage.
    pub async fn count_usage_days(&self, tenant: &TenantName) -> Result<usize, Error> {
        let pages = list_with_tenant(&self.blobs, USAGE, tenant).await?;
        Ok(pages
            .iter()
            .filter_map(|key| key.split('/').nth(1))
            .collect::<BTreeSet<_>>()
            .len())
    }
}

fn merge_pods(known: &mut PodUsage, other: PodUsage) {
    // A process that sees a pod late may find that its node is gone.
    let is_spot = known.is_spot || other.is_spot;
    if (other.end, other.until) > (known.end, known.until) {
        *known = other;
    }
    known.is_spot = is_spot;
}
