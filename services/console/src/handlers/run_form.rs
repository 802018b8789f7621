//! The form that runs a computation, or runs one again.

pub mod command;
mod last_run;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::{Debug, Display},
};

use axum::{
    extract::{Multipart, Query, State, multipart::MultipartError},
    http::StatusCode,
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Accepted, Client, Error, RevisionOptions};
use computation::{
    Computation, DEFAULT_RETRIES, InputFile, MAX_INPUT_BYTES, Part, PartContainer, Workers,
    split_arguments, write_manifests,
};
use document::amounts::format_bytes;
use serde::Deserialize;
use task_model::{Problem, TaskId, TaskName, TaskServer};
use uuid::Uuid;

use self::last_run::{fill_form, keep_inputs, list_computations, read_last_run};
use super::{
    forms::{explain_failure, find_newer_revision, prepare_new_task, prepare_revision},
    upload::last_revision::repeat_options,
};
use crate::{
    ConsoleService,
    account::Permission,
    error::PageError,
    page::{self, RunForm},
    session::PageReader,
};

/// Query of the form.
#[derive(Debug, Deserialize)]
pub struct FormQuery {
    /// Id or name of the task that runs again; `None` for a new computation.
    task: Option<String>,
}

/// Shows an empty form, or the last run of a computation.
pub async fn show_form(
    State(ConsoleService { is_simulated, .. }): State<ConsoleService>,
    reader: PageReader,
    Query(query): Query<FormQuery>,
) -> Result<Response, PageError> {
    reader.require(Permission::Tasks)?;

    let render = |form: RunForm| {
        page::render_run_form(
            &RunForm {
                is_simulated,
                ..form
            },
            reader.signed_in(),
        )
        .into_response()
    };
    let Some(task) = query.task else {
        let computations = list_computations(&reader.client).await;
        let texts = [("key".to_owned(), Uuid::now_v7().to_string())].into();
        return Ok(render(RunForm {
            texts,
            computations,
            ..RunForm::default()
        }));
    };
    let status = reader.client.get_status(&task).await?;
    match read_last_run(&reader.client, &task, Some(status.desired_revision))
        .await?
        .and_then(fill_form)
    {
        Some(mut form) => {
            form.texts
                .insert("key".to_owned(), Uuid::now_v7().to_string());
            form.texts
                .insert("revision".to_owned(), status.desired_revision.to_string());
            Ok(render(form))
        }
        // The form cannot show all of this task, but its manifests can.
        None => Ok(Redirect::to(&format!("/tasks/{}/replace", status.id)).into_response()),
    }
}

/// Runs the computation and leads to its task, or shows the form again with every problem.
pub async fn run_computation(
    State(ConsoleService { is_simulated, .. }): State<ConsoleService>,
    reader: PageReader,
    multipart: Multipart,
) -> Response {
    let mut form = RunForm {
        is_simulated,
        ..RunForm::default()
    };
    let files = read_parts(multipart, &mut form, MAX_INPUT_BYTES).await;
    let inputs = files.map(|files| files.into_iter().map(|(_, file)| file).collect());

    let last = match form.text("task") {
        "" => Ok(None),
        task => read_last_run(&reader.client, task, form.latest()).await,
    };
    match last {
        Ok(last) => form.last_run = last,
        Err(error) => {
            let (status, problems) = explain_failure(error);
            return show_form_again(form, problems, status, &reader);
        }
    }

    let computation =
        match inputs.and_then(|inputs| read_computation(&form, keep_inputs(&form, inputs))) {
            Ok(computation) => computation,
            Err(problems) => {
                return show_form_again(form, problems, StatusCode::UNPROCESSABLE_ENTITY, &reader);
            }
        };

    match send_computation(&reader, &form, &computation).await {
        Ok(accepted) => Redirect::to(&format!("/tasks/{}", accepted.id)).into_response(),
        Err(error) => {
            form.taken_by = find_namesake(&reader, &form, &error).await;
            let (status, problems) = explain_refusal(&reader.client, &mut form, error).await;
            show_form_again(form, problems, status, &reader)
        }
    }
}

async fn send_computation(
    reader: &PageReader,
    form: &RunForm,
    computation: &Computation,
) -> Result<Accepted, Error> {
    let client = prepare_run(&reader.client, form, computation);
    let options = keep_options(&reader.client, form).await?;

    match &form.last_run {
        Some(last) => {
            client
                .rerun_computation(&last.task.to_string(), computation, &options)
                .await
        }
        None => client.run_computation(computation, &options).await,
    }
}

