//! `POST /scaling/{rule}/resume`: ends a pause.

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

use super::require_scope_or_admin;
use crate::Autoscaler;

/// Resume a scaling rule
///
/// Ends a pause, and forgets a number of replicas that was set by hand, also zero. Rules of the administrator need the
/// scope `admin`.
#[utoipa::path(
    post, path = "/scaling/{rule}/resume", tag = "scaling", operation_id = "resume_scaling",
    params(("rule" = String, Path, description = "Name of the rule.")),
    responses(
        (status = 200, description = "The rule scales again.", body = RuleStatus),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn resume_rule(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<RuleStatus>, HttpError> {
    require_scope_or_admin(&caller, Scope::Write)?;
    autoscaler
        .find_own_rule(&caller, &name)?
        .change_pause(None)
        .await
}
