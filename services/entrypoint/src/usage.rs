//! `GET /usage`: what the pods of tasks have reserved, and what that costs.

mod accounting;
mod budget;
mod meter;
mod prices;
mod run_cost;

use axum::{
    Json,
    extract::State,
    http::header,
    response::{IntoResponse as _, Response},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use document::csv::{csv_line, escape_formula};
use jiff::{Timestamp, civil::Date};
use serde::Deserialize;
use task_model::{
    TenantName,
    api::{UsageColumn, UsageReport, UsageRow},
};
use task_records::find_day;
use utoipa::{IntoParams, ToSchema};

use crate::{
    EntrypointService,
    visible::{choose_tenant, require_tenant},
};

pub use self::{accounting::Accounting, budget::Budgets, prices::Prices};

/// Maximum number of days in a report.
const MAX_DAYS: i32 = 366;

#[derive(Clone, Copy, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum UsageFormat {
    #[default]
    Json,
    Csv,
}

/// Query parameters of `GET /usage`.
#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UsageQuery {
    /// First day, in UTC; by default the first of the last day's month.
    #[param(value_type = Option<String>, format = Date, nullable = false)]
    from: Option<Date>,
    /// Last day; by default today. A report has at most 366 days.
    #[param(value_type = Option<String>, format = Date, nullable = false)]
    to: Option<Date>,
    /// Some of `day`, `tenant`, `person` and `task`, separated by commas; by default `tenant`.
    #[param(nullable = false)]
    by: Option<String>,
    /// Show only this tenant.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$")]
    tenant: Option<TenantName>,
    /// Format; by default `json`.
    #[param(inline, nullable = false)]
    format: Option<UsageFormat>,
}

/// Get usage and cost
///
/// Returns the CPU hours, GiB hours and GPU hours that the pods of tasks have reserved, also of deleted tasks. An
/// administrator sees all tenants.
#[utoipa::path(
    get, path = "/usage", tag = "tasks", operation_id = "usage",
    params(UsageQuery),
    responses(
        (status = 200, description = "The report.", content((UsageReport = "application/json"), (String = "text/csv"))),
        Denied, Invalid, Absent,
    ),
)]
pub async fn read_usage(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(query): Query<UsageQuery>,
) -> Result<Response, HttpError> {
    let tenant = choose_tenant(&caller, query.tenant)?;
    let to = query.to.unwrap_or_else(|| find_day(Timestamp::now()));
    let from = query.from.unwrap_or_else(|| to.first_of_month());
    match (to - from).get_days() {
        ..0 => {
            return Err(HttpError::invalid_parameter(
                "from",
                format!("{from} is after the last day, {to}"),
            ));
        }
        MAX_DAYS.. => {
            return Err(HttpError::invalid_parameter(
                "from",
                format!("a report covers at most {MAX_DAYS} days"),
            ));
        }
        _ => {}
    }
    let by = parse_columns(query.by.as_deref().unwrap_or("tenant"))?;

    let report = service
        .accounting
        .report_usage(tenant.as_ref(), from, to, by)
        .await?;
    // A deleted tenant keeps its usage.
    if report.rows.is_empty()
        && let Some(name) = tenant
    {
        require_tenant(&service.context.access, &name).await?;
    }

    Ok(match query.format.unwrap_or_default() {
        UsageFormat::Json => Json(report).into_response(),
        UsageFormat::Csv => (
            [(header::CONTENT_TYPE, "text/csv; charset=utf-8")],
            format_csv(&report),
        )
            .into_response(),
    })
}

fn parse_columns(text: &str) -> Result<Vec<UsageColumn>, HttpError> {
    let named: Option<Vec<_>> = text
        .split(',')
        .map(|name| UsageColumn::parse(name.trim()))
        .collect();
    let expected = "expected some of `day`, `tenant`, `person` and `task`, separated by commas";
    let named = named.ok_or_else(|| HttpError::invalid_parameter("by", expected))?;
    Ok(UsageColumn::ALL
        .into_iter()
        .filter(|column| named.contains(column))
        .collect())
}

fn format_csv(report: &UsageReport) -> String {
    let has_tasks = report.by.contains(&UsageColumn::Task);
    let amounts = [
        "cpu_hours",
        "gib_hours",
        "gpu_hours",
        "spot_cpu_hours",
        "spot_gib_hours",
        "spot_gpu_hours",
    ];
    let columns = report
        .by
        .iter()
        .map(|column| column.as_str())
        .chain(has_tasks.then_some("task_id"));
    let has_persons = report.by.contains(&UsageColumn::Person);
    let heading = csv_line(
        columns
            .chain(amounts)
            .chain(["cost", "currency"])
            .chain(has_persons.then_some("token_name")),
    );

    let lines = report.rows.iter().map(|row| {
        let UsageRow {
            hours,
            spot_hours: spot,
            cost,
            ..
        } = row;
        let texts = report
            .by
            .iter()
            .map(|column| escape_formula(&row.format_cell(*column)).into_owned());
        let numbers = [
            hours.cpu, hours.gib, hours.gpu, spot.cpu, spot.gib, spot.gpu,
        ]
        .map(Some);
        let numbers = numbers
            .into_iter()
            .chain([*cost])
            .map(|n| n.map(|n| format!("{n:.6}")).unwrap_or_default());
        let cells: Vec<_> = texts
            .chain(row.task_id.map(|id| id.to_string()))
            .chain(numbers)
            .collect();
        let currency = escape_formula(&report.currency);
        let token_name =
            has_persons.then(|| escape_formula(row.token_name.as_deref().unwrap_or_default()));
        csv_line(
            cells
                .iter()
                .map(String::as_str)
                .chain([&*currency])
                .chain(token_name.as_deref()),
        )
    });

    std::iter::once(heading)
        .chain(lines)
        .map(|line| line + "\n")
        .collect()
}
