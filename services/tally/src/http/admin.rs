//! `POST /contests/{contest}/verify` and `…/rebuild`.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::api::VerifyResult;
use task_model::access::Scope;

use super::{RoundQuery, find_contest, select_round};
use crate::{RebuildResult, TallyService};

/// Verify a contest
///
/// Compares ledger, log, counters and the numbers of accepted ballots, and checks that each tally has counted all
/// ballots. Reads the whole ledger of the contest.
#[utoipa::path(
    post, path = "/contests/{contest}/verify", tag = "contests", operation_id = "verify",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    responses(
        (status = 200, description = "Result of the comparison.", body = VerifyResult),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn verify_contest(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
) -> Result<Json<VerifyResult>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let contest = select_round(find_contest(&tally.definitions, &name).await?, asked.round)?;
    // Ballots deleted under an earlier revision remain missing.
    let revisions = tally.definitions.read_revisions(&contest).await?;
    let expires = revisions.iter().any(|one| one.retention.is_some());
    Ok(Json(tally.verify(&contest.log_name(), expires).await?))
}

/// Rebuild a contest's counters
///
/// Creates a new generation of counters from the whole ledger and switches to it. Then counts the logged ballots
/// that a tally lacks, because it was added after them. Can be repeated at any time.
#[utoipa::path(
    post, path = "/contests/{contest}/rebuild", tag = "contests", operation_id = "rebuild",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    responses(
        (status = 200, description = "The new generation is in use.", body = RebuildResult),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn rebuild_contest(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
) -> Result<Json<RebuildResult>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let contest = select_round(find_contest(&tally.definitions, &name).await?, asked.round)?;
    Ok(Json(tally.rebuild(&contest.log_name()).await?))
}
