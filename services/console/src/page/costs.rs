//! The page of usage and cost.

use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pieces::format::{format_cost, format_decimal, format_number};
use task_model::api::{UsageColumn, UsageReport, UsageRow};

use super::frame::{Frame, NavigationItem};
use crate::account::Account;

/// Maximum number of rows on the page. The CSV has all.
const MAX_ROWS: usize = 200;
/// Choices of the columns, with their labels.
const VIEWS: [(&str, &str); 5] = [
    ("tenant", "Tenant"),
    ("tenant,person", "Person"),
    ("tenant,person,task", "Task"),
    ("day", "Day"),
    ("day,tenant", "Day and tenant"),
];

/// Renders a report. `tenant` is the only one that was asked for, or empty.
pub fn render_costs(report: &UsageReport, tenant: &str, signed_in: Option<&Account>) -> Html {
    let by = report
        .by
        .iter()
        .map(|column| column.as_str())
        .collect::<Vec<_>>()
        .join(",");
    let csv = format!(
        "/costs/csv?from={}&to={}&by={by}&tenant={}",
        report.from,
        report.to,
        utf8_percent_encode(tenant, NON_ALPHANUMERIC)
    );

    let content = html! {
        h1 { "Costs" @if !tenant.is_empty() { " of " (tenant) } }
        form.row method="get" action="/costs" {
            @if !tenant.is_empty() { input type="hidden" name="tenant" value=(tenant); }
            div { label for="from" { "From" } input #from type="date" name="from" value=(report.from); }
            div { label for="to" { "To" } input #to type="date" name="to" value=(report.to); }
            div {
                label for="by" { "Group by" }
                select #by name="by" { @for (value, label) in VIEWS { option value=(value) selected[value == by] { (label) } } }
            }
            button type="submit" { "Show" }
        }
        (render_totals(report))
        @if report.rows.is_empty() {
            p.note { "No pod of a task has reserved anything on these days. A simulated cluster is not measured." }
        } @else {
            (render_table(report))
            p.hint {
                @if report.rows.len() > MAX_ROWS { "The first " (MAX_ROWS) " of " (format_number(report.rows.len() as u64)) " rows. " }
                "Hours are those that pods have reserved, and days are in UTC. " a href=(csv) { "Download all as CSV" } "."
            }
        }
    };

    Frame::new("Costs", NavigationItem::Costs, signed_in).around(&content)
}

fn render_totals(report: &UsageReport) -> Html {
    let UsageReport {
        total,
        currency,
        monthly_budget,
        ..
    } = report;
    html! {
        dl.facts {
            div { dt { "Cost" } dd { (total.cost.map_or("no prices set".to_owned(), |cost| format_cost(cost, currency))) } }
            @if let Some(budget) = monthly_budget { div { dt { "Monthly budget" } dd { (format_cost(*budget as f64, currency)) } } }
            div { dt { "CPU hours" } dd { (format_decimal(total.hours.cpu)) } }
            div { dt { "GiB hours" } dd { (format_decimal(total.hours.gib)) } }
            div { dt { "GPU hours" } dd { (format_decimal(total.hours.gpu)) } }
        }
    }
}

fn render_table(report: &UsageReport) -> Html {
    let mut rows: Vec<&UsageRow> = report.rows.iter().collect();
    if !report.by.contains(&UsageColumn::Day) {
        let weigh = |row: &UsageRow| row.cost.unwrap_or(row.hours.cpu);
        rows.sort_by(|a, b| weigh(b).total_cmp(&weigh(a)));
    }

    html! {
        div.scroll tabindex="0" role="region" aria-label="Usage" {
            table #usage {
                thead { tr {
                    @for column in &report.by { th scope="col" { (name_column(*column)) } }
                    @if report.total.cost.is_some() { th.number scope="col" { "Cost in " (report.currency) } }
                    @for name in ["CPU hours", "On spot nodes", "GiB hours", "GPU hours"] { th.number scope="col" { (name) } }
                } }
                tbody {
                    @for row in rows.into_iter().take(MAX_ROWS) { tr {
                        @for column in &report.by { th scope="row" { (row.format_label(*column)) } }
                        @for amount in row.cost.into_iter().chain([row.hours.cpu, row.spot_hours.cpu, row.hours.gib, row.hours.gpu]) {
                            td.number { (format_decimal(amount)) }
                        }
                    } }
                }
            }
        }
    }
}

fn name_column(column: UsageColumn) -> &'static str {
    match column {
        UsageColumn::Day => "Day",
        UsageColumn::Tenant => "Tenant",
        UsageColumn::Person => "Person",
        UsageColumn::Task => "Task",
    }
}
