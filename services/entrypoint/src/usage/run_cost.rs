//! Computes the cost of a run that has ended.

use jiff::SignedDuration;
use pieces::{RunCost, RunStatus};
use task_model::api::UsageRow;
use task_records::find_day;

use super::accounting::Accounting;
use crate::run_reader::FoundRun;

/// Time after a run's last report within which its pods are gone.
const WIND_DOWN_TIME: SignedDuration = SignedDuration::from_hours(1);

impl Accounting {
    /// Returns what the pods of the run's latest revision have reserved; `None` if nothing is known.
    pub(crate) async fn read_run_cost(
        &self,
        run: &FoundRun,
        status: &RunStatus,
    ) -> Option<RunCost> {
        let duration = SignedDuration::try_from_secs_f64(status.seconds)
            .ok()?
            .checked_add(WIND_DOWN_TIME)?;
        let from = find_day(status.started());
        let to = find_day(status.started().checked_add(duration).ok()?);

        let mut row = UsageRow::default();
        let visiting = self
            .meter
            .visit_shares(Some(&run.key.tenant), from, to, |share| {
                if share.task == run.key.id && share.revision == run.revision {
                    share.add_to(&mut row);
                }
            });
        if let Err(error) = visiting.await {
            // The outcome of the run matters more.
            tracing::warn!(%error, task.id = %run.key.id, "cost of a run not read");
            return None;
        }

        (row != UsageRow::default()).then(|| RunCost {
            hours: row.hours,
            amount: self.prices.compute_cost(&row),
            currency: self.currency.clone(),
            advice: run.spec.find_waste(status, row.hours),
        })
    }
}
