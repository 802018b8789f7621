//! Runs the rounds of one rule at the right times.
//!
//! Rounds begin at multiples of the rule's interval, so that rules with equal intervals are due together and share
//! their measurements.

use std::{sync::Arc, time::Duration};

use futures::future::select_all;
use jiff::{SignedDuration, Timestamp};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{Controller, LoadedRules};

#[cfg(test)]
mod tests;

/// Shortest time between two rounds of a rule whose source reports changes itself.
const MIN_PAUSE: Duration = Duration::from_secs(1);
/// Longest time by which a timer may end too early, compared with the system's clock.
const TIMER_TOLERANCE: SignedDuration = SignedDuration::from_millis(100);

impl Controller {
    /// Runs the rounds of a rule until `stop`. The first one begins at once.
    pub(super) async fn run_rule(
        self: Arc<Self>,
        rules: Arc<LoadedRules>,
        name: String,
        first: Timestamp,
        stop: CancellationToken,
    ) {
        let Some(rule) = rules.set.rules.get(&name) else {
            return;
        };

        let state = self.state_of(&name);
        let mut due = first;
        while !stop.is_cancelled() {
            let began = Instant::now();
            // Boxed, because the future is large and most rules are idle most of the time.
            Box::pin(self.run_round(&rules, rule, &state, due)).await;

            let next = next_due_time(
                Timestamp::now() + TIMER_TOLERANCE,
                rule.definition.check_every,
            );
            let reports: Vec<_> = rule
                .definition
                .queries()
                .map(|query| Box::pin(rules.sources.wait_for_change(query)))
                .collect();
            let reported = async {
                tokio::time::sleep_until(began + MIN_PAUSE).await;
                // `select_all` panics without futures, and a rule may have only a schedule.
                if reports.is_empty() {
                    std::future::pending::<()>().await;
                }
                select_all(reports).await;
            };

            due = tokio::select! {
                () = stop.cancelled() => return,
                () = sleep_until(next) => next,
                () = reported => Timestamp::now(),
            };
        }
    }
}

/// Returns the next multiple of the interval.
fn next_due_time(after: Timestamp, interval: Duration) -> Timestamp {
    let interval = i64::try_from(interval.as_secs()).unwrap_or(i64::MAX).max(1);
    let elapsed = after.as_second().rem_euclid(interval);
    Timestamp::from_second(after.as_second() - elapsed + interval).unwrap_or(Timestamp::MAX)
}

async fn sleep_until(time: Timestamp) {
    let left = time
        .duration_since(Timestamp::now())
        .max(SignedDuration::ZERO);
    tokio::time::sleep(Duration::try_from(left).unwrap_or_default()).await;
}
