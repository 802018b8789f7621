//! A ballot that could not be sent, because its contest could not be read.

use std::collections::BTreeMap;

use maud::{Html, html};

use super::{
    super::frame::{Frame, NavigationItem},
    render_message,
};
use crate::account::Account;

/// Renders a form with the typed ballot. The definition of the contest is unknown, so every field is a line of text.
pub fn unsent(typed: &BTreeMap<String, String>, reason: &str, signed_in: Option<&Account>) -> Html {
    let content = html! {
        h1 { "Your ballot" }
        p.bad role="alert" { (render_message(reason)) }
        // Browsers send a form without `action` to the address of its page, which is that of the voting page.
        form.stack method="post" {
            @for (name, text) in typed {
                @if name == "id" { input type="hidden" name="id" value=(text); }
                @else {
                    div {
                        label for={ "f-" (name) } { (name) }
                        input id={ "f-" (name) } type="text" name=(name) value=(text) autocomplete="off";
                    }
                }
            }
            div { button.primary type="submit" { "Send again" } }
        }
    };
    Frame::new("Your ballot", NavigationItem::Contests, signed_in).around(&content)
}
