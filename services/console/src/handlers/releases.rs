//! The version board, and the page of one service with its history.

use std::collections::BTreeMap;

use axum::{
    extract::{Path, Query, RawQuery, State},
    http::{HeaderMap, HeaderValue},
    response::{Redirect, Response},
};
use client::{BoardSelection, Client, ServiceVersions, TaggedBoard};
use jiff::Timestamp;
use maud::Html;
use serde::Deserialize;
use tokio_util::sync::CancellationToken;
use version_board::ServiceRow;

use super::{
    ANNOUNCEMENT_HEADER, MIN_EVENT_INTERVAL, PAUSE_HEADER, VERSION_HEADER, change_event,
    escape_header,
};
use crate::{
    ConsoleService,
    error::PageError,
    handlers::task::LONG_POLL,
    page::{self, BoardPage, ServiceDetails},
    session::PageReader,
};

/// Maximum number of deployments in the history of a service.
const HISTORY_LENGTH: usize = 100;

/// Query of the board: that of the API's `/versions`, and a page.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct BoardQuery {
    environment: String,
    search: String,
    problems: bool,
    drift: bool,
    page: usize,
    /// Tag of the board that the browser has.
    after: String,
}

impl BoardQuery {
    fn selection(&self) -> BoardSelection {
        let environments = self.environment.trim().to_owned();
        let search = self.search.trim().to_owned();
        BoardSelection {
            environments,
            search,
            problems: self.problems,
            drift: self.drift,
        }
    }
}

async fn read_board(client: &Client, asked: &BoardQuery) -> Result<BoardPage, PageError> {
    let selection = asked.selection();
    // Without a known tag, the API answers at once.
    let found = client.wait_for_versions(&selection, "", LONG_POLL).await?;
    let TaggedBoard { board, tag } = found.unwrap_or_default();
    Ok(BoardPage {
        board,
        tag: unquote(&tag),
        selection,
        number: asked.page,
        now: Timestamp::now(),
    })
}

/// Redirects to the board with the same filters.
pub async fn redirect_to_board(RawQuery(query): RawQuery) -> Redirect {
    let query = query.map(|query| format!("?{query}")).unwrap_or_default();
    Redirect::to(&format!("/releases{query}"))
}

pub async fn show_board(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Query(asked): Query<BoardQuery>,
) -> Result<Html, PageError> {
    Ok(page::releases(
        &read_board(&reader.client, &asked).await?,
        service.is_simulated,
        reader.signed_in(),
    ))
}

/// Returns the live part of the board as a response to the script.
pub async fn show_board_changes(
    reader: PageReader,
    Query(asked): Query<BoardQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let board = read_board(&reader.client, &asked).await?;
    let headers = [
        (PAUSE_HEADER, HeaderValue::from_static("2000")),
        (
            VERSION_HEADER,
            HeaderValue::from_str(&board.tag).unwrap_or(HeaderValue::from_static("")),
        ),
        (
            ANNOUNCEMENT_HEADER,
            escape_header(&page::announce_releases(&board)),
        ),
    ];
    Ok((HeaderMap::from_iter(headers), page::releases_live(&board)))
}

/// State of a stream.
struct BoardStream {
    client: Client,
    stopping: CancellationToken,
    asked: BoardQuery,
}

/// Sends an event `change` for every change of the board. Its id is the board's tag.
pub async fn stream_board(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Query(mut asked): Query<BoardQuery>,
    headers: HeaderMap,
) -> Response {
    if let Some(last) = headers.get("last-event-id").and_then(|id| id.to_str().ok()) {
        last.clone_into(&mut asked.after);
    }

    let stream = BoardStream {
        client: reader.client,
        stopping: service.stopping,
        asked,
    };
    bootstrap::http::stream_events(stream, |mut stream| async move {
        let board = stream.wait_for_change().await?;
        Some((
            change_event(
                &board.tag,
                &page::releases_live(&board),
                &page::announce_releases(&board),
            ),
            stream,
        ))
    })
}

impl BoardStream {
    /// Waits for the next change. `None` ends the stream, and the browser reconnects.
    async fn wait_for_change(&mut self) -> Option<BoardPage> {
        let selection = self.asked.selection();
        loop {
            let known = if self.asked.after.is_empty() {
                String::new()
            } else {
                format!("\"{}\"", self.asked.after)
            };

            let changed = async {
                let answer = self.client.wait_for_versions(&selection, &known, LONG_POLL);
                tokio::join!(answer, tokio::time::sleep(MIN_EVENT_INTERVAL)).0
            };
            let answer = tokio::select! {
                () = self.stopping.cancelled() => return None,
                answer = changed => answer.ok()?,
            };

            let Some(TaggedBoard { board, tag }) = answer else {
                // Nothing has changed. Without a tag, the API sends the same board again, so that its ages are updated.
                self.asked.after.clear();
                continue;
            };

            self.asked.after = unquote(&tag);
            let tag = self.asked.after.clone();
            let number = self.asked.page;
            return Some(BoardPage {
                board,
                tag,
                selection,
                number,
                now: Timestamp::now(),
            });
        }
    }
}

/// Returns an `ETag` without its quotation marks, for addresses.
fn unquote(tag: &str) -> String {
    tag.trim_matches('"').to_owned()
}

async fn read_service(client: &Client, name: &str) -> Result<ServiceDetails, PageError> {
    // A row has its environments in alphabetical order. Only the board knows which one a release reaches first.
    let selection = BoardSelection {
        search: name.to_owned(),
        ..BoardSelection::default()
    };
    let (service, history, board) = tokio::join!(
        client.service_versions(name),
        client.version_history(name, HISTORY_LENGTH),
        client.versions(&selection),
    );

    let history = history?;
    let environments = board?.environments;
    let service = match (service, name.parse()) {
        // A service that was removed everywhere is not on the board, but has a history.
        (Err(error), Ok(name)) if error.status() == Some(404) => ServiceVersions {
            row: ServiceRow {
                name,
                cells: BTreeMap::new(),
            },
            workloads: vec![],
        },
        (service, _) => service?,
    };

    Ok(ServiceDetails {
        environments,
        service,
        history,
        now: Timestamp::now(),
    })
}

pub async fn show_service(reader: PageReader, Path(name): Path<String>) -> Result<Html, PageError> {
    Ok(page::service(
        &read_service(&reader.client, &name).await?,
        reader.signed_in(),
    ))
}

/// Returns the live part of a service's page as a response to the script.
pub async fn show_service_changes(
    reader: PageReader,
    Path(name): Path<String>,
) -> Result<(HeaderMap, Html), PageError> {
    let headers = HeaderMap::from_iter([(PAUSE_HEADER, HeaderValue::from_static("2000"))]);
    Ok((
        headers,
        page::service_live(&read_service(&reader.client, &name).await?),
    ))
}
