//! `GET` and `PUT /contests/{contest}/casts`: the files that a tenant has cast.

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contest_records::ContestRecords;
use contests::{Round, file_casts::FileCast};
use task_model::access::Scope;

use super::{RoundQuery, access::find_readable, explain_foreign, select_round};
use crate::TallyService;

/// List the files that were cast
///
/// Lists the digests of the last 200 files that the token's tenant has cast in a round. `marea cast` compares a file
/// with them, so that its rows do not count twice. Needs the scope `ballots`.
#[utoipa::path(
    get, path = "/contests/{contest}/casts", tag = "contests", operation_id = "casts",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    responses((status = 200, description = "The casts, by number.", body = Vec<FileCast>), Invalid, Denied, Absent),
)]
pub async fn list_casts(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
) -> Result<Json<Vec<FileCast>>, HttpError> {
    let (records, round) = admit_sender(&tally, &caller, &name, asked.round).await?;
    let casts = records.list_casts(&name, round, &caller.tenant.name);
    Ok(Json(casts.await?))
}

/// Record the cast of a file
///
/// `marea cast` sends this before a file's first ballot, and again at its end. Needs the scope `ballots`.
#[utoipa::path(
    put, path = "/contests/{contest}/casts", tag = "contests", operation_id = "put_cast",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    request_body(content = FileCast, description = "A listed cast, or one with the next number. The request can be repeated."),
    responses(
        (status = 204, description = "The cast is stored."),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "`other-cast`: the number is not the next one."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub async fn put_cast(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
    Body(cast): Body<FileCast>,
) -> Result<StatusCode, HttpError> {
    let (records, round) = admit_sender(&tally, &caller, &name, asked.round).await?;
    if !cast.is_valid() {
        let detail = "expected a number from 1, an id of 32 hexadecimal digits, some rows, and samples within their limits";
        return Err(HttpError::bad_request("invalid-json", detail));
    }

    let tenant = &caller.tenant.name;
    if records.put_cast(&name, round, tenant, &cast).await? {
        return Ok(StatusCode::NO_CONTENT);
    }
    let number = cast.number;
    let detail = format!("the next cast does not have the number {number}; list the casts again");
    Err(HttpError::conflict("other-cast", detail))
}

/// Returns the records and the round of a contest in which the caller may cast ballots.
async fn admit_sender(
    tally: &TallyService,
    caller: &Caller,
    name: &str,
    round: Option<Round>,
) -> Result<(ContestRecords, Round), HttpError> {
    caller.require_scope(Scope::Ballots)?;
    let definitions = &tally.definitions;
    let (current, _) = find_readable(definitions, caller, name).await?;

    let owners = definitions.read_owners(&[name]).await?;
    let organized = owners.by_name.get(name);
    if organized.is_some_and(|contest| contest.tenant != caller.tenant.name) {
        return Err(explain_foreign(name));
    }

    let gate = select_round(current, round)?.gate;
    Ok((definitions.records.in_edition(gate.edition), gate.round))
}
