//! What an audience sees and holds: the page for phones, receipts, the big screen, and signed identities and codes. No
//! I/O.
//!
//! `ingest` serves the form at [`vote_path`], so that a vote waits for no store. `tally` serves receipts, score sheets
//! and the big screen. None of these pages looks at a token, and each is one response without further files.

mod answers;
mod codes;
mod document;
mod form;
mod proof;
mod qr;
mod receipt;
mod schedule;
mod screen;
mod sheet;
mod status;
mod texts;
mod voted;

pub use answers::Answers;
pub use codes::format_codes;
pub use document::{Page, list_cookies};
pub use form::{Form, Notice};
pub use proof::{Identity, MAX_CODES, SheetKey, Signer, name_voter};
pub use qr::{draw_qr_code, print_qr_code};
pub use receipt::{Receipt, ReceiptLink};
pub use screen::Screen;
pub use sheet::{SHEET_COOKIE, Sheet, has_sheet, show_code_entry, show_sheet_link};
pub use status::{
    Outcome, show_choice_of_contests, show_late_form, show_message, show_outcome, show_state,
};
pub use texts::Texts;
pub use voted::{SentBallots, VOTED_COOKIE};

/// Returns the path of a contest's form.
pub fn vote_path(contest: &str) -> String {
    format!("/vote/{contest}")
}

/// Returns the path of the form with a code filled in.
pub fn code_path(contest: &str, code: &str) -> String {
    format!("{}?code={code}", vote_path(contest))
}

/// Returns the path of a judge's score sheet. A cookie says whose it is.
pub fn sheet_path(contest: &str) -> String {
    format!("/voted/{contest}")
}

/// Returns what people type to vote. `is_shared` says that the start page at `base_url` leads to the contest.
pub fn shorten_address(base_url: &str, contest: &str, is_shared: bool) -> String {
    let host = base_url
        .split_once("://")
        .map_or(base_url, |(_, rest)| rest);
    if is_shared {
        host.to_owned()
    } else {
        format!("{host}{}", vote_path(contest))
    }
}

/// Returns the path of a contest's big screen.
pub fn screen_path(contest: &str) -> String {
    format!("/screen/{contest}")
}

/// Returns true if only this computer reaches a URL such as `http://localhost:8080`.
pub fn is_local_url(url: &str) -> bool {
    let uri = url.parse::<axum::http::Uri>().unwrap_or_default();
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let address = host.parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
}

/// Returns the URL at which phones reach Marea, without a slash at its end: the setting `public_url`, or else the
/// address of this request.
pub fn find_base_url(
    public_url: &str,
    headers: &axum::http::HeaderMap,
    uri: &axum::http::Uri,
) -> String {
    if !public_url.is_empty() {
        return public_url.trim_end_matches('/').to_owned();
    }

    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let host = uri
        .authority()
        .cloned()
        .or_else(|| header("host")?.parse().ok());
    let scheme = if header("x-forwarded-proto") == Some("https") {
        "https"
    } else {
        "http"
    };

    format!(
        "{scheme}://{}",
        host.as_ref()
            .map_or("localhost", axum::http::uri::Authority::as_str)
    )
}
