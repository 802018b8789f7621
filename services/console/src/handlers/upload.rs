//! Forms that submit manifests.

pub(super) mod last_revision;

use axum::{
    extract::{Multipart, Path, multipart::MultipartError},
    http::StatusCode,
    response::{IntoResponse, Redirect, Response},
};
use client::{Error, Upload};
use maud::Html;
use task_model::{OnFailure, Problem, SourceFile, TaskName};
use uuid::Uuid;

use self::last_revision::{is_same_text, join_shown_files, repeat_options};
use super::forms::{
    check_first, explain_failure, find_newer_revision, prepare_new_task, prepare_revision,
};
use crate::{
    account::Permission,
    error::PageError,
    page::{self, UploadForm},
    session::PageReader,
};

pub async fn show_form(reader: PageReader) -> Result<Html, PageError> {
    reader.require(Permission::Tasks)?;

    let form = UploadForm {
        key: Uuid::now_v7().to_string(),
        ..UploadForm::default()
    };
    Ok(page::upload(&form, reader.signed_in()))
}

pub async fn submit_task(reader: PageReader, multipart: Multipart) -> Response {
    let mut form = UploadForm::default();
    let chosen = match read_form(multipart, &mut form).await {
        Ok(chosen) => chosen,
        Err(problems) => return show_form_again(form, problems, &reader),
    };

    let name = match (form.name.as_str(), form.name.parse::<TaskName>()) {
        ("", _) => None,
        (_, Ok(name)) => Some(name),
        (_, Err(error)) => {
            let problem = Problem::error("name", error.to_string()).at("name");
            return show_form_again(form, vec![problem], &reader);
        }
    };

    send_files(form, chosen, name, &reader).await
}

/// Shows a form with the manifests and the options of the last revision.
pub async fn show_replace_form(
    reader: PageReader,
    Path(id): Path<String>,
) -> Result<Html, PageError> {
    reader.require(Permission::Tasks)?;

    let task = reader.client.get_status(&id).await?;
    let id = task.id.to_string();
    let (files, options) = reader
        .client
        .get_sources_and_options(&id, task.desired_revision)
        .await?;

    let form = UploadForm {
        text: join_shown_files(&files).unwrap_or_default(),
        options: repeat_options(&options, task.delete_at, jiff::Timestamp::now()),
        replaces: Some((id, task.name.to_string())),
        latest: Some(task.desired_revision),
        key: Uuid::now_v7().to_string(),
        ..UploadForm::default()
    };
    Ok(page::upload(&form, reader.signed_in()))
}

pub async fn replace_task(
    reader: PageReader,
    Path(id): Path<String>,
    multipart: Multipart,
) -> Response {
    let mut form = UploadForm {
        replaces: Some((id.clone(), id.clone())),
        ..UploadForm::default()
    };
    let read = read_form(multipart, &mut form).await;
    match reader.client.get_status(&id).await {
        Ok(task) => form.replaces = Some((id.clone(), task.name.to_string())),
        Err(error) => return show_failure(form, error, &reader).await,
    }
    let chosen = match read {
        Ok(chosen) => chosen,
        Err(problems) => return show_form_again(form, problems, &reader),
    };

    // Chosen files replace the manifests with which the form began. Together, they would define objects twice.
    if !chosen.is_empty()
        && !form.text.is_empty()
        && let Ok(files) = reader.client.get_sources(&id, form.latest).await
        && join_shown_files(&files).is_some_and(|last| is_same_text(&last, &form.text))
    {
        form.text.clear();
    }

    send_files(form, chosen, None, &reader).await
}

