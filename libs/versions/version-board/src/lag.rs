//! Distance of an environment from those before it.

use std::{cmp::Ordering, fmt};

use document::amounts::format_count;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Name, ServiceSummary,
    clock::BoardClock,
    compare_url::create_compare_url,
    summary::{KnownRelease, MAX_RELEASES},
    version_number::VersionNumber,
};

#[cfg(test)]
mod tests;

/// Distance of an environment to the newest release in an earlier one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = VersionLag)]
pub struct Lag {
    /// Environment with the newest release, to the left of this one.
    pub environment: Name,
    /// Number of releases that this environment lacks. At most 50 are counted.
    pub releases: u32,
    /// Whole days since the first of them was deployed anywhere.
    pub days: u32,
    /// Time of that deployment.
    #[schema(value_type = String, format = DateTime)]
    pub since: Timestamp,
    /// Page with the commits between both environments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub changes: Option<String>,
}

/// Names the releases and the environment. Names the days only if there is a whole one.
impl fmt::Display for Lag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let days = if self.days == 0 {
            String::new()
        } else {
            format!(" and {}", format_count(self.days, "day"))
        };
        write!(
            f,
            "{}{days} behind {}",
            format_count(self.releases, "release"),
            self.environment
        )
    }
}

/// An environment and the position of its release in [`ServiceSummary::releases`].
pub type ReleasePosition<'a> = (&'a Name, usize);

/// Compares an environment with those to its left. `None` if none of them has a newer release. Versions are ordered by
/// their numbers if possible, else by their first deployment.
pub fn find_lag(
    summary: &ServiceSummary,
    (here, own): ReleasePosition<'_>,
    left: &[ReleasePosition<'_>],
    clock: &mut BoardClock,
) -> Option<Lag> {
    let releases = summary.releases();
    let (ahead, newest) = left.iter().copied().reduce(|best, next| {
        let is_newer = best.1 != next.1
            && Rank::new(releases, best.1).is_newer_than(&Rank::new(releases, next.1));
        if is_newer { best } else { next }
    })?;
    if newest == own {
        return None;
    }

    let missing = list_missing(releases, (here, own), (ahead, newest));
    let since = missing
        .iter()
        .map(|position| releases[*position].first)
        .min()?;
    let count = missing.len().min(MAX_RELEASES);

    Some(Lag {
        environment: ahead.clone(),
        releases: u32::try_from(count).unwrap_or(u32::MAX),
        days: clock.count_days(since),
        since,
        changes: summary.repository.as_deref().and_then(|repository| {
            create_compare_url(
                repository,
                &releases[own].release,
                &releases[newest].release,
            )
        }),
    })
}

/// Lists the positions of the releases that one environment lacks, up to the one in the environment ahead.
fn list_missing(
    releases: &[KnownRelease],
    (here, own): ReleasePosition<'_>,
    (ahead, newest): ReleasePosition<'_>,
) -> Vec<usize> {
    let ran_in = |position: usize, name: &Name| releases[position].environments.contains(name);
    // Releases that never ran in the environment ahead are not missing.
    let candidates =
        (0..releases.len()).filter(|position| *position == newest || ran_in(*position, ahead));

    let lowest = Rank::new(releases, own);
    let highest = Rank::new(releases, newest);
    match lowest.order_by_number(&highest) {
        Some(Ordering::Less) => candidates
            .filter(|position| {
                let rank = Rank::new(releases, *position);
                rank.is_newer_than(&lowest) && !rank.is_newer_than(&highest)
            })
            .collect(),
        Some(_) => vec![],
        None => {
            // Counts the releases after the last one that both environments had. Usually that is the release that runs
            // here. If this release never ran in the environment ahead, an earlier one is searched.
            let common = if ran_in(own, ahead) {
                own
            } else {
                (0..=newest)
                    .rev()
                    .find(|position| ran_in(*position, ahead) && ran_in(*position, here))
                    .unwrap_or(own)
            };
            candidates
                .filter(|position| (common + 1..=newest).contains(position))
                .collect()
        }
    }
}

/// What orders a release. The order is not total, because only some versions have comparable numbers.
struct Rank<'a> {
    number: Option<VersionNumber<'a>>,
    position: usize,
}

impl<'a> Rank<'a> {
    fn new(releases: &'a [KnownRelease], position: usize) -> Self {
        Self {
            number: VersionNumber::of_release(&releases[position].release),
            position,
        }
    }

    fn order_by_number(&self, other: &Self) -> Option<Ordering> {
        self.number.as_ref()?.order(other.number.as_ref()?)
    }

    fn is_newer_than(&self, other: &Self) -> bool {
        self.order_by_number(other)
            .unwrap_or_else(|| self.position.cmp(&other.position))
            .is_gt()
    }
}
