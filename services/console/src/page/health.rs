//! Health in words, symbols and colors. The style sheet adds the symbol, so that color is never the only sign.

use maud::{Html, html};
use task_model::Health;

/// Returns the word for a health, for use in a sentence.
pub fn health_word(health: Health) -> &'static str {
    match health {
        Health::Healthy => "healthy",
        Health::Progressing => "progressing",
        Health::Degraded => "degraded",
    }
}

/// Returns the CSS class with the color of a health.
pub(super) fn health_tone(health: Health) -> &'static str {
    match health {
        Health::Healthy => "good",
        Health::Progressing => "busy",
        Health::Degraded => "bad",
    }
}

pub(super) fn health_badge(health: Health) -> Html {
    let label = match health {
        Health::Healthy => "Healthy",
        Health::Progressing => "Progressing",
        Health::Degraded => "Degraded",
    };

    html! { span class={ "health " (health_tone(health)) } { (label) } }
}
