//! Creates or replaces a contest from a pasted or uploaded file.

use axum::{
    extract::{Multipart, multipart::MultipartError},
    http::StatusCode,
    response::{IntoResponse as _, Redirect, Response},
};
use client::{ContestSource, PutContestOptions};
use contests::Definition;
use maud::Html;
use task_model::Problem;

use super::{
    explain_failure,
    stored::{NAME_TAKEN, find_unused},
};
use crate::{
    account::Permission,
    error::PageError,
    page::organize::{self, ContestFileForm},
    session::PageReader,
};

pub async fn show_form(reader: PageReader) -> Result<Html, PageError> {
    reader.require(Permission::Contests)?;
    // Leads to the login before anything is typed.
    reader.client.contests().await?;
    Ok(organize::render_file_form(
        &ContestFileForm::default(),
        &[],
        reader.signed_in(),
    ))
}

pub async fn store_file(reader: PageReader, multipart: Multipart) -> Response {
    let mut form = ContestFileForm::default();
    let read = read_form(multipart, &mut form).await;

    let (status, problems) = match read.and_then(|()| Definition::parse(&form.text)) {
        Err(problems) => (StatusCode::UNPROCESSABLE_ENTITY, problems),
        Ok(definition) => {
            let options = PutContestOptions {
                must_be_new: !form.replaces,
                ..PutContestOptions::default()
            };
            match reader
                .client
                .put_contest(&definition.name, ContestSource::File(&form.text), options)
                .await
            {
                Ok(stored) if stored.warnings.is_empty() => {
                    return Redirect::to(&organize::manage_path(&definition.name)).into_response();
                }
                Ok(stored) => {
                    return organize::render_warnings(
                        &definition,
                        &stored.warnings,
                        reader.signed_in(),
                    )
                    .into_response();
                }
                // A second click finds the contest of the first.
                Err(error)
                    if error.has_code(NAME_TAKEN)
                        && find_unused(&reader.client, &definition).await.is_some() =>
                {
                    return Redirect::to(&organize::manage_path(&definition.name)).into_response();
                }
                Err(error) if error.has_code(NAME_TAKEN) => {
                    let message = format!(
                        "a contest is already named `{}`; change `name` in the file, or tick the option to replace it",
                        definition.name
                    );
                    (
                        StatusCode::CONFLICT,
                        vec![Problem::error(NAME_TAKEN, message)],
                    )
                }
                Err(error) => explain_failure(error),
            }
        }
    };

    (
        status,
        organize::render_file_form(&form, &problems, reader.signed_in()),
    )
        .into_response()
}

/// Reads the form. A chosen file replaces the pasted text, so that its errors can be corrected on the page.
async fn read_form(
    mut multipart: Multipart,
    form: &mut ContestFileForm,
) -> Result<(), Vec<Problem>> {
    let unreadable = |error: MultipartError| vec![Problem::error("unreadable", error.body_text())];
    let mut chosen = None;
    let mut problems = Vec::new();

    while let Some(part) = multipart.next_field().await.map_err(unreadable)? {
        let name = part.name().unwrap_or_default().to_owned();
        let file_name = part.file_name().unwrap_or_default().to_owned();
        let bytes = part.bytes().await.map_err(unreadable)?;
        match (name.as_str(), manifests::decode_source(&file_name, &bytes)) {
            (_, Err(problem)) => problems.push(*problem),
            // A browser sends a part without a file name if no file was selected.
            ("file", Ok(file)) if !file_name.is_empty() => chosen = Some(file.content),
            ("text", Ok(pasted)) => form.text = pasted.content,
            ("replaces", Ok(_)) => form.replaces = true,
            _ => {}
        }
    }

    if let Some(text) = chosen {
        form.text = text;
    }
    if problems.is_empty() && form.text.trim().is_empty() {
        problems.push(Problem::error("empty", "choose a file or paste its text"));
    }

    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}
