//! Refuses new work of a tenant that has used its monthly budget.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use bootstrap::HttpError;
use domain::{Tenant, TenantName};
use parking_lot::Mutex;
use pieces::format::format_cost;

use crate::EntrypointService;

/// Time for which a tenant's cost is not read again.
const COST_AGE: Duration = Duration::from_secs(10);

/// This month's cost of the tenants with a budget, and when it was read.
#[derive(Default)]
pub struct KnownCosts(Mutex<HashMap<TenantName, (Instant, f64)>>);

impl EntrypointService {
    /// Returns 403 if the tenant has a budget and has used it.
    pub(crate) async fn check_budget(&self, tenant: &Tenant) -> Result<(), HttpError> {
        let Some(budget) = tenant.monthly_budget else { return Ok(()) };
        let known = self.known_costs.0.lock().get(&tenant.name).copied();
        let cost = match known.filter(|(read_at, _)| read_at.elapsed() < COST_AGE) {
            Some((_, cost)) => cost,
            None => {
                let cost = self.report_month(&tenant.name).await?.total.cost.unwrap_or_default();
                self.known_costs.0.lock().insert(tenant.name.clone(), (Instant::now(), cost));
                cost
            }
        };
        if cost < budget as f64 {
            return Ok(());
        }
        let (cost, budget) = (format_cost(cost, &self.currency), format_cost(budget as f64, &self.currency));
        let detail = format!(
            "tenant `{}` has used {cost} of its monthly budget of {budget}, so it cannot start tasks and runs; ask an \
             administrator for a higher budget, or wait for the next month",
            tenant.name
        );
        Err(HttpError::new(StatusCode::FORBIDDEN, "budget-exceeded", detail))
    }
}
