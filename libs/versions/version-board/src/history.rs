//! History of a service in all environments.
//!
//! Equal releases that follow each other form one deployment, of which only the first and the last entry are kept.
//!
//! The order in which entries arrive does not matter, with one exception: an entry takes a missing version or commit
//! from other deployments only if these arrived before it. Otherwise, a later report could make a service look drifted.
//! Example: a report for `pro` names only a digest, and the cluster runs this image under the tag `main-7`. The board
//! cannot compare a digest with a tag, so it shows no drift. Then a report for `dev` names the same digest and the
//! version 1.4.2. If the entry for `pro` took this version, the board would compare it with `main-7` and show drift. So
//! the entry stays as it is, and the board adds such names only when it shows a release.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Name, Release};

#[cfg(test)]
mod tests;

/// Maximum number of entries per environment. The oldest are dropped.
const MAX_ENTRIES: usize = 200;
/// Maximum number of environments, unless the service runs in more. Those that it left longest ago are dropped, because
/// some pipelines create an environment per pull request.
const MAX_ENVIRONMENTS: usize = 100;
/// Maximum time between a report and its retry. A later report is not a retry, even if it has the same link.
///
/// Must be at least `MAX_CLOCK_DIFFERENCE`. If a pipeline's clock is ahead, its report names a time in the future, and
/// Marea stores the time of arrival instead. A retry arrives later, so its stored time is later, too. The difference is
/// up to `MAX_CLOCK_DIFFERENCE`, even if both requests name the same time.
const MAX_RETRY_TIME: SignedDuration = SignedDuration::from_mins(5);

/// Source of a history entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReportSource {
    /// Report of a pipeline. It says what should run.
    Pipeline,
    /// Observation of the cluster. No pipeline reported this release.
    Cluster,
}

/// A release that was deployed or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEntry {
    /// Time.
    pub at: Timestamp,
    /// Release. `None` if the service was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<Release>,
    /// Person. `None` if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// Link to the pipeline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Source.
    pub source: ReportSource,
}

impl HistoryEntry {
    /// Returns true if both entries leave the same release running. Unknown releases are the same only in a repeated
    /// report, which has the same time.
    fn is_same(&self, other: &Self) -> bool {
        match (&self.release, &other.release) {
            (Some(own), Some(others)) => {
                own.repeats(others) || (own == others && self.at == other.at)
            }
            (own, others) => own.is_none() && others.is_none(),
        }
    }

    /// Adds the details of a later entry of the same deployment.
    fn add_details(&mut self, later: &Self) {
        if let (Some(own), Some(others)) = (&mut self.release, &later.release) {
            own.add_missing_names(others);
            // What the cluster runs must not become a part of what should run.
            if later.source == ReportSource::Pipeline {
                own.add_missing_image(others);
            }
        }
        self.by = self.by.take().or_else(|| later.by.clone());
        self.link = self.link.take().or_else(|| later.link.clone());
        if later.source == ReportSource::Pipeline {
            self.source = ReportSource::Pipeline;
        }
    }
}

/// Effect of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReportEffect {
    /// The report says what should run now.
    Current,
    /// A newer report is known, so this one only completes the history.
    Late,
    /// Nothing changed.
    Repeated,
}

impl ReportEffect {
    /// Returns the word of the HTTP interface.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Late => "late",
            Self::Repeated => "repeated",
        }
    }
}

/// All that is kept about a service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceHistory {
    /// Address of the source repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// Entries by environment, oldest first.
    pub(crate) environments: BTreeMap<Name, Vec<HistoryEntry>>,
}