/// Sends the chosen files and the text, and leads to the task. Shows the form again if there is nothing to send, or if
/// the revision would be refused.
async fn send_files(
    form: UploadForm,
    chosen: Vec<SourceFile>,
    name: Option<TaskName>,
    reader: &PageReader,
) -> Response {
    let mut upload = Upload {
        files: chosen,
        name,
        options: form.options.clone(),
        if_match: None,
    };
    if !form.text.trim().is_empty() {
        upload.files.push(SourceFile {
            name: "pasted.yaml".to_owned(),
            content: form.text.clone(),
        });
    }
    if upload.files.is_empty() {
        let problem = Problem::error("empty", "choose a file or paste a manifest");
        return show_form_again(form, vec![problem], reader);
    }

    let task = form.replaces.as_ref().map(|(id, _)| id.as_str());
    let client = match task {
        Some(id) => prepare_revision(&reader.client, id, form.latest, &(&form.key, &upload)),
        None => prepare_new_task(&reader.client, &form.key, &upload),
    };
    let problems = check_first(client.plan_changes(task, &upload)).await;
    if !problems.is_empty() {
        return show_form_again(form, problems, reader);
    }

    let sent = match task {
        Some(id) => client.replace_task(id, &upload).await,
        None => client.submit_task(&upload).await,
    };
    match sent {
        Ok(accepted) => Redirect::to(&format!("/tasks/{}", accepted.id)).into_response(),
        Err(error) => show_failure(form, error, reader).await,
    }
}

fn show_form_again(form: UploadForm, problems: Vec<Problem>, reader: &PageReader) -> Response {
    let form = UploadForm { problems, ..form };
    (
        StatusCode::UNPROCESSABLE_ENTITY,
        page::upload(&form, reader.signed_in()),
    )
        .into_response()
}

/// Shows the form again after a failed request.
async fn show_failure(mut form: UploadForm, error: Error, reader: &PageReader) -> Response {
    if let Some((id, _)) = &form.replaces
        && let Some(newer) = find_newer_revision(&reader.client, id, &error).await
    {
        form.outdated = form.latest.replace(newer);
        return (
            StatusCode::CONFLICT,
            page::upload(&form, reader.signed_in()),
        )
            .into_response();
    }

    if let Error::Refused(refusal) = &error
        && error.has_code("name-taken")
    {
        form.taken_by = refusal.body.id;
    }
    let (status, problems) = explain_failure(error);
    (
        status,
        page::upload(&UploadForm { problems, ..form }, reader.signed_in()),
    )
        .into_response()
}

/// Reads `name`, `text` and the options of the revision into the form, and returns the chosen `files`. Reads all parts
/// even if a file is not text, so that the form keeps the rest.
async fn read_form(
    mut multipart: Multipart,
    form: &mut UploadForm,
) -> Result<Vec<SourceFile>, Vec<Problem>> {
    let mut chosen = Vec::new();
    let mut problems = Vec::new();
    while let Some(field) = multipart.next_field().await.map_err(form_problem)? {
        let field_name = field.name().unwrap_or_default().to_owned();
        let file_name = field.file_name().unwrap_or_default().to_owned();
        let bytes = field.bytes().await.map_err(form_problem)?;

        // A browser sends an empty part if no file was selected.
        form.file_names
            .extend(Some(file_name.clone()).filter(|file_name| !file_name.is_empty()));
        match manifests::decode_source(&file_name, &bytes) {
            Ok(file) if field_name == "files" => {
                chosen.extend(Some(file).filter(|file| !file.name.is_empty()))
            }
            Ok(text) => fill_in(form, &field_name, text.content),
            Err(problem) => problems.push(*problem),
        }
    }

    if problems.is_empty() {
        Ok(chosen)
    } else {
        Err(problems)
    }
}

fn fill_in(form: &mut UploadForm, field: &str, text: String) {
    let filled = (!text.trim().is_empty()).then(|| text.trim().to_owned());

    match field {
        "name" => text.trim().clone_into(&mut form.name),
        "text" => form.text = text,
        "key" => form.key = text,
        "revision" => form.latest = text.parse().ok(),
        "namespace" => form.options.namespace = filled,
        "delete_after" => form.options.delete_after = filled,
        "ready_deadline" => form.options.ready_deadline = filled,
        "stable_for" => form.options.stable_for = filled,
        "on_failure" => form.options.on_failure = (text == "revert").then_some(OnFailure::Revert),
        "confirm_prune" => form.options.confirm_prune = text == "true",
        "prune_volumes" => form.options.prune_volumes = text == "true",
        "take_over" => form.options.take_over = text == "true",
        _ => {}
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is what `map_err` gives")]
fn form_problem(error: MultipartError) -> Vec<Problem> {
    vec![Problem::error("unreadable", error.body_text())]
}
