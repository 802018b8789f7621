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
use bootstrap::HttpError;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::{
    StoreError,
    definitions::{CurrentContest, DefinitionCache},
};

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

/// Reads a contest, and selects a round.
async fn find_round(
    definitions: &DefinitionCache,
    name: &str,
    round: Option<Round>,
) -> Result<CurrentContest, HttpError> {
    select_round(find_contest(definitions, name).await?, round)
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
fn store_unavailable(error: impl Into<StoreError>) -> HttpError {
    let error = error.into();
    tracing::warn!(%error, "request failed: a store is unavailable");
    match error {
        StoreError::Ballots(error) if error.is_migrating() => HttpError::unavailable(
            "the ballot log is being converted after an upgrade; votes count meanwhile, so try again in a few minutes",
        ),
        StoreError::Ballots(_) => {
            HttpError::unavailable("the ballot log does not answer; try again")
        }
        StoreError::Counters(_) => HttpError::unavailable("the counters do not answer; try again"),
        StoreError::Records(_) => HttpError::unavailable(
            "the records of the contest cannot be read from object storage; try again",
        ),
        StoreError::Interrupted(_) => HttpError::unavailable(error.to_string()),
    }
}
