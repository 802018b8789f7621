//! Middleware around every request: limits, checks, traces and metrics.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Instant};

use axum::{
    body::Body,
    extract::{MatchedPath, Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures::FutureExt;
use tracing::{Instrument, Span, field::Empty};

use super::{
    BodyLimits, HttpError,
    body::{BodyMemory, LimitedBody, RequestMemory},
    client_version::{VERSION, VERSION_HEADER, check_client_version, find_client_version},
    error_page::Navigation,
    extract::too_large,
    guard::{Guard, single_header},
    meters::Meters,
    request_body::RequestBody,
};
use crate::{Access, telemetry, trace};

/// State of the middleware.
pub(crate) struct MiddlewareState {
    /// For handlers, which authenticate callers with it. `None` if no handler does.
    pub(crate) access: Option<Access>,
    pub(crate) guard: Guard,
    pub(crate) bodies: BodyLimits,
    pub(crate) in_flight: BodyMemory,
    pub(crate) meters: Meters,
}

/// Checks, limits, traces and measures a request. A panic becomes a 500 without details.
pub(crate) async fn handle_request(
    State(state): State<Arc<MiddlewareState>>,
    request: Request,
    next: Next,
) -> Response {
    let began = Instant::now();
    let method = request.method().clone();
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let path = matched.as_ref().map_or("unmatched", MatchedPath::as_str);
    let origin = state
        .find_allowed_origin(request.headers(), request.uri().path())
        .cloned();

    let navigation = Navigation::read(request.headers());
    let span = create_span(&method, path, request.headers());
    let handled = AssertUnwindSafe(state.answer_request(request, next))
        .catch_unwind()
        .instrument(span.clone())
        .await;
    let mut response = handled.unwrap_or_else(|_| panic_response(path));
    if let Some(navigation) = navigation {
        response = navigation.show_error(response);
    }

    state.allow_reading(origin, response.headers_mut());
    response.headers_mut().insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    response
        .headers_mut()
        .insert(VERSION_HEADER, HeaderValue::from_static(VERSION));

    // Only for traces: no line is logged in this span afterwards, and recording the status for logs would cost more
    // than the rest of this function.
    if telemetry::sends_traces() {
        span.record("http.status", response.status().as_u16());
    }
    state
        .meters
        .record(&method, path, response.status(), began.elapsed());
    response
}

impl MiddlewareState {
    async fn answer_request(&self, request: Request, next: Next) -> Response {
        let (mut head, body) = request.into_parts();
        let body = RequestBody::new(&head, body);
        if let Err(refused) = self.check_head(&head) {
            return refused.into_response();
        }
        if let Some(preflight) = self.answer_preflight(&head) {
            return preflight;
        }

        let length = content_length(&head.headers);
        if length > self.bodies.bytes {
            return too_large(self.bodies.bytes).into_response();
        }
        if !self.in_flight.fits(length) {
            return HttpError::unavailable("too many requests with large bodies; try again")
                .into_response();
        }

        let memory = RequestMemory::new(&self.in_flight);
        if let Some(access) = &self.access {
            head.extensions.insert(access.clone());
        }
        let limited = Body::new(LimitedBody::new(body, self.bodies, memory.clone()));
        let response = next.run(Request::from_parts(head, limited)).await;
        drop(memory);
        response
    }

    fn check_head(&self, head: &Parts) -> Result<(), HttpError> {
        single_header(&head.headers, header::HOST.as_str())?;
        if let Some(version) = find_client_version(&head.headers) {
            check_client_version(version)?;
        }

        match &self.access {
            Some(access) if access.allows_missing_tokens() => {
                self.guard.check(&head.method, &head.uri, &head.headers)
            }
            _ => Ok(()),
        }
    }

    fn answer_preflight(&self, head: &Parts) -> Option<Response> {
        let asked = head
            .headers
            .contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
        let preflight = asked
            && head.method == Method::OPTIONS
            && self
                .find_allowed_origin(&head.headers, head.uri.path())
                .is_some();

        preflight.then(|| {
            let headers: [(HeaderName, &str); 3] = [
                (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD"),
                (
                    header::ACCESS_CONTROL_ALLOW_HEADERS,
                    "authorization, if-none-match, last-event-id",
                ),
                (header::ACCESS_CONTROL_MAX_AGE, "600"),
            ];
            (StatusCode::NO_CONTENT, headers).into_response()
        })
    }

    /// Returns the origin of a request if its pages may read this path.
    fn find_allowed_origin<'a>(
        &self,
        headers: &'a HeaderMap,
        path: &str,
    ) -> Option<&'a HeaderValue> {
        headers.get(header::ORIGIN).filter(|origin| {
            origin
                .to_str()
                .is_ok_and(|text| self.guard.may_read_path(text, path))
        })
    }

    fn allow_reading(&self, origin: Option<HeaderValue>, headers: &mut HeaderMap) {
        if self.guard.cors_origins.is_empty() {
            return;
        }
        headers.append(header::VARY, HeaderValue::from_static("origin"));
        if let Some(origin) = origin {
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            headers.insert(
                header::ACCESS_CONTROL_EXPOSE_HEADERS,
                HeaderValue::from_static("etag, location"),
            );
        }
    }
}

fn create_span(method: &Method, path: &str, headers: &HeaderMap) -> Span {
    let span = tracing::info_span!("http", http.method = %method, http.path = path, http.status = Empty, task.id = Empty);
    trace::continue_trace(&span, trace::received_traceparent(headers));
    span
}

fn panic_response(path: &str) -> Response {
    tracing::error!(http.path = path, "request handler panicked");
    let detail = "internal error; see the server's log";
    HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", detail).into_response()
}

fn content_length(headers: &HeaderMap) -> usize {
    let value = headers
        .get(header::CONTENT_LENGTH)
        .and_then(|v| v.to_str().ok());
    value.and_then(|v| v.parse().ok()).unwrap_or(0)
}
