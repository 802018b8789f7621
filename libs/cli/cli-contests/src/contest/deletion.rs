//! `contest delete` and `forget`.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use cli_base::{
    CommandResult,
    failure::Failure,
    report,
    ui::{Ui, escape_controls},
};
use client::Client;
use contests::{
    Round, api::ForgottenVoter, definition::JUDGE_FIELD, jury::find_code_number,
    spelling::fold_case,
};
use document::amounts::{format_count, format_phrase};
use serde_json::{Value, json};

use super::{log::pages::Pages, strike::find_judge};
use crate::requests::check_answer;

/// Time for which `delete` waits until all stores have erased the contest.
const ERASURE_TIMEOUT: Duration = Duration::from_mins(15);
/// Time for which `forget` waits until the standings are final. After a changed file, that takes two minutes.
const FINAL_TIMEOUT: Duration = Duration::from_secs(150);
/// Pause between two requests meanwhile.
const PAUSE: Duration = Duration::from_secs(1);

pub async fn delete(client: &Client, name: &str, is_confirmed: bool, ui: &mut Ui) -> CommandResult {
    let plan = ask_about_ended(client, name, client.plan_contest_deletion(name).await).await?;
    let rounds = plan.rounds.list_up_to().count();
    let logged = format_phrase(plan.logged, "logged ballot", "logged ballots");
    let content = format!(
        "{logged} in {}, its definition, ledger, voters and standings",
        format_count(rounds, "round")
    );

    if !is_confirmed {
        return Err(Failure::usage(format!("this would delete {name} for good: {content}")).hint(format_args!(
            "confirm with --yes. To keep the ballots, first run `{{marea}} contest export {name} > {name}.ndjson`, with \
             --with-hidden for hidden fields"
        )));
    }

    report!("deleting {name}: {content}");
    let deadline = Instant::now() + ERASURE_TIMEOUT;
    while !check_answer(client, name, client.delete_contest(name, &plan).await)
        .await?
        .erased
    {
        if Instant::now() > deadline {
            return Err(Failure::failed(format!(
                "{name} is deleted, but a store still has its data"
            ))
            .hint("the server keeps trying, and the log of tally names the store"));
        }
        report!("waiting until all stores have erased {name}");
        tokio::time::sleep(PAUSE).await;
    }

    let result = json!({ "deleted": name, "rounds": rounds, "logged": plan.logged });
    Ok(ui.print_result(&result, name, format_args!("deleted {name}"))?)
}

pub async fn forget(client: &Client, name: &str, typed: &str, ui: &mut Ui) -> CommandResult {
    let (contest, definition) =
        check_answer(client, name, client.contest_defined(name).await).await?;
    let mut voter = typed.trim().to_owned();
    if definition.voters.is_jury {
        let jury = check_answer(client, name, client.jury(name).await).await?;
        voter = match find_judge(&jury, name, &voter)? {
            Some((_, judge)) => judge.to_owned(),
            None => search_judge(client, name, contest.gate().round, &voter)
                .await?
                .unwrap_or(voter),
        };
    }
    let deadline = Instant::now() + FINAL_TIMEOUT;
    let mut has_waited = false;
    let forgotten = loop {
        match client.forget_voter(name, &voter).await {
            Err(error) if error.has_code("not-final") && Instant::now() < deadline => {
                if !std::mem::replace(&mut has_waited, true) {
                    report!("waiting until the standings of {name} are final");
                }
                tokio::time::sleep(PAUSE).await;
            }
            answer => break ask_about_ended(client, name, answer).await?,
        }
    };
    let Some(forgotten) = forgotten else {
        return Err(Failure::failed(format!(
            "{name} has not forgotten the voter yet, and the server carries on"
        ))
        .hint("`{marea} audit-log` shows `contest.voter_forgotten` when it has finished"));
    };
    if forgotten.logged + forgotten.dead == 0 {
        let hint = if definition.voters.is_jury {
            format!("`{{marea}} contest jury {name}` lists the judges")
        } else if definition.is_secret() {
            "a secret vote stores no names, and devices and codes only as digests; to remove those, delete the contest"
                .to_owned()
        } else {
            "check the spelling of the voter, or of the text in a hidden field. If `retention` has deleted the ballots, the \
             name is gone now".to_owned()
        };
        return Err(Failure::failed(escape_controls(&format!(
            "the log of {name} has no ballot of `{typed}`"
        )))
        .hint(hint));
    }
    ui.print_result(&forgotten, name, describe_forgotten(name, &forgotten))?;

    if forgotten.by_hidden_text > 0
        && forgotten.logged == forgotten.by_hidden_text
        && forgotten.erased_fields.is_empty()
    {
        return Err(
            Failure::failed("nothing was erased, because a tally uses each hidden field").hint(
                format_args!(
                    "to remove the text, delete the contest: `{{marea}} contest delete {name}`"
                ),
            ),
        );
    }
    Ok(())
}

