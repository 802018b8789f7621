//! Messages of the API, which mark names and commands with backticks.

use maud::{Html, html};

#[cfg(test)]
mod tests;

/// Maximum length of a command that stays on one line, in characters. It fits on a phone.
const MAX_UNBROKEN: usize = 32;

/// Renders a message, with the parts between backticks as code.
pub(super) fn render_message(text: &str) -> Html {
    let parts: Vec<&str> = text.split('`').collect();
    html! {
        @for (index, part) in parts.iter().enumerate() {
            @if index.is_multiple_of(2) { (part) }
            @else if index + 1 < parts.len() { (render_code(part)) }
            // The last backtick has no counterpart.
            @else { "`" (part) }
        }
    }
}

/// Renders code. Browsers would break a short command after the hyphens of an option.
pub(super) fn render_code(text: &str) -> Html {
    let is_unbroken = text.contains("--") && text.chars().count() <= MAX_UNBROKEN;
    html! { code class=[is_unbroken.then_some("unbroken")] { (text) } }
}
