//! `GET /scaling/{rule}`: one rule.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use scaling::api::RuleStatus;
use task_model::access::Scope;

use super::{require_scope_or_admin, rule_status::describe_rule};
use crate::Autoscaler;

/// Show a scaling rule
#[utoipa::path(
    get, path = "/scaling/{rule}", tag = "scaling", operation_id = "scaling_rule",
    params(("rule" = String, Path, description = "Name of the rule.")),
    responses(
        (status = 200, description = "The rule with its last decision.", body = RuleStatus),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn show_rule(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<RuleStatus>, HttpError> {
    require_scope_or_admin(&caller, Scope::Read)?;
    let found = autoscaler.find_rule(&caller, &name)?;
    Ok(Json(describe_rule(&found.controller, found.rule())))
}
