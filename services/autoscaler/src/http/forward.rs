//! Forwards requests to the replica that scales, because only that one knows the current state of the rules.

use std::time::Duration;

use axum::{
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderName, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use bootstrap::{HttpError, http::read_body};

use crate::Autoscaler;

/// Header of forwarded requests. They are not forwarded again if the leader has just changed.
const FORWARDED: HeaderName = HeaderName::from_static("x-marea-forwarded");
/// Headers of the request that the leader needs.
const REQUEST_HEADERS: [HeaderName; 2] = [header::AUTHORIZATION, header::CONTENT_TYPE];
/// Headers of the response that the client needs.
const RESPONSE_HEADERS: [HeaderName; 3] = [
    header::CONTENT_TYPE,
    header::RETRY_AFTER,
    header::WWW_AUTHENTICATE,
];
/// Time limit of a forwarded request. A replay of several weeks takes some seconds.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Creates the client for requests to other replicas.
pub fn client() -> reqwest::Client {
    // The replicas are in the same network; a configured proxy is for other servers.
    let client = reqwest::Client::builder()
        .no_proxy()
        .connect_timeout(Duration::from_secs(2))
        .timeout(TIMEOUT)
        .build();
    client.expect("a client without certificates of its own can always be built")
}

/// Forwards a request if another replica scales.
pub async fn forward_to_leader(
    State(autoscaler): State<Autoscaler>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    match autoscaler.0.candidate.leader_url() {
        Some(leader) if !request.headers().contains_key(FORWARDED) => {
            forward(&autoscaler, &leader, request).await
        }
        _ => Ok(next.run(request).await),
    }
}

async fn forward(
    autoscaler: &Autoscaler,
    leader: &str,
    request: Request,
) -> Result<Response, HttpError> {
    let path = request
        .uri()
        .path_and_query()
        .map_or("/", |path| path.as_str());
    let mut forwarded = autoscaler
        .0
        .http
        .request(request.method().clone(), format!("{leader}{path}"));
    forwarded = forwarded
        .header(FORWARDED, "true")
        .headers(copy_headers(request.headers(), &REQUEST_HEADERS));

    let answer = forwarded
        .body(read_body(request).await?)
        .send()
        .await
        .map_err(|error| {
            let error = error.without_url();
            tracing::warn!(leader, %error, "could not forward a request to the leader");
            HttpError::unavailable("the replica that scales does not answer; try again")
        })?;

    let status = answer.status();
    let headers = copy_headers(answer.headers(), &RESPONSE_HEADERS);
    Ok((status, headers, Body::from_stream(answer.bytes_stream())).into_response())
}

fn copy_headers(from: &HeaderMap, names: &[HeaderName]) -> HeaderMap {
    names
        .iter()
        .filter_map(|name| Some((name.clone(), from.get(name)?.clone())))
        .collect()
}
