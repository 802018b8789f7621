//! Weekly patterns of metrics, learned from recordings and from every round.

use std::{collections::HashSet, sync::Arc, time::Duration};

use jiff::{SignedDuration, Timestamp};
use parking_lot::{Mutex, RwLock};
use scaling::{Measurement, Measurements, Patterns, Query, Recording, Rule};
use tokio_util::sync::CancellationToken;

use super::{Controller, LoadedRules};
use crate::recorder::RecordingError;

/// Period from which patterns are learned.
const LEARNED_PERIOD: SignedDuration = SignedDuration::from_hours(28 * 24);
/// Pause after a failed attempt to read recordings.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Weekly patterns that this leader has learned.
#[derive(Default)]
pub(super) struct LearnedPatterns {
    pub by_query: RwLock<Patterns>,
    /// Queries whose recordings were read.
    learned: Mutex<HashSet<Arc<Query>>>,
}

impl LearnedPatterns {
    /// Adds the measurements of a round.
    pub fn learn(&self, rule: &Rule, at: Timestamp, measurements: &Measurements) {
        for query in rule.pattern_queries() {
            if let Some(Measurement::Value(value)) = measurements.get(query) {
                self.by_query.write().learn(query, at, *value);
            }
        }
    }

    /// Forgets queries that no rule uses. Returns those whose recordings were not read yet.
    fn find_new_queries(&self, used: &HashSet<Arc<Query>>) -> HashSet<Arc<Query>> {
        self.by_query.write().retain(|query| used.contains(query));
        let mut learned = self.learned.lock();
        learned.retain(|query| used.contains(query));
        used.difference(&learned).cloned().collect()
    }
}

impl Controller {
    /// Learns the patterns of new queries from recordings, unless the rules change before that. Until then, their rules
    /// decide by current values.
    pub(super) async fn learn_patterns(
        self: Arc<Self>,
        rules: Arc<LoadedRules>,
        stop: CancellationToken,
    ) {
        let used = rules
            .set
            .rules
            .values()
            .flat_map(|rule| rule.definition.pattern_queries().cloned())
            .collect();
        let new = self.patterns.find_new_queries(&used);
        if new.is_empty() {
            return;
        }

        let Some(recording) = stop.run_until_cancelled(self.read_recordings(&new)).await else {
            return;
        };

        for query in &new {
            for (at, measurement) in recording.measurements(query) {
                if let Measurement::Value(value) = measurement {
                    self.patterns.by_query.write().learn(query, at, value);
                }
            }
        }

        self.patterns.learned.lock().extend(new);
    }

    /// Reads the recordings of these queries. Retries during an outage.
    async fn read_recordings(&self, queries: &HashSet<Arc<Query>>) -> Recording {
        loop {
            let since = Timestamp::now() - LEARNED_PERIOD;
            match self
                .dependencies
                .recorder
                .read_recording(since, |query| queries.contains(query))
                .await
            {
                Ok(recording) => return recording,
                Err(RecordingError::Records(error)) => {
                    tracing::warn!(%error, "could not read the recordings to learn patterns; retrying");
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                Err(error @ RecordingError::TooLarge) => {
                    tracing::warn!(%error, "patterns are learned from now on only");
                    return Recording::default();
                }
            }
        }
    }
}
