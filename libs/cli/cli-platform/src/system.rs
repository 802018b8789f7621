//! `system`: prints the figures and findings of the page `/system`, once or continuously.

mod tables;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::{Failure, describe_error},
    options::OutputFormat,
    report,
    table::Table,
    ui::{ScreenSize, Tone, Ui, escape_controls},
};
use client::{Client, Error};
use system_report::{api::Flow, wording::describe_problem};

use crate::{options::SystemOptions, time_limit::limit_time};

/// Pause between two requests of `--watch`. `marea up` measures every second, and a cluster every 5 seconds.
const WATCH_PAUSE: Duration = Duration::from_secs(2);
/// Width at which sentences are wrapped if the output is not a terminal.
const DEFAULT_COLUMNS: usize = 80;

/// Runs the command `system`.
pub async fn run(client: &Client, options: &SystemOptions, ui: &mut Ui) -> CommandResult {
    ui.columns.get_or_insert(DEFAULT_COLUMNS);
    if options.watch {
        return watch_flow(client, ui).await;
    }

    let flow = limit_time(client, client.get_flow(false))
        .await
        .map_err(explain_error)?;
    let is_printed = ui.print_json_or_yaml(&flow)?;
    if let Some(problem) = &flow.problem {
        let hint = "the figures come from Prometheus; see docs/scaling/system-page.md";
        return Err(Failure::failed(escape_controls(problem)).hint(hint));
    }

    if is_printed {
        Ok(())
    } else {
        print_flow(&flow, None, ui)
    }
}

/// Prints the figures until the user interrupts. Once the server has answered, waits for the end of every outage.
async fn watch_flow(client: &Client, ui: &mut Ui) -> CommandResult {
    let start = Instant::now();
    let mut has_answered = false;

    loop {
        match limit_time(client, client.get_flow(false)).await {
            Ok(flow) => {
                has_answered = true;
                print_update(&flow, ui)?;
            }
            Err(error)
                if error.is_temporary() && (has_answered || start.elapsed() < RETRY_TIME) =>
            {
                print_outage(&error, ui)?;
            }
            Err(error) => return Err(explain_error(error)),
        }
        tokio::time::sleep(WATCH_PAUSE).await;
    }
}

fn print_update(flow: &Flow, ui: &mut Ui) -> CommandResult {
    if ui.print_next_value(flow)? {
        return Ok(());
    }

    let screen = ui.clear_screen()?;
    if screen.is_none() && ui.has_printed() {
        ui.print_line("")?;
    }
    print_flow(flow, screen, ui)
}

/// Reports a failed request. On a terminal, the message replaces the figures, which are outdated.
fn print_outage(error: &Error, ui: &mut Ui) -> CommandResult {
    let problem = format!("{}; trying again", describe_error(error));
    if ui.clear_screen()?.is_some() {
        tables::build_paragraph(Tone::Bad, &describe_problem(&problem)).print(ui)?;
    } else {
        report!("warning: {}", escape_controls(&problem));
    }
    Ok(())
}

fn print_flow(flow: &Flow, screen: Option<ScreenSize>, ui: &mut Ui) -> CommandResult {
    if ui.format == OutputFormat::Name {
        for service in &flow.services {
            ui.print_line(escape_controls(&service.name))?;
        }
        return Ok(());
    }

    let mut sections = tables::build_sections(flow);
    let is_complete = screen.is_none_or(|screen| fit_sections(&mut sections, screen));
    for (index, section) in sections.iter().enumerate() {
        if index > 0 {
            ui.print_line("")?;
        }
        section.print(ui)?;
    }

    if !is_complete {
        ui.print_line(ui.paint(Tone::Dim, "… a taller terminal shows more"))?;
    }
    Ok(())
}

/// Removes the last rows, so that the findings do not scroll off the screen. Returns true if everything fits.
fn fit_sections(sections: &mut Vec<Table>, screen: ScreenSize) -> bool {
    // The note about removed rows and the cursor take a line each.
    let mut room = screen.lines.saturating_sub(2);

    for (index, section) in sections.iter_mut().enumerate() {
        let lines = section.count_lines(screen.columns);
        if lines > room {
            section.shorten(room, screen.columns);
            // A single line would be a heading without rows.
            let is_kept = (2..=room).contains(&section.count_lines(screen.columns));
            sections.truncate(if is_kept { index + 1 } else { index });
            return false;
        }
        room = room.saturating_sub(lines + 1);
    }
    true
}

/// Replaces the usual hints, which are about tasks.
fn explain_error(error: Error) -> Failure {
    let hint = match (&error, error.status()) {
        (Error::Unreachable { .. }, _) => {
            "start a server with `{marea} up`, or name one with --server or MAREA_SERVER"
        }
        (_, Some(401 | 403)) => {
            "the figures cover all tenants; set MAREA_TOKEN to a token with the scope\n      \
             `admin`. After k8s/install, the Secret marea-admin has one"
        }
        (_, Some(404)) => {
            "name the gateway, which must send /system/flow to the service autoscaler"
        }
        (_, Some(502..=504)) => {
            "the service autoscaler serves the figures; check it with `{marea} doctor`"
        }
        _ => return error.into(),
    };
    Failure::from(error).hint(hint)
}
