//! Names the cause of an outage in responses with status 503. Handlers know only which store failed, and advise to try
//! again, which does not help against a full disk.

use std::convert::Infallible;

use axum::{
    body::{Body, to_bytes},
    http::{Request, StatusCode, header},
    response::Response,
};
use hyper::{
    body::Incoming,
    service::{Service, service_fn},
};
use serde_json::Value;

use super::has_media_type;

#[cfg(test)]
mod tests;

/// Wraps a service. While `find_cause` returns a text, errors with status 503 have that text in their `detail`.
pub fn explain_outages<S, F>(
    service: S,
    find_cause: F,
) -> impl Service<Request<Incoming>, Response = Response, Error = Infallible, Future: Send + 'static>
+ Clone
+ Send
+ 'static
where
    S: Service<Request<Incoming>, Response = Response, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
    F: Fn() -> Option<String> + Clone + Send + 'static,
{
    service_fn(move |request: Request<Incoming>| {
        let answer = service.call(request);
        let find_cause = find_cause.clone();
        async move {
            let response = answer.await?;
            let is_outage = response.status() == StatusCode::SERVICE_UNAVAILABLE
                && has_media_type(response.headers(), &["application/problem+json"]);
            let cause = if is_outage { find_cause() } else { None };
            let Some(cause) = cause else {
                return Ok::<_, Infallible>(response);
            };

            // Boxed, because the future of every request has the size of its largest case.
            Ok(Box::pin(add_cause(response, cause)).await)
        }
    })
}

async fn add_cause(response: Response, cause: String) -> Response {
    let (mut head, body) = response.into_parts();
    // The body of an error is in memory already.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let Ok(mut problem @ Value::Object(_)) = serde_json::from_slice::<Value>(&body) else {
        return Response::from_parts(head, Body::from(body));
    };
    let detail = match problem["detail"].as_str() {
        // The other kinds say what became of the request, which the caller must know.
        Some(detail) if problem["type"] != "urn:marea:problem:unavailable" => {
            format!("{cause}. This request: {detail}")
        }
        _ => cause,
    };
    problem["detail"] = detail.into();
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, Body::from(problem.to_string()))
}
