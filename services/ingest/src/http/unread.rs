//! Tells a source of ballots such as `kafka-bridge` the times of the rounds, and takes its reports of unread records.

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contest_records::{CatalogChange, CatalogEvent, NameDigest};
use contests::{
    Gate,
    unread::{MAX_RECORDS, MAX_REPORTS, MAX_SOURCE_BYTES, RoundStatus, UnreadCommand},
};
use jiff::Timestamp;
use task_model::access::Scope;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    active_contests::ActiveContest,
    admission::{explain_absence, foreign_contest},
    service::Ingest,
};

pub(super) fn routes(ingest: &Ingest) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(report_unread))
        .with_state(ingest.clone())
}

/// Report unread records
///
/// For programs that cast ballots from a queue, such as `kafka-bridge`. While a closed round has unread records, its
/// standings are not final, unless an organizer accepts the loss. To keep ballots out of another round, cast them with
/// the header `X-Round`: the round, and from the second edition on, `_` and the edition.
///
/// Reports need the scope `ballots`. A request without reports needs the same rights as a ballot.
#[utoipa::path(
    post, path = "/contests/{contest}/unread", tag = "contests", operation_id = "report_unread",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = UnreadCommand, description = "The reports, or an empty object. The request can be repeated."),
    responses(
        (status = 200, description = "The times of the rounds.", body = RoundStatus),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "`wrong-round`: a report names another edition, or a close that its round does not have."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
async fn report_unread(
    State(ingest): State<Ingest>,
    caller: Result<Caller, HttpError>,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    headers: HeaderMap,
    Body(command): Body<UnreadCommand>,
) -> Result<Json<RoundStatus>, HttpError> {
    let contest = ingest.load_contest(&name).await?;
    let contest = contest.map_err(|absence| explain_absence(&name, absence))?;

    // Otherwise every voter could keep the standings from becoming final.
    let has_reports = !command.reports.is_empty();
    if has_reports || contest.definition.tokens || headers.contains_key(header::AUTHORIZATION) {
        require_source(&caller?, &contest)?;
    }

    let gate = contest.known_gate().gate;
    let records = ingest.0.contests.records.in_edition(gate.edition);
    if has_reports {
        check_reports(&command, &contest, &gate)?;
        let stored = records.put_unread(&name, &command.reports, gate.round);
        stored.await.map_err(|error| match error {
            blobs::Error::Refused(reason) => {
                HttpError::new(StatusCode::FORBIDDEN, "quota-exceeded", reason)
            }
            error => error.into(),
        })?;

        // A resting contest counts as final.
        let woken = CatalogChange::Event(CatalogEvent::Woken(NameDigest::of(&name)));
        records
            .catalog()
            .change(|catalog| catalog.find_rest(&name).map(|_| woken.clone()))
            .await?;
    }

    let created = if gate.edition.is_first() || command.edition == Some(gate.edition) {
        None
    } else {
        records.find_creation_time(&name).await?
    };
    Ok(Json(RoundStatus {
        edition: gate.edition,
        round: gate.round,
        closed: gate.find_close(gate.round, &contest.definition.open, Timestamp::now()),
        ended_rounds: gate.ended_rounds,
        created,
    }))
}

fn require_source(caller: &Caller, contest: &ActiveContest) -> Result<(), HttpError> {
    caller.require_scope(Scope::Ballots)?;
    let owner = contest.owner.as_ref();
    if owner.is_none_or(|owner| *owner == caller.tenant.name) || caller.may_manage(owner) {
        return Ok(());
    }

    Err(foreign_contest(&contest.definition.name))
}

fn check_reports(
    command: &UnreadCommand,
    contest: &ActiveContest,
    gate: &Gate,
) -> Result<(), HttpError> {
    let invalid = |detail: String| Err(HttpError::bad_request("invalid-json", detail));
    if command.reports.len() > MAX_REPORTS {
        return invalid(format!("`reports`: expected at most {MAX_REPORTS}"));
    }

    for report in &command.reports {
        if !(1..=MAX_SOURCE_BYTES).contains(&report.source.len()) {
            return invalid(format!("`source`: expected 1 to {MAX_SOURCE_BYTES} bytes"));
        }
        if report.records > MAX_RECORDS {
            return invalid(format!("`records`: expected at most {MAX_RECORDS}"));
        }

        let close = gate.find_close(report.round, &contest.definition.open, Timestamp::now());
        if command.edition != Some(gate.edition)
            || report.round > gate.round
            || (report.closed.is_some() && report.closed != close)
        {
            let detail = "a report does not fit the edition, the round or its close; ask for them without reports";
            return Err(HttpError::conflict("wrong-round", detail));
        }
    }
    Ok(())
}
