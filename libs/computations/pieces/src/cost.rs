//! What a run on a cluster has cost.

use serde::{Deserialize, Serialize};
use task_model::api::Reserved;

use crate::format::{format_cost, format_reserved_hours};

/// What the pods of a run have reserved, and the cost of that.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RunCost {
    /// CPU hours, GiB hours and GPU hours.
    pub hours: Reserved,
    /// Their cost. `null` if the operator has set no prices.
    pub amount: Option<f64>,
    /// Currency of the cost.
    pub currency: String,
    /// One sentence for each resource of which the run has reserved far more than it has used.
    pub advice: Vec<String>,
}

impl RunCost {
    /// Returns for example `cost 0.12 USD for 3.10 CPU hours and 6.20 GiB hours`.
    pub fn describe(&self) -> String {
        let hours = format_reserved_hours(self.hours);
        match self.amount {
            Some(amount) => format!("cost {} for {hours}", format_cost(amount, &self.currency)),
            None => format!("reserved {hours}"),
        }
    }
}
