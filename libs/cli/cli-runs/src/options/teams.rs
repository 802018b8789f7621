//! Options of the commands for people who share a cluster.

use clap::Args;
use jiff::civil::Date;
use task_model::TenantName;

/// Options of `login`.
#[derive(Debug, Args)]
pub struct LoginOptions {
    /// Tenant to act for [default: the first one that your groups allow].
    #[arg(long, value_name = "NAME")]
    pub tenant: Option<TenantName>,
}

/// Options of `queue`.
#[derive(Debug, Args)]
pub struct QueueOptions {
    /// Show only this tenant.
    #[arg(long, value_name = "NAME")]
    pub tenant: Option<TenantName>,
}

/// Options of `usage`.
#[derive(Debug, Args)]
pub struct UsageOptions {
    /// What each row is about; several are separated by commas.
    #[arg(
        long,
        value_name = "COLUMN",
        value_delimiter = ',',
        default_value = "tenant"
    )]
    #[arg(value_parser = ["day", "tenant", "person", "task"])]
    pub by: Vec<String>,
    /// First day, in UTC [default: the first of the month].
    #[arg(long, value_name = "YYYY-MM-DD", value_parser = parse_day)]
    pub from: Option<Date>,
    /// Last day [default: today].
    #[arg(long, value_name = "YYYY-MM-DD", value_parser = parse_day)]
    pub to: Option<Date>,
    /// Show only this tenant.
    #[arg(long, value_name = "NAME")]
    pub tenant: Option<TenantName>,
    /// Print CSV for a spreadsheet.
    #[arg(long)]
    pub csv: bool,
}

fn parse_day(text: &str) -> Result<Date, &'static str> {
    text.parse()
        .map_err(|_| "expected a day such as 2026-11-30")
}
