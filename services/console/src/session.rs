//! Sessions: the login cookie, and the check that forms come from this site.

use axum::{
    extract::{FromRequestParts, Request},
    http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts},
    middleware::Next,
    response::{IntoResponse, Response},
};
use client::Client;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use task_model::TenantName;

use crate::{ConsoleService, page};

#[cfg(test)]
mod tests;

/// Name of the cookie that holds the token.
const COOKIE: &str = "marea_token";
/// Name of the cookie that says whom the token belongs to, so that no page has to ask.
const ACCOUNT_COOKIE: &str = "marea_account";
/// Time for which a browser keeps both: 30 days.
const COOKIE_SECONDS: u32 = 2_592_000;
/// Maximum length of the name in the page's header. The note of a token can be much longer.
const MAX_SHOWN_NAME_CHARS: usize = 80;

/// Person who reads the page.
pub struct PageReader {
    /// Client of the API with the person's token.
    pub client: Client,
    account: Option<String>,
}

impl PageReader {
    /// Returns the name of the reader if there is a token, so that the page offers to sign out.
    pub fn signed_in(&self) -> Option<&str> {
        self.account.as_deref()
    }
}

impl FromRequestParts<ConsoleService> for PageReader {
    type Rejection = std::convert::Infallible;

    async fn from_request_parts(
        parts: &mut Parts,
        service: &ConsoleService,
    ) -> Result<Self, Self::Rejection> {
        Ok(Self {
            client: service.client.with_token(read_token(&parts.headers)),
            account: read_account(&parts.headers),
        })
    }
}

/// Returns the token from the request's cookies.
pub fn read_token(headers: &HeaderMap) -> Option<String> {
    cookie_value(headers, COOKIE)
}

/// Returns the name of the reader, if the request has a token. The name is only shown, so it needs no signature.
pub fn read_account(headers: &HeaderMap) -> Option<String> {
    let name =
        read_token(headers).map(|_| cookie_value(headers, ACCOUNT_COOKIE).unwrap_or_default())?;
    Some(percent_decode_str(&name).decode_utf8_lossy().into_owned())
}

/// Returns the cookie that stores whom a token belongs to, or deletes it for `None`.
pub fn account_cookie(account: Option<(&str, &TenantName)>, secure: bool) -> HeaderValue {
    let text = account.map(|(name, tenant)| {
        let name: String = name.chars().take(MAX_SHOWN_NAME_CHARS).collect();
        utf8_percent_encode(&format!("{name} · {tenant}"), NON_ALPHANUMERIC).to_string()
    });
    format_cookie(ACCOUNT_COOKIE, text.as_deref(), secure)
}

/// Returns the value of a cookie.
pub fn cookie_value(headers: &HeaderMap, wanted: &str) -> Option<String> {
    let cookies = headers
        .get_all(header::COOKIE)
        .into_iter()
        .filter_map(|v| v.to_str().ok());
    let mut pairs = cookies
        .flat_map(|v| v.split(';'))
        .filter_map(|pair| pair.trim().split_once('='));
    pairs
        .find(|(name, value)| *name == wanted && !value.is_empty())
        .map(|(_, value)| value.to_owned())
}

/// Returns the cookie that stores a token, or deletes it for `None`. Scripts cannot read it. Browsers send it when a
/// person follows a link from another site, but not with scripts' requests, POST forms and frames of that site. Returns
/// `None` if the text cannot be a token.
pub fn token_cookie(token: Option<&str>, secure: bool) -> Option<HeaderValue> {
    let is_token = |token: &str| {
        token
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"_-.~".contains(&b))
    };
    token
        .is_none_or(is_token)
        .then(|| format_cookie(COOKIE, token, secure))
}

fn format_cookie(name: &str, value: Option<&str>, secure: bool) -> HeaderValue {
    let seconds = if value.is_some() { COOKIE_SECONDS } else { 0 };
    let secure = if secure { "; Secure" } else { "" };
    let text = format!(
        "{name}={}; HttpOnly; SameSite=Lax; Path=/; Max-Age={seconds}{secure}",
        value.unwrap_or_default()
    );
    HeaderValue::from_str(&text).expect("the callers escape the value")
}

/// Rejects forms from other sites. The cookie's SameSite attribute does that too, but not where no token is needed.
pub async fn reject_foreign_forms(request: Request, next: Next) -> Response {
    if *request.method() == Method::POST && is_foreign(request.headers()) {
        let signed_in = read_account(request.headers());
        let markup = page::failure(
            403,
            "This form was sent from another site.",
            &[],
            false,
            signed_in.as_deref(),
        );
        return (StatusCode::FORBIDDEN, markup).into_response();
    }
    next.run(request).await
}

fn is_foreign(headers: &HeaderMap) -> bool {
    let text = |name| {
        headers
            .get(name)
            .map(|v: &HeaderValue| v.to_str().unwrap_or("not text"))
    };
    if let Some(site) = text(header::HeaderName::from_static("sec-fetch-site")) {
        return !matches!(site, "same-origin" | "none");
    }
    let origin =
        text(header::ORIGIN).map(|o| o.split_once("://").map_or(o, |(_, authority)| authority));
    origin.is_some_and(|origin| Some(origin) != text(header::HOST))
}
