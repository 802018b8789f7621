//! Runs on the computer of `marea up`. They are read from the user's state folder, shown only to that computer, and
//! never started from here.

use std::io::{self, Write};

use axum::{
    body::Body,
    extract::{FromRequestParts, Path, Query},
    http::{HeaderMap, HeaderValue, request::Parts},
    response::Response,
};
use bootstrap::http::{is_from_this_computer, stream_written};
use client::{Client, RunOutput, TaskFilter};
use maud::Html;
use pieces::{
    IoContext as _,
    local::{LocalRuns, RunFolder},
    results::{self, TableOrder},
};

use super::{
    ANNOUNCEMENT_HEADER, PAUSE_HEADER, escape_header,
    run_outputs::{
        Download, DownloadQuery, PREVIEW_BYTES, decode_preview, describe_download,
        has_table_preview,
    },
};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, ListedRun, RunView},
    session::PageReader,
};

/// Runs with more pieces have no preview of their output, because reading their journal takes too long.
const MAX_PREVIEWED_PIECES: u32 = 100_000;

/// The state folders that a request may see: none unless it comes from this computer.
pub struct VisibleRuns(Vec<LocalRuns>);

impl FromRequestParts<ConsoleService> for VisibleRuns {
    type Rejection = std::convert::Infallible;

    async fn from_request_parts(
        parts: &mut Parts,
        service: &ConsoleService,
    ) -> Result<Self, Self::Rejection> {
        Ok(Self(if is_from_this_computer(parts) {
            service.local_runs.clone()
        } else {
            vec![]
        }))
    }
}

impl VisibleRuns {
    /// Returns the newest runs.
    pub(super) async fn list(self) -> Vec<ListedRun> {
        let mut runs: Vec<ListedRun> = tokio::task::spawn_blocking(move || {
            self.0
                .iter()
                .flat_map(LocalRuns::list)
                .flatten()
                .filter_map(|run| read_listed_run(&run))
                .collect()
        })
        .await
        .unwrap_or_default();
        runs.sort_unstable_by_key(|run| std::cmp::Reverse(run.status.start));
        runs.truncate(page::MAX_LISTED_RUNS);
        runs
    }

    /// Finds a run. If Marea requires tokens, the reader needs one for this, too.
    async fn find(&self, client: &Client, key: &str) -> Result<RunFolder, PageError> {
        let run = self.0.iter().find_map(|runs| runs.find_by_key(key));
        let run = run.ok_or_else(|| {
            PageError::refuse(
                404,
                "there is no such run, or it is shown only on the computer that ran it",
            )
        })?;
        match client.list_tasks(TaskFilter::default(), None, 1).await {
            Err(error) if error.status() == Some(401) => Err(error.into()),
            _ => Ok(run),
        }
    }
}

/// Reads files on a thread for blocking work.
async fn read_files<T: Send + 'static>(
    read: impl FnOnce() -> pieces::Result<T> + Send + 'static,
) -> Result<T, PageError> {
    match tokio::task::spawn_blocking(read)
        .await
        .map_err(|error| PageError::refuse(500, error))?
    {
        Ok(value) => Ok(value),
        Err(error @ pieces::Error::Invalid { .. }) => Err(PageError::refuse(404, error.describe())),
        Err(error) => Err(PageError::refuse(500, error)),
    }
}

fn read_view(run: &RunFolder) -> pieces::Result<RunView> {
    let status = run.read_status()?;

    let mut buffer = vec![0; PREVIEW_BYTES + 1];
    let mut preview = io::Cursor::new(&mut buffer[..]);
    if status.phase.has_ended() && status.output_bytes > 0 && status.total <= MAX_PREVIEWED_PIECES {
        // Ends with an error when the buffer is full.
        let _ = results::write_output(&run.open_data()?, &mut preview);
    }
    let length = preview.position() as usize;

    let table = if has_table_preview(&status)
        && let Ok(data) = run.open_data()
    {
        results::read_sorted_table(&data, &TableOrder::default()).ok()
    } else {
        None
    };

    Ok(RunView {
        status,
        output: decode_preview(&buffer[..length]),
        table,
        base: format!("/runs/{}", run.key()),
    })
}

