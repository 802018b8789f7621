//! Reads the progress and the outputs of computations that the runner executes.

use std::{
    fmt::Display,
    io::{self, Write},
};

use axum::{
    Json,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bootstrap::{
    HttpError,
    http::{Path, Query, stream_written},
};
use piece_store::{RemoteData, RunStore, STORAGE_FULL};
use pieces::{
    IoContext as _, RunStatus,
    earlier_starts::{EarlierStarts, write_earlier_starts},
    results::{self, TableFormat, TableOrder},
};
use serde::Deserialize;
use task_model::TaskId;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::Shared;

const TEXT: &str = "text/plain; charset=utf-8";
/// Runs that may be read at once. Each needs memory for a chunk of pieces and a window of outputs.
static READERS: Semaphore = Semaphore::const_new(12);

/// The data of a run, with its place among the [`READERS`].
struct OpenRun {
    data: RemoteData,
    _place: SemaphorePermit<'static>,
}

/// What to read of a run.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum RunPart {
    Progress,
    Output,
    Files,
    Log,
    Records,
    Table,
    Pieces,
    Tail,
}

#[derive(Deserialize)]
pub(super) struct PartQuery {
    /// One piece of the log.
    piece: Option<String>,
    /// One of the files.
    path: Option<String>,
    /// Positions of the pieces of the output: the first, and that after the last.
    from: Option<u32>,
    to: Option<u32>,
    format: Option<TableFormat>,
    sort: Option<String>,
    #[serde(default)]
    descending: bool,
}

/// Returns a part of a run. The caller has checked that its tenant owns the task.
pub(super) async fn read_run(
    State(api): Shared,
    Path((id, part)): Path<(TaskId, RunPart)>,
    Query(query): Query<PartQuery>,
) -> Result<Response, HttpError> {
    let store = api.servers.open_run(id);
    match (part, query.piece, query.path) {
        (RunPart::Progress, ..) => Ok(Json(read_status(store.as_ref()).await?).into_response()),
        (RunPart::Output, ..) if query.from.is_some() || query.to.is_some() => {
            let status = read_status(store.as_ref()).await?.unwrap_or_default();
            let pieces = query.from.unwrap_or_default()..query.to.unwrap_or(u32::MAX);
            Ok(stream(TEXT, open_data(store).await?, move |data, out| {
                results::write_output_range(data, &status, pieces, out)
            }))
        }
        (RunPart::Output, ..) => stream_output(store).await,
        (RunPart::Table, ..) => {
            let format = query.format.unwrap_or(TableFormat::Csv);
            Ok(stream(
                format.media_type(),
                open_data(store).await?,
                move |data, out| results::write_table(data, format, out),
            ))
        }
        (RunPart::Pieces, ..) => {
            let order = TableOrder {
                sort: query.sort,
                descending: query.descending,
            };
            Ok(Json(
                search(open_data(store).await?, move |data| {
                    results::read_sorted_table(data, &order)
                })
                .await?
                .1,
            )
            .into_response())
        }
        (RunPart::Tail, wanted, _) => {
            let (_, tail) = search(open_data(store).await?, move |data| {
                results::read_tail(
                    data,
                    &results::find_piece(data, &wanted.unwrap_or_default())?,
                )
            })
            .await?;
            Ok(Json(tail).into_response())
        }
        (RunPart::Records, ..) => stream_records(store).await,
        (RunPart::Files, _, Some(path)) => stream_file(store, path).await,
        (RunPart::Files, ..) => Ok(stream(
            "application/x-tar",
            open_data(store).await?,
            |data, out| results::write_archive(data, out),
        )),
        (RunPart::Log, None, _) => Ok(stream(TEXT, open_data(store).await?, |data, out| {
            results::write_run_log(data, out)
        })),
        (RunPart::Log, Some(wanted), _) => {
            let (data, piece) = search(open_data(store).await?, move |data| {
                results::find_piece(data, &wanted)
            })
            .await?;
            Ok(stream(TEXT, data, move |data, out| {
                results::write_piece_log(data, &piece, out)
            }))
        }
    }
}

