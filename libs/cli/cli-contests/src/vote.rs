//! `vote` and `score`: cast one ballot.

use cli_base::{
    CommandResult, connect::RETRY_TIME, failure::Failure, options::OutputFormat, ui::Ui,
};
use client::{Client, Contest, Error, Rejected};
use contests::ContestKind;
use serde_json::{Map, Value, json};

use crate::{
    options::{BallotOptions, parse_pair},
    requests::{cast_failure, check_answer, read_contest},
};

/// Runs the command `vote`.
pub async fn run(
    client: &Client,
    kind: ContestKind,
    options: &BallotOptions,
    ui: &mut Ui,
) -> CommandResult {
    let default = default_contest(kind);
    let (contest, words) = match options.words.split_first() {
        Some((first, rest)) if !first.contains('=') => (first.as_str(), rest),
        _ => (default.as_str(), options.words.as_slice()),
    };

    let pairs: Vec<_> = words
        .iter()
        .map(|word| parse_pair(word))
        .collect::<Result<_, _>>()
        .map_err(Failure::usage)?;
    refuse_repeated_field(&pairs)?;

    let known = check_answer(client, contest, read_contest(client, contest).await).await?;
    if let Some(known) = known.as_ref().filter(|known| known.kind != kind) {
        let command = if known.kind == ContestKind::Votes {
            "vote"
        } else {
            "score"
        };
        return Err(Failure::usage(format!("`{contest}` takes {}", known.kind))
            .hint(format_args!("use `{{marea}} {command} {contest} …`")));
    }

    let mut ballot: Map<String, Value> = pairs
        .into_iter()
        .map(|(field, text)| (field, Value::from(text)))
        .collect();
    // A ballot may be sent again under its id, and counts once.
    let id = options
        .id
        .clone()
        .unwrap_or_else(|| uuid::Uuid::now_v7().to_string());
    ballot.insert("id".to_owned(), id.clone().into());
    ballot.extend(
        options
            .voter
            .iter()
            .map(|voter| ("voter".to_owned(), Value::from(voter.clone()))),
    );

    let cast = client
        .clone()
        .retry_for(RETRY_TIME)
        .cast(contest, json!(ballot).to_string().into_bytes())
        .await;
    if let Err(error) = cast {
        return Err(explain_refusal(error, contest, known.as_ref()));
    }

    if ui.format == OutputFormat::Name {
        return Ok(ui.print_line(id)?);
    }
    if !ui.print_json_or_yaml(&json!({ "contest": contest, "id": id }))? {
        let line = format!(
            "accepted {id}; see {} contest standings {contest}",
            ui.program
        );
        ui.print_line(line)?;
    }
    Ok(())
}

fn refuse_repeated_field(pairs: &[(String, String)]) -> CommandResult {
    for (index, (field, value)) in pairs.iter().enumerate() {
        if let Some((_, first)) = pairs
            .iter()
            .take(index)
            .find(|(earlier, _)| earlier == field)
        {
            return Err(Failure::usage(format!("`{field}` is given twice: {first} and {value}")).hint(format_args!(
                "if the field takes several choices, write them as one: '{field}={first};{value}'"
            )));
        }
    }
    Ok(())
}

/// Explains why a ballot was refused, and what to change in the command.
fn explain_refusal(error: Error, contest: &str, known: Option<&Contest>) -> Failure {
    let Error::Refused(refusal) = &error else {
        return cast_failure(error);
    };
    if error.has_code("contest-not-open") {
        return Failure::from(error).hint(format_args!(
            "open it with `{{marea}} contest open {contest}`"
        ));
    }
    let Some(first) = refusal.rejected.first() else {
        return cast_failure(error);
    };

    let faults: Vec<String> = refusal.rejected.iter().map(Rejected::fault).collect();
    let failure = Failure::failed(faults.join("\n"));
    let proof = known.and_then(|known| {
        known
            .more
            .get("definition")?
            .pointer("/audience/voters")?
            .as_str()
    });

    let tenant = known.and_then(Contest::owner).unwrap_or("TENANT");
    let by_token = format!(
        "or give --voter NAME, and set MAREA_TOKEN to the token from `{{marea}} token create --tenant {tenant} --scope \
         ballots --scope read`"
    );

    match (first.field.as_str(), first.code.as_str(), proof) {
        ("voter", "missing" | "unknown_voter", Some("device")) => Failure::failed(format!(
            "`{contest}` counts one vote per browser, so a command needs a token and a voter"
        ))
        .hint(format_args!("vote on the page /vote/{contest}, {by_token}")),
        ("voter", "missing", Some("code")) | (_, "unknown_voter", _) => failure.hint(format_args!(
            "give one of the contest's codes with --voter CODE, {by_token}"
        )),
        ("voter", "missing", _) => failure.hint("name the voter: --voter NAME"),
        _ => failure.hint(format_args!(
            "list its fields with `{{marea}} contest show {contest}`"
        )),
    }
}

/// Returns the contest that is used if none is named. The variables and defaults are those of ingest's settings.
fn default_contest(kind: ContestKind) -> String {
    let variable = match kind {
        ContestKind::Votes => "MAREA_VOTES_CONTEST",
        ContestKind::Scores => "MAREA_SCORES_CONTEST",
    };
    std::env::var(variable)
        .ok()
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| kind.default_contest().to_owned())
}
