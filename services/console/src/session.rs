//! Sessions: the login cookie, and the check that forms come from this site.

use axum::{
    extract::{FromRequestParts, Request},
    http::{HeaderMap, HeaderValue, Method, header, request::Parts},
    middleware::Next,
    response::{IntoResponse, Response},
};
use client::Client;
use cookie::{Cookie, SameSite, time::Duration};

use crate::{
    ConsoleService,
    account::{Account, Permission},
    error::PageError,
};

#[cfg(test)]
mod tests;

/// Name of the cookie that holds the token.
const TOKEN_COOKIE: &str = "marea_token";
/// Name of the cookie that holds the [`Account`].
const ACCOUNT_COOKIE: &str = "marea_account";
/// Time for which a browser keeps both.
const COOKIE_LIFETIME: Duration = Duration::days(30);

/// Person who reads the page.
pub struct PageReader {
    /// Client of the API with the person's token.
    pub client: Client,
    account: Option<Account>,
}

impl PageReader {
    /// Returns the account of the reader if there is a token.
    pub fn signed_in(&self) -> Option<&Account> {
        self.account.as_ref()
    }

    /// Refuses to show a form that the API would refuse after it was filled in.
    pub fn require(&self, permission: Permission) -> Result<(), PageError> {
        if self
            .signed_in()
            .is_none_or(|account| account.may(permission))
        {
            return Ok(());
        }

        let scope = permission.list_scopes()[0].as_str();
        let detail = format!(
            "this form needs a token with the scope `{scope}`; sign out, and sign in with such a token"
        );
        Err(PageError::refuse(403, detail))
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
    read_cookie(headers, TOKEN_COOKIE)
}

/// Returns the account of the reader, if the request has a token. It only changes what pages show, so it needs no
/// signature.
pub fn read_account(headers: &HeaderMap) -> Option<Account> {
    read_token(headers)?;
    let stored = read_cookie(headers, ACCOUNT_COOKIE).unwrap_or_default();
    Some(serde_json::from_str(&stored).unwrap_or_default())
}

/// Returns the cookie that stores whom a token belongs to, or deletes it for `None`.
pub fn account_cookie(account: Option<&Account>, secure: bool) -> HeaderValue {
    let text = account.map(|account| serde_json::to_string(account).expect("it has only texts"));
    format_cookie(
        ACCOUNT_COOKIE,
        text.as_deref(),
        "/",
        Some(COOKIE_LIFETIME),
        secure,
    )
}

/// Returns the value of a cookie, unless it is empty.
pub fn read_cookie(headers: &HeaderMap, name: &str) -> Option<String> {
    let lines = headers.get_all(header::COOKIE).into_iter();
    let mut cookies = lines
        .filter_map(|line| line.to_str().ok())
        .flat_map(Cookie::split_parse_encoded)
        .flatten();

    let found = cookies.find(|cookie| cookie.name() == name && !cookie.value().is_empty())?;
    Some(found.value().to_owned())
}

/// Returns the cookie that stores a token, or deletes it for `None`. Returns `None` if the text cannot be a token.
pub fn token_cookie(token: Option<&str>, secure: bool) -> Option<HeaderValue> {
    let is_valid = token.is_none_or(|token| {
        !token.is_empty()
            && token
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b"_-.~".contains(&b))
    });
    is_valid.then(|| format_cookie(TOKEN_COOKIE, token, "/", Some(COOKIE_LIFETIME), secure))
}

/// Returns a cookie, or its deletion for `None`. Without a lifetime, it lasts until the browser is closed.
/// Scripts cannot read it. Browsers send it when a person follows a link
/// from another site, but not with scripts' requests, POST forms and frames of that site.
pub fn format_cookie(
    name: &str,
    value: Option<&str>,
    path: &str,
    lifetime: Option<Duration>,
    secure: bool,
) -> HeaderValue {
    let mut cookie = Cookie::build((name, value.unwrap_or_default()))
        .http_only(true)
        .same_site(SameSite::Lax)
        .secure(secure)
        .path(path)
        .build();
    cookie.set_max_age(if value.is_some() {
        lifetime
    } else {
        Some(Duration::ZERO)
    });
    HeaderValue::from_str(&cookie.encoded().to_string()).expect("it is percent-encoded")
}

/// Rejects forms from other sites. The cookie's SameSite attribute does that too, but not where no token is needed.
pub async fn reject_foreign_forms(request: Request, next: Next) -> Response {
    if *request.method() == Method::POST && is_foreign(request.headers()) {
        return PageError::refuse(403, "this form was sent from another site").into_response();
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
