//! `notify`: commands for the receivers of events.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    table::{Table, cell},
    time::format_age,
    ui::{Tone, Ui, escape_controls},
};
use client::Client;
use jiff::Timestamp;
use serde_json::json;
use task_model::api::{CreatedReceiver, EventFormat, Receiver, ReceiverRequest};

use crate::options::{NotifyCommand, ReceiverOptions};

/// Runs the command `notify`.
pub async fn run(client: &Client, command: NotifyCommand, ui: &mut Ui) -> CommandResult {
    let add_list_hint = |error| Failure::with_list_hint(error, "notify list");
    match command {
        NotifyCommand::Add(options) => add_receiver(client, options, ui).await,
        NotifyCommand::List => print_receivers(&client.list_receivers().await?, ui),
        NotifyCommand::Test { id } => {
            let id = match id {
                Some(id) => id,
                None => find_only_receiver(client).await?,
            };
            let attempt = client.test_receiver(&id).await.map_err(add_list_hint)?;

            match &attempt.problem {
                Some(problem) => Err(Failure::failed(format!(
                    "receiver {id} has not accepted the event: {}",
                    escape_controls(problem)
                ))),
                None => Ok(ui.print_result(
                    &attempt,
                    &id,
                    format_args!("receiver {id} has accepted a test event"),
                )?),
            }
        }
        NotifyCommand::Remove { id } => {
            client.remove_receiver(&id).await.map_err(add_list_hint)?;
            Ok(ui.print_result(
                &json!({ "removed": id }),
                &id,
                format_args!("removed receiver {id}"),
            )?)
        }
    }
}

async fn add_receiver(client: &Client, options: ReceiverOptions, ui: &mut Ui) -> CommandResult {
    let ReceiverOptions {
        mut url,
        format,
        events,
        note,
        page_url,
    } = options;

    if url == "-" {
        let line = std::io::stdin().lines().next().and_then(Result::ok);
        url = line
            .ok_or_else(|| Failure::usage("expected the address on stdin"))?
            .trim()
            .to_owned();
    }

    let page_url = Some(page_url.unwrap_or_else(|| client.server()));
    let created = client
        .add_receiver(&ReceiverRequest {
            url,
            format: format.into(),
            events,
            note,
            page_url,
        })
        .await?;

    let CreatedReceiver {
        receiver: Receiver {
            id, origin, format, ..
        },
        key,
    } = &created;
    let mut sentence = format!(
        "added receiver {id} at {origin}; try it: {} notify test {id}",
        ui.program
    );
    // A chat checks no signatures.
    if *format == EventFormat::CloudEvents {
        sentence.push_str(&format!("\nkey of its signatures, shown only once: {key}"));
    }
    Ok(ui.print_result(&created, id, sentence)?)
}

async fn find_only_receiver(client: &Client) -> Result<String, Failure> {
    match client.list_receivers().await?.as_slice() {
        [only] => Ok(only.id.clone()),
        [] => Err(Failure::failed("the tenant has no receiver")
            .hint("add one with `{marea} notify add URL`")),
        _ => Err(Failure::usage("the tenant has several receivers; name one")
            .hint("list them with `{marea} notify list`")),
    }
}

fn print_receivers(receivers: &[Receiver], ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(&json!({ "receivers": receivers }))? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(receivers
            .iter()
            .try_for_each(|receiver| ui.print_line(&receiver.id))?);
    }
    if receivers.is_empty() {
        report!("no receivers; add one with `{} notify add URL`", ui.program);
        return Ok(());
    }

    let mut table = Table::new(&["ID", "HOST", "NOTE", "FORMAT", "EVENTS", "LAST DELIVERY"]);
    for receiver in receivers {
        let last = receiver.last_attempt.as_ref().map_or_else(
            || cell(Tone::Dim, "-"),
            |attempt| {
                let age = format_age(attempt.time, Timestamp::now());
                match &attempt.problem {
                    Some(problem) => cell(Tone::Bad, format!("failed {age} ago: {problem}")),
                    None => cell(Tone::Good, format!("{age} ago")),
                }
            },
        );

        let events = if receiver.events.is_empty() {
            "all".to_owned()
        } else {
            receiver.events.join(", ")
        };

        let texts = [
            receiver.id.as_str(),
            &receiver.origin,
            &receiver.note,
            receiver.format.as_str(),
            &events,
        ];
        table.row(texts.map(Into::into).into_iter().chain([last]).collect());
    }
    Ok(table.print(ui)?)
}
