//! The part of a service's history that the board needs, small enough to keep for every service.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use jiff::Timestamp;

use crate::{
    Name, Release, ServiceHistory,
    history::{HistoryEntry, ReportSource},
    image::ImageRef,
};

#[cfg(test)]
mod tests;

/// Number of the newest releases that are kept, in addition to those that an environment has. An environment that is
/// further behind counts as this far.
pub const MAX_RELEASES: usize = 50;

/// State of an environment according to the last report of a pipeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WantedRelease {
    /// Release. `None` if the service was removed.
    pub release: Option<Arc<Release>>,
    /// Time of the deployment.
    pub at: Timestamp,
    /// Person.
    pub by: Option<Box<str>>,
    /// Link to the pipeline.
    pub link: Option<Box<str>>,
}

/// Release that ran in at least one environment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownRelease {
    /// The release.
    pub release: Arc<Release>,
    /// Time of its first deployment.
    pub first: Timestamp,
    /// Environments that it reached.
    pub environments: Vec<Name>,
}

impl KnownRelease {
    /// Adds the names and environments of an equal release that was deployed later.
    fn merge(&mut self, later: Self) {
        let release = Arc::make_mut(&mut self.release);
        release.add_missing_names(&later.release);
        if later.release.image_ref().digest.is_some() {
            release.add_missing_image(&later.release);
        }
        let new = later
            .environments
            .into_iter()
            .filter(|name| !self.environments.contains(name));
        let new: Vec<_> = new.collect();
        self.environments.extend(new);
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct EnvironmentSummary {
    /// Last deployment that a pipeline reported.
    wanted: Option<WantedRelease>,
    /// Last deployment of any source. The release is missing after a removal.
    last_deployment: Option<(Timestamp, Option<Arc<Release>>)>,
    /// False if only removals are known.
    was_deployed: bool,
}

/// Summary of a [`ServiceHistory`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceSummary {
    /// Address of the source repository.
    pub repository: Option<Box<str>>,
    environments: BTreeMap<Name, EnvironmentSummary>,
    /// Releases in the order of their first deployment, without unknown ones.
    releases: Vec<KnownRelease>,
}

impl ServiceSummary {
    /// Summarizes a history.
    pub fn new(history: &ServiceHistory) -> Self {
        let mut environments = BTreeMap::new();
        let mut known = HashMap::new();
        for (environment, deployments) in history.deployments() {
            let mut summary = EnvironmentSummary::default();
            for entry in deployments {
                let HistoryEntry {
                    at,
                    by,
                    link,
                    source,
                    ..
                } = entry;

                let release = entry.release.map(Arc::new);
                if let Some(release) = release.as_ref().filter(|release| !release.is_unknown()) {
                    remember_release(&mut known, release, environment, at);
                }
                summary.was_deployed |= release.is_some();
                summary.last_deployment = Some((at, release.clone()));

                if source == ReportSource::Pipeline {
                    summary.wanted = Some(WantedRelease {
                        release,
                        at,
                        by: by.map(Into::into),
                        link: link.map(Into::into),
                    });
                }
            }
            environments.insert(environment.clone(), summary);
        }

        let mut releases: Vec<_> = known.into_values().collect();
        releases.sort_by_cached_key(|known| (known.first, identify_build(&known.release)));
        let mut summary = Self {
            repository: history.repository.as_deref().map(Into::into),
            environments,
            releases,
        };

        summary.drop_old_releases();
        summary.merge_equal_releases();
        summary
    }

    /// Returns what should run in an environment. `None` if no pipeline reported it.
    pub fn wanted(&self, environment: &Name) -> Option<&WantedRelease> {
        self.environments.get(environment)?.wanted.as_ref()
    }

    /// Returns time and release of the last deployment to an environment. The release is missing after a removal.
    pub fn last_deployment(&self, environment: &Name) -> Option<(Timestamp, Option<&Release>)> {
        self.environments
            .get(environment)?
            .last_deployment
            .as_ref()
            .map(|(at, release)| (*at, release.as_deref()))
    }

    /// Returns the environments that the service was reported or seen in.
    pub fn environments(&self) -> impl Iterator<Item = &Name> {
        self.environments.keys()
    }

    /// Counts the environments from which the service was reported as removed, but to which it was never deployed.
    pub fn count_needless_removals(&self) -> usize {
        self.environments
            .values()
            .filter(|one| !one.was_deployed)
            .count()
    }

    /// Returns true if the last report for each environment is a removal.
    pub(crate) fn is_removed(&self) -> bool {
        let wanted = || {
            self.environments
                .values()
                .filter_map(|one| one.wanted.as_ref())
        };
        wanted().next().is_some() && wanted().all(|wanted| wanted.release.is_none())
    }

    /// Returns the releases in the order of their first deployment, without unknown ones.
    pub fn releases(&self) -> &[KnownRelease] {
        &self.releases
    }

    /// Returns the position of a release in [`Self::releases`].
    pub fn find_release(&self, release: &Release) -> Option<usize> {
        // Most environments have one of the last releases.
        self.releases
            .iter()
            .rposition(|known| known.release.is_same(release))
    }

    /// Adds the version and commit of an equal release if another report named them.
    pub fn complete_release(&self, mut release: Release) -> Release {
        if let Some(position) = self.find_release(&release) {
            release.add_missing_names(&self.releases[position].release);
        }
        release
    }

    /// Returns the repositories of the images that pipelines reported.
    pub fn image_repositories(&self) -> impl Iterator<Item = &str> {
        let wanted = self
            .environments
            .values()
            .filter_map(|one| one.wanted.as_ref()?.release.as_deref());
        wanted.filter_map(|release| Some(ImageRef::parse(release.image.as_deref()?).repository))
    }

    fn drop_old_releases(&mut self) {
        let last_deployments = self
            .environments
            .values()
            .filter_map(|one| one.last_deployment.as_ref());
        let current: Vec<_> = last_deployments
            .filter_map(|(_, release)| release.clone())
            .collect();

        let mut older = self.releases.len().saturating_sub(MAX_RELEASES);
        let mut follows_current = false;
        self.releases.retain(|known| {
            let is_old = older > 0;
            older = older.saturating_sub(1);
            let is_current = is_old
                && current
                    .iter()
                    .any(|release| release.is_same(&known.release));
            // Also keeps the release after a current one: its time says since when that environment is behind.
            let is_kept = !is_old || is_current || follows_current;
            follows_current = is_current;
            is_kept
        });
    }

    /// Merges equal releases with different keys: one report named the version, another one only the digest.
    fn merge_equal_releases(&mut self) {
        let mut merged = Vec::<KnownRelease>::with_capacity(self.releases.len());
        for known in self.releases.drain(..) {
            match merged
                .iter_mut()
                .rfind(|earlier| earlier.release.is_same(&known.release))
            {
                Some(earlier) => earlier.merge(known),
                None => merged.push(known),
            }
        }
        self.releases = merged;
    }
}

/// Returns the key of a release and its digest.
fn identify_build(release: &Release) -> (String, Option<String>) {
    (release.key(), release.image_ref().digest.map(str::to_owned))
}

fn remember_release(
    known: &mut HashMap<(String, Option<String>), KnownRelease>,
    release: &Arc<Release>,
    environment: &Name,
    at: Timestamp,
) {
    let known = known
        .entry(identify_build(release))
        .or_insert_with(|| KnownRelease {
            release: release.clone(),
            first: at,
            environments: vec![],
        });
    known.first = known.first.min(at);
    if !known.environments.contains(environment) {
        known.environments.push(environment.clone());
    }
}
