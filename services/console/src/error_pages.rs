//! Turns errors into pages.

use std::sync::Arc;

use axum::{
    extract::Request,
    http::{StatusCode, Uri, uri::PathAndQuery},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use client::{Error, ProblemDetails};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::{account::Account, page::Failure, session::read_account};

/// What an error page needs to know about its request.
struct FailedRequest {
    uri: Uri,
    is_form: bool,
    /// Page with the link or the form.
    earlier_page: Option<String>,
    signed_in: Option<Account>,
}

impl FailedRequest {
    /// Returns the page of an error. Without a valid token, redirects to the login page.
    fn show_error(&self, error: &Error) -> Response {
        match error {
            Error::Refused(refusal) if refusal.body.status == 401 => {
                let own_page = self.uri.path_and_query().map(PathAndQuery::as_str);
                let wanted = if self.is_form {
                    self.earlier_page.as_deref()
                } else {
                    own_page
                };
                Redirect::to(&login_address(wanted)).into_response()
            }
            Error::Refused(refusal) => {
                let ProblemDetails {
                    status,
                    title,
                    detail,
                    errors,
                    ..
                } = &refusal.body;
                let text = if detail.is_empty() { title } else { detail };
                // The API's hint names a request. The page has links instead.
                let text = text
                    .split_once("; GET /")
                    .map_or(text.as_str(), |(reason, _)| reason);

                // A single problem usually repeats the text.
                let errors = match errors.as_slice() {
                    [only] if text.contains(&only.message) => &[],
                    all => all,
                };
                self.respond(Failure {
                    errors,
                    ..Failure::new(*status, text)
                })
            }
            Error::Name { .. } => self.respond(Failure::new(404, "This page does not exist.")),
            error => {
                tracing::warn!(%error, "request to Marea's API failed");
                let text = "Marea's API is not responding. Nothing is lost; try again in a moment.";

                // A reload does not send a form again, and some forms have an address without a page.
                self.respond(Failure {
                    reloads: !self.is_form,
                    ..Failure::new(502, text)
                })
            }
        }
    }

    /// Returns the page for a request whose address or form could not be parsed.
    fn show_rejection(&self, status: StatusCode) -> Response {
        let text = match self.uri.query() {
            _ if self.is_form => {
                "The form is incomplete or out of date. Open its page again.".to_owned()
            }
            Some(query) => format!("This page does not understand `?{query}` in its address."),
            None => "The address of this page is incomplete or damaged.".to_owned(),
        };
        let has_query = !self.is_form && self.uri.query().is_some();

        self.respond(Failure {
            plain_page: has_query.then(|| self.uri.path()),
            ..Failure::new(status.as_u16(), &text)
        })
    }

    fn respond(&self, failure: Failure<'_>) -> Response {
        let status = StatusCode::from_u16(failure.status).unwrap_or(StatusCode::BAD_GATEWAY);
        let failure = Failure {
            earlier_page: self.earlier_page.as_deref(),
            ..failure
        };
        (status, failure.render(self.signed_in.as_ref())).into_response()
    }
}

/// Renders the page of each [`PageError`](crate::error::PageError), and of each rejection of an extractor.
pub async fn show_errors(request: Request, next: Next) -> Response {
    let failed = FailedRequest {
        uri: request.uri().clone(),
        is_form: !request.method().is_safe(),
        earlier_page: bootstrap::http::find_earlier_page(request.headers()),
        signed_in: read_account(request.headers()),
    };
    let mut response = next.run(request).await;

    if let Some(error) = response.extensions_mut().remove::<Arc<Error>>() {
        return failed.show_error(&error);
    }
    if response.status().is_client_error()
        && bootstrap::http::has_media_type(response.headers(), &["text/plain"])
    {
        return failed.show_rejection(response.status());
    }
    response
}

/// Returns the address of the login page, which then leads to the wanted page. Without one, it leads to the overview.
fn login_address(wanted: Option<&str>) -> String {
    match wanted {
        None | Some("/") => "/login".to_owned(),
        Some(wanted) => format!(
            "/login?next={}",
            utf8_percent_encode(wanted, NON_ALPHANUMERIC)
        ),
    }
}
