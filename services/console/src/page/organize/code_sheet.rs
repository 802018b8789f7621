//! A sheet of codes to print and cut into slips.

use audience::Texts;
use client::{Codes, Contest};
use maud::{Html, html};

use super::{manage_path, render_local_warning, render_page};
use crate::account::Account;

/// Maximum number of codes on a sheet. Each QR code adds 2 to 4 KB to the page.
pub const MAX_PRINTED_CODES: u32 = 500;
/// Maximum number of codes in a CSV file: the most that the API returns.
pub const MAX_EXPORTED_CODES: u32 = 10_000;

/// Content of a sheet.
#[derive(Debug, Clone)]
pub struct CodeSheet {
    /// The contest.
    pub contest: Contest,
    /// Its codes.
    pub codes: Codes,
    /// Address at which phones reach Marea.
    pub base_url: String,
}

/// Renders the page with the slips. Only they are printed, in the language of `texts`.
pub fn render_code_sheet(sheet: &CodeSheet, texts: &Texts, signed_in: Option<&Account>) -> Html {
    let CodeSheet {
        contest,
        codes,
        base_url,
    } = sheet;
    let url = format!("{base_url}{}", audience::vote_path(&contest.name));
    let shared = contest.shared_address();
    let short_address = audience::shorten_address(base_url, &contest.name, shared.is_some());
    let title = format!("Codes for {}", contest.title);
    let next = codes.from as usize + codes.codes.len();

    let content = html! {
        div.unprinted {
            h1 { (title) }
            p {
                "Print this page with your browser, and give one slip to each voter. These are the numbers "
                (codes.from) " to " (next.saturating_sub(1)) ". A number always has the same code, so begin the next "
                "sheet with " (next) "."
            }
            (render_local_warning(&url))
            @if shared.is_some_and(|shared| shared.follows_network) {
                p.reason.busy {
                    "These QR codes contain this computer's address in the present network, and stop working in another "
                    "one. Print them at the venue, or bring your own router. After a move, voters can still open the "
                    "address on the big screen and type their codes."
                }
            }
            p.actions { a.button href=(manage_path(&contest.name)) { "Back to the contest" } }
        }
        ul.slips {
            @for (number, code) in (codes.from..).zip(&codes.codes) {
                li {
                    (audience::draw_qr_code(&format!("{base_url}{}", audience::code_path(&contest.name, code))))
                    div { strong dir="auto" { (contest.title) } span { (texts.invite_to_scan()) } span { (short_address) } code { (code) } small { (number) } }
                }
            }
        }
    };

    render_page(&title, signed_in, &content)
}
