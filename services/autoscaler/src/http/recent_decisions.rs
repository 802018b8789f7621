//! `GET /scaling/-/decisions`: recent decisions of all rules.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Query,
        error_responses::{Denied, Invalid},
    },
};
use scaling::RecordedDecision;
use task_model::access::Scope;

use super::{decisions::MAX_DECISIONS, may_see, parameters::Period, require_scope_or_admin};
use crate::Autoscaler;

/// Explain all scaling rules
///
/// Returns recorded decisions of all rules in force, newest first, up to 1,000. Tenants get only those of their own
/// rules. A decision that repeats the previous one of its rule is left out.
#[utoipa::path(
    get, path = "/scaling/-/decisions", tag = "scaling", operation_id = "recent_scaling_decisions",
    params(Period),
    responses(
        (status = 200, description = "The decisions.", body = Vec<RecordedDecision>),
        Invalid,
        Denied,
    ),
)]
pub async fn list_recent_decisions(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Query(period): Query<Period>,
) -> Result<Json<Vec<RecordedDecision>>, HttpError> {
    require_scope_or_admin(&caller, Scope::Read)?;
    let rules = autoscaler.controller()?.rules();
    let start = period.start()?;
    let decisions = autoscaler
        .0
        .dependencies
        .recorder
        .read_decisions(start, MAX_DECISIONS, |decision| {
            let rule = rules.set.rules.get(&decision.rule);
            rule.is_some_and(|rule| may_see(&caller, rule))
        })
        .await?;
    Ok(Json(decisions))
}
