//! Creates a contest from a template, or shows a preview of it.

use audience::{Answers, Notice, Sheet, Texts, has_sheet};
use axum::{
    Form,
    http::{HeaderMap, StatusCode},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, ContestSource, Error, PutContestOptions};
use contests::{
    Definition, Round,
    definition::{MAX_JUDGES, VoterProof},
    gate::{ContestState, POSTPONEMENT},
    templates::{Template, TemplateAnswers},
};
use jiff::Timestamp;
use maud::Html;
use task_model::Problem;

use super::{
    explain_failure,
    manage::change_gate,
    parse_number,
    short_name::{derive_name, list_variants},
    split_lines,
    stored::{NAME_TAKEN, find_unused},
};
use crate::{
    account::Permission,
    error::PageError,
    page::organize::{self, NewContestForm},
    session::PageReader,
};

pub async fn show_form(reader: PageReader) -> Result<Html, PageError> {
    reader.require(Permission::Contests)?;
    // Leads to the login before anything is typed.
    reader.client.contests().await?;
    let form = NewContestForm {
        opens_at_once: true,
        ..NewContestForm::default()
    };
    Ok(organize::render_new_form(&form, &[], reader.signed_in()))
}

/// Shows the form that phones will get. Stores nothing.
pub async fn show_preview(
    reader: PageReader,
    headers: HeaderMap,
    Form(form): Form<NewContestForm>,
) -> Response {
    match check_form(&form) {
        Ok((_, definition)) => {
            let definition = &definition;
            let answers = &Answers::default();
            let texts = Texts::for_request(&headers);
            let notice = Some(Notice::Preview);

            let preview = if has_sheet(definition) {
                Sheet {
                    definition,
                    round: Round::FIRST,
                    voter: "",
                    answers,
                    closes: None,
                }
                .render(texts, notice, &[])
            } else {
                audience::Form {
                    notice,
                    ..audience::Form::new(definition, answers)
                }
                .render(texts)
            };
            preview.into_response()
        }
        Err(problems) => {
            show_form_again(&form, StatusCode::UNPROCESSABLE_ENTITY, &problems, &reader)
        }
    }
}

pub async fn create_contest(reader: PageReader, Form(form): Form<NewContestForm>) -> Response {
    let (answers, definition) = match check_form(&form) {
        Ok(checked) => checked,
        Err(problems) => {
            return show_form_again(&form, StatusCode::UNPROCESSABLE_ENTITY, &problems, &reader);
        }
    };

    let names = if form.name.trim().is_empty() {
        list_variants(&definition.name)
    } else {
        vec![definition.name]
    };

    match Box::pin(store_contest(
        &reader.client,
        &answers,
        names,
        form.opens_at_once,
    ))
    .await
    {
        Ok(Some(name)) => Redirect::to(&organize::manage_path(&name)).into_response(),
        Ok(None) => {
            let problem = Problem::error(
                NAME_TAKEN,
                "another contest has this name; choose another one",
            )
            .at("name");
            show_form_again(&form, StatusCode::CONFLICT, &[problem], &reader)
        }
        Err(error) => {
            let (status, problems) = explain_failure(error);
            show_form_again(&form, status, &problems, &reader)
        }
    }
}

/// Returns the answers of a form and their contest, or all problems.
fn check_form(form: &NewContestForm) -> Result<(TemplateAnswers, Definition), Vec<Problem>> {
    let title = form.title.trim().to_owned();
    let choices = split_lines(&form.choices);
    let mut problems = Vec::new();
    if title.is_empty() {
        problems.push(Problem::error("missing", "enter a question").at("title"));
    }

    // The form hides the choices for this template.
    let is_open = form.template == Template::OpenAnswer;
    let choices = if is_open { vec![] } else { choices };
    if choices.is_empty() && !is_open {
        problems.push(Problem::error("missing", "enter the choices, one per line").at("choices"));
    }

    let mut max_choices = None;
    if matches!(form.template, Template::SeveralChoices | Template::Ranked)
        && !form.max_choices.trim().is_empty()
        && !choices.is_empty()
    {
        match parse_number(
            &form.max_choices,
            u32::try_from(choices.len()).unwrap_or(u32::MAX),
        ) {
            Ok(number) => max_choices = Some(number as usize),
            Err(message) => {
                problems.push(Problem::error("out_of_range", message).at("max_choices"))
            }
        }
    }

    let name = if form.name.trim().is_empty() {
        derive_name(&title)
    } else {
        form.name.trim().to_owned()
    };
    let NewContestForm {
        template,
        standings,
        ..
    } = *form;
    let voters = if template == Template::Judges {
        form.jury_voters
    } else {
        Some(form.voters)
    };

    let mut judges = None;
    if template == Template::Judges
        && voters != Some(VoterProof::Anyone)
        && !form.judges.trim().is_empty()
    {
        match parse_number(&form.judges, MAX_JUDGES) {
            Ok(number) => judges = Some(number),
            Err(message) => problems.push(Problem::error("out_of_range", message).at("judges")),
        }
    }

    let drop_extremes =
        form.drop_extremes && matches!(template, Template::Judges | Template::Stars);
    let answers = TemplateAnswers {
        template,
        title,
        choices,
        max_choices,
        voters,
        standings,
        judges,
        drop_extremes,
        reveal: None,
        jury: None,
        readers: vec![],
        is_first_edition: false,
    };

    match answers.to_definition(&name) {
        Ok(definition) if problems.is_empty() => Ok((answers, definition)),
        Ok(_) => Err(problems),
        Err(mut found) => {
            found.retain(|problem| problems.iter().all(|known| known.field != problem.field));
            Err([problems, found].concat())
        }
    }
}

/// Stores the contest under the first free name, and returns that name. `None` if all are taken.
async fn store_contest(
    client: &Client,
    answers: &TemplateAnswers,
    names: Vec<String>,
    opens_at_once: bool,
) -> Result<Option<String>, Error> {
    let options = PutContestOptions {
        must_be_new: true,
        ..PutContestOptions::default()
    };

    for name in names {
        match client
            .put_contest(&name, ContestSource::Template(answers), options)
            .await
        {
            Ok(_) => {}
            Err(error) if !error.has_code(NAME_TAKEN) => return Err(error),
            Err(_) => {
                if !is_repeat(client, answers, &name, opens_at_once).await {
                    continue;
                }
            }
        }

        if !opens_at_once {
            change_gate(client, &name, true, Some(Timestamp::now() + POSTPONEMENT)).await?;
        }
        return Ok(Some(name));
    }
    Ok(None)
}

/// Returns true if the caller already has this contest and nobody has voted in it, as after a double click.
async fn is_repeat(
    client: &Client,
    answers: &TemplateAnswers,
    name: &str,
    opens_at_once: bool,
) -> bool {
    let Ok(wanted) = answers.to_definition(name) else {
        return false;
    };
    let unused = find_unused(client, &wanted).await;
    unused.is_some_and(|contest| contest.state == ContestState::Open || !opens_at_once)
}

fn show_form_again(
    form: &NewContestForm,
    status: StatusCode,
    problems: &[Problem],
    reader: &PageReader,
) -> Response {
    (
        status,
        organize::render_new_form(form, problems, reader.signed_in()),
    )
        .into_response()
}
