//! Login at the OpenID Connect provider. A cookie holds the secret that only this browser can complete it with.

use axum::{
    extract::{Query, State},
    http::{HeaderMap, HeaderValue, StatusCode, header, uri::Authority},
    response::{AppendHeaders, IntoResponse, Redirect, Response},
};
use client::Error;
use serde::{Deserialize, Serialize};
use task_model::{
    TenantName,
    api::{LoginProof, SessionRequest},
};

use super::login::{end_session, find_first_page, keep_local, render_form};
use crate::{
    ConsoleService,
    account::Account,
    error::PageError,
    page::{self, LoginPage},
    session::{PageReader, account_cookie, format_cookie, read_cookie, token_cookie},
};

/// Path to which the provider sends the browser.
pub const CALLBACK_PATH: &str = "/login/callback";
/// Name of the cookie of a login that has begun.
const COOKIE: &str = "marea_login";
/// Time that a person has to log in.
const LOGIN_TIME: cookie::time::Duration = cookie::time::Duration::minutes(15);
/// Maximum length of the address to open afterwards. Escaped, it has to fit into a cookie.
const MAX_NEXT_BYTES: usize = 1_000;

#[derive(Deserialize)]
pub struct BeginQuery {
    #[serde(default)]
    next: String,
    tenant: Option<TenantName>,
}

#[derive(Deserialize)]
pub struct ProviderResponse {
    code: Option<String>,
    #[serde(default)]
    state: String,
}

/// Content of the cookie.
#[derive(Serialize, Deserialize)]
struct BegunLogin {
    verifier: String,
    next: String,
    tenant: Option<TenantName>,
}

/// Sends the browser to the provider.
pub async fn begin_login(
    State(service): State<ConsoleService>,
    headers: HeaderMap,
    Query(BeginQuery { next, tenant }): Query<BeginQuery>,
) -> Response {
    let login = match service
        .client
        .begin_browser_login(find_callback(&service, &headers))
        .await
    {
        Ok(login) => login,
        Err(error) => return report_failure(&service, error, &next).await,
    };

    let next = if next.len() <= MAX_NEXT_BYTES {
        keep_local(&next)
    } else {
        "/"
    }
    .to_owned();
    let begun = serde_json::to_string(&BegunLogin {
        verifier: login.verifier,
        next,
        tenant,
    })
    .expect("it has only texts");

    (
        [(header::SET_COOKIE, create_cookie(&service, Some(&begun)))],
        Redirect::to(&login.url),
    )
        .into_response()
}

/// Takes the provider's response, and stores the token.
pub async fn complete_login(
    State(service): State<ConsoleService>,
    reader: PageReader,
    headers: HeaderMap,
    Query(ProviderResponse { code, state }): Query<ProviderResponse>,
) -> Response {
    let cookie = read_cookie(&headers, COOKIE).unwrap_or_default();
    let Ok(BegunLogin {
        verifier,
        next,
        tenant,
    }) = serde_json::from_str(&cookie)
    else {
        let why =
            "this browser has not asked for this login, or it has taken too long; sign in again";
        return refuse_login(&service, StatusCode::UNAUTHORIZED, why, "").await;
    };

    // The provider's reason is not shown, because any link can contain one.
    let Some(code) = code else {
        return refuse_login(
            &service,
            StatusCode::UNAUTHORIZED,
            "the provider has not signed you in",
            &next,
        )
        .await;
    };

    let proof = LoginProof::Browser {
        code,
        state,
        verifier,
        redirect_uri: find_callback(&service, &headers),
    };
    let request = SessionRequest { proof, tenant };
    let session = match service.client.create_session(&request).await {
        Ok(session) => session,
        Err(error) => return report_failure(&service, error, &next).await,
    };

    end_session(&reader).await;
    let client = service.client.with_token(Some(session.token.clone()));
    let next = find_first_page(&client, keep_local(&next))
        .await
        .unwrap_or("/");

    let account = account_cookie(
        Some(&Account::new(
            &session.person,
            &session.tenant,
            session.scopes.clone(),
        )),
        service.secure_cookie,
    );
    let cookies = token_cookie(Some(&session.token), service.secure_cookie).into_iter();
    let cookies = cookies.chain([account, create_cookie(&service, None)]);
    let cookies = AppendHeaders(cookies.map(|cookie| (header::SET_COOKIE, cookie)));

    if request.tenant.is_none() && !session.other_tenants.is_empty() {
        (cookies, page::render_tenant_choice(&session, next)).into_response()
    } else {
        (cookies, Redirect::to(next)).into_response()
    }
}

/// Returns the address of the callback. A forged `Host` does no harm, because the provider accepts only known addresses.
fn find_callback(service: &ConsoleService, headers: &HeaderMap) -> String {
    let host = headers
        .get(header::HOST)
        .and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let host = host.unwrap_or_else(|| Authority::from_static("localhost"));
    // Browsers keep secure cookies of this computer also without HTTPS.
    let is_plain =
        !service.secure_cookie || matches!(host.host(), "localhost" | "127.0.0.1" | "[::1]");
    format!(
        "{}://{host}{CALLBACK_PATH}",
        if is_plain { "http" } else { "https" }
    )
}

fn create_cookie(service: &ConsoleService, content: Option<&str>) -> HeaderValue {
    format_cookie(
        COOKIE,
        content,
        "/login",
        Some(LOGIN_TIME),
        service.secure_cookie,
    )
}

async fn report_failure(service: &ConsoleService, error: Error, next: &str) -> Response {
    let Error::Refused(refusal) = &error else {
        return PageError(error).into_response();
    };
    let status = StatusCode::from_u16(refusal.body.status).unwrap_or(StatusCode::BAD_GATEWAY);
    refuse_login(service, status, &refusal.body.detail, next).await
}

async fn refuse_login(
    service: &ConsoleService,
    status: StatusCode,
    why: &str,
    next: &str,
) -> Response {
    (
        status,
        render_form(
            service,
            LoginPage {
                next,
                provider_problem: why,
                ..LoginPage::default()
            },
        )
        .await,
    )
        .into_response()
}
