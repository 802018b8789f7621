//! Protects services that allow requests without tokens from web pages of other origins, by the headers `Host` and
//! `Origin`.

use std::fmt::Display;

use axum::http::{
    HeaderMap, HeaderValue, Method, StatusCode, Uri,
    header::{self, AsHeaderName},
    request::Parts,
    uri::Authority,
};

use super::{HttpError, serve::Peer};

#[cfg(test)]
mod tests;

/// Checks of `Host` and `Origin`, for services that allow requests without tokens.
#[derive(Debug, Clone, Default)]
pub struct Guard {
    /// Allows any `Host` (`--insecure`). Otherwise only names of this computer are allowed.
    pub any_host: bool,
    /// Origins whose pages may read contests and cast ballots.
    pub cors_origins: Vec<String>,
}

impl Guard {
    /// Refuses a foreign `Origin` and a foreign `Host`. The check of `Host` prevents DNS rebinding, where the domain of
    /// a malicious page resolves to this computer.
    pub fn check(&self, method: &Method, uri: &Uri, headers: &HeaderMap) -> Result<(), HttpError> {
        self.check_headers(uri, headers, |origin| {
            is_read_method(method) && self.may_read_path(origin, uri.path())
        })
    }

    /// Like [`Guard::check`], for operations that pages of a configured origin may use with any method, such as casting
    /// ballots.
    pub fn check_any_method(&self, uri: &Uri, headers: &HeaderMap) -> Result<(), HttpError> {
        self.check_headers(uri, headers, |origin| self.may_read(origin))
    }

    /// Checks `Host` and `Origin`. `is_allowed` decides about origins other than the server's own.
    fn check_headers(
        &self,
        uri: &Uri,
        headers: &HeaderMap,
        is_allowed: impl FnOnce(&str) -> bool,
    ) -> Result<(), HttpError> {
        if uri.authority().is_none()
            && !headers.contains_key(header::ORIGIN)
            && names_loopback(headers)
        {
            return Ok(());
        }

        let host = request_host(uri, headers);
        if !self.any_host && !host.as_ref().is_some_and(|h| is_loopback(h.host())) {
            return Err(forbidden(
                "foreign-host",
                "without tokens, only requests to localhost or a loopback address are allowed",
            ));
        }

        let Some(origin) = headers.get(header::ORIGIN) else {
            return Ok(());
        };
        let origin = origin.to_str().unwrap_or_default();
        let own = origin.split_once("://").map(|(_, authority)| authority);
        let same = own.is_some() && own == host.as_ref().map(Authority::as_str);
        if same || is_allowed(origin) {
            return Ok(());
        }

        Err(forbidden(
            "foreign-origin",
            "without tokens, other web pages are refused; `--cors-origin` allows one only to read contests and to cast ballots",
        ))
    }

    /// Returns true if pages of this origin may read the responses of this path.
    pub(super) fn may_read_path(&self, origin: &str, path: &str) -> bool {
        self.may_read(origin) && shows_contests(path)
    }

    /// Returns true if pages of this origin may read contests and the responses to their ballots.
    pub fn may_read(&self, origin: &str) -> bool {
        self.cors_origins
            .iter()
            .any(|o| o.trim_end_matches('/') == origin)
    }
}

/// Returns true if a GET request comes from a program on this computer: not through a proxy, and not from a web page of
/// another origin. Unlike [`Guard::check`], it also looks at the address of the client.
pub fn is_from_this_computer(head: &Parts) -> bool {
    let peer = head.extensions.get::<Option<Peer>>().copied().flatten();
    let is_forwarded = ["forwarded", "x-forwarded-for", "x-real-ip", "via"]
        .iter()
        .any(|name| head.headers.contains_key(*name));
    peer.is_some_and(|Peer(address)| address.ip().to_canonical().is_loopback())
        && !is_forwarded
        && Guard::default()
            .check(&head.method, &head.uri, &head.headers)
            .is_ok()
}

/// Returns the value of a header that may occur only once.
///
/// # Errors
/// Answers 400 if the header occurs twice, because a proxy may have used the other value.
pub fn single_header<N>(headers: &HeaderMap, name: N) -> Result<Option<&HeaderValue>, HttpError>
where
    N: AsHeaderName + Copy + Display,
{
    let mut values = headers.get_all(name).iter();
    match (values.next(), values.next()) {
        (_, Some(_)) => Err(HttpError::bad_request(
            "repeated-header",
            format!("the header `{name}` occurs twice; send it once"),
        )),
        (value, None) => Ok(value),
    }
}

/// Returns true if the client already has this entity tag (`"…"`), by the rules of RFC 9110, section 13.1.2.
pub fn client_has_tag(headers: &HeaderMap, tag: &str) -> bool {
    let values = headers
        .get_all(header::IF_NONE_MATCH)
        .iter()
        .filter_map(|value| value.to_str().ok());
    let mut known = values.flat_map(|value| value.split(',')).map(str::trim);
    known.any(|known| known == "*" || known.strip_prefix("W/").unwrap_or(known) == tag)
}

/// Returns true if a path shows contests or their results. Each one is listed, because others below `/contests` are for
/// organizers: whoever reads the codes of a contest can vote with them.
fn shows_contests(path: &str) -> bool {
    let segments: Vec<&str> = path.split('/').skip(1).collect();
    matches!(
        segments.as_slice(),
        ["contests"]
            | ["contests" | "vote" | "screen", _]
            | ["contests", _, "standings" | "audit" | "ballots"]
            | ["screen", _, "live"]
            | ["voted", _, _]
    )
}

fn is_read_method(method: &Method) -> bool {
    matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS)
}

fn request_host(uri: &Uri, headers: &HeaderMap) -> Option<Authority> {
    let header = headers.get(header::HOST).and_then(|h| h.to_str().ok());
    uri.authority().cloned().or_else(|| header?.parse().ok())
}

/// Returns true if the header `Host` is `127.0.0.1` or `localhost` with a port, as in most requests to this computer.
/// This is cheaper than parsing it.
fn names_loopback(headers: &HeaderMap) -> bool {
    let host = headers
        .get(header::HOST)
        .map_or(&b""[..], HeaderValue::as_bytes);
    let port = [&b"127.0.0.1:"[..], b"localhost:"]
        .into_iter()
        .find_map(|name| host.strip_prefix(name));
    port.is_some_and(|port| (1..=5).contains(&port.len()) && port.iter().all(u8::is_ascii_digit))
}

/// Returns true if the host of an address names this computer.
pub fn is_loopback(host: &str) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']');
    host.eq_ignore_ascii_case("localhost")
        || address
            .parse::<std::net::IpAddr>()
            .is_ok_and(|ip| ip.is_loopback())
}

fn forbidden(code: &'static str, detail: &str) -> HttpError {
    HttpError::new(StatusCode::FORBIDDEN, code, detail)
}
