//! Looks up kinds that an administrator allows a tenant.

use apply_engine::StepError;
use axum::{Json, extract::State};
use bootstrap::{HttpError, http};
use task_history::KindDefinitions;
use task_model::Tenant;

use super::{
    RETRY_TIME, Shared, convert_error,
    error_responses::{InvalidBody, Rejected},
};

/// Look up the extra kinds of a tenant
#[utoipa::path(
    post,
    path = "/internal/kinds",
    tag = "internal",
    operation_id = "look_up_kinds",
    request_body(content = Tenant, description = "The tenant. Its extra kinds need only their names."),
    responses(
        (status = 200, description = "The definitions, or the reasons why the tenant cannot have the kinds.", body = KindDefinitions),
        InvalidBody,
        (status = 503, description = "The cluster did not respond in time; try again."),
        Rejected,
    ),
)]
pub(super) async fn look_up_kinds(
    State(api): Shared,
    http::Json(tenant): http::Json<Tenant>,
) -> Result<Json<KindDefinitions>, HttpError> {
    let engine = api.clusters.default_engine();
    let (kinds, problems) = match engine.look_up_extra_kinds(&tenant, RETRY_TIME).await {
        Ok(kinds) => (kinds, vec![]),
        Err(StepError::Failed(problems)) => (vec![], problems),
        Err(error) => return Err(convert_error(error)),
    };

    Ok(Json(KindDefinitions {
        kinds,
        problems,
        marea_namespace: engine.find_own_namespace(),
    }))
}
