//! `/vote/{contest}`: the public form of a contest with an audience. It ignores tokens.

mod ballot;
mod sheet;
mod visit;

use audience::{
    Answers, Notice, Page, Sheet, Texts, has_sheet, show_choice_of_contests, vote_path,
};
use axum::{
    Extension, Router,
    body::Body,
    extract::{Path, RawQuery, State},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use contests::gate::ContestState;
use http::{HeaderMap, StatusCode};

use self::visit::Visit;
use crate::{service::Ingest, voters::Peer};

/// Maximum size of a sent form: 16 fields of 1,000 characters, or a sheet with 256 long names, percent-encoded.
const MAX_FORM_BYTES: usize = 400 << 10;

/// Returns the public routes.
pub fn audience_routes(ingest: &Ingest) -> Router {
    Router::new()
        .route("/vote/{contest}", get(show_form).post(cast_form))
        .with_state(ingest.clone())
}

impl Ingest {
    /// Returns the names of the contests that have an audience.
    pub fn list_public_names(&self) -> Vec<String> {
        self.0
            .contests
            .list_public_contests()
            .iter()
            .map(|contest| contest.definition.name.clone())
            .collect()
    }

    /// Returns the start page of a listener for phones: the open contests, or a redirect if there is only one.
    pub fn show_open_contests(&self, headers: &HeaderMap) -> Response {
        let mut all = self.0.contests.list_public_contests();
        let resting = self.0.contests.list_resting_public();
        // The audience of another contest must not be led into a jury that asks for no code.
        if all.iter().any(|contest| !contest.definition.voters.is_jury)
            || resting.iter().any(|(_, is_jury)| !is_jury)
        {
            all.retain(|contest| !contest.definition.has_open_jury());
        }

        let open = all
            .iter()
            .filter(|contest| contest.current_state() == ContestState::Open);
        match open
            .map(|contest| &contest.definition)
            .collect::<Vec<_>>()
            .as_slice()
        {
            [only] => Redirect::to(&vote_path(&only.name)).into_response(),
            // Its page says whether it has ended, and leads to the results.
            [] if all.len() == 1 && resting.is_empty() => {
                Redirect::to(&vote_path(&all[0].definition.name)).into_response()
            }
            [] if all.is_empty() && resting.len() == 1 => {
                Redirect::to(&vote_path(&resting[0].0)).into_response()
            }
            open => show_choice_of_contests(Texts::for_request(headers), open).into_response(),
        }
    }
}

async fn show_form(
    State(ingest): State<Ingest>,
    Path(name): Path<String>,
    RawQuery(query): RawQuery,
    peer: Option<Extension<Peer>>,
    headers: HeaderMap,
) -> Result<Response, Page> {
    if name.bytes().any(|byte| byte.is_ascii_uppercase())
        && contests::definition::is_contest_name(&name.to_ascii_lowercase())
    {
        // The browser would not send its cookie to this path, and would get a second identity.
        let query = query.map(|query| format!("?{query}")).unwrap_or_default();
        return Ok(Redirect::to(&(vote_path(&name.to_ascii_lowercase()) + &query)).into_response());
    }

    ingest.0.contests.wake_contest(&name).await;
    let visit = Visit::begin(&ingest, &name, peer, &headers, None).map_err(keep_link_valid)?;

    let parameters = Answers::parse(query.unwrap_or_default().as_bytes()).unwrap_or_default();
    let show = if has_sheet(&visit.contest.definition) {
        sheet::open
    } else {
        ballot::show_form
    };
    Ok(show(&visit, &parameters))
}

async fn cast_form(
    State(ingest): State<Ingest>,
    Path(name): Path<String>,
    peer: Option<Extension<Peer>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Page> {
    // First, because the contest may close while the body arrives.
    let body = axum::body::to_bytes(body, MAX_FORM_BYTES).await;
    let answers = body.as_deref().ok().and_then(Answers::parse);
    let body = if answers.is_some() { body.ok() } else { None };
    let answers = answers.unwrap_or_default();

    ingest
        .0
        .contests
        .wake_contest(&name.to_ascii_lowercase())
        .await;
    let visit = Visit::begin(&ingest, &name, peer, &headers, Some(&answers))?;
    let Some(body) = body else {
        return Ok(ballot::show_again(
            &visit,
            &Answers::default(),
            Some(Notice::NotSent),
            &[],
            StatusCode::BAD_REQUEST,
        ));
    };

    Ok(match Sheet::find_owner(&answers) {
        Some(owner) if has_sheet(&visit.contest.definition) => {
            sheet::cast(&ingest, &visit, owner, &answers, &body).await
        }
        _ => ballot::cast(&ingest, &visit, &answers, &body).await,
    })
}

/// Replaces the status of a contest that is not open, because that is no error for a link.
fn keep_link_valid(page: Page) -> Page {
    if page.status == StatusCode::CONFLICT {
        page.with_status(StatusCode::OK)
    } else {
        page
    }
}