/// Returns the lifetime, the deadline and the reaction to a failure of the run that a form repeats.
async fn keep_options(client: &Client, form: &RunForm) -> Result<RevisionOptions, Error> {
    let Some(latest) = form.latest() else {
        return Ok(RevisionOptions::default());
    };

    let task = form.text("task");
    let (status, (_, last)) = tokio::try_join!(
        client.get_status(task),
        client.get_sources_and_options(task, latest)
    )?;
    Ok(RevisionOptions {
        namespace: None,
        stable_for: None,
        ..repeat_options(&last, status.delete_at, jiff::Timestamp::now())
    })
}

/// Returns the client that sends the run of a form.
fn prepare_run(client: &Client, form: &RunForm, content: &impl Debug) -> Client {
    match (form.text("task"), form.latest()) {
        (task, latest @ Some(_)) => {
            prepare_revision(client, task, latest, &(form.text("key"), content))
        }
        // The form of a new run may also be sent to the task that has its name.
        (task, None) => prepare_new_task(client, form.text("key"), &(task, content)),
    }
}

/// Returns the status and the problems with which a form is shown again. If it was outdated, the next attempt replaces
/// the newer run.
async fn explain_refusal(
    client: &Client,
    form: &mut RunForm,
    error: Error,
) -> (StatusCode, Vec<Problem>) {
    let Some(newer) = find_newer_revision(client, form.text("task"), &error).await else {
        return explain_failure(error);
    };

    form.texts.insert("revision".to_owned(), newer.to_string());
    let message = format!(
        "nothing was sent, because somebody has sent revision {newer} meanwhile; if you send this form again, it \
         replaces that run"
    );
    (
        StatusCode::CONFLICT,
        vec![Problem::error("outdated", message)],
    )
}

/// Returns the existing computation if a new one has the same name. The page then offers to run the existing one again.
async fn find_namesake(reader: &PageReader, form: &RunForm, error: &Error) -> Option<TaskId> {
    let Error::Refused(refusal) = error else {
        return None;
    };
    if refusal.body.status != 409 || form.last_run.is_some() {
        return None;
    }

    let id = refusal.body.id?;
    read_last_run(&reader.client, &id.to_string(), None)
        .await
        .ok()
        .flatten()
        .map(|last| last.task)
}

fn show_form_again(
    form: RunForm,
    problems: Vec<Problem>,
    status: StatusCode,
    reader: &PageReader,
) -> Response {
    (
        status,
        page::render_run_form(&RunForm { problems, ..form }, reader.signed_in()),
    )
        .into_response()
}

/// Adds the texts and the names of the files to the form, and returns the files with the names of their fields.
async fn read_parts(
    mut multipart: Multipart,
    form: &mut RunForm,
    max_bytes: usize,
) -> Result<Vec<(String, InputFile)>, Vec<Problem>> {
    let mut inputs = Vec::new();
    while let Some(part) = multipart
        .next_field()
        .await
        .map_err(|error| vec![explain_unreadable(&error, max_bytes)])?
    {
        let name = part.name().unwrap_or_default().to_owned();
        let file_name = part.file_name().map(str::to_owned);
        // A browser sends an empty part if no file was selected.
        form.input_names
            .extend(file_name.clone().filter(|file_name| !file_name.is_empty()));

        let content = part
            .bytes()
            .await
            .map_err(|error| vec![explain_unreadable(&error, max_bytes)])?;

        match file_name {
            Some(name) if name.is_empty() => {}
            Some(file_name) => inputs.push((
                name,
                InputFile {
                    name: file_name,
                    content: content.into(),
                },
            )),
            None => {
                form.texts
                    .insert(name, String::from_utf8_lossy(&content).into_owned());
            }
        }
    }
    Ok(inputs)
}

/// Returns the problem of a form that could not be read. Only files can make it too large.
fn explain_unreadable(error: &MultipartError, max_bytes: usize) -> Problem {
    let limit = format_bytes(max_bytes);
    let reason = error.body_text();
    let message = format!(
        "the form could not be read; expected files of at most {limit} in total ({reason})"
    );
    Problem::error("unreadable", message).at("inputs")
}

