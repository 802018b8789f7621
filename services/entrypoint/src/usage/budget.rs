//! Refuses new work of a tenant that has used its monthly budget.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use bootstrap::HttpError;
use manifests::{Occasion, Placement, list_growth, render_placed};
use parking_lot::Mutex;
use pieces::format::format_cost;
use task_history::History;
use task_model::{Options, Problem, Rendered, Revision, SourceFile, TaskId, Tenant, TenantName};

use super::accounting::Accounting;
use crate::request_files::process_files;

/// Time for which a tenant's cost is not read again.
const COST_AGE: Duration = Duration::from_secs(10);

/// Checks the monthly budgets of tenants.
pub struct Budgets {
    accounting: Arc<Accounting>,
    /// This month's cost of the tenants with a budget, and when it was read.
    known_costs: Mutex<HashMap<TenantName, (Instant, f64)>>,
}

impl Budgets {
    /// Creates budgets that know no costs yet.
    pub fn new(accounting: Arc<Accounting>) -> Self {
        Self {
            accounting,
            known_costs: Mutex::default(),
        }
    }

    /// Returns 403 if the tenant has a budget and has used it.
    pub(crate) async fn check_budget(&self, tenant: &Tenant) -> Result<(), HttpError> {
        let spent = self.describe_spent_budget(tenant).await?;
        spent.map_or(Ok(()), |spent| {
            Err(refuse_work(&spent, "start tasks and runs"))
        })
    }

    /// Returns 403 if the tenant has used its budget, and these files add Jobs to a task or raise its requests.
    pub(crate) async fn check_growth(
        &self,
        tenant: &Arc<Tenant>,
        task: TaskId,
        history: &History<'_>,
        files: &[SourceFile],
        options: &Options,
    ) -> Result<(), HttpError> {
        let Some(spent) = self.describe_spent_budget(tenant).await? else {
            return Ok(());
        };

        let live = history.live_below(Revision::MAX).await?;
        let occasion = if live.is_some() {
            Occasion::Upgrade
        } else {
            Occasion::Install
        };
        let tenant = tenant.clone();
        let earlier = history.read_placed_below(Revision::MAX, options).await?;
        let placement = Placement {
            namespace: options.namespace.clone(),
            served_kinds: manifests::read_outline(files).assume_kinds(),
            earlier,
        };
        let rendering = process_files(files.to_vec(), move |files| {
            render_placed(&files, &tenant, task, occasion, &placement)
        })
        .await;
        // `yaml-manager` rejects files with errors.
        let Some(next) = rendering.rendered else {
            return Ok(());
        };

        let mut growth = list_growth(&Rendered::default(), &next);
        // The last accepted revision may be on its way, or need only a correction to become live.
        for revision in history
            .accepted_below(Revision::MAX)
            .first()
            .copied()
            .into_iter()
            .chain(live)
        {
            if let Some(earlier) = history.rendered(revision).await?
                && !growth.is_empty()
            {
                growth = list_growth(&earlier, &next);
            }
        }

        let Some(first) = growth.first() else {
            return Ok(());
        };
        let refusal = refuse_work(
            &spent,
            &format!("add Jobs or raise requests, as this revision does: {first}"),
        );
        Err(refusal.with_problems(
            growth
                .into_iter()
                .map(|text| Problem::error("budget_exceeded", text))
                .collect(),
        ))
    }

    /// Returns the beginning of a refusal if the tenant has a budget and has used it.
    async fn describe_spent_budget(&self, tenant: &Tenant) -> Result<Option<String>, HttpError> {
        let Some(budget) = tenant.monthly_budget else {
            return Ok(None);
        };

        let known = self.known_costs.lock().get(&tenant.name).copied();
        let cost = match known.filter(|(read_at, _)| read_at.elapsed() < COST_AGE) {
            Some((_, cost)) => cost,
            None => {
                let cost = self
                    .accounting
                    .report_month(&tenant.name)
                    .await?
                    .total
                    .cost
                    .unwrap_or_default();
                self.known_costs
                    .lock()
                    .insert(tenant.name.clone(), (Instant::now(), cost));
                cost
            }
        };

        if cost < budget as f64 {
            return Ok(None);
        }
        let cost = format_cost(cost, &self.accounting.currency);
        let budget = format_cost(budget as f64, &self.accounting.currency);
        Ok(Some(format!(
            "tenant `{}` has used {cost} of its monthly budget of {budget}",
            tenant.name
        )))
    }
}

fn refuse_work(spent: &str, work: &str) -> HttpError {
    let detail = format!(
        "{spent}, so it cannot {work}; ask an administrator for a higher budget, or wait for the next month"
    );
    HttpError::new(StatusCode::FORBIDDEN, "budget-exceeded", detail)
}
