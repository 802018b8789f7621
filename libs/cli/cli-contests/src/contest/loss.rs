//! `contest accept-loss`, and what other commands say about lost ballots.

use cli_base::{CommandResult, failure::Failure, ui::Ui};
use client::Client;
use contests::Audit;
use document::amounts::{format_count, format_phrase};

use super::confirmation::confirm;
use crate::{options::AcceptLossOptions, requests::check_answer};

pub async fn accept(client: &Client, options: &AcceptLossOptions, ui: &mut Ui) -> CommandResult {
    let name = options.contest.as_str();
    let mut audit =
        check_answer(client, name, client.audit_round(name, options.round).await).await?;
    let missing = audit.lost + audit.unread;
    if missing == 0 {
        return Err(
            Failure::failed(format!("no ballot of {name} is known to be lost")).hint(format_args!(
                "see `{{marea}} contest audit {name}`; for an earlier round, name it: --round N"
            )),
        );
    }
    let loss = name_loss(&audit);
    if audit.needs_decision() {
        match if options.yes {
            Some(true)
        } else {
            confirm(&format!("Give up {loss}?"))
        } {
            Some(true) => {}
            Some(false) => return Err(Failure::failed("the loss was not accepted")),
            None => {
                return Err(
                    Failure::usage(format!("this would give up {loss}")).hint("confirm with --yes")
                );
            }
        }
        audit = check_answer(
            client,
            name,
            client.accept_loss(name, options.round, missing).await,
        )
        .await?;
    }
    Ok(ui.print_result(
        &audit,
        name,
        format!("gave up {loss}; its standings can become final, and name the loss"),
    )?)
}

/// Names everything that an organizer gives up.
fn name_loss(audit: &Audit) -> String {
    let mut parts = Vec::new();
    if audit.lost > 0 {
        let accepted = format_count(audit.accepted, "ballot");
        let Audit { lost, contest, .. } = audit;
        parts.push(format!("{lost} of the {accepted} that {contest} accepted"));
    }
    if audit.unread > 0 {
        parts.push(format_count(audit.unread, "unread record") + " of Kafka");
    }
    parts.join(" and ")
}

/// Says how many records of Kafka are unread, and what the organizer can do. `round` is the option that selects the round.
pub fn describe_unread(audit: &Audit, round: &str, program: &str) -> String {
    let name = &audit.contest;
    let unread = format_phrase(audit.unread, "record of Kafka was", "records of Kafka were");
    if audit.unread_accepted {
        return format!("{unread} unread at the close; an organizer has accepted the loss");
    }
    format!(
        "{unread} unread at the close, so the standings cannot become final\n\
         to count them, open the round again (docs/contests/kafka.md); to continue without them: \
         {program} contest accept-loss {name}{round}"
    )
}

/// Says how many ballots are lost.
pub fn describe_loss(lost: u64) -> String {
    format_phrase(lost, "ballot is lost", "ballots are lost")
}

/// Says how many ballots are lost, and that an organizer has accepted it.
pub fn describe_accepted_loss(lost: u64) -> String {
    format!(
        "{}; an organizer has accepted the loss",
        describe_loss(lost)
    )
}

/// Reports a loss that no organizer has accepted.
pub fn explain_loss(contest: &str, lost: u64) -> Failure {
    Failure::failed(describe_loss(lost)).hint(format_args!(
        "`{{marea}} contest audit {contest}` shows the cause; to continue without them, run `{{marea}} contest accept-loss {contest}`"
    ))
}
