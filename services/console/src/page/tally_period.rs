//! Lets the reader of a ranking choose its period.

use contests::{
    Definition,
    period::{Period, PeriodLength},
};
use jiff::{SignedDuration, Timestamp};
use maud::{Html, html};

/// Renders a date field, and links to the neighboring periods. `path` is that of the page, and `is_private` keeps hidden
/// standings visible.
pub(super) fn render_period_choice(
    definition: &Definition,
    period: &Period,
    path: &str,
    is_private: bool,
) -> Html {
    let view = if is_private { "&view=private" } else { "" };
    let length = period.length.as_str();
    let start = definition.find_time_zone().to_datetime(period.from);
    let (input_type, value) = if period.length == PeriodLength::Hour {
        (
            "datetime-local",
            start.strftime("%Y-%m-%dT%H:%M").to_string(),
        )
    } else {
        ("date", start.date().to_string())
    };

    html! {
        form.row method="get" action=(path) aria-label="Period" {
            @if is_private { input type="hidden" name="view" value="private"; }
            div { label for="q-period" { "Date" } input #q-period .medium type=(input_type) name="period" value=(value) required; }
            button type="submit" { "Show its " (length) }
            a.button href={ (path) "?period=" (period.from - SignedDuration::from_secs(1)) (view) } { "Previous " (length) }
            @if period.to <= Timestamp::now() {
                a.button href={ (path) "?period=" (period.to) (view) } { "Next " (length) }
            }
        }
    }
}
