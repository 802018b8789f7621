//! `contest accept-loss`, and what other commands say about lost ballots.

use cli_base::{CommandResult, failure::Failure, ui::Ui};
use client::Client;
use document::amounts::{format_count, format_phrase};

use super::confirmation::confirm;
use crate::{options::AcceptLossOptions, requests::check_answer};

pub async fn accept(client: &Client, options: &AcceptLossOptions, ui: &mut Ui) -> CommandResult {
    let name = options.contest.as_str();
    let mut audit =
        check_answer(client, name, client.audit_round(name, options.round).await).await?;
    if audit.lost == 0 {
        return Err(
            Failure::failed(format!("no ballot of {name} is known to be lost")).hint(format_args!(
                "see `{{marea}} contest audit {name}`; for an earlier round, name it: --round N"
            )),
        );
    }
    let loss = format!(
        "{} of the {} that {name} accepted",
        audit.lost,
        format_count(audit.accepted, "ballot")
    );
    if !audit.loss_accepted {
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
            client.accept_loss(name, options.round, audit.lost).await,
        )
        .await?;
    }
    Ok(ui.print_result(
        &audit,
        name,
        format!("gave up {loss}; its standings can become final, and name the loss"),
    )?)
}

/// Says how many ballots are lost.
pub fn describe_loss(lost: u64) -> String {
    format_phrase(lost, "accepted ballot is lost", "accepted ballots are lost")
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
        "follow docs/runbooks/ballots-lost.md; to continue without them, run `{{marea}} contest accept-loss {contest}`"
    ))
}
