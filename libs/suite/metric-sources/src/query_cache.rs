//! Asks equal queries once for all rules that are due together.

#[cfg(test)]
mod tests;

use std::{collections::HashMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use scaling::{Measurement, Query};
use tokio::sync::OnceCell;

/// Longest time by which an answer may be newer than its caller needs. A greater difference means that the clock was
/// set back, so the answer is old.
const MAX_LEAD: SignedDuration = SignedDuration::from_secs(60);

/// Answers by query. It keeps one answer per query, so it is as large as the rules.
#[derive(Default)]
pub struct QueryCache {
    answers: Mutex<HashMap<Arc<Query>, Answer>>,
}

struct Answer {
    /// Latest time at which rules with this answer were due.
    due: Timestamp,
    measurement: Arc<OnceCell<Measurement>>,
}

impl Answer {
    fn is_current(&self, due: Timestamp) -> bool {
        (SignedDuration::ZERO..=MAX_LEAD).contains(&self.due.duration_since(due))
    }
}

impl QueryCache {
    /// Returns the answer for rules that are due at this time. The first caller runs `ask`, the others wait for it. A
    /// query that is still being asked for an earlier time is not asked again, so that a slow source gets no additional
    /// load.
    pub async fn measure<F>(
        &self,
        query: &Arc<Query>,
        due: Timestamp,
        ask: impl FnOnce() -> F,
    ) -> Measurement
    where
        F: Future<Output = Measurement>,
    {
        self.find_or_start(query, due)
            .get_or_init(ask)
            .await
            .clone()
    }

    fn find_or_start(&self, query: &Arc<Query>, due: Timestamp) -> Arc<OnceCell<Measurement>> {
        let mut answers = self.answers.lock();
        if let Some(answer) = answers.get_mut(query)
            && (answer.is_current(due) || !answer.measurement.initialized())
        {
            answer.due = answer.due.max(due);
            return answer.measurement.clone();
        }
        let measurement = Arc::<OnceCell<Measurement>>::default();
        answers.insert(
            query.clone(),
            Answer {
                due,
                measurement: measurement.clone(),
            },
        );
        measurement
    }
}
