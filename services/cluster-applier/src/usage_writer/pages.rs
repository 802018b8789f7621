//! The pages of usage that this process is still writing: one for each day and tenant.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use jiff::{SignedDuration, Timestamp, ToSpan as _, civil::Date, tz::TimeZone};
use task_model::TenantName;
use task_records::{PodEnd, PodUsage, Records, USAGE_BACKFILL_DAYS, find_day};
use uuid::Uuid;

/// Number of ended pods after which a page is complete, so that no write is large.
const MAX_ENDED_PODS: usize = 200;
/// Time after which running pods are written again: a minute, less a round. A pod that disappears while no replica
/// runs counts until the last write.
const RUNNING_INTERVAL: SignedDuration = SignedDuration::from_secs(58);
/// The same while a pod is young, so that short runs are measured well, too.
const YOUNG_INTERVAL: SignedDuration = SignedDuration::from_secs(4);
const YOUNG_AGE: SignedDuration = SignedDuration::from_mins(10);
/// Time for which a replica without the turn collects starts and ends.
const STANDBY_DELAY: SignedDuration = SignedDuration::from_mins(1);

/// What a round writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteMode {
    /// Pages in which pods have started or ended, and one record with the times of all running pods.
    Changes,
    /// Starts and ends after a delay, because another replica has the turn.
    Standby,
    /// All outdated pages, because the process stops.
    Last,
}

#[derive(Default)]
pub(super) struct UsagePages {
    pages: HashMap<(Date, TenantName), Page>,
    /// Name of this process's records of running pods, from the first one on.
    writer: Option<Uuid>,
}

struct Page {
    name: Uuid,
    pods: HashMap<String, PodUsage>,
    /// Time of the first start or end that is not written.
    changed: Option<Timestamp>,
    /// Time at which its running pods were last written, in the page or outside of it.
    written: Timestamp,
    /// True if the page differs from the stored one.
    is_outdated: bool,
}

fn find_midnight(day: Date) -> Timestamp {
    TimeZone::UTC
        .to_timestamp(day.into())
        .expect("the day is near today")
}

impl UsagePages {
    /// Adds or updates a pod, on each of its recent days.
    pub(super) fn set_pod(&mut self, pod: &PodUsage, now: Timestamp) {
        let today = find_day(now);
        let first = find_day(pod.from).max(today.saturating_sub(USAGE_BACKFILL_DAYS.days()));
        // The clock of a node may be wrong.
        let last = find_day(pod.until.max(pod.from)).min(today);
        for day in first.series(1.day()).take_while(|day| *day <= last) {
            let from = pod.from.max(find_midnight(day));
            let until = pod
                .until
                .min(find_midnight(day) + SignedDuration::from_hours(24))
                .max(from);

            let page = self
                .pages
                .entry((day, pod.tenant.clone()))
                .or_insert_with(|| Page {
                    name: Uuid::now_v7(),
                    pods: HashMap::new(),
                    changed: None,
                    written: now,
                    is_outdated: true,
                });
            let part = PodUsage {
                from,
                until,
                ..pod.clone()
            };
            match page.pods.insert(pod.uid.clone(), part) {
                Some(before) if before.end == pod.end => page.is_outdated |= before.until != until,
                _ => {
                    page.changed.get_or_insert(now);
                    page.is_outdated = true;
                }
            }
        }
    }

    /// Returns the tenants with pages, each with whether a start or an end waits to be written.
    pub(super) fn list_tenants(&self) -> BTreeMap<TenantName, bool> {
        let mut tenants = BTreeMap::new();
        for ((_, tenant), page) in &self.pages {
            *tenants.entry(tenant.clone()).or_insert(false) |= page.changed.is_some();
        }
        tenants
    }

    /// Forgets the pages of tenants. Writes their last starts and ends first, unless another replica has the turn.
    pub(super) async fn close_pages(
        &mut self,
        records: &Records,
        tenants: &[TenantName],
        mode: WriteMode,
    ) -> Result<(), blobs::Error> {
        for ((day, tenant), page) in &self.pages {
            if tenants.contains(tenant) && page.changed.is_some() && mode != WriteMode::Standby {
                page.write(records, *day, tenant).await?;
            }
        }

        self.pages
            .retain(|(_, tenant), _| !tenants.contains(tenant));
        Ok(())
    }

    /// Writes what is due.
    pub(super) async fn write_due(
        &mut self,
        records: &Records,
        now: Timestamp,
        mode: WriteMode,
    ) -> Result<(), blobs::Error> {
        for ((day, tenant), page) in &mut self.pages {
            if !page.is_outdated || !page.is_due(*day, now, mode) {
                continue;
            }

            page.write(records, *day, tenant).await?;
            page.changed = None;
            page.written = now;
            page.is_outdated = false;
            if page
                .pods
                .values()
                .filter(|pod| pod.end != PodEnd::Open)
                .count()
                >= MAX_ENDED_PODS
            {
                page.name = Uuid::now_v7();
                page.pods.retain(|_, pod| pod.end == PodEnd::Open);
            }
        }

        let oldest = find_day(now).saturating_sub(USAGE_BACKFILL_DAYS.days());
        self.pages
            .retain(|(day, _), page| *day >= oldest || page.is_outdated);

        if mode == WriteMode::Changes
            && self
                .pages
                .values()
                .any(|page| page.is_outdated && page.has_old_times(now))
        {
            self.write_running_pods(records, now).await?;
        }
        Ok(())
    }

    async fn write_running_pods(
        &mut self,
        records: &Records,
        now: Timestamp,
    ) -> Result<(), blobs::Error> {
        let today = find_day(now);
        let mut times = HashMap::new();
        for ((day, _), page) in &self.pages {
            if *day == today {
                let running = page.pods.values().filter(|pod| pod.end == PodEnd::Open);
                times.extend(running.map(|pod| (pod.uid.as_str(), pod.until)));
            }
        }

        let writer = self
            .writer
            .get_or_insert_with(Uuid::now_v7)
            .simple()
            .to_string();
        records
            .usage()
            .put_running_pods(today, &writer, &times)
            .await?;
        for page in self.pages.values_mut() {
            page.written = now;
        }
        Ok(())
    }
}

impl Page {
    async fn write(
        &self,
        records: &Records,
        day: Date,
        tenant: &TenantName,
    ) -> Result<(), blobs::Error> {
        let pods: Vec<&PodUsage> = self.pods.values().collect();
        records
            .usage()
            .put_usage(day, tenant, &self.name.simple().to_string(), &pods)
            .await
    }

    fn is_due(&self, day: Date, now: Timestamp, mode: WriteMode) -> bool {
        match (mode, self.changed) {
            (WriteMode::Standby, Some(changed)) => now.duration_since(changed) >= STANDBY_DELAY,
            (WriteMode::Last, _) | (_, Some(_)) => true,
            (WriteMode::Changes | WriteMode::Standby, None) => day < find_day(now),
        }
    }

    fn has_old_times(&self, now: Timestamp) -> bool {
        let has_young_pod = self
            .pods
            .values()
            .any(|pod| pod.end == PodEnd::Open && now.duration_since(pod.from) < YOUNG_AGE);
        let interval = if has_young_pod {
            YOUNG_INTERVAL
        } else {
            RUNNING_INTERVAL
        };
        now.duration_since(self.written) >= interval
    }
}
