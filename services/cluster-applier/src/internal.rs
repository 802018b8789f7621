//! Internal HTTP interface for other services: plans, explanations, logs, results, uploads and definitions of kinds.

mod diagnostics;
mod error_responses;
mod kinds;
mod lookup;
mod plan;
mod results;
mod run_control;
mod runs;
mod tenants;
mod uploads;

use std::{sync::Arc, time::Duration};

use apply_engine::StepError;
use axum::{
    extract::{Request, State},
    http::{StatusCode, header},
    middleware::{Next, from_fn_with_state},
    response::Response,
    routing::{get, post, put},
};
use bootstrap::{Context, HttpError, Secret};
use subtle::ConstantTimeEq as _;
use task_services::TaskServers;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{clusters::Clusters, limiter::RateLimiter};

/// Time-out of a request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a request retries temporary errors. Below the time-out.
const RETRY_TIME: Duration = Duration::from_secs(6);
/// Maximum number of requests per second, so that they do not slow down applying.
const MAX_REQUESTS_PER_SECOND: f64 = 50.0;
/// Maximum number of requests in a burst.
const MAX_BURST: f64 = 100.0;

/// State of the handlers.
struct InternalApi {
    context: Context,
    clusters: Clusters,
    servers: TaskServers,
    limiter: RateLimiter,
    known_uploads: uploads::KnownUploads,
    known_queues: tenants::KnownQueues,
}

type Shared = State<Arc<InternalApi>>;

/// Returns the routes. Each requires the internal token. Those that use the cluster have a time-out and a rate limit.
pub fn routes(context: &Context, clusters: &Clusters, servers: &TaskServers) -> OpenApiRouter {
    let limiter = RateLimiter::new(MAX_REQUESTS_PER_SECOND, MAX_BURST);
    let context = context.clone();
    let clusters = clusters.clone();
    let servers = servers.clone();
    let api = Arc::new(InternalApi {
        context,
        clusters,
        servers,
        limiter,
        known_uploads: Default::default(),
        known_queues: Default::default(),
    });

    // These do not use the cluster, and an upload has thousands of parts.
    let storage = OpenApiRouter::new()
        .route(
            "/internal/uploads/{tenant}",
            post(uploads::announce_upload).delete(uploads::delete_uploads),
        )
        .route(
            "/internal/uploads/{tenant}/{id}",
            get(uploads::read_upload_state),
        )
        .route(
            "/internal/uploads/{tenant}/{id}/{part}",
            put(uploads::store_part),
        )
        .route("/internal/runs/{id}/{part}", get(runs::read_run))
        .route(
            "/internal/stops/{id}/{start}",
            put(run_control::request_stop),
        )
        .route(
            "/internal/secrets/{tenant}/{id}",
            put(run_control::store_secrets),
        )
        // Limits its own requests to the cluster.
        .route("/internal/queue/{tenant}", get(tenants::read_queue));

    OpenApiRouter::new()
        .routes(routes!(plan::plan_revision))
        .routes(routes!(diagnostics::explain_health))
        .routes(routes!(diagnostics::read_logs))
        .routes(routes!(results::read_result))
        .routes(routes!(kinds::look_up_kinds))
        .route("/internal/limits/{tenant}", get(run_control::read_limits))
        .route("/internal/capabilities", post(lookup::read_capabilities))
        .route("/internal/served-kinds", post(lookup::list_served_kinds))
        .route("/internal/object", post(diagnostics::read_live_object))
        .route("/internal/lookup", post(lookup::look_up))
        .route("/internal/namespaces", post(tenants::read_namespaces))
        .route("/internal/left-objects", post(tenants::find_left_objects))
        .route(
            "/internal/left-objects/deletion",
            post(tenants::delete_left_objects),
        )
        .layer(from_fn_with_state(api.clone(), limit_request))
        .merge(storage)
        .layer(from_fn_with_state(api.clone(), check_token))
        .with_state(api)
}

async fn check_token(
    State(api): Shared,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let authorization = request
        .headers()
        .get(header::AUTHORIZATION)
        .and_then(|v| v.to_str().ok());
    if !is_internal(&api.context.internal_token, authorization) {
        let detail = "this interface is for other services: send the internal token";
        return Err(HttpError::new(
            StatusCode::UNAUTHORIZED,
            "unauthorized",
            detail,
        ));
    }
    Ok(next.run(request).await)
}

/// Checks the rate limit, and applies the time-out.
async fn limit_request(
    State(api): Shared,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    if !api.limiter.take_token() {
        return Err(HttpError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "rate-limited",
            "too many requests; try again",
        ));
    }

    let answered = tokio::time::timeout(TIMEOUT, next.run(request)).await;
    answered.map_err(|_| HttpError::unavailable("the cluster did not respond in time; try again"))
}

/// Returns true if a request has an entry of `internal_token`. Without that setting, every request is refused.
fn is_internal(token: &Secret, authorization: Option<&str>) -> bool {
    let authorization = authorization
        .and_then(|s| s.strip_prefix("Bearer "))
        .unwrap_or_default();
    !token.is_empty()
        && token
            .list_entries()
            .any(|entry| authorization.as_bytes().ct_eq(entry.as_bytes()).into())
}

/// Converts an error of the engine to an HTTP error.
fn convert_error(error: StepError) -> HttpError {
    match error {
        StepError::Failed(problems) => {
            HttpError::unprocessable("not-possible", "the cluster refused the request")
                .with_problems(problems)
        }
        StepError::Later(problems) => {
            HttpError::unavailable("the cluster does not respond; try again")
                .with_problems(problems)
        }
        StepError::LeaseEnds => HttpError::unavailable("the cluster does not respond; try again"),
    }
}
