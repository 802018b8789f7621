//! `contest accept-loss`, and what other commands say about lost ballots.

use cli_base::{CommandResult, failure::Failure, report, ui::Ui};
use client::Client;
use contests::{Audit, Round, Standings, api::LossCommand};
use document::amounts::{format_count, format_phrase};

use super::confirmation::confirm;
use crate::{options::AcceptLossOptions, requests::check_answer};

pub async fn accept(client: &Client, options: &AcceptLossOptions, ui: &mut Ui) -> CommandResult {
    let name = options.contest.as_str();
    let audit = check_answer(client, name, client.audit_round(name, options.round).await).await?;
    let standings = read_first_rows(client, name, options.round).await;
    let standings = check_answer(client, name, standings).await?;

    let command = LossCommand {
        lost: audit.lost + audit.unread,
        cut: standings.cut,
    };
    if command.lost == 0 && command.cut.is_empty() {
        if standings.tallies.values().any(|one| one.others.is_some()) {
            let result = format!("the rows beyond the limit in {name} are given up already");
            return Ok(ui.print_result(&audit, name, result)?);
        }
        return Err(
            Failure::failed(format!("no ballot of {name} is known to be lost")).hint(format_args!(
                "see `{{marea}} contest audit {name}`; for an earlier round, name it: --round N"
            )),
        );
    }
    let loss = name_loss(&audit, &command.cut);
    if !command.cut.is_empty() {
        report!(
            "warning: the ballots without a row may change the winner, or belong to a shown row under another spelling; raise `max_keys` to count them"
        );
    }
    if audit.needs_decision() || !command.cut.is_empty() {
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
    }

    // Also if the loss is accepted already, because the server may have further ids to free.
    let accepted = client.accept_loss(name, options.round, &command).await;
    let audit = check_answer(client, name, accepted).await?;

    // The server may have found some of the ballots in the log.
    let result = match &*name_loss(&audit, &command.cut) {
        "" => format!("the missing ballots of {name} were found, and count"),
        loss => format!("gave up {loss}; its standings can become final, and name the loss"),
    };
    Ok(ui.print_result(&audit, name, result)?)
}

/// Reads the standings with one row per tally, which is enough to see a cut.
pub async fn read_first_rows(
    client: &Client,
    contest: &str,
    round: Option<Round>,
) -> Result<Standings, client::Error> {
    let round = round.map(|round| round.to_string());
    let mut query = vec![("top", "1")];
    query.extend(round.as_deref().map(|round| ("round", round)));
    client.standings(contest, &query).await
}

/// Names everything that an organizer gives up.
fn name_loss(audit: &Audit, cut: &[String]) -> String {
    let mut parts = Vec::new();
    if audit.lost > 0 {
        let accepted = format_count(audit.accepted, "ballot");
        let Audit { lost, contest, .. } = audit;
        parts.push(format!("{lost} of the {accepted} that {contest} accepted"));
    }
    if audit.unread > 0 {
        parts.push(format_count(audit.unread, "unread record") + " of Kafka");
    }
    if !cut.is_empty() {
        parts.push(format!("the rows beyond the limit in {}", cut.join(", ")));
    }
    parts.join(" and ")
}

/// Returns true if a ranking is cut, and no recount is under way that may bring its rows.
pub fn has_open_cut(standings: &Standings) -> bool {
    let mut rankings = standings.tallies.values();
    !standings.cut.is_empty() && rankings.all(|ranking| ranking.gaps.catching_up.is_none())
}

/// Says which tallies lack rows, and what the organizer can do.
pub fn describe_cut(standings: &Standings) -> String {
    format!(
        "rows are missing in `{}`, so the standings cannot become final\n\
         to count them, raise `max_keys` in the contest file, and apply it again (if the ranking has fewer rows than that, \
         first delete other contests, or have `tenant_row_megabytes` raised)\n\
         to continue without them: marea contest accept-loss {}",
        standings.cut.join("`, `"),
        standings.contest
    )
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
