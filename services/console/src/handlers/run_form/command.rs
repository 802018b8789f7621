//! The form that runs one command for each piece, or runs it again.

use axum::{
    extract::{Multipart, Query, State},
    http::StatusCode,
    response::{IntoResponse as _, Redirect, Response},
};
use client::{AttachedFile, Client, Error, SentRun};
use computation::{
    CommandRun, DEFAULT_MAX_WORKERS, FileRole, SecretValues, Workers, read_run_spec,
};
use pieces::{Parsed, RunOptions};
use task_model::{Problem, Revision, TaskId, TaskName, limits::MAX_BODY_BYTES};
use uuid::Uuid;

use super::{
    FormQuery, accept_value, explain_refusal, keep_options, prepare_run, read_number, read_parts,
    read_settings,
};
use crate::{
    ConsoleService,
    account::Permission,
    error::PageError,
    page::{self, RunForm},
    session::PageReader,
};

/// Shows an empty form, or the values of a task.
pub async fn show_form(
    State(ConsoleService { is_simulated, .. }): State<ConsoleService>,
    reader: PageReader,
    Query(query): Query<FormQuery>,
) -> Result<Response, PageError> {
    reader.require(Permission::Tasks)?;

    let mut last = None;
    if let Some(task) = &query.task {
        let latest = reader.client.get_status(task).await?.desired_revision;
        let run = read_last_run(&reader.client, task, Some(latest)).await?;
        last = run.map(|run| list_texts(task, latest, &run));
    }
    let texts = match last {
        Some(texts) => texts,
        None => vec![
            ("key", Uuid::now_v7().to_string()),
            ("min_workers", "1".to_owned()),
            ("max_workers", DEFAULT_MAX_WORKERS.to_string()),
        ],
    };
    let texts = texts
        .into_iter()
        .map(|(name, text)| (name.to_owned(), text))
        .collect();
    Ok(page::render_command_form(
        &RunForm {
            texts,
            is_simulated,
            ..RunForm::default()
        },
        reader.signed_in(),
    )
    .into_response())
}

async fn read_last_run(
    client: &Client,
    task: &str,
    revision: Option<Revision>,
) -> Result<Option<CommandRun>, Error> {
    Ok(read_run_spec(&client.get_sources(task, revision).await?).map(|spec| spec.run))
}

fn list_texts(task: &str, latest: Revision, run: &CommandRun) -> Vec<(&'static str, String)> {
    let optional = [
        ("upload", &run.options.upload),
        (
            "range",
            &run.options
                .range
                .as_ref()
                .map(|range| range.text().to_owned()),
        ),
        ("split", &run.options.split),
        ("join", &run.options.join),
        ("cpu", &run.options.cpu),
        ("memory", &run.options.memory),
        ("time_limit", &run.options.time_limit),
        ("piece_time_limit", &run.options.piece_time_limit),
    ];

    let number = |number: u16| {
        if number == 0 {
            String::new()
        } else {
            number.to_string()
        }
    };

    let mut texts = vec![
        ("task", task.to_owned()),
        ("revision", latest.to_string()),
        ("key", Uuid::now_v7().to_string()),
        ("name", run.name.to_string()),
        ("image", run.image.clone()),
        ("shell", run.describe(None).show_command()),
        (
            "min_workers",
            run.options.workers.map_or(1, Workers::min).to_string(),
        ),
        (
            "max_workers",
            run.options
                .workers
                .map_or(DEFAULT_MAX_WORKERS, Workers::max)
                .to_string(),
        ),
        (
            "set",
            run.options
                .set
                .iter()
                .map(|(name, value)| format!("{name}={value}\n"))
                .collect(),
        ),
        ("gpu", number(run.options.gpu)),
        ("retries", number(run.options.attempts().retries)),
        ("fail_fast", run.options.fail_fast.to_string()),
    ];
    texts.extend(optional.map(|(name, text)| (name, text.clone().unwrap_or_default())));
    texts
}

/// Runs the command and leads to its task, or shows the form again with every problem.
pub async fn run_command(
    State(ConsoleService { is_simulated, .. }): State<ConsoleService>,
    reader: PageReader,
    multipart: Multipart,
) -> Response {
    let mut form = RunForm {
        is_simulated,
        ..RunForm::default()
    };
    let files = read_parts(multipart, &mut form, MAX_BODY_BYTES).await;

    let (status, problems) = match files.and_then(|files| Ok((read_run(&form)?, files))) {
        Err(problems) => (StatusCode::UNPROCESSABLE_ENTITY, problems),
        Ok((run, files)) => match Box::pin(send_run(&reader.client, &form, run, files)).await {
            Ok(task) => return Redirect::to(&format!("/tasks/{task}")).into_response(),
            Err(error) => {
                form.taken_by = find_namesake(&reader.client, &form, &error).await;
                explain_refusal(&reader.client, &mut form, error).await
            }
        },
    };

    (
        status,
        page::render_command_form(&RunForm { problems, ..form }, reader.signed_in()),
    )
        .into_response()
}

