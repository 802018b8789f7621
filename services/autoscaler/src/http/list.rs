//! `GET /scaling`: all rules of the caller.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Query,
        error_responses::{Denied, Invalid},
    },
};
use scaling::api::ScalingOverview;
use task_model::access::Scope;

use super::{may_see, require_scope_or_admin, rule_status::describe_rule};
use crate::Autoscaler;

/// List scaling rules
#[utoipa::path(
    get, path = "/scaling", tag = "scaling", operation_id = "scaling_rules",
    responses(
        (status = 200, description = "The rules, each with its last decision.", body = ScalingOverview),
        Invalid,
        Denied,
    ),
)]
pub async fn list_rules(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<ScalingOverview>, HttpError> {
    require_scope_or_admin(&caller, Scope::Read)?;
    let controller = autoscaler.controller()?;
    let rules = controller.rules();

    let visible = rules
        .set
        .rules
        .values()
        .filter(|rule| may_see(&caller, rule));
    // Files of tenants are named `namespace/ConfigMap/entry`. A problem of all ConfigMaps names only the namespace.
    let problems = rules.set.problems.iter().filter(|problem| {
        let namespace = problem.file.split('/').next().unwrap_or_default();
        caller.scopes.contains(&Scope::Admin)
            || (!namespace.is_empty()
                && caller.tenant.namespaces.iter().any(|own| own == namespace))
    });

    Ok(Json(ScalingOverview {
        rules: visible
            .map(|rule| describe_rule(&controller, rule))
            .collect(),
        problems: problems.cloned().collect(),
    }))
}
