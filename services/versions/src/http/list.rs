//! `GET /versions`: the board as JSON, CSV or a stream of events.

use std::time::Duration;

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Query, accepts, client_has_tag,
        error_responses::{Denied, Invalid},
    },
};
use task_model::{TenantName, access::Scope};
use tokio::time::Instant;
use version_board::VersionBoard;

use super::{
    browser::ProgramRequest,
    csv::encode_board,
    filter::{BoardFilter, BoardQuery},
    stream::stream_board,
};
use crate::{Versions, board_snapshot::EncodedJson};

/// Show the version board
///
/// Shows which version of each service runs in each environment, and whether it works. With `wait` and `If-None-Match`,
/// responds at the next change. With `Accept: text/event-stream`, sends the board as an event `board`, then the changed
/// services as events `changes`.
#[utoipa::path(
    get, path = "/versions", tag = "versions", operation_id = "versions",
    params(
        BoardQuery,
        ("If-None-Match" = Option<String>, Header, description = "An `ETag`. The response is 304 if the board has not changed.", nullable = false),
    ),
    responses(
        (status = 200, description = "The board.", content((VersionBoard = "application/json"), (String = "text/csv"), (String = "text/event-stream")), headers(("ETag" = String, description = "Changes with the board."))),
        (status = 303, description = "A browser is sent to the web page."),
        (status = 304, description = "The board has not changed."),
        Invalid,
        Denied,
    ),
)]
pub async fn list_versions(
    State(versions): State<Versions>,
    _: ProgramRequest,
    caller: Caller,
    Query(query): Query<BoardQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;
    let tenant = caller.tenant.name.clone();
    let filter = query.filter()?;
    let wait = query.wait()?;
    let wants_csv = query.wants_csv()?;

    versions.await_first_state().await?;
    if wants_csv.unwrap_or_else(|| accepts(&headers, "text/csv")) {
        let csv = encode_board(&filter.apply(&versions.board(&tenant).board));
        let disposition = (
            header::CONTENT_DISPOSITION,
            "attachment; filename=\"versions.csv\"",
        );
        return Ok((
            [
                (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
                disposition,
            ],
            csv,
        )
            .into_response());
    }

    if accepts(&headers, "text/event-stream") {
        return Ok(stream_board(versions, tenant, filter, &headers));
    }
    Ok(answer_json(
        &headers,
        versions
            .await_board(&tenant, &filter, &headers, wait.unwrap_or_default())
            .await,
    ))
}

fn answer_json(asked: &HeaderMap, board: EncodedJson) -> Response {
    let tag = format!("\"{}\"", board.tag);
    if client_has_tag(asked, &tag) {
        return (StatusCode::NOT_MODIFIED, [(header::ETAG, tag)]).into_response();
    }
    let headers = [
        (header::ETAG, tag),
        (header::VARY, "accept".to_owned()),
        (header::CACHE_CONTROL, "no-cache".to_owned()),
        (header::CONTENT_TYPE, "application/json".to_owned()),
    ];
    (headers, board.json).into_response()
}

impl Versions {
    /// Returns the selected part of the board as soon as it differs from the client's copy, at the latest after `wait`.
    async fn await_board(
        &self,
        tenant: &TenantName,
        filter: &BoardFilter,
        asked: &HeaderMap,
        wait: Duration,
    ) -> EncodedJson {
        let deadline = Instant::now() + wait;
        loop {
            let snapshot = self.board(tenant);
            let encoded = snapshot.encode(&filter.apply(&snapshot.board));
            let left = deadline.saturating_duration_since(Instant::now());
            let is_known = client_has_tag(asked, &format!("\"{}\"", encoded.tag));
            if !is_known || left.is_zero() || !self.wait_for_change(&snapshot, left).await {
                return encoded;
            }
        }
    }
}
