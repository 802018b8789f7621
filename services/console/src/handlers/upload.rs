//! Forms that submit manifests.

mod last_text;

use std::time::Duration;

use axum::{
    extract::{Multipart, Path, multipart::MultipartError},
    http::StatusCode,
    response::{IntoResponse, Redirect, Response},
};
use client::{Client, Error, Upload};
use maud::Html;
use task_model::{OnFailure, Problem, SourceFile, TaskName};
use uuid::Uuid;

use self::last_text::{is_same_text, read_last_text};
use super::{derive_key, explain_failure};
use crate::{
    error::PageError,
    page::{self, UploadForm},
    session::PageReader,
};

/// Longest time that a form waits for the check of its files.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

pub async fn show_form(reader: PageReader) -> Html {
    page::upload(
        &UploadForm {
            key: Uuid::now_v7().to_string(),
            ..UploadForm::default()
        },
        reader.signed_in(),
    )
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
            return show_form_again(
                form,
                vec![Problem::error("name", error.to_string()).at("name")],
                &reader,
            );
        }
    };
    send_files(form, chosen, name, &reader).await
}

/// Shows a form with the manifests of the last revision.
pub async fn show_replace_form(
    reader: PageReader,
    Path(id): Path<String>,
) -> Result<Html, PageError> {
    let task = reader.client.get_status(&id).await?;
    let text = read_last_text(&reader.client, &id)
        .await
        .unwrap_or_default();
    let replaces = Some((task.id.to_string(), task.name.to_string()));
    let form = UploadForm {
        text,
        replaces,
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
        Err(error) => return show_failure(form, error, &reader),
    }
    let chosen = match read {
        Ok(chosen) => chosen,
        Err(problems) => return show_form_again(form, problems, &reader),
    };
    // Chosen files replace the manifests with which the form began. Together, they would define objects twice.
    if !chosen.is_empty()
        && !form.text.is_empty()
        && let Some(last) = read_last_text(&reader.client, &id).await
        && is_same_text(&last, &form.text)
    {
        form.text.clear();
    }
    send_files(form, chosen, None, &reader).await
}

/// Sends the chosen files and the text, and leads to the task. Shows the form again if there is nothing to send, or if
/// the revision would be rejected.
async fn send_files(
    mut form: UploadForm,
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
        return show_form_again(
            form,
            vec![Problem::error("empty", "choose a file or paste a manifest")],
            reader,
        );
    }
    let task = form.replaces.as_ref().map(|(id, _)| id.as_str());
    let key = derive_key(&form.key, &upload);
    // A second check would refuse the objects that the first request has created.
    if key.is_none() || key != form.checked_key {
        match check_files(&reader.client, task, &upload).await {
            Some(problems) if !problems.is_empty() => {
                return show_form_again(form, problems, reader);
            }
            Some(_) => form.checked_key.clone_from(&key),
            None => {}
        }
    }
    let sent = match task {
        Some(id) => reader.client.replace_task(id, &upload).await,
        None => {
            reader
                .client
                .submit_task_with_key(&upload, key.as_deref())
                .await
        }
    };
    match sent {
        Ok(accepted) => Redirect::to(&format!("/tasks/{}", accepted.id)).into_response(),
        Err(error) => show_failure(form, error, reader),
    }
}

/// Returns the problems for which a revision would be rejected. Returns `None` if the server does not respond soon; it
/// accepts tasks even while the cluster is unavailable.
async fn check_files(client: &Client, task: Option<&str>, upload: &Upload) -> Option<Vec<Problem>> {
    let dry_run =
        tokio::time::timeout(CHECK_TIMEOUT, Box::pin(client.plan_changes(task, upload))).await;
    let Ok(Ok(plan)) = dry_run else { return None };
    // If there are changes, the manifests are valid. A cluster may still refuse some of them in a dry run, for example
    // a pod whose ServiceAccount does not exist yet.
    let is_rejected = plan.changes.is_empty() && plan.problems.iter().any(Problem::is_error);
    Some(if is_rejected { plan.problems } else { vec![] })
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
fn show_failure(form: UploadForm, error: Error, reader: &PageReader) -> Response {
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
    match field {
        "name" => text.trim().clone_into(&mut form.name),
        "text" => form.text = text,
        "key" => form.key = text,
        "checked_key" => form.checked_key = Some(text),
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
