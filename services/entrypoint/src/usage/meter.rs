//! Sums up the stored times of pods, and remembers the days that cannot change any more.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::{SignedDuration, Timestamp, ToSpan as _, civil::Date};
use parking_lot::Mutex;
use task_model::{
    Revision, TaskId, TaskName, TenantName,
    api::{Reserved, UsageRow},
};
use task_records::{PodEnd, PodUsage, Records, USAGE_BACKFILL_DAYS, find_day};

/// Age of its record up to which a running pod counts until now. Records of young pods are written every 5 s.
const FRESH_AGE: SignedDuration = SignedDuration::from_secs(15);
/// Number of days that are read at the same time.
const CONCURRENT_DAYS: usize = 4;
/// Number of remembered shares and days, at some 200 bytes each, beyond which all are forgotten.
const MAX_KNOWN_SHARES: usize = 100_000;

/// What the pods of one revision have reserved on one day.
pub struct Share {
    pub day: Date,
    pub tenant: TenantName,
    pub person: String,
    pub task: TaskId,
    pub name: TaskName,
    pub revision: Revision,
    hours: Reserved,
    spot_hours: Reserved,
}

impl Share {
    /// Adds its hours to a row.
    pub fn add_to(&self, row: &mut UsageRow) {
        row.hours.add_times(self.hours, 1.0);
        row.spot_hours.add_times(self.spot_hours, 1.0);
    }
}

type KnownDays = HashMap<(Date, Option<TenantName>), Arc<[Share]>>;

/// Reads usage.
pub struct Meter {
    records: Records,
    known_days: Mutex<KnownDays>,
    /// Last deletion of usage before these days were read.
    known_deletion: Mutex<Option<Timestamp>>,
}

impl Meter {
    pub fn new(records: Records) -> Self {
        Self {
            records,
            known_days: Mutex::default(),
            known_deletion: Mutex::default(),
        }
    }

    /// Calls `visit` for each share of one tenant, or of all, from the first day to the last.
    pub async fn visit_shares(
        &self,
        tenant: Option<&TenantName>,
        from: Date,
        to: Date,
        mut visit: impl FnMut(&Share),
    ) -> Result<(), blobs::Error> {
        let deletion = self.records.usage().read_usage_deletion().await?;
        if std::mem::replace(&mut *self.known_deletion.lock(), deletion) != deletion {
            self.known_days.lock().clear();
        }

        let now = Timestamp::now();
        let days: Vec<_> = from
            .series(1.day())
            .take_while(|day| *day <= to.min(find_day(now)))
            .collect();
        let mut read = stream::iter(days)
            .map(|day| self.read_day(day, tenant, now))
            .buffered(CONCURRENT_DAYS);
        while let Some(shares) = read.try_next().await? {
            shares.iter().for_each(&mut visit);
        }
        Ok(())
    }

    async fn read_day(
        &self,
        day: Date,
        tenant: Option<&TenantName>,
        now: Timestamp,
    ) -> Result<Arc<[Share]>, blobs::Error> {
        let key = (day, tenant.cloned());
        if let Some(known) = self.known_days.lock().get(&key) {
            return Ok(known.clone());
        }

        let shares: Arc<[Share]> = sum_pods(
            day,
            self.records.usage().read_usage(day, tenant).await?,
            now,
        )
        .into();
        // One more day, for a page that is written late.
        if (find_day(now) - day).get_days() > USAGE_BACKFILL_DAYS + 1 {
            let mut known = self.known_days.lock();
            if known.values().map(|shares| shares.len() + 1).sum::<usize>() > MAX_KNOWN_SHARES {
                known.clear();
            }
            known.insert(key, shares.clone());
        }

        Ok(shares)
    }
}

fn sum_pods(day: Date, pods: Vec<PodUsage>, now: Timestamp) -> Vec<Share> {
    let mut by_revision = BTreeMap::new();
    for PodUsage {
        tenant,
        task,
        name,
        revision,
        person,
        reserved,
        is_spot,
        from,
        until,
        end,
        uid: _,
    } in pods
    {
        let is_running =
            end == PodEnd::Open && day == find_day(now) && until < now && now < until + FRESH_AGE;
        let time = if is_running { now } else { until }
            .duration_since(from)
            .as_secs_f64()
            .max(0.0)
            / 3_600.0;

        let (hours, spot_hours) = Default::default();
        let share = Share {
            day,
            tenant,
            person,
            task,
            name,
            revision,
            hours,
            spot_hours,
        };
        let share = by_revision.entry((task, revision)).or_insert(share);
        share.hours.add_times(reserved, time);
        if is_spot {
            share.spot_hours.add_times(reserved, time);
        }
    }
    by_revision.into_values().collect()
}
