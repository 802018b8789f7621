//! Builds the router of a service from its own routes and those that all services have.

use std::sync::Arc;

use axum::{
    Json, Router,
    extract::{DefaultBodyLimit, FromRequestParts as _, State},
    http::{StatusCode, request::Parts},
    middleware::from_fn_with_state,
    response::{IntoResponse, Response},
    routing::get,
};
use serde_json::json;
use task_model::access::Scope;
use utoipa_axum::router::OpenApiRouter;

use super::{
    BodyLimits, Guard, HttpError,
    body::BodyMemory,
    docs,
    error_responses::add_error_bodies,
    is_from_this_computer,
    meters::Meters,
    middleware::{MiddlewareState, handle_request},
};
use crate::{Caller, CoreContext, ProcessContext, ReadinessReport, telemetry};

/// Non-default options for the routes of a service.
#[derive(Debug, Clone, Default)]
pub struct App {
    /// Checks of `Host` and `Origin`, for services that allow requests without tokens.
    pub guard: Guard,
    /// Limits for the body of each request.
    pub bodies: BodyLimits,
    /// True if other computers need the scope `admin` for `/metrics`, which names the rules and contests of all
    /// tenants. For a port that users reach without a gateway.
    pub has_private_metrics: bool,
    /// JSON with the `paths` and `components` that `/openapi.json` has instead of those of the service's own routes.
    pub documented_routes: Option<&'static str>,
}

/// Adds limits, probes and documentation to the routes of a service. Does not authenticate requests: handlers do,
/// usually with the extractor [`crate::Caller`].
pub fn app<B>(context: &CoreContext<B>, routes: OpenApiRouter) -> Router {
    App {
        guard: context.guard.clone(),
        ..App::default()
    }
    .build(context, routes)
}

/// Adds limits and probes to the routes of a service that connects to no broker and no store. Their handlers must not
/// use the extractor [`crate::Caller`].
pub fn app_without_servers(process: &ProcessContext, router: Router) -> Router {
    let (guard, bodies, in_flight, meters) = Default::default();
    let router = router.fallback(|| async { HttpError::not_found("no such path") });
    add_limits(
        router.merge(probe_routes(process.clone(), false)),
        MiddlewareState {
            access: None,
            guard,
            bodies,
            in_flight,
            meters,
        },
    )
}

/// Adds limits to pages that everybody may see, and nothing else: no probes, no metrics, and no [`crate::Caller`].
pub fn public_app(router: Router) -> Router {
    let (guard, bodies, in_flight, meters) = Default::default();
    add_limits(
        router,
        MiddlewareState {
            access: None,
            guard,
            bodies,
            in_flight,
            meters,
        },
    )
}

impl App {
    /// Like [`app()`], with these options.
    pub fn build<B>(self, context: &CoreContext<B>, routes: OpenApiRouter) -> Router {
        let (router, mut api) = routes.split_for_parts();
        docs::add_metadata(&mut api);
        add_error_bodies(&mut api);

        let Self {
            guard,
            bodies,
            has_private_metrics,
            documented_routes,
        } = self;
        let router = router.merge(docs::create_routes(api, documented_routes));
        let router =
            router.fallback(|| async { HttpError::not_found("no such path; /docs lists all") });

        let access = Some(context.access.clone());
        add_limits(
            router.merge(probe_routes(context.into(), has_private_metrics)),
            MiddlewareState {
                access,
                guard,
                bodies,
                in_flight: BodyMemory::default(),
                meters: Meters::default(),
            },
        )
    }
}

fn add_limits(router: Router, state: MiddlewareState) -> Router {
    router
        .method_not_allowed_fallback(method_not_allowed)
        // The middleware limits all bodies, including those that no extractor reads.
        .layer(DefaultBodyLimit::disable())
        .layer(from_fn_with_state(Arc::new(state), handle_request))
}

async fn method_not_allowed() -> HttpError {
    let detail =
        "this path does not support the method; the header `allow` lists those it supports";
    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", detail)
}

fn probe_routes(process: ProcessContext, has_private_metrics: bool) -> Router {
    let metrics = if has_private_metrics {
        get(render_private_metrics)
    } else {
        get(render_metrics)
    };
    Router::new()
        .route("/livez", get(|| async { "ok\n" }))
        .route("/metrics", metrics)
        .route("/readyz", get(report_readiness))
        .with_state(Arc::new(process))
}

async fn render_metrics(State(process): State<Arc<ProcessContext>>) -> String {
    process.readiness.refresh_metrics().await;
    telemetry::render_metrics()
}

async fn render_private_metrics(
    process: State<Arc<ProcessContext>>,
    mut head: Parts,
) -> Result<String, HttpError> {
    if !is_from_this_computer(&head) {
        Caller::from_request_parts(&mut head, &())
            .await?
            .require_scope(Scope::Admin)?;
    }
    Ok(render_metrics(process).await)
}

async fn report_readiness(State(process): State<Arc<ProcessContext>>) -> Response {
    let ReadinessReport {
        mut missing,
        tolerated,
        refusing,
    } = process.readiness.check_all().await;
    if process.stopping.is_cancelled() {
        missing.insert("process", "the process is stopping".to_owned());
    }

    let ready = missing.is_empty();
    let status = if ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };

    missing.extend(tolerated);
    let mut body = json!({ "service": process.service, "ready": ready, "not_ready": missing });
    if !refusing.is_empty() {
        body["refuses_writes"] = json!(refusing);
    }
    let details = process.readiness.details();
    if !details.is_empty() {
        body["details"] = json!(details);
    }

    (status, Json(body)).into_response()
}
