//! `GET /swj/{id}/…`: output, files, table and log of a computation that consists of one command.

use axum::{extract::State, response::Response};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use pieces::{
    PieceTail,
    results::{SortedTable, TableFormat},
};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::{
    EntrypointService,
    error_responses::{AmbiguousId, Busy, NoRun},
};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct FilesQuery {
    /// Path of one file, which is returned instead of the archive.
    #[param(nullable = false)]
    path: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LogQuery {
    /// Value of one piece, or its position such as `#3`, or `join`.
    #[param(nullable = false)]
    piece: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OutputQuery {
    /// Position of the first piece. With `from` or `to`, the output is that of the pieces, even if there is a `join`.
    #[param(nullable = false)]
    from: Option<u32>,
    /// Position after the last piece.
    #[param(nullable = false)]
    to: Option<u32>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TableQuery {
    /// Format; by default `csv`.
    #[param(inline, nullable = false)]
    format: Option<TableFormat>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PiecesQuery {
    /// Name of the column to sort by; by default `index`.
    #[param(nullable = false)]
    sort: Option<String>,
    /// True if the largest value comes first.
    #[param(nullable = false)]
    descending: Option<bool>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TailQuery {
    /// Value of the piece, or its position such as `#3`.
    piece: String,
}

/// Get the output of a computation
///
/// Streams the standard output of `join`, or else that of the successful pieces in their order.
#[utoipa::path(
    get, path = "/swj/{id}/output", tag = "tasks", operation_id = "output",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), OutputQuery),
    responses(
        (status = 200, description = "The output so far.", body = String, content_type = "text/plain"),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_output(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(OutputQuery { from, to }): Query<OutputQuery>,
) -> Result<Response, HttpError> {
    let query = [
        ("from", from.map(|from| from.to_string())),
        ("to", to.map(|to| to.to_string())),
    ];
    service
        .runs
        .read_run(
            &service.runs.find_run(&caller, &id).await?,
            "output",
            &query,
        )
        .await
}

/// Get the files of a computation
///
/// Streams the files of `join`, or else those of the successful pieces, as a tar archive.
#[utoipa::path(
    get, path = "/swj/{id}/files", tag = "tasks", operation_id = "files",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), FilesQuery),
    responses(
        (status = 200, description = "The archive, or one file.", content((String = "application/x-tar"), (String = "application/octet-stream"))),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_files(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(FilesQuery { path }): Query<FilesQuery>,
) -> Result<Response, HttpError> {
    service
        .runs
        .read_run(
            &service.runs.find_run(&caller, &id).await?,
            "files",
            &[("path", path)],
        )
        .await
}

/// Get the log of a computation
///
/// Streams the ending and the standard error of each piece that has failed or has written to standard error.
#[utoipa::path(
    get, path = "/swj/{id}/log", tag = "tasks", operation_id = "piece_log",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), LogQuery),
    responses(
        (status = 200, description = "The log.", body = String, content_type = "text/plain"),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_log(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(LogQuery { piece }): Query<LogQuery>,
) -> Result<Response, HttpError> {
    service
        .runs
        .read_run(
            &service.runs.find_run(&caller, &id).await?,
            "log",
            &[("piece", piece)],
        )
        .await
}

/// Get the table of a computation
///
/// Streams one row per piece or batch: its values, state, exit code, seconds, memory and output. An output that is a
/// JSON object becomes columns.
#[utoipa::path(
    get, path = "/swj/{id}/table", tag = "tasks", operation_id = "piece_table",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), TableQuery),
    responses(
        (status = 200, description = "The table.", content((String = "text/csv"), (String = "application/x-ndjson"))),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_table(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(TableQuery { format }): Query<TableQuery>,
) -> Result<Response, HttpError> {
    let query = [(
        "format",
        (format == Some(TableFormat::Jsonl)).then(|| "jsonl".to_owned()),
    )];
    service
        .runs
        .read_run(&service.runs.find_run(&caller, &id).await?, "table", &query)
        .await
}

/// Get the first pieces of a computation
///
/// Returns the first 200 rows of its table, sorted by any column. Long cells are shortened.
#[utoipa::path(
    get, path = "/swj/{id}/pieces", tag = "tasks", operation_id = "sorted_pieces",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), PiecesQuery),
    responses(
        (status = 200, description = "The rows.", body = SortedTable),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_pieces(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(PiecesQuery { sort, descending }): Query<PiecesQuery>,
) -> Result<Response, HttpError> {
    let query = [
        ("sort", sort),
        (
            "descending",
            descending.map(|descending| descending.to_string()),
        ),
    ];
    service
        .runs
        .read_run(
            &service.runs.find_run(&caller, &id).await?,
            "pieces",
            &query,
        )
        .await
}

/// Get the latest output of a piece
///
/// Returns the ends of its standard output and standard error, also while it runs.
#[utoipa::path(
    get, path = "/swj/{id}/tail", tag = "tasks", operation_id = "piece_tail",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), TailQuery),
    responses(
        (status = 200, description = "The ends, with their positions.", body = PieceTail),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_tail(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(TailQuery { piece }): Query<TailQuery>,
) -> Result<Response, HttpError> {
    let query = [("piece", Some(piece))];
    service
        .runs
        .read_run(&service.runs.find_run(&caller, &id).await?, "tail", &query)
        .await
}

/// Get the records of a computation
///
/// Streams what its earlier starts have done, from which `marea run --dry-run` finds the pieces that would run. The
/// content is meant for the command line of the same version.
#[utoipa::path(
    get, path = "/swj/{id}/records", tag = "tasks", operation_id = "records",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "The records.", body = String, content_type = "application/octet-stream"),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_records(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Response, HttpError> {
    service
        .runs
        .read_run(&service.runs.find_run(&caller, &id).await?, "records", &[])
        .await
}
