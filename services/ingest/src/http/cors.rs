//! Lets web pages of configured origins cast ballots.

use axum::response::{IntoResponse, Response};
use bootstrap::http::Guard;
use http::{HeaderMap, HeaderValue, StatusCode, header};

/// Answers the preflight request of a browser whose page may cast ballots. Returns `None` for other requests and pages.
pub fn answer_preflight(guard: &Guard, headers: &HeaderMap) -> Option<Response> {
    let origin = headers.get(header::ORIGIN)?;
    if !headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD) || !may_read(guard, origin) {
        return None;
    }

    let mut response = StatusCode::NO_CONTENT.into_response();
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_METHODS, "POST"),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "authorization, content-type, x-voter",
        ),
        (header::ACCESS_CONTROL_MAX_AGE, "600"),
        (header::VARY, "origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    Some(response)
}

/// Lets pages of a configured origin read the response.
pub(super) fn allow_origin(guard: &Guard, origin: HeaderValue, response: &mut Response) {
    if guard.cors_origins.is_empty() {
        return;
    }

    let headers = response.headers_mut();
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    if may_read(guard, &origin) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(
            header::ACCESS_CONTROL_EXPOSE_HEADERS,
            HeaderValue::from_static("retry-after"),
        );
    }
}

fn may_read(guard: &Guard, origin: &HeaderValue) -> bool {
    origin.to_str().is_ok_and(|origin| guard.may_read(origin))
}
