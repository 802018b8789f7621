//! Error pages.

use std::sync::Arc;

use axum::{
    Extension,
    extract::Request,
    http::{StatusCode, Uri, header, uri::PathAndQuery},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use client::Error;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::{page, session::read_account};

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

/// Renders the page of each [`PageError`]. Without a valid token, redirects to the login page.
pub async fn show_errors(request: Request, next: Next) -> Response {
    let wanted = find_wanted_page(&request);
    let signed_in = read_account(request.headers());
    // A reload does not send a form again, and some forms have an address without a page.
    let can_reload = request.method().is_safe();
    let mut response = next.run(request).await;
    match response.extensions_mut().remove::<Arc<Error>>() {
        Some(error) => render_error(&error, wanted.as_ref(), can_reload, signed_in.as_deref()),
        None => response,
    }
}

/// Returns the address to open after a login: that of the request, or of the page whose form was sent.
fn find_wanted_page(request: &Request) -> Option<PathAndQuery> {
    if request.method().is_safe() {
        return request.uri().path_and_query().cloned();
    }
    let form_page = Uri::try_from(request.headers().get(header::REFERER)?.as_bytes()).ok()?;
    form_page.into_parts().path_and_query
}

fn render_error(
    error: &Error,
    wanted: Option<&PathAndQuery>,
    can_reload: bool,
    signed_in: Option<&str>,
) -> Response {
    match error {
        Error::Refused(refusal) if refusal.body.status == 401 => {
            Redirect::to(&login_address(wanted)).into_response()
        }
        Error::Refused(refusal) => {
            let status =
                StatusCode::from_u16(refusal.body.status).unwrap_or(StatusCode::BAD_GATEWAY);
            let text = if refusal.body.detail.is_empty() {
                &refusal.body.title
            } else {
                &refusal.body.detail
            };
            // The API's hint names a request. The page has links instead.
            let text = text
                .split_once("; GET /")
                .map_or(text.as_str(), |(reason, _)| reason);
            (
                status,
                page::failure(
                    status.as_u16(),
                    text,
                    &refusal.body.errors,
                    false,
                    signed_in,
                ),
            )
                .into_response()
        }
        Error::Name { .. } => (
            StatusCode::NOT_FOUND,
            page::failure(404, "This page does not exist.", &[], false, signed_in),
        )
            .into_response(),
        error => {
            tracing::warn!(%error, "request to Marea's API failed");
            let text = "Marea's API is not responding. Nothing is lost; try again in a moment.";
            (
                StatusCode::BAD_GATEWAY,
                page::failure(502, text, &[], can_reload, signed_in),
            )
                .into_response()
        }
    }
}

/// Returns the address of the login page, which then leads to the wanted page. Without one, it leads to the overview.
fn login_address(wanted: Option<&PathAndQuery>) -> String {
    match wanted.map(PathAndQuery::as_str) {
        None | Some("/") => "/login".to_owned(),
        Some(wanted) => format!(
            "/login?next={}",
            utf8_percent_encode(wanted, NON_ALPHANUMERIC)
        ),
    }
}
