//! `POST /scaling/{rule}/pause`: keeps the number of replicas.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use jiff::Timestamp;
use scaling::{Pause, api::RuleStatus};
use serde::Deserialize;
use task_model::access::Scope;
use utoipa::IntoParams;

use super::{FoundRule, require_scope_or_admin, rule_status::describe_rule};
use crate::Autoscaler;

/// Query parameters of `POST /scaling/{rule}/pause`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PauseOptions {
    /// End of the pause (RFC 3339), for example `2026-11-01T08:00:00Z`. By default, it lasts until somebody resumes
    /// the rule.
    #[param(value_type = Option<String>, nullable = false, format = DateTime)]
    until: Option<Timestamp>,
    /// True to pause only steps down.
    #[param(value_type = Option<bool>, nullable = false)]
    down_only: bool,
}

/// Pause a scaling rule
///
/// The workload keeps its number of replicas. The pause survives a restart of the autoscaler. Rules of the
/// administrator need the scope `admin`.
#[utoipa::path(
    post, path = "/scaling/{rule}/pause", tag = "scaling", operation_id = "pause_scaling",
    params(("rule" = String, Path, description = "Name of the rule."), PauseOptions),
    responses(
        (status = 200, description = "The rule is paused.", body = RuleStatus),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn pause_rule(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Path(name): Path<String>,
    Query(PauseOptions { until, down_only }): Query<PauseOptions>,
) -> Result<Json<RuleStatus>, HttpError> {
    require_scope_or_admin(&caller, Scope::Write)?;
    let since = Timestamp::now();
    if until.is_some_and(|until| until <= since) {
        return Err(HttpError::invalid_parameter(
            "until",
            "expected a time in the future",
        ));
    }

    let found = autoscaler.find_own_rule(&caller, &name)?;
    found
        .change_pause(Some(Pause {
            since,
            until,
            down_only,
        }))
        .await
}

impl FoundRule {
    /// Pauses or resumes the rule, and returns its status.
    pub(super) async fn change_pause(
        &self,
        pause: Option<Pause>,
    ) -> Result<Json<RuleStatus>, HttpError> {
        let changed = self.controller.set_pause(self.rule(), pause).await;
        let is_stored = changed.map_err(|error| {
            let detail = format!(
                "the rule was not resumed, because its workload cannot be read: {error}; try again"
            );
            HttpError::unavailable(detail)
        })?;
        if !is_stored {
            return Err(HttpError::unavailable(
                "the change is in force, but could not be stored and would be lost at a restart; send it again",
            ));
        }
        Ok(Json(describe_rule(&self.controller, self.rule())))
    }
}