async fn read_status(store: Option<&RunStore>) -> Result<Option<RunStatus>, HttpError> {
    let Some(store) = store else { return Ok(None) };
    store.read_status().await.map_err(storage_unavailable)
}

async fn open_data(store: Option<RunStore>) -> Result<OpenRun, HttpError> {
    let store = store.ok_or_else(pieces_not_listed)?;
    let state = store
        .read_state()
        .await
        .map_err(storage_unavailable)?
        .ok_or_else(pieces_not_listed)?;
    let place = READERS.acquire().await.map_err(storage_unavailable)?;
    Ok(OpenRun {
        data: store.open_data(Some(state)),
        _place: place,
    })
}

fn pieces_not_listed() -> HttpError {
    HttpError::new(
        StatusCode::NOT_FOUND,
        "no-result",
        "the computation has not listed its pieces yet",
    )
}

/// Streams the standard output of the result.
pub(super) async fn stream_output(store: Option<RunStore>) -> Result<Response, HttpError> {
    Ok(stream(TEXT, open_data(store).await?, |data, out| {
        results::write_output(data, out)
    }))
}

async fn stream_records(store: Option<RunStore>) -> Result<Response, HttpError> {
    let run = open_data(store.clone()).await?;

    let state = run.data.state().cloned();
    let store = store.expect("it was opened above");
    let journal = store
        .copy_records(state.as_ref())
        .await
        .map_err(storage_unavailable)?;
    let image = store.read_image().await.map_err(storage_unavailable)?;
    let starts = EarlierStarts {
        history: state.map(|state| state.history).unwrap_or_default(),
        image: image.map(|image| (image.name, image.digest)),
    };

    Ok(stream("application/octet-stream", run, move |_, out| {
        write_earlier_starts(&starts, &journal, out).during("send the records")
    }))
}

async fn stream_file(store: Option<RunStore>, path: String) -> Result<Response, HttpError> {
    let status = read_status(store.as_ref()).await?.unwrap_or_default();
    let (data, place) = search(open_data(store).await?, move |data| {
        results::find_file(data, &status, &path)
    })
    .await?;
    let response = stream("application/octet-stream", data, move |data, out| {
        results::copy_extent(data, place, out)
    });
    Ok(([(header::CONTENT_LENGTH, place.bytes)], response).into_response())
}

/// Finds something in the pieces, on a thread for blocking work.
async fn search<T: Send + 'static>(
    run: OpenRun,
    find: impl FnOnce(&RemoteData) -> pieces::Result<T> + Send + 'static,
) -> Result<(OpenRun, T), HttpError> {
    match tokio::task::spawn_blocking(move || find(&run.data).map(|found| (run, found)))
        .await
        .map_err(storage_unavailable)?
    {
        Ok(found) => Ok(found),
        Err(error @ pieces::Error::Invalid { .. }) => Err(HttpError::not_found(error.describe())),
        Err(error) => Err(storage_unavailable(error)),
    }
}

/// Sends what a blocking function writes.
fn stream(
    content_type: &'static str,
    run: OpenRun,
    write: impl FnOnce(&RemoteData, &mut dyn Write) -> pieces::Result<()> + Send + 'static,
) -> Response {
    let body = stream_written(move |output| {
        let written = write(&run.data, output);
        drop(run);
        written.map_err(io::Error::other)
    });
    ([(header::CONTENT_TYPE, content_type)], body).into_response()
}

pub(super) fn storage_unavailable(error: impl Display) -> HttpError {
    tracing::warn!(%error, "request to the storage for tasks failed");
    if error.to_string().contains(STORAGE_FULL) {
        return HttpError::new(StatusCode::FORBIDDEN, "quota-exceeded", STORAGE_FULL);
    }
    HttpError::unavailable("the storage for tasks does not answer; try again")
}
