//! `GET /contests/{contest}/strikes`.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::{
    corrections::LogVerdict,
    strike::{MAX_STRUCK_BALLOTS, Ruling, StrikeCommand, StrikeState},
};
use serde::Deserialize;
use utoipa::IntoParams;

use super::{find_managed, log::explain_search_failure};
use crate::{
    TallyService,
    verdicts::{judge_by, search_log, select_target},
};

/// Ballots that a strike would concern. Needs either `voter` or `ballot`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct StrikeQuery {
    /// Name of a voter. Not in a secret contest.
    #[param(nullable = false)]
    voter: Option<String>,
    /// Id of a ballot.
    #[param(nullable = false)]
    ballot: Option<String>,
}

/// Count the ballots that a strike would concern
///
/// Says how many logged ballots of a voter, or with an id, count in the current round and how many are struck. Ask
/// before a strike whether the log has them, and afterwards whether it has taken effect. It reads about the newest
/// 10,000 of a voter.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    get, path = "/contests/{contest}/strikes", tag = "contests", operation_id = "strikes",
    params(("contest" = String, Path, description = "Name of the contest."), StrikeQuery),
    responses((status = 200, description = "The numbers of ballots.", body = StrikeState), Invalid, Denied, Absent),
)]
pub async fn show_strike_state(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(StrikeQuery { voter, ballot }): Query<StrikeQuery>,
) -> Result<Json<StrikeState>, HttpError> {
    let contest = find_managed(&tally.definitions, &caller, &name).await?;

    let command = StrikeCommand {
        voter,
        ballot,
        ..StrikeCommand::default()
    };
    let entry = command.to_entry(&contest.definition);
    let entry = entry.map_err(|fault| HttpError::invalid_parameter(&fault.field, fault.message))?;
    let named = entry.voter.unwrap_or_default();
    let (_, target) =
        Ruling::read_entry(command.tenant(), &named).expect("it is the tenant of a ruling");

    let mut rows = Vec::new();
    let (log, log_name) = (&*tally.stores.ballots, contest.log_name());
    let query = select_target(target);
    let searched = search_log(log, &log_name, query, MAX_STRUCK_BALLOTS, &mut rows).await;
    searched.map_err(|error| explain_search_failure(&name, &error))?;
    let counts = tally.verdicts.read_counts(&contest).await?;
    let counts = counts.unwrap_or_default();

    let mut state = StrikeState::default();
    for verdict in rows.iter().map(judge_by(&contest.definition, &counts)) {
        match verdict {
            LogVerdict::Counted => state.counted += 1,
            LogVerdict::Struck => state.struck += 1,
            LogVerdict::OverLimit | LogVerdict::Replaced | LogVerdict::Late => {
                state.not_counted += 1
            }
            LogVerdict::Ruling(_) => {}
        }
    }

    Ok(Json(state))
}