fn read_listed_run(run: &RunFolder) -> Option<ListedRun> {
    Some(ListedRun {
        key: run.key(),
        folder: run.read_working_folder().ok()?.to_string(),
        status: run.read_status().ok()?,
    })
}

pub async fn show_page(
    reader: PageReader,
    runs: VisibleRuns,
    Path(key): Path<String>,
) -> Result<Html, PageError> {
    let run = runs.find(&reader.client, &key).await?;
    let (view, folder) =
        read_files(move || Ok((read_view(&run)?, run.read_working_folder()?))).await?;
    Ok(page::local_run(
        &view,
        &folder.to_string(),
        reader.signed_in(),
    ))
}

pub async fn show_table(
    reader: PageReader,
    runs: VisibleRuns,
    Path(key): Path<String>,
    Query(order): Query<TableOrder>,
) -> Result<Html, PageError> {
    let run = runs.find(&reader.client, &key).await?;
    let base = format!("/runs/{}", run.key());
    let (table, order, name) = read_files(move || {
        let table = results::read_sorted_table(&run.open_data()?, &order)?;
        Ok((table, order, run.read_status()?.name))
    })
    .await?;
    Ok(page::piece_table(
        &table,
        &order,
        (&name, &base, &base),
        reader.signed_in(),
    ))
}

pub async fn show_changes(
    reader: PageReader,
    runs: VisibleRuns,
    Path(key): Path<String>,
) -> Result<(HeaderMap, Html), PageError> {
    let run = runs.find(&reader.client, &key).await?;
    let view = read_files(move || read_view(&run)).await?;

    let name = &view.status.name;
    let phase = view.status.phase;
    let headers = [
        // A run that has ended may start again.
        (
            PAUSE_HEADER,
            HeaderValue::from_static(if phase.has_ended() { "3000" } else { "400" }),
        ),
        (
            ANNOUNCEMENT_HEADER,
            escape_header(&format!("The run {name} is {}", phase.as_str())),
        ),
    ];
    Ok((HeaderMap::from_iter(headers), page::run_live(&view)))
}

type OutputWriter = Box<dyn FnOnce(&mut dyn Write) -> pieces::Result<()> + Send>;

pub async fn send_output(
    reader: PageReader,
    runs: VisibleRuns,
    Path((key, download)): Path<(String, Download)>,
    Query(query): Query<DownloadQuery>,
) -> Result<Response, PageError> {
    let run = runs.find(&reader.client, &key).await?;
    let (write, query) =
        read_files(move || Ok((open_output(run, query.select(download))?, query))).await?;
    let body: Body = stream_written(move |output| write(output).map_err(io::Error::other));
    Ok(describe_download(query.select(download), body))
}

fn open_output(run: RunFolder, output: RunOutput<'_>) -> pieces::Result<OutputWriter> {
    let status = run.read_status()?;

    // A page shows many pictures, which must not each read the journal.
    if let Some(file) = status
        .files
        .iter()
        .find(|file| output == RunOutput::File(&file.path))
    {
        let mut content = run.open_extent(file.place).during("read the file")?;
        return Ok(Box::new(move |out| {
            io::copy(&mut content, out)
                .map(drop)
                .during("send the file")
        }));
    }

    let data = run.open_data()?;
    Ok(match output {
        RunOutput::Text => Box::new(move |out| results::write_output(&data, out)),
        RunOutput::Archive => Box::new(move |out| results::write_archive(&data, out)),
        RunOutput::Table(format) => Box::new(move |out| results::write_table(&data, format, out)),
        RunOutput::Log(None) => Box::new(move |out| results::write_run_log(&data, out)),
        RunOutput::Log(Some(wanted)) => {
            let piece = results::find_piece(&data, wanted)?;
            Box::new(move |out| results::write_piece_log(&data, &piece, out))
        }
        RunOutput::File(path) => {
            let place = results::find_file(&data, &status, path)?;
            Box::new(move |out| results::copy_extent(&data, place, out))
        }
    })
}
