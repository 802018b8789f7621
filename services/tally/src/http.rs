//! HTTP routes.

mod access;
pub mod admin;
pub mod audience;
pub mod contests;
pub mod deletion;
pub mod file_casts;
pub mod log;
pub mod organizers;
pub mod orphans;
mod public_contest;
pub mod receipts;
pub mod standings;
pub mod strikes;

use ::contests::Round;
use axum::http::StatusCode;
use bootstrap::{Caller, HttpError};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::{
    StoreError,
    definitions::{CurrentContest, DefinitionCache},
};

/// Detail of the error `not-final`.
const STILL_COUNTING: &str = "the last ballots are still being counted; try again in a moment";

/// Returns a contest's current definition and gate, or status 404.
async fn find_contest(
    definitions: &DefinitionCache,
    name: &str,
) -> Result<CurrentContest, HttpError> {
    let found = definitions.read_current(name).await?;
    let found = found.ok_or_else(|| explain_missing(name))?;
    definitions.catalog.note_use(name);
    Ok(found)
}

fn explain_missing(name: &str) -> HttpError {
    let shown: String = name.chars().take(40).collect();
    HttpError::not_found(format!(
        "there is no contest `{shown}`; GET /contests lists all"
    ))
}

/// Selects a round.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RoundQuery {
    /// Number of a round, from 1. Default: the current one.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1)]
    round: Option<Round>,
}

/// Returns a contest in its current round, if the caller may organize it.
async fn find_managed(
    definitions: &DefinitionCache,
    caller: &Caller,
    name: &str,
) -> Result<CurrentContest, HttpError> {
    caller.require_organizer()?;
    let contest = find_contest(definitions, name).await?;
    require_manager(definitions, caller, name).await?;
    Ok(contest)
}

async fn require_manager(
    definitions: &DefinitionCache,
    caller: &Caller,
    name: &str,
) -> Result<(), HttpError> {
    let owners = definitions.read_owners(&[name]).await?;
    if caller.may_manage(owners.by_name.get(name).map(|contest| &contest.tenant)) {
        return Ok(());
    }
    Err(explain_foreign(name))
}

fn explain_foreign(name: &str) -> HttpError {
    let detail = format!("the contest `{name}` does not belong to your tenant");
    HttpError::new(StatusCode::FORBIDDEN, "foreign-contest", detail)
}

/// Returns a contest in one of its rounds, by default the current one, or status 404.
fn select_round(
    contest: CurrentContest,
    round: Option<Round>,
) -> Result<CurrentContest, HttpError> {
    let name = contest.definition.name.clone();
    let current = contest.gate.round;
    let selected = contest.select_round(round.unwrap_or(current));
    selected.ok_or_else(|| {
        HttpError::not_found(format!(
            "`{name}` has no such round; the current one is {current}"
        ))
    })
}

/// Converts an error to status 503 and logs its cause.
impl From<StoreError> for HttpError {
    fn from(error: StoreError) -> Self {
        tracing::warn!(%error, "request failed: a store is unavailable");
        Self::unavailable(match &error {
            StoreError::Ballots(error) if error.is_migrating() => {
                "the ballot log is being converted after an upgrade; votes count meanwhile, so try again in a few minutes"
            }
            StoreError::Ballots(_) => "the ballot log does not answer; try again",
            StoreError::Counters(_) => "the counters do not answer; try again",
            StoreError::Records(_) | StoreError::Unreadable(_) => {
                "the records of the contest cannot be read from object storage; try again"
            }
            StoreError::Interrupted(reason) => reason,
        })
    }
}
