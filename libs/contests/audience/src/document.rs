//! The frame of every public page, and its headers.

use std::sync::LazyLock;

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use contests::chart::format_color_classes;
use maud::{DOCTYPE, Html, html};
use sha2::{Digest as _, Sha256};

use crate::Texts;

/// Colours and fonts of all pages.
const BASE_STYLES: &str = include_str!("assets/base.css");
pub(crate) static PHONE_STYLES: LazyLock<String> =
    LazyLock::new(|| join_styles(include_str!("assets/phone.css")));
pub(crate) static SCREEN_STYLES: LazyLock<String> =
    LazyLock::new(|| join_styles(include_str!("assets/screen.css")) + &format_color_classes());
pub(crate) const PLACES_SCRIPT: &str = include_str!("assets/places.js");
pub(crate) const RECEIPT_SCRIPT: &str = include_str!("assets/receipt.js");
pub(crate) const SHEET_SCRIPT: &str = include_str!("assets/sheet.js");
pub(crate) const SCHEDULE_SCRIPT: &str = include_str!("assets/schedule.js");
pub(crate) const SCREEN_SCRIPT: &str = include_str!("assets/screen.js");
pub(crate) const WAIT_SCRIPT: &str = include_str!("assets/wait.js");

/// Allows these scripts, and nothing from other sites. Bars have their lengths in attributes.
static POLICY: LazyLock<HeaderValue> = LazyLock::new(|| {
    let allow = |script| {
        format!(
            "'sha256-{}'",
            BASE64_STANDARD.encode(Sha256::digest(script))
        )
    };
    let scripts = [
        PLACES_SCRIPT,
        RECEIPT_SCRIPT,
        SCHEDULE_SCRIPT,
        SCREEN_SCRIPT,
        SHEET_SCRIPT,
        WAIT_SCRIPT,
    ]
    .map(allow)
    .join(" ");
    let policy = format!(
        "default-src 'none'; style-src 'unsafe-inline'; script-src {scripts}; \
         connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    );
    policy.parse().expect("it is ASCII")
});

/// Leaves out indentation and lines with a comment, because every response contains its styles.
fn join_styles(own: &str) -> String {
    BASE_STYLES
        .lines()
        .chain(own.lines())
        .map(str::trim)
        .filter(|line| !line.starts_with("/*"))
        .collect()
}

/// Returns the values of a request's cookies with this name.
pub fn list_cookies<'h>(
    headers: &'h HeaderMap,
    name: &'static str,
) -> impl Iterator<Item = &'h str> {
    let lines = headers
        .get_all(header::COOKIE)
        .iter()
        .filter_map(|value| value.to_str().ok());
    lines
        .flat_map(cookie::Cookie::split_parse)
        .flatten()
        .filter(move |cookie| cookie.name() == name)
        .filter_map(|cookie| cookie.value_raw())
}

/// HTML for an audience, with its status.
#[derive(Debug)]
pub struct Page {
    /// Status of the response.
    pub status: StatusCode,
    /// The HTML.
    pub markup: Html,
}

impl Page {
    pub(crate) fn new(texts: &Texts, title: &str, styles: &str, head: &Html, body: &Html) -> Self {
        let markup = html! {
            (DOCTYPE)
            html lang=(texts.language) {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="robots" content="noindex";
                    // Saves each phone a request.
                    link rel="icon" href="data:,";
                    title { (title) }
                    style { (Html::from_already_escaped(styles.to_owned())) }
                    (head)
                }
                body { (body) }
            }
        };

        Self {
            status: StatusCode::OK,
            markup,
        }
    }

    /// Changes the status.
    #[must_use]
    pub fn with_status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }
}

impl IntoResponse for Page {
    fn into_response(self) -> Response {
        let headers = [
            (header::CONTENT_SECURITY_POLICY, POLICY.clone()),
            // The address may contain a code.
            (
                header::REFERRER_POLICY,
                HeaderValue::from_static("same-origin"),
            ),
            (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        ];
        (self.status, headers, self.markup).into_response()
    }
}
