//! Applies the settings that limit how long and how much Marea keeps.

use std::time::Duration;

use bootstrap::{Context, HttpError};
use document::duration;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use task_history::History;
use task_model::TaskKey;
use task_records::{SweepLimits, SweepReport, find_day};

use crate::{Config, purge::purge_tasks};

/// Time for which something is kept, such as `30d`. Empty keeps it for ever.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct KeptTime {
    text: String,
    time: Option<Duration>,
}

impl TryFrom<String> for KeptTime {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.is_empty() {
            return Ok(Self::default());
        }
        match duration::require_unit(&text).and_then(duration::parse) {
            Some(time) if !time.is_zero() => Ok(Self {
                text,
                time: Some(time),
            }),
            _ => Err(
                "expected a time in days, hours, minutes or seconds, such as 30d; or nothing, to keep everything",
            ),
        }
    }
}

impl From<KeptTime> for String {
    fn from(kept: KeptTime) -> Self {
        kept.text
    }
}

impl KeptTime {
    fn find_cutoff(&self, now: Timestamp) -> Option<Timestamp> {
        now.checked_sub(self.time?).ok()
    }
}

impl Config {
    /// Returns true if any setting removes data.
    pub(crate) fn limits_data(&self) -> bool {
        let times = [
            &self.keep_deleted_tasks,
            &self.keep_usage,
            &self.keep_audit_log,
        ];
        self.keep_revisions > 0 || times.iter().any(|kept| kept.time.is_some())
    }

    /// Returns what a sweep has to report for these settings.
    pub(crate) fn find_sweep_limits(&self, now: Timestamp) -> SweepLimits {
        SweepLimits {
            deleted_before: self.keep_deleted_tasks.find_cutoff(now),
            revisions: Some(self.keep_revisions as usize).filter(|count| *count > 0),
        }
    }
}

/// Removes data that exceeds the retention limits, and finishes interrupted purges. Continues after a task that fails.
pub async fn remove_old_data(
    context: &Context,
    config: &Config,
    report: &SweepReport,
) -> Result<(), HttpError> {
    let now = Timestamp::now();
    let mut result = Ok(());

    for keys in report.purges.chunks(PURGES_PER_GROUP) {
        result = result.and(purge_tasks(context, keys.to_vec()).await.map(drop));
    }
    for key in &report.long_histories {
        result = result.and(
            Box::pin(remove_old_revisions(
                context,
                key,
                config.keep_revisions as usize,
            ))
            .await,
        );
    }

    if let Some(cutoff) = config.keep_usage.find_cutoff(now) {
        // Budgets need the current month.
        context
            .records
            .usage()
            .delete_usage_before(find_day(cutoff).min(find_day(now).first_of_month()))
            .await?;
    }
    if let Some(cutoff) = config.keep_audit_log.find_cutoff(now) {
        context
            .records
            .audit_log()
            .delete_entries_before(cutoff)
            .await?;
    }

    result
}

/// Number of tasks that share one search of the dead letters.
const PURGES_PER_GROUP: usize = 100;

async fn remove_old_revisions(
    context: &Context,
    key: &TaskKey,
    count: usize,
) -> Result<(), HttpError> {
    let history = History::read(&context.records, key).await?;
    let removable = history
        .select_removable(count, manifests::have_same_objects)
        .await?;
    // A new command may be a revert to one of them.
    if removable.is_empty()
        || History::read(&context.records, key).await?.last_revision() != history.last_revision()
    {
        return Ok(());
    }

    let revisions = Vec::from_iter(removable.iter().copied());
    // Before, because no later sweep would find them only in the state. Afterwards, because it may have been rebuilt.
    context.states.remove_revisions(key, &revisions).await?;
    context
        .records
        .delete_revisions(key, |revision| removable.contains(&revision))
        .await?;
    Ok(context.states.remove_revisions(key, &revisions).await?)
}
