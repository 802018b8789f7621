//! The standings of one contest.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use audience::{Screen, Texts};
use axum::{
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderValue, header},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Error, Lines};
use jiff::Timestamp;
use maud::Html;
use serde::Deserialize;

use super::system::count_waiting_ballots;
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, ContestLayout, ContestPage, Period},
    session::PageReader,
};

/// Query parameter: the number of rows per tally that the page and its stream request. It is more than the page shows,
/// because stacks and distributions need all rows of their tally, such as five per choice for stars.
const TOP_ROWS: (&str, &str) = ("top", "600");

/// Query of the page, its changes and its stream.
#[derive(Debug, Deserialize)]
pub struct ContestQuery {
    view: Option<String>,
    pub(super) since: Option<Period>,
    /// Version of the live part that the browser has.
    pub(super) after: Option<String>,
}

impl ContestQuery {
    pub(super) fn layout(&self) -> ContestLayout {
        ContestLayout::parse(self.view.as_deref())
    }
}

/// Returns a hash of the live part, which serves as its version.
pub(super) fn hash_live_part(live: &Html) -> String {
    let mut hasher = DefaultHasher::new();
    live.clone().into_string().hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Opens the stream of standings with their history.
pub(super) async fn open_standings(client: &Client, name: &str) -> Result<Lines, Error> {
    client
        .standings_stream(name, &[TOP_ROWS, ("history", "true")])
        .await
}

impl ConsoleService {
    /// Returns the client that reads standings. In a frame on another site, the browser sends no login cookie, so the
    /// client with `embed_token` reads them, if there is one.
    pub(super) fn choose_client(&self, reader: &PageReader, layout: ContestLayout) -> Client {
        let is_frame = layout == ContestLayout::Embedded && reader.signed_in().is_none();
        if is_frame && let Some(client) = &self.frame_client {
            client.clone()
        } else {
            reader.client.clone()
        }
    }
}

async fn read_page(
    client: &Client,
    name: &str,
    asked: &ContestQuery,
) -> Result<ContestPage, Error> {
    let (defined, read) = tokio::try_join!(
        client.contest_defined(name),
        client.standings_with_history(name, &[TOP_ROWS])
    )?;
    let (_, definition) = defined;

    let mut page = ContestPage {
        definition,
        standings: read.standings,
        history: read.history,
        waiting: None,
        layout: asked.layout(),
        period: asked.since,
    };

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
    headers: HeaderMap,
) -> Result<Response, PageError> {
    if asked.layout() == ContestLayout::Screen {
        return show_screen(&reader.client, &name, &headers, |screen, texts| {
            screen.render(texts)
        })
        .await;
    }

    let shown = read_page(
        &service.choose_client(&reader, asked.layout()),
        &name,
        &asked,
    )
    .await?;

    // Only this layout has no forms and no links that change anything, so other sites may embed it.
    let policy = (shown.layout == ContestLayout::Embedded)
        .then_some((header::CONTENT_SECURITY_POLICY, service.frame_policy));
    let version = hash_live_part(&page::contest_live(&shown));
    Ok((
        HeaderMap::from_iter(policy),
        page::contest(&shown, &version, reader.signed_in()),
    )
        .into_response())
}

/// Returns only the live part, for a script without event stream.
pub async fn show_changes(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<ContestQuery>,
    headers: HeaderMap,
) -> Result<Response, PageError> {
    if asked.layout() == ContestLayout::Screen {
        return show_screen(&reader.client, &name, &headers, |screen, texts| {
            screen.render_live(texts)
        })
        .await;
    }

    let shown = read_page(
        &service.choose_client(&reader, asked.layout()),
        &name,
        &asked,
    )
    .await?;
    let live = page::contest_live(&shown);

    let headers = HeaderMap::from_iter([
        (super::PAUSE_HEADER, HeaderValue::from_static("2000")),
        (
            super::VERSION_HEADER,
            super::escape_header(&hash_live_part(&live)),
        ),
        (
            super::ANNOUNCEMENT_HEADER,
            super::escape_header(&page::announce_contest(&shown)),
        ),
    ]);
    Ok((headers, live).into_response())
}

/// Shows the big screen of a contest. `render` chooses the whole page or its live part.
async fn show_screen(
    client: &Client,
    name: &str,
    headers: &HeaderMap,
    render: impl FnOnce(Screen<'_>, &Texts) -> audience::Page,
) -> Result<Response, PageError> {
    let (contest, definition) = client.contest_defined(name).await?;
    // Only such a contest can hide its standings.
    if definition.audience.is_some() {
        return Ok(Redirect::to(&audience::screen_path(&definition.name)).into_response());
    }

    let top = Screen::MAX_ROWS.to_string();
    let standings = client
        .standings(
            name,
            &[
                ("tally", &definition.tallies[definition.board].name),
                ("top", &top),
            ],
        )
        .await?;

    let now = Timestamp::now();
    let screen = Screen {
        definition: &definition,
        standings: &standings,
        next_change: contest
            .gate()
            .find_planned_change(&definition.open, now)
            .map(|at| at.duration_since(now).unsigned_abs()),
        base_url: "",
        live_path: &format!("/standings/{}/changes?view=screen", definition.name),
        is_shared: false,
    };
    Ok(render(screen, Texts::for_request(headers)).into_response())
}
