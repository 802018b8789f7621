//! `queue`: shows the tasks whose pods run or wait.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    table::{Table, cell},
    time::format_age,
    ui::{Tone, Ui},
};
use client::Client;
use jiff::Timestamp;
use serde_json::json;
use task_model::{TenantName, api::QueuedTask};

use crate::options::QueueOptions;

/// Runs the command `queue`.
pub async fn run(client: &Client, options: &QueueOptions, ui: &mut Ui) -> CommandResult {
    let tasks = client
        .list_queue(options.tenant.as_ref().map(TenantName::as_str))
        .await;
    let tasks = tasks.map_err(|error| Failure::with_list_hint(error, "tenant list"))?;

    if ui.print_json_or_yaml(&json!({ "tasks": tasks }))? {
        return Ok(());
    }
    if ui.format == OutputFormat::Name {
        return Ok(tasks
            .iter()
            .try_for_each(|task| ui.print_line(name_task(task)))?);
    }
    if tasks.is_empty() {
        return Ok(ui.print_line("no pods run or wait")?);
    }

    let mut table = Table::new(&[
        "TENANT", "TASK", "SENT BY", "PRIORITY", "RUNNING", "RESERVED", "WAITING", "FOR",
    ]);
    for task in &tasks {
        let waiting = match task.waiting_since {
            Some(since) => cell(
                Tone::Busy,
                format!(
                    "{} for {}",
                    task.waiting,
                    format_age(since, Timestamp::now())
                ),
            ),
            None => "0".into(),
        };

        table.row(vec![
            task.tenant.as_str().into(),
            name_task(task).into(),
            task.person.as_deref().unwrap_or("-").into(),
            task.priority.as_str().into(),
            task.running.to_string().into(),
            describe_reserved(task).into(),
            waiting,
            task.describe_waiting().unwrap_or_default().into(),
        ]);
    }

    Ok(table.print(ui)?)
}

fn name_task(task: &QueuedTask) -> String {
    task.name
        .as_ref()
        .map_or_else(|| task.id.to_string(), ToString::to_string)
}

fn describe_reserved(task: &QueuedTask) -> String {
    let amounts = [
        (task.reserved.cpu, "CPU"),
        (task.reserved.gib, "GiB"),
        (task.reserved.gpu, "GPU"),
    ];
    let amounts = amounts.into_iter().filter(|(amount, _)| *amount > 0.0);
    let texts: Vec<_> = amounts
        .map(|(amount, unit)| format!("{} {unit}", (amount * 100.0).round() / 100.0))
        .collect();
    if texts.is_empty() {
        "-".to_owned()
    } else {
        texts.join(", ")
    }
}
