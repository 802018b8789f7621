//! Ends old connections, so that clients connect again and reach new replicas.
//!
//! A request ends its connection, not a timer: a client could be sending on a connection that looks idle. Requests and
//! streams that have begun are never interrupted.

use std::time::Duration;

use axum::response::Response;
use http::{HeaderMap, HeaderValue, Request, StatusCode, Version, header};

/// Share of the maximum age that every connection reaches. The rest is random, so that connections that began together
/// do not end together.
const MIN_AGE_SHARE: f64 = 0.75;

/// Fate of a connection after a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionFate {
    Keep,
    /// HTTP/1: the response says `Connection: close`.
    CloseAfterResponse,
    /// HTTP/2: a GOAWAY frame asks the client to use another connection for further requests.
    GoAway,
}

/// Age from which a request ends its connection.
#[derive(Clone, Copy)]
pub(super) struct AgeLimit(Duration);

impl AgeLimit {
    /// Chooses the limit of a new connection.
    pub(super) fn choose(max_age: Option<Duration>) -> Self {
        Self(max_age.map_or(Duration::MAX, |age| {
            age.mul_f64(rand::random_range(MIN_AGE_SHARE..1.0))
        }))
    }

    /// Decides about a connection of this age, on which a request has arrived.
    pub(super) fn decide<B>(self, age: Duration, request: &Request<B>) -> ConnectionFate {
        if age < self.0 {
            ConnectionFate::Keep
        } else if request.version() != Version::HTTP_2 {
            ConnectionFate::CloseAfterResponse
        } else if fails_at_goaway(request.headers()) {
            ConnectionFate::Keep
        } else {
            ConnectionFate::GoAway
        }
    }
}

impl ConnectionFate {
    /// Adds `Connection: close` to the last response of a connection. hyper then closes it after the body.
    pub(super) fn mark_response(self, mut response: Response) -> Response {
        if self == Self::CloseAfterResponse && response.status() != StatusCode::SWITCHING_PROTOCOLS
        {
            response
                .headers_mut()
                .insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

/// Returns true for tonic without a proxy. It cancels the calls that begin after a GOAWAY, while other gRPC clients send
/// them over a new connection.
fn fails_at_goaway(headers: &HeaderMap) -> bool {
    let agent = headers
        .get(header::USER_AGENT)
        .and_then(|agent| agent.to_str().ok());
    agent.is_some_and(|agent| agent.contains("tonic/")) && !headers.contains_key("x-forwarded-for")
}
