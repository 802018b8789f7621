//! `contest strike`: keeps the ballots of a voter, or one ballot, from counting.

use std::collections::BTreeSet;

use cli_base::{
    CommandResult,
    failure::Failure,
    ui::{Ui, escape_controls, format_count},
};
use client::Client;
use contests::{
    Definition,
    jury::{Jury, find_code_number},
    spelling::fold_case,
    strike::{MAX_STRUCK_BALLOTS, StrikeCommand, describe_scores, has_shown_result},
};

use super::confirmation::confirm;
use crate::{options::StrikeOptions, requests::check_answer};

pub async fn run(client: &Client, options: &StrikeOptions, ui: &mut Ui) -> CommandResult {
    let name = options.contest.as_str();
    let (contest, definition) =
        check_answer(client, name, client.contest_defined(name).await).await?;
    let gate = contest.gate();

    let command = StrikeCommand {
        voter: options.voter.clone(),
        ballot: options.ballot.clone(),
        choice: options.choice.clone(),
        undo: options.undo,
        round: Some(gate.round),
    };

    let must_ask = !options.yes && has_shown_result(&definition, &gate, contest.state);
    let strike = Strike {
        client,
        definition: &definition,
        is_confirmed: options.yes,
        must_ask,
    };

    if command.concerns_judge(&definition) {
        strike.apply_to_judge(command, ui).await
    } else {
        strike.apply_to_ballots(&command, ui).await
    }
}

/// A strike in one contest.
struct Strike<'a> {
    client: &'a Client,
    definition: &'a Definition,
    /// True with `--yes`.
    is_confirmed: bool,
    /// True if people may have seen the result.
    must_ask: bool,
}

impl Strike<'_> {
    /// Asks in a terminal. Scripts are not asked.
    fn confirm_change(&self, command: &StrikeCommand, subject: &str) -> CommandResult {
        let action = if command.undo { "Restore" } else { "Strike" };
        let question =
            format!("People have seen the result, and this may change it. {action} {subject}?");
        if self.must_ask && confirm(&question) == Some(false) {
            return Err(Failure::failed("nothing was changed"));
        }
        Ok(())
    }

    async fn apply_to_ballots(&self, command: &StrikeCommand, ui: &mut Ui) -> CommandResult {
        let Self {
            client, definition, ..
        } = *self;
        let contest = definition.name.as_str();

        if let Err(fault) = command.to_entry(definition) {
            let failure = Failure::usage(format!("{}: {}", fault.field, fault.message));
            return Err(if fault.field == "voter" {
                failure.hint("strike one ballot with --ballot ID")
            } else {
                failure
            });
        }

        let before = check_answer(
            client,
            contest,
            client.find_strike_state(contest, command).await,
        )
        .await?;
        if let Some(refusal) = before.find_refusal(command, definition) {
            let failure = Failure::failed(escape_controls(&refusal));
            return Err(match &command.voter {
                Some(_) if !command.undo => {
                    failure.hint("if that is the id of a ballot, put --ballot before it")
                }
                _ => failure,
            });
        }

        let subject = escape_controls(&command.describe_subject(definition));
        let name = command
            .ballot
            .as_deref()
            .or(command.voter.as_deref())
            .unwrap_or_default();
        let wanted = before.count_changes(command);
        if wanted == 0 {
            return Ok(ui.print_result(
                command,
                name,
                format_args!("already struck: {subject}"),
            )?);
        }

        if command.ballot.is_some() && wanted > 1 && !command.undo && !self.is_confirmed {
            let message = format!("{wanted} ballots of different senders have this id");
            if confirm(&format!("{message}. Strike all of them?")) != Some(true) {
                return Err(Failure::failed(message).hint("strike all of them with --yes"));
            }
        }
        self.confirm_change(command, &subject)?;

        let after = check_answer(
            client,
            contest,
            client.strike_ballots(contest, command, before).await,
        )
        .await?;

        let done = after.struck.abs_diff(before.struck);
        let left = after.count_changes(command);
        let verb = if command.undo { "restored" } else { "struck" };
        if left > 0 {
            return Err(Failure::failed(format!(
                "{verb} {} so far; {left} are left",
                format_count(done, "ballot")
            ))
            .hint(format_args!(
                "run this again in a moment; a round can have {MAX_STRUCK_BALLOTS} struck ballots"
            )));
        }

        let what = match &command.voter {
            Some(voter) => format!(
                "{} of {}",
                format_count(done, "ballot"),
                escape_controls(voter)
            ),
            None => subject,
        };
        let advice = match command.voter {
            _ if command.undo => "",
            Some(_) if !definition.voters.corrections => {
                "; later ones count, and --undo takes this back"
            }
            _ => "; --undo takes that back",
        };
        Ok(ui.print_result(command, name, format_args!("{verb} {what}{advice}"))?)
    }

    async fn apply_to_judge(&self, typed: StrikeCommand, ui: &mut Ui) -> CommandResult {
        let Self {
            client, definition, ..
        } = *self;
        let contest = definition.name.as_str();
        let jury = check_answer(client, contest, client.jury(contest).await).await?;

        let judge = typed.voter.as_deref().unwrap_or_default().trim();
        let (name, voter) = find_judge(&jury, contest, judge)?.ok_or_else(|| {
            Failure::failed(escape_controls(&format!(
                "{contest} has no judge `{judge}`"
            )))
            .hint(format_args!(
                "list them with `{{marea}} contest jury {contest}`"
            ))
        })?;

        let choice = typed
            .choice
            .as_deref()
            .map(|typed| find_scored_choice(definition, typed))
            .transpose()?;
        let scores = escape_controls(&describe_scores(choice.as_deref(), name));
        let command = StrikeCommand {
            voter: Some(voter.to_owned()),
            choice,
            ..typed
        };

        if let Some(choice) = &command.choice {
            let Some(judge) = jury.judges.iter().find(|judge| judge.voter == voter) else {
                let message = escape_controls(&format!("all scores of {name} are struck"));
                return Err(Failure::failed(message)
                    .hint("take that back first, with --undo and without --choice"));
            };
            if !command.undo && !jury.reflects(&command) && judge.missing.contains(choice) {
                return Err(Failure::failed(escape_controls(&format!(
                    "{name} has not scored {choice}"
                ))));
            }
        }

        if !jury.reflects(&command) {
            self.confirm_change(&command, &scores)?;
        }

        let sentence = match (jury.reflects(&command), command.undo) {
            (true, true) => return Err(Failure::failed(format!("nobody has struck {scores}"))),
            (true, false) => format!("already struck: {scores}"),
            (false, _)
                if !check_answer(
                    client,
                    contest,
                    client.strike_judge(contest, &command).await,
                )
                .await? =>
            {
                let message = "the entry is stored, but not counted yet";
                return Err(Failure::failed(message)
                    .hint(format_args!("watch `{{marea}} contest jury {contest}`")));
            }
            (false, true) => format!("restored {scores}"),
            (false, false) => format!("struck {scores}; --undo takes that back"),
        };
        Ok(ui.print_result(&command, voter, sentence)?)
    }
}

