//! Routes under `/system`: the flow of work through Marea's own services.
//!
//! This service has them because it needs neither the broker nor Redis, so it still answers while they are down.

mod cluster_flow;
mod prometheus;
mod queries;
mod rule_figures;
mod service_scaling;

use std::sync::Arc;

use async_trait::async_trait;
use axum::{
    Json,
    extract::State,
    response::{IntoResponse as _, Response},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Query,
        error_responses::{Denied, Invalid},
    },
};
pub(crate) use cluster_flow::ClusterFlow;
use serde::Deserialize;
use system_report::api::{BallotFlow, Flow};
use task_model::access::Scope;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

/// Source of the figures. Concurrent callers share one measurement.
#[async_trait]
pub trait FlowSource: Send + Sync {
    /// Returns the latest figures, with their history.
    async fn read_flow(&self) -> Arc<Flow>;

    /// Returns the latest figures about ballots.
    async fn read_ballots(&self) -> BallotFlow;
}

/// Returns the routes. Every replica answers them itself.
pub fn routes(source: Arc<dyn FlowSource>) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(show_flow))
        .routes(routes!(show_ballots))
        .with_state(source)
}

/// Query parameters of `GET /system/flow`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct FlowQuery {
    /// False to leave out the values of the last 15 minutes.
    #[param(value_type = Option<bool>, nullable = false)]
    history: Option<bool>,
}

/// Show the figures of all services, queues and stores
///
/// Needs the scope `admin`, because the figures cover all tenants.
#[utoipa::path(
    get, path = "/system/flow", tag = "administration", operation_id = "system_flow",
    params(FlowQuery),
    responses(
        (status = 200, description = "The figures. Those that are unknown are `null`.", body = Flow),
        Invalid,
        Denied,
    ),
)]
async fn show_flow(
    State(source): State<Arc<dyn FlowSource>>,
    caller: Caller,
    Query(query): Query<FlowQuery>,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let flow = source.read_flow().await;
    Ok(match query.history {
        Some(false) => Json(Flow {
            history: None,
            ..Flow::clone(&flow)
        })
        .into_response(),
        Some(true) | None => Json(flow).into_response(),
    })
}

/// Show how many ballots wait to be counted
///
/// Has only sums over all contests, and names none. Needs the scope `read`, `contests` or `admin`.
#[utoipa::path(
    get, path = "/system/ballots", tag = "contests", operation_id = "system_ballots",
    responses(
        (status = 200, description = "The figures. Those that are unknown are `null`.", body = BallotFlow),
        Invalid,
        Denied,
    ),
)]
async fn show_ballots(
    State(source): State<Arc<dyn FlowSource>>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<BallotFlow>, HttpError> {
    caller.require_contest_reader()?;
    Ok(Json(source.read_ballots().await))
}
