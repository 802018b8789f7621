//! `contest create`, `apply`, `copy` and `withdraw`: change contests on a server.

use std::{slice, time::Duration};

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    ui::{Ui, escape_controls, format_count},
};
use cli_platform::{check::print_verdict, sources::Sources};
use cli_runs::problems::format_problem;
use client::{Client, ContestSource, Error, PutContestOptions, StoredContest};
use contests::{
    Definition, catch_up::RankingGaps, definition::VoterProof, standings::Ranking,
    templates::Template,
};
use serde::Serialize;
use serde_json::json;
use task_model::Problem;
use tokio::time::timeout;

use super::addresses::PublicPages;
use crate::{
    options::{ApplyContestOptions, CopyOptions, CreateContestOptions},
    requests::{check_answer, contest_failure},
};

/// Time for which `apply` waits for the standings.
const STANDINGS_TIMEOUT: Duration = Duration::from_secs(3);

/// Result of storing a contest, as JSON and YAML show it.
#[derive(Serialize)]
struct StoreReport<'a> {
    #[serde(flatten)]
    stored: &'a StoredContest,
    dry_run: bool,
    #[serde(flatten)]
    pages: Option<PublicPages>,
}

pub async fn create(client: &Client, options: &CreateContestOptions, ui: &mut Ui) -> CommandResult {
    let name = options.name.as_str();
    let answers = options.to_answers();
    let definition = answers
        .to_definition(name)
        .map_err(|problems| Failure::usage(describe_problems(&problems)))?;

    let put_options = PutContestOptions {
        is_dry_run: options.dry_run,
        must_be_new: true,
    };
    let stored = match client
        .put_contest(name, ContestSource::Template(&answers), put_options)
        .await
    {
        Ok(stored) => stored,
        Err(error) if error.has_code("name-taken") => {
            return Err(Failure::from(error).hint("choose another name"));
        }
        Err(error) => return Err(contest_failure(client, name, error).await),
    };

    let prints_file =
        options.dry_run && matches!(ui.format, OutputFormat::Table | OutputFormat::Wide);
    // `print_stored` warns about a jury.
    if answers.template == Template::Judges
        && answers
            .voters
            .is_some_and(|voters| voters != VoterProof::Code)
        && (prints_file || !definition.voters.is_jury)
    {
        warn_about_spectators();
    }

    if prints_file {
        // Only the file goes to stdout, so that it can be saved, edited and applied.
        report!("would create {name} from this file:");
        return Ok(ui.print_text(&answers.to_file(name))?);
    }
    print_stored(client, &stored, &definition, options.dry_run, ui).await
}

pub async fn apply(client: &Client, options: &ApplyContestOptions, ui: &mut Ui) -> CommandResult {
    if options.file.is_dir() {
        return Err(Failure::usage(format!(
            "{} is a folder; expected one contest file",
            options.file.display()
        )));
    }

    let sources = Sources::read(slice::from_ref(&options.file), false)?;
    let Some(file) = sources.files.first() else {
        let problems = sources
            .problems
            .iter()
            .map(|problem| sources.locate(problem.clone()))
            .collect();
        return refuse_file(problems, ui);
    };

    let locate = |problems: Vec<Problem>| -> Vec<Problem> {
        problems
            .into_iter()
            .map(|problem| {
                sources.locate(Problem {
                    file: file.name.clone(),
                    ..problem
                })
            })
            .collect()
    };
    let definition = match Definition::parse(&file.content) {
        Ok(definition) => definition,
        Err(problems) => return refuse_file(locate(problems), ui),
    };

    let put_options = PutContestOptions {
        is_dry_run: options.dry_run,
        must_be_new: false,
    };
    match client
        .put_contest(
            &definition.name,
            ContestSource::File(&file.content),
            put_options,
        )
        .await
    {
        Ok(mut stored) => {
            stored.warnings = locate(stored.warnings);
            print_stored(client, &stored, &definition, options.dry_run, ui).await?;
            if !stored.created && !options.dry_run {
                report_gaps(client, &stored, ui).await;
            }
            Ok(())
        }
        Err(Error::Refused(refusal)) if refusal.body.errors.iter().any(Problem::is_error) => {
            refuse_file(locate(refusal.body.errors.clone()), ui)
        }
        Err(error) => Err(contest_failure(client, &definition.name, error).await),
    }
}

