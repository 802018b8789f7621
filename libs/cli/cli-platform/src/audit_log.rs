//! `audit-log`: shows who has changed tenants, tokens and contests.

use cli_base::{CommandResult, report, table::Table, time::format_time, ui::Ui};
use client::Client;
use serde_json::json;

use crate::options::AuditLogOptions;

/// Maximum number of entries that one request returns.
const PAGE_SIZE: usize = 1_000;

/// Runs the command `audit-log`.
pub async fn run(client: &Client, options: &AuditLogOptions, ui: &mut Ui) -> CommandResult {
    let mut entries = vec![];
    let mut cursor = None;
    loop {
        let page = client
            .get_audit_log(
                cursor.as_deref(),
                (options.limit - entries.len()).min(PAGE_SIZE),
            )
            .await?;
        entries.extend(page.entries);
        cursor = page.next;
        if cursor.is_none() || entries.len() >= options.limit {
            break;
        }
    }

    if !ui.print_json_or_yaml(&json!({ "entries": entries }))? {
        if entries.is_empty() {
            return Ok(ui.print_line("no changes")?);
        }

        let mut table = Table::new(&["TIME", "WHO", "ACTION", "SUBJECT", "DETAIL"]);
        for entry in &entries {
            let time = format_time(entry.time);
            table.row(
                [
                    &time,
                    &entry.actor,
                    &entry.action,
                    &entry.subject,
                    &entry.detail,
                ]
                .map(Into::into)
                .into(),
            );
        }
        table.print(ui)?;
    }

    if cursor.is_some() {
        report!("there are older changes; show all with --limit 0");
    }
    Ok(())
}
