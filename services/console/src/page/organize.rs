//! The organizer's pages.

mod code_sheet;
mod confirm;
mod edit_form;
mod fields;
mod file_form;
mod gate;
mod jury;
mod manage;
mod new_form;
mod strike;
mod texts;

pub use code_sheet::{CodeSheet, MAX_EXPORTED_CODES, MAX_PRINTED_CODES, render_code_sheet};
pub use confirm::{confirm_clear, confirm_close};
pub use edit_form::{EditForm, find_choice_field, render_edit_form};
pub use file_form::{ContestFileForm, render_file_form, render_warnings};
pub use gate::{MAX_MINUTES, ManagedContest, manage_live};
pub use jury::confirm_strike;
pub use manage::render_manage_page;
use maud::{Html, html};
pub use new_form::{NewContestForm, render_new_form};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
pub use strike::confirm_ballots;
pub use texts::{MAX_MANAGED_TEXTS, list_typed_fields, render_texts_page};

use super::frame::{Frame, NavigationItem};
use crate::{account::Account, assets::CONTEST_STYLES};

/// Path of the form for a new contest.
pub const NEW_PATH: &str = "/organize/new";
/// Path that shows a preview of that form's contest.
pub const PREVIEW_PATH: &str = "/organize/preview";
/// Path of the form for a contest file.
pub const FILE_PATH: &str = "/organize/file";
/// Characters that no contest's name has.
const ESCAPED_CHARACTERS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');

/// Returns the path of the page that manages a contest.
pub fn manage_path(contest: &str) -> String {
    format!(
        "/organize/contests/{}",
        utf8_percent_encode(contest, ESCAPED_CHARACTERS)
    )
}

/// Renders the link to the form for a new contest.
pub(super) fn render_new_button() -> Html {
    html! { p.actions data-needs="contests" { a.button.primary href=(NEW_PATH) { "New contest" } } }
}

fn render_page(title: &str, signed_in: Option<&Account>, content: &Html) -> Html {
    Frame {
        more_styles: Some(&CONTEST_STYLES),
        ..Frame::new(title, NavigationItem::Contests, signed_in)
    }
    .around(content)
}

/// Renders a warning if only this computer reaches the address.
fn render_local_warning(url: &str) -> Html {
    html! {
        @if audience::is_local_url(url) {
            p.reason.busy {
                "Phones cannot reach this address. Start Marea with " code.unbroken { "marea up --share" }
                ", or set " code { "public_url" } " to an address that they reach."
            }
        }
    }
}
