//! `dead-letter`: commands for messages that could not be processed.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    table::Table,
    ui::{Ui, escape_controls},
};
use client::{Client, DeadLetter};
use futures::future::join_all;
use serde_json::json;

use crate::options::DeadLetterCommand;

/// Maximum number of messages that the server lists at once.
const MAX_LISTED: usize = 1_000;
/// Number of concurrent requests. The server answers requests that arrive together with a single pass over its queue.
const CONCURRENT_REQUESTS: usize = 32;

/// Runs the command `dead-letter`.
pub async fn run(client: &Client, command: DeadLetterCommand, ui: &mut Ui) -> CommandResult {
    match command {
        DeadLetterCommand::List { limit } => list_letters(client, limit, ui).await,
        DeadLetterCommand::Show { id } => show_letter(client, &id, ui).await,
        DeadLetterCommand::Requeue { ids } => {
            apply_action(client, &ids, LetterAction::Requeued, ui).await
        }
        DeadLetterCommand::Drop { ids } => {
            apply_action(client, &ids, LetterAction::Dropped, ui).await
        }
    }
}

/// Action on dead letters.
#[derive(Clone, Copy)]
enum LetterAction {
    Requeued,
    Dropped,
}

/// Requeues or drops messages in groups of [`CONCURRENT_REQUESTS`]. If one fails, the rest of its group is still
/// handled, but no further group. Reports those that succeeded.
async fn apply_action(
    client: &Client,
    ids: &[String],
    action: LetterAction,
    ui: &mut Ui,
) -> CommandResult {
    let word = match action {
        LetterAction::Requeued => "requeued",
        LetterAction::Dropped => "dropped",
    };

    let mut done = vec![];
    let mut failed = Ok(());
    for ids in ids.chunks(CONCURRENT_REQUESTS) {
        let answers = join_all(ids.iter().map(|id| async move {
            match action {
                LetterAction::Requeued => client.requeue_dead_letter(id).await,
                LetterAction::Dropped => client.drop_dead_letter(id).await,
            }
        }));

        for (id, answer) in ids.iter().zip(answers.await) {
            if let Err(error) = answer {
                failed = failed.and(Err(letter_failure(error)));
                continue;
            }

            done.push(id);
            match ui.format {
                OutputFormat::Table | OutputFormat::Wide => {
                    ui.print_line(format_args!("{word} {id}"))?
                }
                OutputFormat::Name => ui.print_line(id)?,
                OutputFormat::Json | OutputFormat::Yaml => {}
            }
        }

        if failed.is_err() {
            break;
        }
    }

    ui.print_json_or_yaml(&json!({ word: done }))?;
    failed
}

/// Converts a failed request about a message, which may have been requeued already.
fn letter_failure(error: client::Error) -> Failure {
    Failure::with_list_hint(error, "dead-letter list")
}

/// Lists messages. Prints a note if more were requested than the server returns at once, and there may be more.
async fn list_letters(client: &Client, limit: usize, ui: &mut Ui) -> CommandResult {
    let letters = client.dead_letters(limit.min(MAX_LISTED)).await?;
    print_letters(&letters, ui)?;
    if limit > MAX_LISTED && letters.len() >= MAX_LISTED {
        report!("note: only the oldest {MAX_LISTED} messages are listed; there may be more");
    }
    Ok(())
}

fn print_letters(letters: &[DeadLetter], ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(&json!({ "dead_letters": letters }))? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(letters
            .iter()
            .try_for_each(|letter| ui.print_line(&letter.id))?);
    }
    if letters.is_empty() {
        return Ok(ui.print_line("no dead letters")?);
    }

    let mut table = Table::new(&["ID", "QUEUE", "TYPE", "TIME", "REASON"]);
    for letter in letters {
        let DeadLetter {
            id,
            kind,
            queue,
            reason,
            time,
            ..
        } = letter;
        table.row(
            [id, queue, kind, &time.to_string(), reason]
                .map(Into::into)
                .into(),
        );
    }
    Ok(table.print(ui)?)
}

async fn show_letter(client: &Client, id: &str, ui: &mut Ui) -> CommandResult {
    let letters = client.dead_letters(MAX_LISTED).await?;
    let letter = letters.iter().find(|letter| letter.id == id);
    let letter = letter.ok_or_else(|| {
        Failure::failed(format!("there is no dead letter `{id}`"))
            .hint("list dead letters with `{marea} dead-letter list`")
    })?;

    if ui.print_json_or_yaml(letter)? {
        return Ok(());
    }

    for (what, value) in [
        ("id", &letter.id),
        ("queue", &letter.queue),
        ("type", &letter.kind),
        ("time", &letter.time.to_string()),
        ("reason", &letter.reason),
    ] {
        ui.print_line(format_args!("{what:<7} {}", escape_controls(value)))?;
    }
    Ok(ui.print_line(format_args!("\n{}", escape_controls(&letter.body)))?)
}
