//! Requests for the tenants' usage of the cluster, and for their waiting tasks.

use reqwest::Url;
use serde::Deserialize;
use task_model::api::{QueuedTask, UsageReport};

use crate::{Client, Error};

/// Parameters of a report on usage. Empty ones have the server's defaults.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct UsageSelection {
    /// First day.
    pub from: String,
    /// Last day.
    pub to: String,
    /// Columns, separated by commas.
    pub by: String,
    /// The only tenant to show.
    pub tenant: String,
}

impl Client {
    /// Returns the tasks with pods that run or wait: those of one tenant, or all that the caller may see.
    pub async fn list_queue(&self, tenant: Option<&str>) -> Result<Vec<QueuedTask>, Error> {
        let query: Vec<_> = tenant.map(|name| ("tenant", name)).into_iter().collect();
        self.get_json(self.build_url(&["queue"], &query)?).await
    }

    /// Returns a report on usage.
    pub async fn get_usage(&self, selection: &UsageSelection) -> Result<UsageReport, Error> {
        self.get_json(self.build_usage_url(selection, "json")?)
            .await
    }

    /// Returns the same report as CSV.
    pub async fn get_usage_csv(&self, selection: &UsageSelection) -> Result<String, Error> {
        self.get_text(self.build_usage_url(selection, "csv")?, "text/csv")
            .await
    }

    fn build_usage_url(&self, selection: &UsageSelection, format: &str) -> Result<Url, Error> {
        let UsageSelection {
            from,
            to,
            by,
            tenant,
        } = selection;
        let query = [
            ("from", from.as_str()),
            ("to", to),
            ("by", by),
            ("tenant", tenant),
            ("format", format),
        ];

        self.build_url(
            &["usage"],
            &query
                .into_iter()
                .filter(|(_, value)| !value.is_empty())
                .collect::<Vec<_>>(),
        )
    }
}
