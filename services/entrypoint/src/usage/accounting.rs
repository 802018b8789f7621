//! Turns the usage of pods into reports with costs.

use std::collections::BTreeMap;

use bootstrap::{Context, HttpError};
use jiff::{Timestamp, civil::Date};
use task_model::{
    TenantName,
    api::{UsageColumn, UsageReport, UsageRow},
};
use task_records::find_day;

use super::{
    meter::{Meter, Share},
    prices::Prices,
};
use crate::Config;

/// Reads usage, and puts a price on it.
pub struct Accounting {
    context: Context,
    pub(super) meter: Meter,
    /// The setting `prices`.
    pub prices: Prices,
    pub(super) currency: String,
}

impl Accounting {
    /// Uses the prices and the currency of the settings.
    pub fn new(context: &Context, config: &Config) -> Self {
        Self {
            context: context.clone(),
            meter: Meter::new(context.records.clone()),
            prices: config.prices.clone(),
            currency: config.currency.clone(),
        }
    }

    /// Returns the usage of one tenant, or of all.
    pub(crate) async fn report_usage(
        &self,
        tenant: Option<&TenantName>,
        from: Date,
        to: Date,
        by: Vec<UsageColumn>,
    ) -> Result<UsageReport, HttpError> {
        let mut by_cells = BTreeMap::new();
        let mut total = UsageRow::default();
        self.meter
            .visit_shares(tenant, from, to, |share| {
                let row = create_row(share, &by);
                let cells: Vec<_> = by.iter().map(|column| row.format_cell(*column)).collect();
                share.add_to(by_cells.entry((cells, row.task_id)).or_insert(row));
                share.add_to(&mut total);
            })
            .await?;

        let price = |row: UsageRow| UsageRow {
            cost: self.prices.compute_cost(&row),
            ..row
        };
        let monthly_budget = match tenant {
            Some(name) => self
                .context
                .access
                .find_tenant(name)
                .await?
                .and_then(|tenant| tenant.monthly_budget),
            None => None,
        };

        let mut rows: Vec<_> = by_cells.into_values().map(price).collect();
        self.name_tokens(&mut rows).await?;
        Ok(UsageReport {
            from,
            to,
            by,
            currency: self.currency.clone(),
            rows,
            total: price(total),
            monthly_budget,
        })
    }

    /// Adds the names of the tokens that have sent tasks.
    async fn name_tokens(&self, rows: &mut [UsageRow]) -> Result<(), HttpError> {
        let mut names = BTreeMap::new();
        for row in rows {
            let Some(person) = &row.person else { continue };
            if !names.contains_key(person) {
                names.insert(
                    person.clone(),
                    self.context
                        .records
                        .access()
                        .read_token_note(person)
                        .await?,
                );
            }
            row.token_name.clone_from(&names[person]);
        }
        Ok(())
    }

    /// Returns a tenant's usage in this month.
    pub(crate) async fn report_month(&self, tenant: &TenantName) -> Result<UsageReport, HttpError> {
        let today = find_day(Timestamp::now());
        self.report_usage(Some(tenant), today.first_of_month(), today, vec![])
            .await
    }
}

fn create_row(share: &Share, by: &[UsageColumn]) -> UsageRow {
    let has = |column| by.contains(&column);
    UsageRow {
        day: has(UsageColumn::Day).then_some(share.day),
        tenant: has(UsageColumn::Tenant).then(|| share.tenant.clone()),
        person: has(UsageColumn::Person).then(|| share.person.clone()),
        task: has(UsageColumn::Task).then(|| share.name.clone()),
        task_id: has(UsageColumn::Task).then_some(share.task),
        ..UsageRow::default()
    }
}
