//! `tenant delete`: deletes a tenant, lists its remaining data, and purges that on request.

use std::time::{Duration, Instant};

use cli_base::{
    CommandResult,
    failure::Failure,
    report,
    ui::{Ui, escape_controls},
};
use client::Client;
use document::amounts::format_count;
use serde_json::json;
use task_model::{
    TenantName,
    api::{LeftObject, LeftState, TenantRemains},
};

/// Time for which the command waits for a purge.
const PURGE_TIMEOUT: Duration = Duration::from_mins(15);
/// Pause between two requests meanwhile.
const PAUSE: Duration = Duration::from_secs(1);

/// What the options ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purge {
    /// Only delete the tenant.
    No,
    /// Show what a purge would remove.
    Unconfirmed,
    /// Delete and purge it.
    Confirmed,
}

pub async fn delete_tenant(
    client: &Client,
    name: &TenantName,
    purge: Purge,
    ui: &mut Ui,
) -> CommandResult {
    let list_hint = |error| Failure::with_list_hint(error, "tenant list");
    let remains = client
        .get_tenant_remains(name.as_str())
        .await
        .map_err(list_hint)?;

    if purge == Purge::Unconfirmed {
        let list = format_list(describe_remains(&remains));
        let what = if list.is_empty() {
            String::new()
        } else {
            format!(", with:{list}")
        };
        return Err(
            Failure::usage(format!("this would remove tenant {name} for good{what}"))
                .hint("confirm with --yes"),
        );
    }

    if !remains.deleted {
        client
            .delete_tenant(name.as_str())
            .await
            .map_err(list_hint)?;
    }

    let text = match purge {
        Purge::Confirmed => {
            wait_for_purge(client, name).await?;
            describe_purge(name, &remains)
        }
        Purge::No | Purge::Unconfirmed => describe_deletion(name, &remains, &ui.program),
    };
    Ok(ui.print_result(
        &json!({ "deleted": name, "purged": purge == Purge::Confirmed, "remains": remains }),
        name,
        text,
    )?)
}

async fn wait_for_purge(client: &Client, name: &TenantName) -> CommandResult {
    let deadline = Instant::now() + PURGE_TIMEOUT;
    let mut shown = None;
    loop {
        let waiting_for = match client.purge_tenant(name.as_str()).await {
            // The server has finished between two requests.
            Err(error) if error.status() == Some(404) => None,
            progress => progress?.waiting_for,
        };
        let Some(reason) = waiting_for else {
            return Ok(());
        };

        if Instant::now() > deadline {
            return Err(Failure::failed(format!(
                "the purge of {name} still waits for {}",
                escape_controls(&reason)
            ))
            .hint("the server carries on; to wait again, repeat this command"));
        }

        if shown.replace(reason.clone()).as_ref() != Some(&reason) {
            report!("waiting for {}", escape_controls(&reason));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn describe_deletion(name: &TenantName, remains: &TenantRemains, program: &str) -> String {
    let mut text = if remains.deleted {
        format!("tenant {name} was deleted already")
    } else {
        format!("deleted tenant {name}")
    };
    if remains.receivers > 0 {
        text += &format!(
            ", with its {} of events",
            format_count(remains.receivers, "receiver")
        );
    }

    let list = format_list(describe_remains(&TenantRemains {
        receivers: 0,
        ..remains.clone()
    }));
    if !list.is_empty() {
        let closed = if remains.contests.is_empty() {
            ""
        } else {
            "its contests are closed, and only administrators can read them\n"
        };
        text += &format!(
            "\nit leaves:{list}\n{closed}to remove all of it: {program} tenant delete {name} --purge --yes"
        );
    }
    text
}

fn describe_purge(name: &TenantName, remains: &TenantRemains) -> String {
    let (left, objects): (Vec<_>, Vec<_>) = remains
        .objects
        .iter()
        .cloned()
        .partition(|one| matches!(one.state, LeftState::HandedOver | LeftState::Denied));
    let removed = format_list(describe_remains(&TenantRemains {
        objects,
        ..remains.clone()
    }));
    let mut text = format!(
        "purged tenant {name}{}{removed}",
        if removed.is_empty() { "" } else { ", with:" }
    );
    if !left.is_empty() {
        let list = format_list(left.iter().map(describe_object).collect());
        text += &format!("\ndelete these yourself before another tenant gets the namespace:{list}");
    }
    text
}

fn describe_remains(remains: &TenantRemains) -> Vec<String> {
    let mut lines: Vec<String> = remains
        .contests
        .iter()
        .map(|contest| format!("the contest {contest}"))
        .collect();
    lines.extend(remains.objects.iter().map(describe_object));

    let counts = [
        (
            remains.tasks,
            format!("the records of {}", format_count(remains.tasks, "task")),
        ),
        (
            remains.usage_days,
            format!("its usage on {}", format_count(remains.usage_days, "day")),
        ),
        (
            remains.version_records,
            format!(
                "{} of its version board",
                format_count(remains.version_records, "record")
            ),
        ),
        (
            remains.receivers,
            format!("{} of events", format_count(remains.receivers, "receiver")),
        ),
    ];

    lines.extend(
        counts
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(_, line)| line),
    );
    lines
}

fn describe_object(
    LeftObject {
        object,
        target,
        state,
    }: &LeftObject,
) -> String {
    let cluster = if target.is_empty() {
        String::new()
    } else {
        format!(" of the cluster {target}")
    };

    let note = match state {
        LeftState::Kept => "",
        LeftState::HandedOver => " (left by --keep-objects, so a purge keeps it)",
        LeftState::Denied => " (if it still exists; Marea may not read it, so a purge keeps it)",
        LeftState::Unknown => " (if it still exists; the cluster does not answer)",
    };

    format!(
        "{object} in the namespace {}{cluster}{note}",
        object.namespace
    )
}

fn format_list(lines: Vec<String>) -> String {
    lines
        .into_iter()
        .flat_map(|line| ["\n  ".to_owned(), escape_controls(&line)])
        .collect()
}
