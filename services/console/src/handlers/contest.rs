//! The standings of one contest.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use axum::{
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderValue, header},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Error, Lines};
use contests::standings::{MAX_REQUESTED_ROWS, StandingsWithHistory};
use maud::Markup;
use serde::Deserialize;

use super::{TableQuery, system::count_waiting_ballots};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, ContestLayout, ContestPage},
    session::PageReader,
};

/// Query parameter: the number of rows per tally that the page and its stream request. It is more than the page shows,
/// because a medal table needs all rows of its tally: 25 faculties in 12 disciplines have up to 300 rows.
const TOP_ROWS: (&str, &str) = ("top", "300");

/// Query of the page, its changes and its stream.
#[derive(Debug, Deserialize)]
pub struct ContestQuery {
    view: Option<String>,
    /// Version of the live part that the browser has.
    pub(super) after: Option<String>,
}

impl ContestQuery {
    pub(super) fn layout(&self) -> ContestLayout {
        ContestLayout::parse(self.view.as_deref())
    }
}

/// Returns a hash of the live part, which serves as its version.
pub(super) fn hash_live_part(live: &Markup) -> String {
    let mut hasher = DefaultHasher::new();
    live.0.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Opens the stream of standings with their history. Servers of older versions refuse to send the history.
pub(super) async fn open_standings(client: &Client, name: &str) -> Result<Lines, Error> {
    match client.standings_stream(name, &[TOP_ROWS, ("history", "true")]).await {
        Err(error) if error.status() == Some(400) => client.standings_stream(name, &[TOP_ROWS]).await,
        opened => opened,
    }
}

/// Reads the current standings, without their history from servers of older versions.
async fn read_standings(client: &Client, name: &str) -> Result<StandingsWithHistory, Error> {
    match client.standings_with_history(name, &[TOP_ROWS]).await {
        Err(error) if error.status() == Some(400) => {
            let standings = client.standings(name, &[TOP_ROWS]).await?;
            Ok(StandingsWithHistory { standings, history: None })
        }
        read => read,
    }
}

impl ConsoleService {
    /// Returns the client that reads standings. In a frame on another site, the browser sends no login cookie, so the
    /// client with `embed_token` reads them, if there is one.
    pub(super) fn choose_client(&self, reader: &PageReader, layout: ContestLayout) -> Client {
        let is_frame = layout == ContestLayout::Embedded && reader.signed_in().is_none();
        self.frame_client.as_ref().filter(|_| is_frame).unwrap_or(&reader.client).clone()
    }
}

async fn read_page(client: &Client, name: &str, layout: ContestLayout) -> Result<ContestPage, Error> {
    let (defined, read) = tokio::try_join!(client.contest_defined(name), read_standings(client, name))?;
    let (_, definition) = defined;
    let mut page = ContestPage { definition, standings: read.standings, history: read.history, waiting: None, layout };
    if page.shows_waiting() {
        page.waiting = count_waiting_ballots(client).await;
    }
    Ok(page)
}

pub async fn show_page(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<ContestQuery>,
) -> Result<Response, PageError> {
    let shown = read_page(&service.choose_client(&reader, asked.layout()), &name, asked.layout()).await?;
    if shown.layout == ContestLayout::Screen && shown.definition.audience.is_some() {
        return Ok(Redirect::to(&audience::screen_path(&shown.definition.name)).into_response());
    }
    // Only this layout has no forms and no links that change anything, so other sites may embed it.
    let policy =
        (shown.layout == ContestLayout::Embedded).then_some((header::CONTENT_SECURITY_POLICY, service.frame_policy));
    let version = hash_live_part(&page::contest_live(&shown));
    Ok((HeaderMap::from_iter(policy), page::contest(&shown, &version, reader.signed_in())).into_response())
}

/// Returns only the live part, for a script without event stream.
pub async fn show_changes(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<ContestQuery>,
) -> Result<(HeaderMap, Markup), PageError> {
    let shown = read_page(&service.choose_client(&reader, asked.layout()), &name, asked.layout()).await?;
    let live = page::contest_live(&shown);
    let headers = HeaderMap::from_iter([
        (super::PAUSE_HEADER, HeaderValue::from_static("2000")),
        (super::VERSION_HEADER, super::escape_header(&hash_live_part(&live))),
        (super::ANNOUNCEMENT_HEADER, super::escape_header(&page::announce_contest(&shown))),
    ]);
    Ok((headers, live))
}

/// Shows a page of one tally.
pub async fn show_tally(
    reader: PageReader,
    Path((name, tally)): Path<(String, String)>,
    Query(asked): Query<TableQuery>,
    Query(view): Query<ContestQuery>,
) -> Result<Response, PageError> {
    let top = asked.page.saturating_add(1).saturating_mul(page::ROWS_PER_PAGE).min(MAX_REQUESTED_ROWS).to_string();
    let query = [("tally", tally.as_str()), ("top", top.as_str())];
    let (defined, standings) =
        tokio::try_join!(reader.client.contest_defined(&name), reader.client.standings(&name, &query))?;
    if standings.hidden && defined.1.has_reveal() && view.layout() != ContestLayout::Private {
        return Ok(Redirect::to(&format!("/standings/{}", standings.contest)).into_response());
    }
    Ok(page::tally(&defined.1, &standings, &tally, asked.page, reader.signed_in()).into_response())
}
