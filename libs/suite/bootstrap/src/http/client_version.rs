//! Refuses a command line that is too new or too old for this server, before its request has any effect.

use http::{HeaderMap, HeaderName, StatusCode, header};

use super::HttpError;

/// Header with this server's version, in every response.
pub(super) const VERSION_HEADER: HeaderName = HeaderName::from_static("x-marea-server");
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Oldest version of the command line that works with this server.
const OLDEST_CLIENT: &str = "0.7.0";

/// Returns the version of the command line that has sent a request; `None` for other clients.
pub(super) fn find_client_version(headers: &HeaderMap) -> Option<&str> {
    headers
        .get(header::USER_AGENT)?
        .to_str()
        .ok()?
        .strip_prefix("marea/")
}

/// Fails unless the command line works with this server. The third number of a version does not matter.
pub(super) fn check_client_version(version: &str) -> Result<(), HttpError> {
    let client = parse_release(version);
    let (code, age, remedy) = if client > parse_release(VERSION) {
        (
            "client-too-new",
            "new",
            "upgrade the server first, or use the command line of its version",
        )
    } else if client.is_some() && client < parse_release(OLDEST_CLIENT) {
        ("client-too-old", "old", "upgrade the command line")
    } else {
        return Ok(());
    };

    let detail =
        format!("marea {version} is too {age} for this server, which runs {VERSION}; {remedy}");
    Err(HttpError::new(StatusCode::BAD_REQUEST, code, detail))
}

/// Returns the first two numbers of a version.
fn parse_release(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}