/// Returns the choice that `typed` means, among those that the judges score.
fn find_scored_choice(definition: &Definition, typed: &str) -> Result<String, Failure> {
    let field = definition.voters.per.map(|per| &definition.fields[per]);
    if let Some(choice) = field.and_then(|field| field.guess_choice(typed)) {
        return Ok(choice.to_owned());
    }

    let choices = field
        .map(|field| field.field_type.values())
        .unwrap_or_default();
    Err(Failure::usage(escape_controls(&format!(
        "{} has no choice `{typed}`; expected one of {}",
        definition.name,
        choices.join(", ")
    ))))
}

/// Returns the name and the voter of the judge whom the user means.
pub(super) fn find_judge<'j>(
    jury: &'j Jury,
    contest: &str,
    typed: &str,
) -> Result<Option<(&'j str, &'j str)>, Failure> {
    let present = jury
        .judges
        .iter()
        .map(|judge| (judge.name.as_str(), judge.voter.as_str()));
    let all: BTreeSet<_> = present
        .chain(
            jury.struck
                .iter()
                .map(|struck| (struck.name.as_str(), struck.voter.as_str())),
        )
        .collect();

    // Anybody can type any name, also another judge's voter.
    if let Some(exact) = all.iter().find(|(_, voter)| *voter == typed) {
        return Ok(Some(*exact));
    }

    let meant = all.iter().filter(|(name, voter)| {
        let typed_name = name
            .rsplit_once(" (code ")
            .map_or(*name, |(typed_name, _)| typed_name);
        find_code_number(voter) == Some(typed)
            || [*name, typed_name]
                .iter()
                .any(|name| fold_case(name) == fold_case(typed))
    });

    match meant.collect::<Vec<_>>()[..] {
        [only] => Ok(Some(*only)),
        [] => Ok(None),
        ref several => {
            let voters: Vec<_> = several.iter().map(|(_, voter)| *voter).collect();
            Err(Failure::usage(escape_controls(&format!(
                "`{typed}` fits several judges; name one of {}",
                voters.join(", ")
            )))
            .hint(format_args!(
                "`{{marea}} contest log {contest}` shows their scores"
            )))
        }
    }
}
