//! Outputs of runs: the preview on a page, and downloads. The commands choose the content, so browsers render only
//! plain text, and pictures that cannot contain scripts.

use axum::{
    body::Body,
    extract::{Path, Query},
    http::header,
    response::{IntoResponse as _, Response},
};
use client::{Client, RunOutput};
use futures::TryStreamExt as _;
use maud::Html;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pieces::{
    RunStatus,
    results::{TableFormat, TableOrder},
};
use serde::Deserialize;
use task_model::TaskStatus;

use super::result::{PICTURE_POLICY, RESULT_TIMEOUT};
use crate::{
    error::PageError,
    page::{self, RunView},
    session::PageReader,
};

/// Shown beginning of an output.
pub(super) const PREVIEW_BYTES: usize = 8 << 10;

/// The page of a run with more pieces only links to their table, because it would read all of them at each refresh.
const MAX_TABLE_PIECES: u32 = 5_000;

/// Returns true if the page of a run shows the first rows of its table.
pub(super) fn has_table_preview(status: &RunStatus) -> bool {
    status.phase.has_ended() && (1..=MAX_TABLE_PIECES).contains(&status.total)
}

/// Shows the table of a task's run.
pub async fn show_table(
    reader: PageReader,
    Path(id): Path<String>,
    Query(order): Query<TableOrder>,
) -> Result<Html, PageError> {
    let task = reader.client.get_status(&id).await?;
    let table = reader
        .client
        .get_sorted_table(&task.id.to_string(), &order)
        .await?;
    let page = format!("/tasks/{}", task.id);
    Ok(page::piece_table(
        &table,
        &order,
        (task.name.as_str(), &format!("{page}/run"), &page),
        reader.signed_in(),
    ))
}

/// Last part of the path of a download.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Download {
    Output,
    Files,
    Log,
    Table,
}

#[derive(Debug, Deserialize)]
pub struct DownloadQuery {
    /// One of the files.
    path: Option<String>,
    /// One piece of the log.
    piece: Option<String>,
}

impl DownloadQuery {
    pub(super) fn select(&self, download: Download) -> RunOutput<'_> {
        match download {
            Download::Output => RunOutput::Text,
            Download::Files => self
                .path
                .as_deref()
                .map_or(RunOutput::Archive, RunOutput::File),
            Download::Table => RunOutput::Table(TableFormat::Csv),
            Download::Log => RunOutput::Log(self.piece.as_deref()),
        }
    }
}

/// Sends an output of a task's run.
pub async fn send_output(
    reader: PageReader,
    Path((id, download)): Path<(String, Download)>,
    Query(query): Query<DownloadQuery>,
) -> Result<Response, PageError> {
    let opened = reader
        .client
        .get_run_output(&id, query.select(download))
        .await?;
    Ok(describe_download(
        query.select(download),
        Body::from_stream(opened.into_stream()),
    ))
}

/// Adds the headers by which a browser shows or saves an output.
pub(super) fn describe_download(output: RunOutput<'_>, body: Body) -> Response {
    let (shown_as, name) = match output {
        RunOutput::Text => (None, "output.txt"),
        RunOutput::Table(_) => (None, "pieces.csv"),
        RunOutput::Archive => (None, "files.tar"),
        RunOutput::Log(_) => (Some("text/plain; charset=utf-8"), "log.txt"),
        RunOutput::File(path) => (
            page::find_picture_type(path),
            path.rsplit('/').next().unwrap_or(path),
        ),
    };

    let disposition = if shown_as.is_some() {
        "inline"
    } else {
        "attachment"
    };
    let headers = [
        (
            header::CONTENT_TYPE,
            shown_as.unwrap_or("application/octet-stream").to_owned(),
        ),
        (
            header::CONTENT_DISPOSITION,
            format!(
                "{disposition}; filename*=UTF-8''{}",
                utf8_percent_encode(name, NON_ALPHANUMERIC)
            ),
        ),
        (header::CONTENT_SECURITY_POLICY, PICTURE_POLICY.to_owned()),
    ];
    (headers, body).into_response()
}

/// Returns the beginning of an output as text; `None` if it is empty or binary.
pub(super) fn decode_preview(bytes: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(PREVIEW_BYTES)]);
    let more = if bytes.len() > PREVIEW_BYTES {
        "\n…"
    } else {
        ""
    };
    (!text.is_empty() && !pieces::is_binary(bytes)).then(|| format!("{text}{more}"))
}

/// Reads the run of a task; `None` if it has none, or Marea does not answer in time.
pub(super) async fn read_run(client: &Client, task: &TaskStatus) -> Option<RunView> {
    let status = tokio::time::timeout(RESULT_TIMEOUT, client.find_progress(task))
        .await
        .ok()?
        .ok()??;

    let read_output = async {
        let mut bytes = vec![];
        let id = task.id.to_string();
        let mut parts = client
            .get_run_output(&id, RunOutput::Text)
            .await
            .ok()?
            .into_stream();
        while bytes.len() <= PREVIEW_BYTES
            && let Some(part) = parts.try_next().await.ok()?
        {
            bytes.extend(part);
        }
        decode_preview(&bytes)
    };
    let output = if status.phase.has_ended() && status.output_bytes > 0 {
        tokio::time::timeout(RESULT_TIMEOUT, read_output)
            .await
            .ok()
            .flatten()
    } else {
        None
    };

    let read_table = async {
        client
            .get_sorted_table(&task.id.to_string(), &TableOrder::default())
            .await
            .ok()
    };
    let table = if has_table_preview(&status) {
        tokio::time::timeout(RESULT_TIMEOUT, read_table)
            .await
            .ok()
            .flatten()
    } else {
        None
    };

    Some(RunView {
        status,
        output,
        table,
        base: format!("/tasks/{}/run", task.id),
    })
}
