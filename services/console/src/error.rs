//! The error of a handler.

use std::sync::Arc;

use axum::{
    Extension,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use client::{Error, ProblemDetails, Refusal};

/// An error that is answered with a page. `show_errors` renders it, because the page depends on the request.
#[derive(Debug)]
pub struct PageError(pub Error);

impl From<Error> for PageError {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl IntoResponse for PageError {
    fn into_response(self) -> Response {
        (StatusCode::BAD_GATEWAY, Extension(Arc::new(self.0))).into_response()
    }
}

impl PageError {
    /// Creates a refusal of the page's own.
    pub fn refuse(status: u16, detail: impl ToString) -> Self {
        let body = ProblemDetails {
            status,
            detail: detail.to_string(),
            ..ProblemDetails::default()
        };
        Self(Error::Refused(Box::new(Refusal {
            body,
            ..Refusal::default()
        })))
    }
}
