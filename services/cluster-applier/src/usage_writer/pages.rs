//! The pages of usage that this process is still writing: one for each day and tenant.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};

use jiff::{SignedDuration, Timestamp, ToSpan as _, civil::Date, tz::TimeZone};
use task_model::TenantName;
use task_records::{PodEnd, PodUsage, Records, USAGE_BACKFILL_DAYS, find_day};
use uuid::Uuid;

/// Number of ended pods after which a page is complete, so that no write is large.
const MAX_ENDED_PODS: usize = 200;
/// Time after which a page with running pods is written again. A pod that disappears while no replica runs counts
/// until the last write.
const RUNNING_INTERVAL: SignedDuration = SignedDuration::from_mins(1);
/// The same while a pod is young, so that short runs are measured well, too.
const YOUNG_INTERVAL: SignedDuration = SignedDuration::from_secs(5);
const YOUNG_AGE: SignedDuration = SignedDuration::from_mins(10);

#[derive(Default)]
pub(super) struct UsagePages(HashMap<(Date, TenantName), Page>);

struct Page {
    name: Uuid,
    pods: HashMap<String, PodUsage>,
    /// Time of the last write; none if a pod has started or ended since.
    written: Option<Timestamp>,
    /// True if anything has changed since.
    is_outdated: bool,
}

fn find_midnight(day: Date) -> Timestamp {
    TimeZone::UTC.to_timestamp(day.into()).expect("the day is near today")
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
            let until = pod.until.min(find_midnight(day) + SignedDuration::from_hours(24)).max(from);
            let new_page = || Page { name: Uuid::now_v7(), pods: HashMap::new(), written: None, is_outdated: true };
            let page = self.0.entry((day, pod.tenant.clone())).or_insert_with(new_page);
            let part = PodUsage { from, until, ..pod.clone() };
            match page.pods.insert(pod.uid.clone(), part) {
                Some(before) if before.end == pod.end => page.is_outdated |= before.until != until,
                _ => {
                    page.written = None;
                    page.is_outdated = true;
                }
            }
        }
    }

    pub(super) fn list_tenants(&self) -> BTreeSet<TenantName> {
        self.0.keys().map(|(_, tenant)| tenant.clone()).collect()
    }

    /// Forgets the written pages of a tenant, so that further pods get new ones.
    pub(super) fn close_pages(&mut self, tenant: &TenantName) {
        self.0.retain(|(_, owner), page| owner != tenant || page.is_outdated);
    }

    /// Writes the pages that are due, or all that have changed.
    pub(super) async fn write_due(&mut self, records: &Records, now: Timestamp, all: bool) -> Result<(), blobs::Error> {
        for ((day, tenant), page) in self.0.iter_mut().filter(|(_, page)| page.is_outdated && (all || page.is_due(now)))
        {
            let pods: Vec<&PodUsage> = page.pods.values().collect();
            records.put_usage(*day, tenant, &page.name.simple().to_string(), &pods).await?;
            page.written = Some(now);
            page.is_outdated = false;
            if page.pods.values().filter(|pod| pod.end != PodEnd::Open).count() >= MAX_ENDED_PODS {
                page.name = Uuid::now_v7();
                page.pods.retain(|_, pod| pod.end == PodEnd::Open);
            }
        }
        let oldest = find_day(now).saturating_sub(USAGE_BACKFILL_DAYS.days());
        self.0.retain(|(day, _), page| *day >= oldest || page.is_outdated);
        Ok(())
    }
}

impl Page {
    fn is_due(&self, now: Timestamp) -> bool {
        let is_young = |pod: &PodUsage| pod.end == PodEnd::Open && now.duration_since(pod.from) < YOUNG_AGE;
        let interval = if self.pods.values().any(is_young) { YOUNG_INTERVAL } else { RUNNING_INTERVAL };
        self.written.is_none_or(|written| now.duration_since(written) >= interval)
    }
}