/// Returns the voter in the logs of all rounds who has ever used this name, or has the code with this number.
async fn search_judge(
    client: &Client,
    contest: &str,
    last: Round,
    typed: &str,
) -> Result<Option<String>, Failure> {
    let mut voters = BTreeSet::new();
    for round in last.list_up_to().map(|round| round.to_string()) {
        let mut pages = Pages::new(
            client,
            contest,
            vec![("round".to_owned(), round)],
            usize::MAX,
        );

        while let Some(rows) = pages.read_next().await? {
            for row in &rows {
                let Some(voter) = row.get("voter").and_then(Value::as_str) else {
                    continue;
                };
                let name = row
                    .get("fields")
                    .and_then(|fields| fields[JUDGE_FIELD].as_str());
                if find_code_number(voter) == Some(typed)
                    || name.map(fold_case) == Some(fold_case(typed))
                {
                    voters.insert(voter.to_owned());
                }
            }
        }
    }

    if voters.len() > 1 && !voters.contains(typed) {
        let list = Vec::from_iter(voters).join(", ");
        return Err(Failure::usage(escape_controls(&format!(
            "`{typed}` fits several judges; name one of {list}"
        ))));
    }
    if voters.len() == 1 {
        Ok(voters.pop_first())
    } else {
        Ok(None)
    }
}

fn describe_forgotten(
    contest: &str,
    ForgottenVoter {
        logged,
        by_hidden_text,
        dead,
        erased_fields,
        counted_fields,
    }: &ForgottenVoter,
) -> String {
    let mut lines = Vec::new();
    if logged > by_hidden_text {
        let entries = format_phrase(logged - by_hidden_text, "entry", "entries");
        lines.push(format!(
            "replaced the name by a random one in {entries} of the log of {contest}"
        ));
    }

    if *by_hidden_text > 0 {
        let ballots = format_phrase(*by_hidden_text, "ballot", "ballots");
        lines.push(format!(
            "found the text in a hidden field of {ballots} of {contest}"
        ));
    }
    if *dead > 0 {
        let ballots = format_count(*dead, "ballot");
        lines.push(format!(
            "found the person in {ballots} among the dead letters"
        ));
    }

    if !erased_fields.is_empty() {
        lines.push(format!(
            "erased the hidden fields: {}",
            erased_fields.join(", ")
        ));
    }
    if !counted_fields.is_empty() {
        lines.push(format!(
            "kept the hidden fields that the standings count: {}",
            counted_fields.join(", ")
        ));
    }
    lines.join("\n")
}

/// Like [`check_answer`], with hints for a contest that has not ended.
async fn ask_about_ended<T>(
    client: &Client,
    name: &str,
    answer: Result<T, client::Error>,
) -> Result<T, Failure> {
    match answer {
        Err(error) if error.has_code("contest-not-closed") => {
            Err(Failure::from(error).hint(format_args!("`{{marea}} contest close {name}` closes it")))
        }
        Err(error) if error.has_code("contest-has-file") => Err(Failure::from(error).hint(format_args!(
            "remove {name}.yaml from the folder of `--contests`. The samples go when `{{marea}} up` has such a folder"
        ))),
        answer => check_answer(client, name, answer).await,
    }
}
