//! Public pages of contests with an audience. They ignore tokens, and show standings only if the contest allows it.

use audience::{Page, Screen, Texts, find_base_url};
use axum::{
    Router,
    extract::{MatchedPath, Path, State},
    http::{HeaderMap, Uri},
    routing::get,
};
use contests::standings::StandingsFilter;
use jiff::Timestamp;

use super::{
    public_contest::{find_public_contest, show_outage},
    receipts::{show_receipt, show_sheet},
};
use crate::{TallyService, rankings::WantedRankings};

/// Route of the part of a screen that changes.
const LIVE_ROUTE: &str = "/screen/{contest}/live";

/// Returns the public routes.
pub fn audience_routes(tally: &TallyService) -> Router {
    Router::new()
        .route("/voted/{contest}", get(show_sheet))
        .route("/voted/{contest}/{receipt}", get(show_receipt))
        .route("/screen/{contest}", get(show_screen))
        .route(LIVE_ROUTE, get(show_screen))
        .with_state(tally.clone())
}

async fn show_screen(
    State(tally): State<TallyService>,
    Path(name): Path<String>,
    route: MatchedPath,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Page, Page> {
    let texts = Texts::for_request(&headers);
    let contest = find_public_contest(&tally.definitions, &name, texts).await?;
    let (definition, gate) = (&contest.definition, &contest.gate);
    let board = Some(definition.tallies[definition.board].name.as_str());

    let wanted = WantedRankings {
        tally: board,
        period: None,
    };
    let data = tally.standings.read_rankings(&contest, wanted).await;
    let data = data.map_err(|error| {
        tracing::debug!(%error, contest = name, "could not read the standings for a screen");
        show_outage(texts)
    })?;

    let filter = StandingsFilter {
        tally: board,
        top: Some(Screen::MAX_ROWS),
        ..StandingsFilter::default()
    };
    let now = Timestamp::now();
    let screen = Screen {
        definition,
        standings: &data.rank(filter),
        next_change: gate
            .find_planned_change(&definition.open, now)
            .map(|at| at.duration_since(now).unsigned_abs()),
        base_url: &find_base_url(&tally.find_public_url().unwrap_or_default(), &headers, &uri),
        live_path: &format!("{}/live", audience::screen_path(&definition.name)),
        is_shared: tally.find_shared_address().is_some(),
    };
    if route.as_str().ends_with(LIVE_ROUTE) {
        Ok(screen.render_live(texts))
    } else {
        Ok(screen.render(texts))
    }
}
