//! A deployment as the history shows it.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Name, Release, ServiceHistory,
    history::{HistoryEntry, ReportSource},
};

#[cfg(test)]
mod tests;

/// A deployment in the history of a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeployedRelease {
    /// Environment.
    pub environment: Name,
    /// Time of the deployment.
    #[schema(value_type = String, format = DateTime)]
    pub at: Timestamp,
    /// Version, image tag, short commit or short digest. Missing if the service was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub version: Option<String>,
    /// Commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub commit: Option<String>,
    /// Image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub image: Option<String>,
    /// Person. Missing if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub by: Option<String>,
    /// Link to the pipeline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub link: Option<String>,
    /// Source.
    pub source: ReportSource,
    /// True if the environment returned to a release that it had before.
    pub rollback: bool,
}

impl DeployedRelease {
    /// Lists the deployments of a service, newest first.
    pub fn list(history: &ServiceHistory) -> Vec<Self> {
        let mut all = Vec::new();
        for (environment, deployments) in history.deployments() {
            let mut earlier = Vec::<Release>::new();
            all.extend(deployments.into_iter().map(|entry| {
                let release = entry
                    .release
                    .as_ref()
                    .filter(|release| !release.is_unknown());
                let is_repeated = release.is_some_and(|release| has_returned(release, &earlier));
                earlier.extend(release.cloned());
                Self {
                    rollback: is_repeated,
                    ..Self::new(environment, entry)
                }
            }));
        }
        all.sort_by_key(|one| std::cmp::Reverse(one.at));
        all
    }

    fn new(environment: &Name, entry: HistoryEntry) -> Self {
        let HistoryEntry {
            at,
            release,
            by,
            link,
            source,
        } = entry;
        let version = release.as_ref().map(|release| release.label().to_owned());
        let release = release.unwrap_or_default();
        let environment = environment.clone();
        let commit = release.commit;
        let image = release.image;

        Self {
            environment,
            at,
            version,
            commit,
            image,
            by,
            link,
            source,
            rollback: false,
        }
    }
}

/// Returns true if a release is one of the earlier ones. If its tag had several builds, only the digest shows that.
fn has_returned(release: &Release, earlier: &[Release]) -> bool {
    let has_digest = |release: &Release| release.image_ref().digest.is_some();
    let needs_digest = has_digest(release)
        && earlier
            .iter()
            .any(|one| has_digest(one) && !release.repeats(one) && one.key() == release.key());
    earlier
        .iter()
        .any(|one| release.repeats(one) && (!needs_digest || has_digest(one)))
}
