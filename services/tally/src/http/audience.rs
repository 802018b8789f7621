//! Public pages of contests with an audience. They ignore tokens, and show standings only if the contest allows it.

use audience::{Page, Screen, Texts, find_base_url};
use axum::{
    Router,
    extract::{Path, State},
    http::{HeaderMap, Uri},
    routing::get,
};
use contests::standings::StandingsFilter;
use jiff::Timestamp;

use super::{
    public_contest::{find_public_contest, show_outage},
    receipts::{show_receipt, show_sheet},
};
use crate::{TallyService, definitions::CurrentContest};

/// Returns the public routes.
pub fn audience_routes(tally: &TallyService) -> Router {
    Router::new()
        .route("/voted/{contest}", get(show_sheet))
        .route("/voted/{contest}/{receipt}", get(show_receipt))
        .route("/screen/{contest}", get(show_screen))
        .route("/screen/{contest}/live", get(show_live_part))
        .with_state(tally.clone())
}

async fn render_screen(
    tally: &TallyService,
    name: &str,
    (uri, headers): (&Uri, &HeaderMap),
    render: impl FnOnce(Screen<'_>, &Texts) -> Page,
) -> Result<Page, Page> {
    let texts = Texts::for_request(headers);
    let CurrentContest { definition, gate } =
        find_public_contest(&tally.0.definitions, name, texts).await?;
    let data = tally
        .read_standings_data(definition.clone(), &gate)
        .await
        .map_err(|error| {
            tracing::debug!(%error, contest = name, "could not read the standings for a screen");
            show_outage(texts)
        })?;

    let filter = StandingsFilter {
        tally: Some(&definition.tallies[definition.board].name),
        top: Some(Screen::MAX_ROWS),
        ..StandingsFilter::default()
    };
    let now = Timestamp::now();
    let screen = Screen {
        definition: &definition,
        standings: &data.rank(filter),
        next_change: gate
            .find_planned_change(&definition.open, now)
            .map(|at| at.duration_since(now).unsigned_abs()),
        base_url: &find_base_url(&tally.find_public_url().unwrap_or_default(), headers, uri),
        live_path: &format!("{}/live", audience::screen_path(&definition.name)),
        is_shared: tally.find_shared_address().is_some(),
    };
    Ok(render(screen, texts))
}

async fn show_screen(
    State(tally): State<TallyService>,
    Path(name): Path<String>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Page, Page> {
    render_screen(&tally, &name, (&uri, &headers), |screen, texts| {
        screen.render(texts)
    })
    .await
}

async fn show_live_part(
    State(tally): State<TallyService>,
    Path(name): Path<String>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Page, Page> {
    render_screen(&tally, &name, (&uri, &headers), |screen, texts| {
        screen.render_live(texts)
    })
    .await
}
