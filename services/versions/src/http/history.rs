//! `GET /versions/{service}/history`: deployments with their time and person.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use serde::Deserialize;
use task_model::access::Scope;
use utoipa::IntoParams;
use version_board::{DeployedRelease, Name};

use super::filter::parse_environment;
use crate::{Versions, history_store::ServiceKey};

const DEFAULT_LIMIT: usize = 50;
const MAX_LIMIT: usize = 1_000;

/// Query parameters of `GET /versions/{service}/history`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct HistoryQuery {
    /// Return only deployments to this environment.
    #[param(value_type = Option<String>, nullable = false)]
    environment: Option<String>,
    /// Maximum number of deployments, 1 to 1000. By default, 50.
    #[param(value_type = Option<u16>, nullable = false, minimum = 1, maximum = 1_000)]
    limit: Option<usize>,
}

/// Show the history of a service
///
/// Lists deployments, newest first. The last 200 per environment are kept.
#[utoipa::path(
    get, path = "/versions/{service}/history", tag = "versions", operation_id = "version_history",
    params(("service" = String, Path, description = "Name of the service."), HistoryQuery),
    responses(
        (status = 200, description = "The deployments.", body = Vec<DeployedRelease>),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn list_deployments(
    State(versions): State<Versions>,
    caller: Caller,
    Path(service): Path<Name>,
    Query(query): Query<HistoryQuery>,
) -> Result<Json<Vec<DeployedRelease>>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let limit = query.limit.unwrap_or(DEFAULT_LIMIT);
    if !(1..=MAX_LIMIT).contains(&limit) {
        return Err(HttpError::invalid_parameter("limit", "expected 1 to 1000"));
    }

    let environment = query
        .environment
        .as_deref()
        .map(parse_environment)
        .transpose()?;

    let key = ServiceKey {
        tenant: caller.tenant.name.clone(),
        service,
    };
    let mut deployments = DeployedRelease::list(&versions.0.histories.read(&key).await?);
    if deployments.is_empty() {
        // The service may run without any record yet.
        versions.await_first_state().await?;
        versions.find_row(&key.tenant, &key.service)?;
    }

    deployments.retain(|one| {
        environment
            .as_ref()
            .is_none_or(|wanted| one.environment == *wanted)
    });
    deployments.truncate(limit);
    Ok(Json(deployments))
}
