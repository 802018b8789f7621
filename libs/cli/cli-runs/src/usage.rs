//! `usage`: shows what the pods of tasks have reserved, and what that costs.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    table::{Cell, Table},
    ui::{Ui, escape_controls},
};
use client::{Client, UsageSelection};
use pieces::format::{format_cost, format_decimal};
use task_model::api::{UsageReport, UsageRow};

use crate::options::UsageOptions;

/// Runs the command `usage`.
pub async fn run(client: &Client, options: &UsageOptions, ui: &mut Ui) -> CommandResult {
    let selection = UsageSelection {
        from: options.from.map(|day| day.to_string()).unwrap_or_default(),
        to: options.to.map(|day| day.to_string()).unwrap_or_default(),
        by: options.by.join(","),
        tenant: options
            .tenant
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default(),
    };

    if options.csv {
        if matches!(ui.format, OutputFormat::Json | OutputFormat::Yaml) {
            return Err(Failure::usage(
                "--csv and --output both choose the format; give only one",
            ));
        }
        return Ok(ui.print_text(
            &client
                .get_usage_csv(&selection)
                .await
                .map_err(name_tenants)?,
        )?);
    }

    let report = client.get_usage(&selection).await.map_err(name_tenants)?;
    if ui.print_json_or_yaml(&report)? {
        return Ok(());
    }
    if report.rows.is_empty() {
        return Ok(ui.print_line(format_args!(
            "no usage from {} to {}; only pods on a real cluster count",
            report.from, report.to
        ))?);
    }

    create_table(&report).print(ui)?;

    let budget = report.monthly_budget.map(|budget| {
        format!(
            "; monthly budget {}",
            format_cost(budget as f64, &report.currency)
        )
    });
    let prices = if report.total.cost.is_none() {
        "; the operator has set no prices"
    } else {
        ""
    };

    let note = format!(
        "reserved from {} to {} (UTC){}{prices}",
        report.from,
        report.to,
        budget.unwrap_or_default()
    );
    Ok(ui.print_line(format_args!("\n{}", escape_controls(&note)))?)
}

fn name_tenants(error: client::Error) -> Failure {
    Failure::with_list_hint(error, "tenant list")
}

fn create_table(report: &UsageReport) -> Table {
    let names: Vec<_> = report
        .by
        .iter()
        .map(|column| column.as_str().to_uppercase())
        .collect();
    let amounts = ["CPU HOURS", "ON SPOT", "GIB HOURS", "GPU HOURS"]
        .into_iter()
        .chain(report.total.cost.map(|_| "COST"));

    let mut table = Table::new(
        &names
            .iter()
            .map(String::as_str)
            .chain(amounts)
            .collect::<Vec<_>>(),
    );

    let mut add = |texts: Vec<String>, row: &UsageRow| {
        let hours = [
            row.hours.cpu,
            row.spot_hours.cpu,
            row.hours.gib,
            row.hours.gpu,
        ]
        .map(format_decimal);
        let cost = row.cost.map(|cost| format_cost(cost, &report.currency));
        table.row(
            texts
                .into_iter()
                .chain(hours)
                .chain(cost)
                .map(Cell::from)
                .collect(),
        );
    };

    for row in &report.rows {
        add(
            report
                .by
                .iter()
                .map(|column| row.format_label(*column))
                .collect(),
            row,
        );
    }

    if report.rows.len() > 1 {
        add(
            (0..names.len())
                .map(|at| if at == 0 { "total" } else { "" }.to_owned())
                .collect(),
            &report.total,
        );
    }
    table
}