/// Returns the computation, or the problems of all fields.
fn read_computation(form: &RunForm, inputs: Vec<InputFile>) -> Result<Computation, Vec<Problem>> {
    let mut problems = Vec::new();
    let text = |name| form.text(name).trim().to_owned();
    let optional = |name| Some(text(name)).filter(|text| !text.is_empty());
    let workers = format!("{}..{}", text("min_workers"), text("max_workers"));
    let workers = accept_value(workers.parse::<Workers>(), "workers", &mut problems);
    let name = accept_value(text("name").parse::<TaskName>(), "name", &mut problems);

    let computation = Computation {
        // Other values replace wrong ones, so that the rest is checked as well.
        name: name.unwrap_or_else(|| TaskName::generated(TaskId::new())),
        workers: workers.unwrap_or_else(|| Workers::new(1, 1).expect("a valid number")),
        image: text("image"),
        split: read_part(form, "split"),
        work: read_part(form, "work"),
        join: read_part(form, "join"),
        set: read_settings(form.text("set"), &mut problems),
        cpu: optional("cpu"),
        memory: optional("memory"),
        gpu: read_number(form, "gpu", 0, &mut problems),
        time_limit: optional("time_limit"),
        retries: read_number(form, "retries", DEFAULT_RETRIES, &mut problems),
        needs: read_servers(form),
        // A browser sends no permissions.
        executable_inputs: match &form.last_run {
            Some(last) if last.computation.inputs == inputs => last.computation.executable_inputs,
            _ => inputs.iter().any(|input| input.content.starts_with(b"#!")),
        },
        inputs,
    };

    problems.extend(write_manifests(&computation).err().into_iter().flatten());
    if problems.is_empty() {
        Ok(computation)
    } else {
        Err(problems)
    }
}

/// Returns a part, with an image of its own if the form names one.
fn read_part(form: &RunForm, name: &str) -> Part {
    let arguments = form.text(name).trim();
    let image = form.text(&format!("{name}_image")).trim();
    match split_arguments(arguments) {
        Ok(args) if !image.is_empty() => Part::Container(PartContainer {
            image: image.to_owned(),
            args,
            ..PartContainer::default()
        }),
        // `write_manifests` reports a quotation mark that is not closed.
        _ => Part::Arguments(arguments.to_owned()),
    }
}

/// Returns a number. If it is not valid, adds the problem of its field. An empty field stands for `default`.
fn read_number(form: &RunForm, field: &str, default: u16, problems: &mut Vec<Problem>) -> u16 {
    let text = form.text(field).trim();
    if text.is_empty() {
        return default;
    }
    let number = text
        .parse::<u16>()
        .map_err(|_| format!("`{text}` is not a number from 0 to {}", u16::MAX));
    accept_value(number, field, problems).unwrap_or(default)
}

/// Returns the chosen servers; `None` if there are none, so that the computation gets all.
fn read_servers(form: &RunForm) -> Option<BTreeSet<TaskServer>> {
    let chosen: BTreeSet<TaskServer> = TaskServer::ALL
        .into_iter()
        .filter(|server| form.text(&page::name_server_input(*server)) == "true")
        .collect();
    (!chosen.is_empty()).then_some(chosen)
}

/// Returns a valid value, or adds the problem of its field.
fn accept_value<T, E: Display>(
    value: Result<T, E>,
    field: &str,
    problems: &mut Vec<Problem>,
) -> Option<T> {
    value
        .map_err(|error| {
            problems.push(Problem::error("invalid_value", error.to_string()).at(field))
        })
        .ok()
}

/// Returns the settings, one per line. Adds the problems of malformed lines.
fn read_settings(text: &str, problems: &mut Vec<Problem>) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let message = match line.split_once('=') {
            None => format!("`{line}` is not a setting; expected NAME=VALUE"),
            Some((name, value)) => {
                // In `N = 5`, the spaces are no part of the value. In `SEPARATOR= `, the space is the value.
                let value = if name.ends_with(char::is_whitespace) {
                    value.trim_start()
                } else {
                    value
                };
                match settings.insert(name.trim().to_owned(), value.to_owned()) {
                    None => continue,
                    Some(_) => format!("`{}` is set twice; remove one of the lines", name.trim()),
                }
            }
        };

        problems.push(Problem::error("setting", message).at("set"));
    }
    settings
}
