//! `GET /scaling/{rule}/decisions`: why a rule chose its numbers of replicas.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use scaling::RecordedDecision;
use task_model::access::Scope;

use super::{parameters::Period, require_scope_or_admin};
use crate::Autoscaler;

/// Maximum number of decisions in a response.
pub(super) const MAX_DECISIONS: usize = 1_000;

/// Explain a scaling rule
///
/// Returns recorded decisions with their reasons and measurements, newest first, up to 1,000. A decision that repeats
/// the previous one is left out. If this leaves none, the current decision is returned.
#[utoipa::path(
    get, path = "/scaling/{rule}/decisions", tag = "scaling", operation_id = "scaling_decisions",
    params(("rule" = String, Path, description = "Name of the rule."), Period),
    responses(
        (status = 200, description = "The decisions.", body = Vec<RecordedDecision>),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn list_decisions(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Path(name): Path<String>,
    Query(period): Query<Period>,
) -> Result<Json<Vec<RecordedDecision>>, HttpError> {
    require_scope_or_admin(&caller, Scope::Read)?;
    let found = autoscaler.find_rule(&caller, &name)?;
    let start = period.start()?;

    let mut decisions = autoscaler
        .0
        .dependencies
        .recorder
        .read_decisions(start, MAX_DECISIONS, |one| one.rule == found.name)
        .await?;
    if decisions.is_empty() {
        let current = found.controller.state_of(&found.name).latest().decision;
        decisions.extend(current.filter(|one| one.at >= start));
    }

    Ok(Json(decisions))
}
