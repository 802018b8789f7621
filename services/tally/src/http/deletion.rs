//! `GET` and `POST /contests/{contest}/deletion`, and `POST /contests/{contest}/forget`.

use std::time::Duration;

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
    state_log::LoggedRequest,
    trace,
};
use contest_records::{CatalogChange, CatalogEvent, NameDigest, PendingVoter};
use contests::{
    api::{DeletionCommand, DeletionPlan, DeletionProgress, ForgetCommand, ForgottenVoter},
    forgetting::FORGOTTEN_PREFIX,
    gate::ContestState,
};
use document::amounts::format_count;
use tokio::time::timeout;

use super::find_managed;
use crate::{StoreError, TallyService, definitions::CurrentContest};

/// Time for which a request waits for work that continues without it. Below the time-outs of proxies.
const RESPONSE_TIME: Duration = Duration::from_secs(12);
/// Longest name of a voter, in bytes.
const MAX_VOTER_BYTES: usize = 1_000;

/// Show what deleting a contest removes
///
/// Refuses a contest that cannot be deleted. Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    get, path = "/contests/{contest}/deletion", tag = "contests", operation_id = "plan_contest_deletion",
    params(("contest" = String, Path, description = "Name of the contest.")),
    responses(
        (status = 200, description = "What would be removed.", body = DeletionPlan),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The contest is not closed, or its file exists."),
    ),
)]
pub async fn plan_deletion(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<DeletionPlan>, HttpError> {
    let contest = find_deletable(&tally, &caller, &name).await?;

    let mut logged = 0;
    for log_name in contest.list_log_names() {
        // From the ledger, because counting a long log takes minutes.
        let sums = tally.stores.ballots.sum_ledger(&log_name).await;
        let totals = sums.map_err(StoreError::from)?.totals;
        logged += totals.counted + totals.over_limit;
    }

    Ok(Json(DeletionPlan {
        edition: contest.gate.edition,
        rounds: contest.gate.round,
        logged,
    }))
}

/// Delete a contest
///
/// Removes a closed or withdrawn contest from every store, with all rounds and queued ballots. The name becomes free,
/// and a new contest of that name refuses the old codes. To delete a contest from a file, remove the file first.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    post, path = "/contests/{contest}/deletion", tag = "contests", operation_id = "delete_contest",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = DeletionCommand, description = "The edition to delete, or an empty object."),
    responses(
        (status = 200, description = "The contest is deleted, and its data is erased.", body = DeletionProgress),
        (status = 202, description = "The contest is deleted, and its data is being erased. To wait, repeat the request with the edition.", body = DeletionProgress),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The contest is not closed, or its file exists."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub async fn delete_contest(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    headers: HeaderMap,
    Body(command): Body<DeletionCommand>,
) -> Result<(StatusCode, Json<DeletionProgress>), HttpError> {
    caller.require_organizer()?;

    let log = &tally.definitions.catalog.log;
    let current = log.read().await?.find_edition(&name);
    let edition = command.edition.unwrap_or(current);
    if edition >= current {
        let contest = find_deletable(&tally, &caller, &name).await?;
        let gate = &contest.gate;
        if gate.edition != edition {
            let detail = format!("`{name}` has no such edition");
            return Err(HttpError::not_found(detail));
        }

        // First, so that no crash leaves a deletion without its line.
        let rounds = format_count(gate.round.list_up_to().count(), "round");
        let entry = caller.describe_change("contest.deleted", &name, &rounds);
        tally.context.records.audit_log().add_entry(&entry).await?;

        let before = log.last();
        log.change(|catalog| {
            let is_current = catalog.find_edition(&name) == edition;
            is_current.then(|| CatalogChange::Event(CatalogEvent::Deleted(NameDigest::of(&name))))
        })
        .await?;

        let request = LoggedRequest {
            actor: &caller.actor,
            traceparent: &trace::request_traceparent(&headers),
        };
        contest.log_state(&before, "deleted", "deleted by request", Some(request));
    }

    let _ = timeout(RESPONSE_TIME, tally.eraser.wait_until_erased(&name)).await;
    let erased = !log.last().is_being_erased(&name);
    let status = if erased {
        StatusCode::OK
    } else {
        StatusCode::ACCEPTED
    };
    Ok((status, Json(DeletionProgress { edition, erased })))
}

async fn find_deletable(
    tally: &TallyService,
    caller: &Caller,
    name: &str,
) -> Result<CurrentContest, HttpError> {
    let contest = reread_managed(tally, caller, name).await?;
    let owners = tally.definitions.read_owners(&[name]).await?;
    if !owners.by_name.contains_key(name) && contest.gate.withdrawn.is_none() {
        let detail = format!(
            "`{name}` comes from a file or is a sample, and would return; remove it from the server first"
        );
        return Err(HttpError::conflict("contest-has-file", detail));
    }
    require_ended(contest)
}

/// Reads a contest without the cache, which only organizers may clear.
async fn reread_managed(
    tally: &TallyService,
    caller: &Caller,
    name: &str,
) -> Result<CurrentContest, HttpError> {
    caller.require_organizer()?;
    tally.definitions.forget_current(name);
    find_managed(&tally.definitions, caller, name).await
}

/// Fails unless the contest takes no more ballots.
fn require_ended(contest: CurrentContest) -> Result<CurrentContest, HttpError> {
    if contest.has_ended() {
        return Ok(contest);
    }
    let (name, state) = (&contest.definition.name, contest.find_state().as_str());
    let detail = format!("`{name}` is {state}; close it first");
    Err(HttpError::conflict("contest-not-closed", detail))
}

/// Forget a voter
///
/// Replaces the voter's name by a random one in all rounds of a closed contest, and erases the hidden fields of the
/// voter's ballots. In a jury, the field `judge` gets the new name too. If no voter has this name, or it is an e-mail
/// address, erases the hidden fields of the ballots that have the text in one of them. Counts, corrections and strikes stay.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    post, path = "/contests/{contest}/forget", tag = "contests", operation_id = "forget_voter",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = ForgetCommand, description = "The voter."),
    responses(
        (status = 200, description = "No store has the name any more.", body = ForgottenVoter),
        (status = 202, description = "The log is long, and the work continues. The audit log shows its end."),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The contest is not closed, or its last ballots are still being counted."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub async fn forget_voter(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    Body(ForgetCommand { voter }): Body<ForgetCommand>,
) -> Result<(StatusCode, Json<Option<ForgottenVoter>>), HttpError> {
    let contest = require_ended(reread_managed(&tally, &caller, &name).await?)?;

    let voter = voter.trim().to_owned();
    if !(1..=MAX_VOTER_BYTES).contains(&voter.len()) {
        let detail = format!("`voter`: expected 1 to {MAX_VOTER_BYTES} bytes");
        return Err(HttpError::bad_request("invalid-json", detail));
    }
    check_all_counted(&tally, &contest).await?;

    let pending = PendingVoter {
        contest: contest.gate.edition.qualify(&name),
        voter,
        pseudonym: FORGOTTEN_PREFIX.to_owned() + &hex::encode(rand::random::<[u8; 6]>()),
        actor: caller.actor,
        tenant: caller.tenant.name.clone(),
    };
    let records = &tally.definitions.records;
    let stored = records.add_pending_voter(&pending).await?;
    if stored.is_none_or(|stored| stored.voter != pending.voter) {
        return Err(HttpError::unavailable(
            "the contest is still forgetting another voter; try again in a minute",
        ));
    }

    let work = tokio::spawn(async move { tally.forgetter.forget_voter(&pending).await });
    match timeout(2 * RESPONSE_TIME, work).await {
        Ok(Ok(Ok(Some(forgotten)))) => Ok((StatusCode::OK, Json(Some(forgotten)))),
        Ok(Ok(Err(error))) => {
            tracing::warn!(%error, contest = name, "voter not forgotten; trying again");
            Ok((StatusCode::ACCEPTED, Json(None)))
        }
        _ => Ok((StatusCode::ACCEPTED, Json(None))),
    }
}

/// Fails while a queued ballot could bring the name back.
async fn check_all_counted(
    tally: &TallyService,
    contest: &CurrentContest,
) -> Result<(), HttpError> {
    let mut is_counted = true;
    for log_name in contest.list_log_names() {
        let audited = tally.auditor.audit(&log_name).await?;
        is_counted &= audited.is_proven && audited.audit.in_flight.at_least == 0;
    }

    let data = tally.standings.read_standings_data(contest).await?;
    if is_counted
        && (data.is_final || data.status.lost > 0 || data.status.state == ContestState::Withdrawn)
    {
        return Ok(());
    }
    Err(HttpError::conflict("not-final", super::STILL_COUNTING))
}
