//! Results of tasks. The task chooses the type and the content, so browsers render only pictures that cannot contain
//! scripts.

use std::time::Duration;

use axum::{
    body::Body,
    extract::Path,
    http::header,
    response::{IntoResponse as _, Response},
};
use client::{Client, ComputationResult, Error};
use futures::TryStreamExt as _;
use task_model::{Health, TaskStatus};

use crate::{
    error::PageError,
    page::{self, PreviewContent, ResultPreview},
    session::PageReader,
};

/// Types that browsers show as pictures. SVG is missing, because it can contain scripts.
const PICTURE_TYPES: [&str; 4] = ["image/gif", "image/jpeg", "image/png", "image/webp"];
/// Types that the page of a task shows as text.
const TEXT_TYPES: [&str; 4] = [
    "application/json",
    "text/csv",
    "text/markdown",
    "text/plain",
];
/// Maximum size of a picture on the page of a task, which loads it at each visit.
const MAX_PICTURE_BYTES: u64 = 32 << 20;
/// Maximum size of a text on the page of a task.
const MAX_TEXT_BYTES: usize = 32 << 10;
/// Longest time that the page of a task waits for the result.
pub(super) const RESULT_TIMEOUT: Duration = Duration::from_secs(2);
/// Policy of a picture with an address of its own. Browsers add styles to center it.
pub(super) const PICTURE_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'; sandbox";

/// Returns the media type of a result if it is one of these.
fn find_type(types: &[&'static str], result: &ComputationResult) -> Option<&'static str> {
    let media_type = result
        .content_type
        .split(';')
        .next()
        .unwrap_or_default()
        .trim();
    types
        .iter()
        .copied()
        .find(|known| known.eq_ignore_ascii_case(media_type))
}

/// Sends a picture to be shown, and any other result to be saved.
pub async fn send_result(
    reader: PageReader,
    Path(id): Path<String>,
) -> Result<Response, PageError> {
    let result = reader.client.get_result(&id).await?;
    let picture = find_type(&PICTURE_TYPES, &result);

    let disposition = if picture.is_some() {
        "inline"
    } else {
        "attachment"
    };
    // The crate `client` returns only names of letters, digits, `-`, `_` and `.`, which need no escapes.
    let name = if result.name.is_empty() {
        "result"
    } else {
        &result.name
    };

    let headers = [
        (
            header::CONTENT_TYPE,
            picture.unwrap_or("application/octet-stream").to_owned(),
        ),
        (
            header::CONTENT_DISPOSITION,
            format!("{disposition}; filename=\"{name}\""),
        ),
    ];
    let policy = picture.map(|_| [(header::CONTENT_SECURITY_POLICY, PICTURE_POLICY)]);
    let length = result.bytes.map(|bytes| [(header::CONTENT_LENGTH, bytes)]);

    Ok((
        headers,
        policy,
        length,
        Body::from_stream(result.into_stream()),
    )
        .into_response())
}

/// Returns what the page of a task shows of its result, or why it cannot be read; `None` if there is no result.
pub(super) async fn read_preview(
    client: &Client,
    task: &TaskStatus,
) -> Option<Result<ResultPreview, String>> {
    // A program that has ended may have stored a result. Until the task is done, it may be that of an earlier revision.
    let has_ended = task
        .objects
        .iter()
        .any(|status| status.object.kind == "Job" && status.health == Health::Healthy);
    if !task.state.is_final() || !has_ended {
        return None;
    }

    match tokio::time::timeout(RESULT_TIMEOUT, load_preview(client, &task.id.to_string())).await {
        Ok(Ok(preview)) => Some(Ok(preview)),
        // Other tasks need no result.
        Ok(Err(error)) if error.has_code("no-result") && page::runs_computation(task) => {
            Some(Err(error.to_string()))
        }
        Ok(Err(Error::Refused(refusal))) if refusal.body.status == 404 => None,
        Ok(Err(Error::Refused(refusal))) => Some(Err(refusal.to_string())),
        Ok(Err(_)) | Err(_) => Some(Err(
            "Marea's API is not responding; reload the page in a moment".to_owned(),
        )),
    }
}

async fn load_preview(client: &Client, id: &str) -> Result<ResultPreview, Error> {
    let result = client.get_result(id).await?;
    let name = result.name.clone();
    let bytes = result.bytes;

    let content = if find_type(&PICTURE_TYPES, &result).is_some() {
        if bytes.is_some_and(|bytes| bytes > MAX_PICTURE_BYTES) {
            PreviewContent::Hidden
        } else {
            PreviewContent::Picture
        }
    } else if find_type(&TEXT_TYPES, &result).is_some() {
        read_text(result)
            .await?
            .map_or(PreviewContent::Hidden, PreviewContent::Text)
    } else {
        PreviewContent::Hidden
    };

    Ok(ResultPreview {
        name,
        bytes,
        content,
    })
}

/// Returns the text of a result; `None` if it is too large for the page.
async fn read_text(result: ComputationResult) -> Result<Option<String>, Error> {
    if result
        .bytes
        .is_some_and(|bytes| bytes > MAX_TEXT_BYTES as u64)
    {
        return Ok(None);
    }
    let mut content = Vec::new();
    let mut parts = result.into_stream();
    while let Some(part) = parts.try_next().await? {
        content.extend(part);
        // The size is not always known in advance.
        if content.len() > MAX_TEXT_BYTES {
            return Ok(None);
        }
    }
    Ok(Some(String::from_utf8_lossy(&content).into_owned()))
}
