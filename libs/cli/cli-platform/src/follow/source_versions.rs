//! The commits and charts that the sources of a task have in one round.

use std::sync::Arc;

use super::{snapshot::Head, trust::Trust};
use crate::chart_repository::PulledChart;

/// The versions of a task's sources in one round.
#[derive(Clone)]
pub(super) struct Versions {
    /// Newest commit of the first source in Git, or else of the followed repository.
    pub head: Arc<Head>,
    /// One for each source.
    pub sources: Vec<SourceVersion>,
    /// The further repositories that their files may name.
    pub trust: Trust,
}

#[derive(Clone)]
pub(super) enum SourceVersion {
    /// The source is in [`Versions::head`].
    Main,
    Git(Arc<Head>),
    Chart(Arc<PulledChart>),
}

impl Versions {
    /// Returns the commits and digests of the sources besides the head.
    pub(super) fn list_pins(&self) -> Vec<&str> {
        let pins = self.sources.iter().filter_map(|source| match source {
            SourceVersion::Main => None,
            SourceVersion::Git(head) => Some(head.commit()),
            SourceVersion::Chart(chart) => Some(chart.digest.as_str()),
        });
        pins.collect()
    }

    /// Returns the charts, for the history.
    pub(super) fn describe_charts(&self) -> String {
        let charts = self.sources.iter().filter_map(|source| match source {
            SourceVersion::Chart(chart) => Some(chart.description.as_str()),
            SourceVersion::Main | SourceVersion::Git(_) => None,
        });
        task_model::provenance::shorten_text(&charts.collect::<Vec<_>>().join("; "))
    }
}
