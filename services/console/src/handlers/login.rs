//! Login and logout: the token is kept in a cookie.

use std::time::Duration;

use axum::{
    Form,
    extract::{Query, State},
    http::{StatusCode, header},
    response::{AppendHeaders, IntoResponse, Redirect, Response},
};
use client::{Client, Error};
use maud::Html;
use reqwest::Url;
use serde::Deserialize;

use crate::{
    ConsoleService,
    account::Account,
    error::PageError,
    page::{self, LoginPage},
    session::{self, PageReader},
};

/// Longest time that the login page waits for the API.
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
pub struct LoginQuery {
    /// Address to open after the login; empty for the overview.
    #[serde(default)]
    next: String,
}

#[derive(Deserialize)]
pub struct LoginForm {
    token: String,
    /// As in [`LoginQuery`].
    #[serde(default)]
    next: String,
}

pub async fn show_form(
    State(service): State<ConsoleService>,
    Query(asked): Query<LoginQuery>,
) -> Html {
    render_form(
        &service,
        LoginPage {
            next: &asked.next,
            ..LoginPage::default()
        },
    )
    .await
}

/// Renders the login page, with the provider if the API names one in time.
pub(super) async fn render_form(service: &ConsoleService, content: LoginPage<'_>) -> Html {
    let provider =
        tokio::time::timeout(PROVIDER_TIMEOUT, service.client.get_login_provider()).await;
    let issuer = provider
        .ok()
        .and_then(Result::ok)
        .and_then(|provider| Url::parse(&provider.issuer).ok());
    page::render_login(&LoginPage {
        provider: issuer.and_then(|url| url.host_str().map(str::to_owned)),
        ..content
    })
}

/// Stores the token if the API accepts it, and leads to the page that the person wanted to open.
pub async fn log_in(
    State(service): State<ConsoleService>,
    Form(login): Form<LoginForm>,
) -> Response {
    let token = login.token.trim();
    let Some(cookie) = session::token_cookie(Some(token), service.secure_cookie) else {
        return reject_token(
            &service,
            "This is not a token. Tokens start with mrt_.",
            &login.next,
        )
        .await;
    };

    let client = service.client.with_token(Some(token.to_owned()));
    match find_first_page(&client, keep_local(&login.next)).await {
        Ok(address) => {
            // An installation without tasks has no such route.
            let sender = tokio::time::timeout(PROVIDER_TIMEOUT, client.get_session())
                .await
                .ok()
                .and_then(Result::ok);
            let account = sender.map(|sender| {
                let name = format!("Token {}", sender.format_name());
                Account::new(&name, &sender.tenant, sender.scopes)
            });

            let cookies = [
                cookie,
                session::account_cookie(account.as_ref(), service.secure_cookie),
            ];
            (
                AppendHeaders(cookies.map(|cookie| (header::SET_COOKIE, cookie))),
                Redirect::to(address),
            )
                .into_response()
        }
        Err(Error::Refused(refusal)) if matches!(refusal.body.status, 401 | 403) => {
            let why = "The token is unknown, has expired, or may read neither tasks nor contests.";
            reject_token(&service, why, &login.next).await
        }
        Err(error) => PageError(error).into_response(),
    }
}

/// Checks a token, and returns the address to open. The tokens of organizers and of the administrator read no tasks, so
/// they lead to the contests instead of a page about tasks.
pub(super) async fn find_first_page<'a>(
    client: &Client,
    wanted: &'a str,
) -> Result<&'a str, Error> {
    let refusal = match client
        .list_tasks(client::TaskFilter::default(), None, 1)
        .await
    {
        Ok(_) => return Ok(wanted),
        // An installation may have no tasks.
        Err(error) if matches!(error.status(), Some(403 | 404)) => error,
        Err(error) => return Err(error),
    };

    match client.contests().await {
        Ok(_) if wanted == "/" || wanted.starts_with("/tasks") || wanted.starts_with("/upload") => {
            Ok("/standings")
        }
        Ok(_) => Ok(wanted),
        // This installation has no contests.
        Err(error) if error.status() == Some(404) => Err(refusal),
        Err(error) => Err(error),
    }
}

/// Returns an address of this site unchanged, and that of the overview instead of any other. Browsers take `//host` and
/// `/\host` for addresses of other sites, and a proxy may decode `/%2Fhost`. All paths of the page begin with a letter.
pub(super) fn keep_local(address: &str) -> &str {
    let begins_with_letter = address
        .strip_prefix('/')
        .is_some_and(|path| path.starts_with(|first: char| first.is_ascii_alphabetic()));
    if begins_with_letter && address.bytes().all(|byte| byte.is_ascii_graphic()) {
        address
    } else {
        "/"
    }
}

async fn reject_token(service: &ConsoleService, why: &str, next: &str) -> Response {
    let content = LoginPage {
        next,
        token_problem: why,
        ..LoginPage::default()
    };
    (
        StatusCode::UNAUTHORIZED,
        render_form(service, content).await,
    )
        .into_response()
}

/// Revokes the reader's token, if it is that of a login at the provider.
pub(super) async fn end_session(reader: &PageReader) {
    if reader.signed_in().is_some() {
        // The cookie is replaced or deleted in any case, and then nobody has the token.
        let _ = tokio::time::timeout(PROVIDER_TIMEOUT, reader.client.end_session()).await;
    }
}

pub async fn log_out(State(service): State<ConsoleService>, reader: PageReader) -> Response {
    end_session(&reader).await;
    let cookie = session::token_cookie(None, service.secure_cookie).expect("it is ASCII");
    let cookies = [cookie, session::account_cookie(None, service.secure_cookie)];
    (
        AppendHeaders(cookies.map(|cookie| (header::SET_COOKIE, cookie))),
        Redirect::to("/login"),
    )
        .into_response()
}
