//! The only HTTP error type, answered as problem+json (RFC 9457).

use axum::{
    Json,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use messaging::{BrokerError, DeadLetterError, PublishError};
use task_history::FindError;
use task_model::{Problem, TaskId, api::ProblemDetails};

use super::error_codes::is_listed;

/// Seconds after which a client may try again.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("1");

/// HTTP error. Contains no internal details.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.detail)]
pub struct HttpError(Box<ErrorFields>);

/// Extension of a response with the explanation of its error, for the page that a browser gets.
#[derive(Clone)]
pub(super) struct ErrorDetail(pub(super) String);

#[derive(Debug)]
struct ErrorFields {
    status: StatusCode,
    code: &'static str,
    detail: String,
    errors: Vec<Problem>,
    id: Option<TaskId>,
}

impl HttpError {
    /// Creates an error with a status, a stable kebab-case code and an explanation.
    pub fn new(status: StatusCode, code: &'static str, detail: impl Into<String>) -> Self {
        debug_assert!(is_listed(code), "{code} is missing in `ERROR_CODES`");
        Self(Box::new(ErrorFields {
            status,
            code,
            detail: detail.into(),
            errors: vec![],
            id: None,
        }))
    }

    /// 400: the request is malformed.
    pub fn bad_request(code: &'static str, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, detail)
    }

    /// 400: a parameter is invalid.
    pub fn invalid_parameter(name: &str, message: impl Into<String>) -> Self {
        let problem = Problem::error("invalid_parameter", message).at(name);
        let detail = format!("the parameter `{name}` is invalid: {}", problem.message);
        Self::bad_request("invalid-parameter", detail).with_problems(vec![problem])
    }

    /// 404.
    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not-found", detail)
    }

    /// 409.
    pub fn conflict(code: &'static str, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, code, detail)
    }

    /// 422: the body is well formed, but cannot be accepted.
    pub fn unprocessable(code: &'static str, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail)
    }

    /// 503 with `Retry-After`: nothing was done, or repeating the request is safe.
    pub fn unavailable(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail)
    }

    /// Adds the problems found: a limited number, errors first.
    #[must_use]
    pub fn with_problems(mut self, errors: Vec<Problem>) -> Self {
        self.0.errors = task_model::problem::limit_problems(errors);
        self
    }

    /// Adds the id of the task that the error concerns.
    #[must_use]
    pub fn with_task(mut self, id: TaskId) -> Self {
        self.0.id = Some(id);
        self
    }

    /// Returns the stable kebab-case code.
    pub fn code(&self) -> &'static str {
        self.0.code
    }

    /// Returns the explanation.
    pub fn detail(&self) -> &str {
        &self.0.detail
    }

    /// Returns the HTTP status.
    pub fn status(&self) -> StatusCode {
        self.0.status
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let ErrorFields {
            status,
            code,
            detail,
            errors,
            id,
        } = *self.0;
        let title = status.canonical_reason().unwrap_or_default().to_owned();
        let kind = format!("urn:marea:problem:{code}");
        let body = ProblemDetails {
            kind,
            title,
            status: status.as_u16(),
            detail,
            id,
            errors,
        };

        let mut response = (status, Json(&body)).into_response();
        response.extensions_mut().insert(ErrorDetail(body.detail));
        let headers = response.headers_mut();
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static("application/problem+json"),
        );
        if matches!(
            status,
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS
        ) {
            headers.insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Bearer realm=\"marea\""),
            );
        }

        response
    }
}

impl From<blobs::Error> for HttpError {
    fn from(error: blobs::Error) -> Self {
        if let blobs::Error::Corrupt { key, .. } = &error {
            tracing::error!(%error, "request failed: a stored record is invalid");
            let detail = format!(
                "the stored record `{key}` is invalid; an administrator must replace or restore it"
            );
            return Self::new(StatusCode::INTERNAL_SERVER_ERROR, "invalid-record", detail);
        }
        tracing::warn!(error = %error, "request failed: blob storage does not answer");
        Self::unavailable(
            error
                .describe_folder_fault()
                .unwrap_or("blob storage does not answer; try again"),
        )
    }
}

impl From<task_states::Error> for HttpError {
    fn from(error: task_states::Error) -> Self {
        tracing::warn!(error = %error, "request failed: the state store does not answer");
        Self::unavailable("the state store does not answer; try again")
    }
}

impl From<FindError> for HttpError {
    fn from(error: FindError) -> Self {
        match error {
            FindError::Missing(_) => Self::not_found(error.to_string()),
            FindError::Ambiguous(_) => Self::conflict("ambiguous", error.to_string()),
            FindError::Records(error) => error.into(),
            FindError::States(error) => error.into(),
        }
    }
}

impl From<BrokerError> for HttpError {
    fn from(error: BrokerError) -> Self {
        tracing::warn!(error = %error, "request failed: the broker does not answer");
        Self::unavailable("the broker does not answer; try again")
    }
}

impl From<DeadLetterError> for HttpError {
    fn from(error: DeadLetterError) -> Self {
        match error {
            DeadLetterError::UnknownQueue(_) => Self::conflict("unknown-queue", error.to_string()),
            DeadLetterError::Broker(error) => error.into(),
        }
    }
}

impl From<PublishError> for HttpError {
    fn from(error: PublishError) -> Self {
        tracing::warn!(error = %error, "request failed: the broker did not confirm a message");
        Self::unavailable("the broker did not confirm the message; try again")
    }
}
