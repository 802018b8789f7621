//! The login page, and the choice of a tenant after a login.

use document::text::format_sentence;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use task_model::api::Session;

use super::{
    frame::{Frame, NavigationItem},
    message::render_message,
};

/// Content of the login page.
#[derive(Debug, Default)]
pub struct LoginPage<'a> {
    /// Address to open afterwards.
    pub next: &'a str,
    /// Host of the login provider, if there is one.
    pub provider: Option<String>,
    /// Why a token was rejected; may be empty.
    pub token_problem: &'a str,
    /// Why the provider's login has failed; may be empty.
    pub provider_problem: &'a str,
}

fn format_provider_path(next: &str) -> String {
    format!(
        "/login/provider?next={}",
        utf8_percent_encode(next, NON_ALPHANUMERIC)
    )
}

/// Renders the login page.
pub fn render_login(page: &LoginPage) -> Html {
    let LoginPage {
        next,
        provider,
        token_problem,
        provider_problem,
    } = page;

    let content = html! {
        h1 { "Sign in" }
        @if !provider_problem.is_empty() { p.bad role="alert" #provider-why { (render_message(&format_sentence(provider_problem))) } }
        @if let Some(provider) = provider {
            // A link, because the policy of the page lets no form lead to another site.
            p { a.button.primary #provider href=(format_provider_path(next)) { "Sign in at " (provider) } }
            h2 { "Or with a token" }
        }
        @if !token_problem.is_empty() { p.bad role="alert" #why { (token_problem) } }
        form.stack method="post" action="/login" {
            @if !next.is_empty() { input type="hidden" name="next" value=(next); }
            div {
                label for="token" { "Token" }
                p.hint #token-hint {
                    "Administrators create tokens with " code { "marea token create" }
                    ". This browser keeps the token in a cookie that scripts cannot read."
                }
                input #token type="password" name="token" autocomplete="current-password" required
                    aria-describedby="token-hint" aria-invalid=[(!token_problem.is_empty()).then_some("true")];
            }
            div { button.primary[provider.is_none()] type="submit" { "Sign in" } }
        }
    };

    Frame::new("Sign in", NavigationItem::Elsewhere, None).around(&content)
}

/// Renders the page for a person who has signed in, and may act for several tenants.
pub fn render_tenant_choice(session: &Session, next: &str) -> Html {
    let content = html! {
        h1 { "Choose a tenant" }
        p { "You are signed in as " (session.person) ". To change the tenant later, sign in again." }
        p.actions {
            a.button.primary href=(next) { (session.tenant) }
            @for tenant in &session.other_tenants {
                a.button href={ (format_provider_path(next)) "&tenant=" (tenant) } { (tenant) }
            }
        }
    };

    Frame::new(
        "Choose a tenant",
        NavigationItem::Elsewhere,
        Some(&crate::Account::new(
            &session.person,
            &session.tenant,
            session.scopes.clone(),
        )),
    )
    .around(&content)
}
