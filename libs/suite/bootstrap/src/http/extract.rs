//! Strict extractors: unknown fields are errors, and errors are answered as problem+json.

use std::error::Error;

use axum::{
    body::Bytes,
    extract::{FromRequest, FromRequestParts, Request},
    http::{HeaderMap, StatusCode, header, request::Parts},
};
use http_body_util::BodyExt;
use serde::de::DeserializeOwned;
use task_model::Problem;

use super::{BodyError, HttpError};

#[cfg(test)]
mod tests;

/// Hint for a file that was probably sent with `curl -d`.
pub const CURL_HINT: &str =
    "with curl, send a file with `--data-binary @FILE`, because `-d` removes its line breaks";

/// Maximum size of a JSON body, in bytes. Tenants and tokens are small.
const MAX_JSON_BYTES: usize = 64 << 10;

/// The whole query. `T` should deny unknown fields.
#[derive(Debug, Clone, Copy, Default)]
pub struct Query<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpError> {
        let query = parts.uri.query().unwrap_or_default();
        let pairs = query
            .split('&')
            .map(|pair| pair.split('=').next().unwrap_or_default());
        match axum::extract::Query::try_from_uri(&parts.uri) {
            Ok(axum::extract::Query(value)) => Ok(Self(value)),
            Err(rejection) => {
                let message = innermost_message(&rejection);
                let named = pairs
                    .filter(|name| !name.is_empty())
                    .find(|name| message.contains(*name));
                Err(HttpError::invalid_parameter(
                    named.unwrap_or("query"),
                    explain_number(message),
                ))
            }
        }
    }
}

/// Query without parameters: `Query(NoParameters {})` refuses all of them.
#[derive(Debug, Clone, Copy, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NoParameters {}

/// Parameters of the path. An invalid parameter is answered with 404, because no resource can have that path.
#[derive(Debug, Clone, Copy)]
pub struct Path<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for Path<T> {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, HttpError> {
        let path = axum::extract::Path::from_request_parts(parts, state).await;
        path.map(|p| Self(p.0))
            .map_err(|e| HttpError::not_found(format!("no such resource: {}", e.body_text())))
    }
}

/// JSON body of at most 64 KiB.
#[derive(Debug, Clone, Copy)]
pub struct Json<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Json<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, _: &S) -> Result<Self, HttpError> {
        if !has_media_type(request.headers(), &["application/json"]) {
            let detail = "expected `Content-Type: application/json`";
            return Err(HttpError::new(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "unsupported-media-type",
                detail,
            ));
        }

        let body = read_body(request).await?;
        if body.len() > MAX_JSON_BYTES {
            return Err(too_large(MAX_JSON_BYTES));
        }

        let mut reader = serde_json::Deserializer::from_slice(&body);
        let value = serde_path_to_error::deserialize(&mut reader).map_err(|e| {
            let problem =
                Problem::error("invalid_json", e.inner().to_string()).at(e.path().to_string());
            HttpError::bad_request("invalid-json", format!("the body is not valid: {e}"))
                .with_problems(vec![problem])
        })?;
        let ended = reader.end().map(|()| Self(value));
        ended.map_err(|e| {
            HttpError::bad_request("invalid-json", format!("the body is not valid: {e}"))
        })
    }
}

/// Returns true if the request has one of these media types. Ignores parameters of the type.
pub fn has_media_type(headers: &HeaderMap, types: &[&str]) -> bool {
    let value = headers
        .get(header::CONTENT_TYPE)
        .and_then(|v| v.to_str().ok())
        .unwrap_or_default();
    let essence = value.split(';').next().unwrap_or_default().trim();
    types.iter().any(|t| t.eq_ignore_ascii_case(essence))
}

/// Returns true if the request has the media type that `curl -d` sends by default.
pub fn is_form(headers: &HeaderMap) -> bool {
    has_media_type(headers, &["application/x-www-form-urlencoded"])
}

/// Returns true for YAML in a single line that is not JSON. `curl -d` turns a file into that.
pub fn lacks_line_breaks(yaml: &str) -> bool {
    !yaml.contains('\n') && !yaml.trim_start().starts_with(['{', '['])
}

/// Returns true if the header `Accept` names this media type. Wildcards such as `*/*` do not count.
pub fn accepts(headers: &HeaderMap, media_type: &str) -> bool {
    headers
        .get(header::ACCEPT)
        .and_then(|v| v.to_str().ok())
        .is_some_and(|accept| accept.contains(media_type))
}

/// Reads the body of a request. Answers 413, 408 or 503 if it exceeds a limit.
pub async fn read_body(request: Request) -> Result<Bytes, HttpError> {
    let read = request.into_body().collect().await;
    read.map(|body| body.to_bytes())
        .map_err(|error| match find_body_error(&error) {
            Some(BodyError::TooLarge(bytes)) => too_large(bytes),
            Some(BodyError::TooSlow) => HttpError::new(
                StatusCode::REQUEST_TIMEOUT,
                "request-timeout",
                "the body arrived too slowly; send it again",
            ),
            Some(BodyError::Overloaded) => {
                HttpError::unavailable("too many requests with large bodies; try again")
            }
            None => HttpError::bad_request(
                "incomplete-body",
                "the body is incomplete or does not match its headers",
            ),
        })
}

pub(super) fn too_large(bytes: usize) -> HttpError {
    let limit = document::amounts::format_bytes(bytes);
    let detail = format!("the body is larger than {limit}, the maximum for this request");
    let problem = Problem::error("too_large", detail.clone());
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", detail).with_problems(vec![problem])
}

fn find_body_error(error: &(dyn Error + 'static)) -> Option<BodyError> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(found) = error.downcast_ref::<BodyError>() {
            return Some(*found);
        }
        next = error.source();
    }
    None
}

/// Replaces the standard library's messages about invalid numbers by messages for users.
fn explain_number(message: String) -> String {
    let whole = "expected a whole number, 0 or more";
    let known = [
        ("invalid digit found in string", whole),
        ("cannot parse integer from empty string", whole),
        (
            "number too large to fit in target type",
            "the number is too large",
        ),
        (
            "number too small to fit in target type",
            "the number is too small",
        ),
        (
            "provided string was not `true` or `false`",
            "expected true or false",
        ),
    ];

    known.iter().fold(message, |message, (said, meant)| {
        message.replace(said, meant)
    })
}

/// Returns the innermost error. The outer errors only say that the query is invalid.
fn innermost_message(error: &dyn Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}