impl ServiceHistory {
    /// Adds an entry.
    pub fn insert(&mut self, environment: Name, mut entry: HistoryEntry) -> ReportEffect {
        if let Some(release) = &mut entry.release {
            self.complete_release(release);
        }

        let entries = self.environments.entry(environment).or_default();
        let before = list_deployments(entries);

        // A total order, so that entries of the same time do not depend on their arrival.
        let order = |entry: &HistoryEntry| {
            let release = entry.release.as_ref();
            (
                entry.at,
                release.map(|release| (release.key(), release.image.clone())),
            )
        };
        let place = entries.partition_point(|known| order(known) <= order(&entry));
        entries.insert(place, entry);
        drop_repeated(entries);
        entries.drain(..entries.len().saturating_sub(MAX_ENTRIES));

        let after = list_deployments(entries);
        self.drop_abandoned_environments();
        compare_deployments(&before, &after)
    }

    /// Adds the details of a retry to the report that it repeats, even if another release was reported in between.
    /// Returns `None` if the report is not a retry. Only the link to a pipeline distinguishes a retry from a rollback.
    pub(crate) fn add_retry(
        &mut self,
        environment: &Name,
        report: &HistoryEntry,
    ) -> Option<ReportEffect> {
        let entries = self.environments.get_mut(environment)?;
        let position = entries.iter().rposition(|known| {
            let age = report.at.duration_since(known.at);
            let has_same_link = known.link.is_some() && known.link == report.link;
            let is_equal = known.release == report.release || known.is_same(report);
            has_same_link && is_equal && !age.is_negative() && age <= MAX_RETRY_TIME
        })?;
        let before = list_deployments(entries);
        entries[position].add_details(report);
        Some(compare_deployments(&before, &list_deployments(entries)))
    }

    fn drop_abandoned_environments(&mut self) {
        while self.environments.len() > MAX_ENVIRONMENTS {
            let abandoned = self.environments.iter().filter_map(|(name, entries)| {
                let removal = entries.last().filter(|last| last.release.is_none())?;
                Some((removal.at, name))
            });
            let Some((_, oldest)) = abandoned.min() else {
                return;
            };
            let oldest = oldest.clone();
            self.environments.remove(&oldest);
        }
    }

    /// Returns the deployments of each environment, oldest first.
    pub fn deployments(&self) -> impl Iterator<Item = (&Name, Vec<HistoryEntry>)> {
        self.environments
            .iter()
            .map(|(environment, entries)| (environment, list_deployments(entries)))
    }

    /// Adds the version and commit of a release that is known only by its image, if another report named them.
    fn complete_release(&self, release: &mut Release) {
        let known = self
            .environments
            .values()
            .flatten()
            .filter_map(|entry| entry.release.as_ref());
        for other in known
            .filter(|other| other.is_same(release))
            .cloned()
            .collect::<Vec<_>>()
        {
            release.add_missing_names(&other);
        }
    }
}

/// Keeps the first and the last entry of each deployment. If a late report of another release falls between them, the
/// last one begins a deployment of its own.
fn drop_repeated(entries: &mut Vec<HistoryEntry>) {
    let mut kept = Vec::<HistoryEntry>::with_capacity(entries.len());
    for entry in entries.drain(..) {
        if let [.., first, last] = &mut kept[..]
            && first.is_same(last)
            && last.is_same(&entry)
        {
            first.add_details(last);
            kept.pop();
        }
        kept.push(entry);
    }
    *entries = kept;
}

/// Returns the effect of a report on the deployments of an environment.
fn compare_deployments(before: &[HistoryEntry], after: &[HistoryEntry]) -> ReportEffect {
    if after == before {
        ReportEffect::Repeated
    } else if after.last() == before.last() {
        ReportEffect::Late
    } else {
        ReportEffect::Current
    }
}

/// Merges the entries of each deployment. Its time is that of the first one.
fn list_deployments(entries: &[HistoryEntry]) -> Vec<HistoryEntry> {
    let mut deployments = Vec::<HistoryEntry>::new();
    for entry in entries {
        match deployments.last_mut().filter(|last| last.is_same(entry)) {
            Some(last) => last.add_details(entry),
            None => deployments.push(entry.clone()),
        }
    }
    deployments
}
