//! `POST /scaling/-/replay`: runs other rules over recorded measurements.

use std::{collections::HashSet, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Request, State},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Query,
        error_responses::{Denied, Invalid, RefusedBody},
        read_body,
    },
};
use jiff::Timestamp;
use scaling::{
    Recording,
    replay::{ReplayReport, replay_schedule},
};
use serde::Deserialize;
use task_model::access::Scope;
use utoipa::IntoParams;

use super::{parameters::parse_start, require_scope_or_admin};
use crate::{Autoscaler, rules::RuleSet};

/// Query parameters of `POST /scaling/-/replay`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ReplayOptions {
    /// Length of the period until now, for example `24h` or `7d`. By default, `7d`.
    #[param(value_type = Option<String>, nullable = false)]
    since: Option<String>,
    /// Time until a new replica is ready. By default, `30s`.
    #[param(value_type = Option<String>, nullable = false)]
    start_up: Option<String>,
}

impl ReplayOptions {
    fn start_up(&self) -> Result<Duration, HttpError> {
        let parsed = document::duration::parse_positive(self.start_up.as_deref().unwrap_or("30s"));
        parsed.ok_or_else(|| {
            HttpError::invalid_parameter("start_up", "expected a length of time such as 30s or 2m")
        })
    }
}

/// Replay scaling rules
///
/// Runs the rules in the body over recorded measurements, and returns their cost and quality next to what really
/// happened. Changes nothing.
#[utoipa::path(
    post, path = "/scaling/-/replay", tag = "scaling", operation_id = "replay_scaling",
    params(ReplayOptions),
    request_body(content = String, content_type = "application/yaml", description = "A file with scaling rules."),
    responses(
        (status = 200, description = "A report for each rule.", body = Vec<ReplayReport>),
        Invalid,
        Denied,
        RefusedBody,
        (status = 422, description = "The file has problems."),
    ),
)]
pub async fn replay_rules(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Query(options): Query<ReplayOptions>,
    request: Request,
) -> Result<Json<Vec<ReplayReport>>, HttpError> {
    require_scope_or_admin(&caller, Scope::Read)?;
    let since = parse_start(Some(options.since.as_deref().unwrap_or("7d")))?;
    let start_up = options.start_up()?;
    let controller = autoscaler.controller()?;

    let body = read_body(request).await?;
    let tenant = (!caller.scopes.contains(&Scope::Admin)).then_some(&*caller.tenant);
    let set = controller
        .rules()
        .set
        .parse_replay_rules(&body, tenant)
        .map_err(|problems| {
            HttpError::unprocessable("invalid-rules", "the scaling rules have problems")
                .with_problems(problems)
        })?;

    let queries: HashSet<Arc<scaling::Query>> = set
        .rules
        .values()
        .flat_map(|rule| rule.definition.queries())
        .cloned()
        .collect();
    let recording = autoscaler
        .0
        .dependencies
        .recorder
        .read_recording(since, |query| queries.contains(query))
        .await?;

    let replaying =
        tokio::task::spawn_blocking(move || replay_all(&set, &recording, since, start_up));
    let reports = replaying
        .await
        .map_err(|_| HttpError::unavailable("the replay was interrupted; try again"))?;
    Ok(Json(reports))
}

fn replay_all(
    set: &RuleSet,
    recording: &Recording,
    since: Timestamp,
    start_up: Duration,
) -> Vec<ReplayReport> {
    let now = Timestamp::now();
    set.rules
        .values()
        .map(|rule| {
            let rule = &rule.definition;
            if rule.metrics.is_empty() {
                replay_schedule(rule, recording, since, now, start_up)
            } else {
                scaling::replay(rule, recording, since, start_up)
            }
        })
        .collect()
}