/// Reports the rankings that lack earlier ballots. Only the standings know those of all earlier revisions.
async fn report_gaps(client: &Client, stored: &StoredContest, ui: &Ui) {
    let name = &stored.contest;
    // The contest is stored, so a failure here is none of the command.
    let Ok(Ok(standings)) =
        timeout(STANDINGS_TIMEOUT, client.standings(name, &[("top", "1")])).await
    else {
        return;
    };

    for (tally, Ranking { gaps, .. }) in &standings.tallies {
        if let Some(progress) = gaps.catching_up {
            let ballots = format_count(progress.total, "earlier ballot");
            let command = format!("{} contest standings {name} --tally {tally}", ui.program);
            report!("note: `{tally}` is counting {ballots}; `{command}` shows the progress");
        }
        if stored
            .warnings
            .iter()
            .all(|warning| warning.code != "left_out")
        {
            for gap in (RankingGaps {
                catching_up: None,
                ..*gaps
            })
            .describe()
            {
                report!("warning: in `{tally}`, {gap}");
            }
        }
    }
}

/// Prints the problems of a file like `contest check` does, and fails.
fn refuse_file(problems: Vec<Problem>, ui: &mut Ui) -> CommandResult {
    if !ui.print_json_or_yaml(&json!({ "ok": false, "problems": problems }))? {
        print_verdict(&problems, "1 file", "", ui)?;
    }
    Err(Failure::reported())
}

fn warn_about_spectators() {
    report!(
        "warning: anybody who finds the address can score as a judge; give each judge a code, with --voters code or \
         `voters: code` under `audience`"
    );
}

async fn print_stored(
    client: &Client,
    stored: &StoredContest,
    definition: &Definition,
    dry_run: bool,
    ui: &mut Ui,
) -> CommandResult {
    stored
        .warnings
        .iter()
        .for_each(|warning| report!("{}", format_problem(warning, ui)));
    if definition.has_open_jury() {
        warn_about_spectators();
    }

    let name = definition.name.as_str();
    let mut lines = vec![match (dry_run, stored.created) {
        (true, true) => format!("would create {name}"),
        (true, false) => format!("would update {name}"),
        (false, true) => format!("created {name}"),
        (false, false) => format!("updated {name}"),
    }];

    let has_pages = definition.audience.is_some() && !dry_run;
    let pages = if has_pages {
        Some(PublicPages::find(client, name, ui).await)
    } else {
        None
    };
    lines.extend(pages.as_ref().map(PublicPages::describe));

    if has_pages
        && definition
            .audience
            .is_some_and(|audience| audience.voters == VoterProof::Code)
    {
        lines.push(format!(
            "voters need codes: {} contest codes {name} --count N",
            ui.program
        ));
    }

    Ok(ui.print_result(
        &StoreReport {
            stored,
            dry_run,
            pages,
        },
        name,
        lines.join("\n"),
    )?)
}

pub async fn copy(client: &Client, options: &CopyOptions, ui: &mut Ui) -> CommandResult {
    let CopyOptions {
        contest,
        name,
        title,
    } = options;
    let (_, original) =
        check_answer(client, contest, client.contest_defined(contest).await).await?;

    let copy = original.copy(name, title.as_ref().unwrap_or(&original.title));
    let copy = copy.map_err(|problems| Failure::usage(describe_problems(&problems)))?;

    let put_options = PutContestOptions {
        must_be_new: true,
        ..PutContestOptions::default()
    };
    match client
        .put_contest(
            name,
            ContestSource::File(copy.canonical_json()),
            put_options,
        )
        .await
    {
        Ok(stored) => print_stored(client, &stored, &copy, false, ui).await,
        Err(error) if error.has_code("name-taken") => {
            Err(Failure::from(error).hint("choose another name"))
        }
        Err(error) => Err(contest_failure(client, name, error).await),
    }
}

pub async fn withdraw(client: &Client, name: &str, ui: &mut Ui) -> CommandResult {
    check_answer(client, name, client.withdraw_contest(name).await).await?;
    let sentence = format!("{name} is withdrawn; its ballots and standings stay");
    Ok(ui.print_result(&json!({ "withdrawn": name }), name, sentence)?)
}

/// Returns one line per problem of a contest that has no file.
pub(super) fn describe_problems(problems: &[Problem]) -> String {
    problems
        .iter()
        .map(|problem| match problem.field.as_str() {
            "" => escape_controls(&problem.message),
            field => escape_controls(&format!("{field}: {}", problem.message)),
        })
        .collect::<Vec<_>>()
        .join("\n")
}
