//! `contest strike`: keeps a judge or a score from counting.

use std::collections::BTreeSet;

use cli_base::{
    CommandResult,
    failure::Failure,
    ui::{Ui, escape_controls},
};
use client::Client;
use contests::{
    jury::{Jury, find_code_number},
    spelling::fold_case,
    strike::{StrikeCommand, describe_scores},
};

use super::check_answer;
use crate::options::StrikeOptions;

pub async fn run(client: &Client, options: &StrikeOptions, ui: &mut Ui) -> CommandResult {
    let contest = options.contest.as_str();
    let (state, definition) = check_answer(client, contest, client.contest_defined(contest).await).await?;
    let jury = check_answer(client, contest, client.jury(contest).await).await?;
    let (name, voter) = find_judge(&jury, options)?;
    let choices = definition.voters.per.map(|per| definition.fields[per].field_type.values()).unwrap_or_default();
    let find_choice = |typed: &String| {
        let found = definition.voters.per.and_then(|per| definition.fields[per].guess_choice(typed));
        let unknown =
            || escape_controls(&format!("{contest} has no choice `{typed}`; expected one of {}", choices.join(", ")));
        found.map(str::to_owned).ok_or_else(|| Failure::usage(unknown()))
    };
    let choice = options.choice.as_ref().map(find_choice).transpose()?;
    let scores = escape_controls(&describe_scores(choice.as_deref(), name));
    let command =
        StrikeCommand { voter: voter.to_owned(), choice, undo: options.undo, round: Some(state.gate().round) };
    if let Some(choice) = &command.choice {
        let Some(judge) = jury.judges.iter().find(|judge| judge.voter == voter) else {
            let message = escape_controls(&format!("all scores of {name} are struck"));
            return Err(Failure::failed(message).hint("take that back first, with --undo and without --choice"));
        };
        if !options.undo && !jury.reflects(&command) && judge.missing.contains(choice) {
            return Err(Failure::failed(escape_controls(&format!("{name} has not scored {choice}"))));
        }
    }
    let sentence = match (jury.reflects(&command), options.undo) {
        (true, true) => return Err(Failure::failed(format!("nobody has struck {scores}"))),
        (true, false) => format!("already struck: {scores}"),
        (false, _) if !check_answer(client, contest, client.strike(contest, &command).await).await? => {
            let message = "the entry is stored, but not counted yet";
            return Err(Failure::failed(message).hint(format_args!("watch `{{marea}} contest jury {contest}`")));
        }
        (false, true) => format!("restored {scores}"),
        (false, false) => format!("struck {scores}; --undo takes that back"),
    };
    Ok(ui.print_result(&command, voter, sentence)?)
}

/// Returns the name and the voter of the judge whom the user means.
fn find_judge<'j>(jury: &'j Jury, options: &StrikeOptions) -> Result<(&'j str, &'j str), Failure> {
    let present = jury.judges.iter().map(|judge| (judge.name.as_str(), judge.voter.as_str()));
    let all: BTreeSet<_> =
        present.chain(jury.struck.iter().map(|struck| (struck.name.as_str(), struck.voter.as_str()))).collect();
    let typed = options.judge.trim();
    // Anybody can type any name, also another judge's voter.
    if let Some(exact) = all.iter().find(|(_, voter)| *voter == typed) {
        return Ok(*exact);
    }
    let is_meant = |(name, voter): &&(&str, &str)| {
        let typed_name = name.rsplit_once(" (code ").map_or(*name, |(typed_name, _)| typed_name);
        find_code_number(voter) == Some(typed)
            || [*name, typed_name].iter().any(|name| fold_case(name) == fold_case(typed))
    };
    let contest = &options.contest;
    match all.iter().filter(is_meant).collect::<Vec<_>>()[..] {
        [only] => Ok(*only),
        [] => Err(Failure::failed(escape_controls(&format!("{contest} has no judge `{typed}`")))
            .hint(format_args!("list them with `{{marea}} contest jury {contest}`"))),
        ref several => {
            let voters: Vec<_> = several.iter().map(|(_, voter)| *voter).collect();
            Err(Failure::usage(escape_controls(&format!(
                "`{typed}` fits several judges; name one of {}",
                voters.join(", ")
            )))
            .hint(format_args!("`{{marea}} contest log {contest}` shows their scores")))
        }
    }
}