async fn find_namesake(client: &Client, form: &RunForm, error: &Error) -> Option<TaskId> {
    let Error::Refused(refusal) = error else {
        return None;
    };
    if refusal.body.status != 409 || !form.text("task").is_empty() {
        return None;
    }

    let id = refusal.body.id?;
    read_last_run(client, &id.to_string(), None)
        .await
        .ok()?
        .and(Some(id))
}

async fn send_run(
    client: &Client,
    form: &RunForm,
    mut run: CommandRun,
    files: Vec<(String, computation::InputFile)>,
) -> Result<TaskId, Error> {
    let files: Vec<AttachedFile> = files
        .into_iter()
        .map(|(field, file)| attach_file(&field, file))
        .collect();
    if !files.is_empty() {
        run.options.upload = None;
    }

    let task = Some(form.text("task")).filter(|task| !task.is_empty());
    if let Some(last) = match task {
        Some(task) => read_last_run(client, task, form.latest()).await?,
        None => None,
    } {
        run = keep_other_fields(run, last, !files.is_empty());
    }

    let client = prepare_run(client, form, &(&run, &files));
    let sent = SentRun {
        run: &run,
        files: &files,
        secrets: &SecretValues::default(),
    };
    Ok(client
        .start_command_run(task, sent, &keep_options(&client, form).await?)
        .await?
        .id)
}

fn attach_file(field: &str, file: computation::InputFile) -> AttachedFile {
    let role = match field {
        "each" => FileRole::Each,
        "lines" => FileRole::Lines,
        "rows" => FileRole::Rows,
        _ => FileRole::Input,
    };
    AttachedFile {
        path: file.name,
        role,
        content: file.content.into(),
    }
}

/// Returns the last computation of a task with the fields of the form, which has only the common ones.
fn keep_other_fields(form: CommandRun, last: CommandRun, has_files: bool) -> CommandRun {
    let last_command = last.describe(None).show_command();
    let CommandRun {
        image,
        options: form,
        ..
    } = form;
    let CommandRun {
        name,
        options: last,
        ..
    } = last;

    let mut run = RunOptions {
        join: form.join,
        upload: form.upload,
        workers: form.workers,
        set: form.set,
        cpu: form.cpu,
        memory: form.memory,
        gpu: form.gpu,
        time_limit: form.time_limit,
        piece_time_limit: form.piece_time_limit,
        retries: form.retries,
        fail_fast: form.fail_fast,
        again: form.again,
        keep_results: false,
        ..last.clone()
    };

    if has_files || (&form.range, &form.split) != (&last.range, &last.split) {
        run.null = last.null && !has_files && form.range.is_none();
        run.range = form.range;
        run.split = form.split;
        run.each = None;
        run.from = None;
        run.chunk_size = None;
        run.chunk_group = None;
        run.heading = false;
    }

    // An unchanged command keeps its stored form, or all pieces would run again.
    if form.shell != Some(last_command) {
        run.shell = form.shell;
        run.command = vec![];
        run.commands = false;
        run.call = None;
    }

    CommandRun {
        name,
        image,
        options: run,
    }
}

/// Returns the computation, or the problems of its numbers and names. Marea checks the rest.
fn read_run(form: &RunForm) -> Result<CommandRun, Vec<Problem>> {
    let mut problems = vec![];
    let text = |name| form.text(name).trim().to_owned();
    let optional = |name| Some(text(name)).filter(|text| !text.is_empty());

    let name = accept_value(text("name").parse::<TaskName>(), "name", &mut problems);
    let workers = format!("{}..{}", text("min_workers"), text("max_workers"));
    let options = RunOptions {
        shell: Some(text("shell")),
        range: optional("range").map(Parsed::new),
        split: optional("split"),
        join: optional("join"),
        upload: optional("upload"),
        workers: accept_value(workers.parse::<Workers>(), "workers", &mut problems),
        set: read_settings(form.text("set"), &mut problems)
            .into_iter()
            .collect(),
        cpu: optional("cpu"),
        memory: optional("memory"),
        gpu: read_number(form, "gpu", 0, &mut problems),
        time_limit: optional("time_limit"),
        piece_time_limit: optional("piece_time_limit"),
        retries: Some(read_number(form, "retries", 0, &mut problems)),
        fail_fast: text("fail_fast") == "true",
        again: text("again") == "true",
        ..RunOptions::default()
    };

    match name {
        Some(name) if problems.is_empty() => Ok(CommandRun {
            name,
            image: text("image"),
            options,
        }),
        _ => Err(problems),
    }
}
