//! Says when a vote opens or closes.

use jiff::{Timestamp, tz::TimeZone};
use maud::{Markup, PreEscaped, html};

use crate::document::SCHEDULE_SCRIPT;

/// Renders a time after its label. Only the browser knows its time zone, so without the script the time is in UTC.
pub(crate) fn render_schedule(label: &str, time: Option<Timestamp>) -> Markup {
    html! {
        @if let Some(time) = time {
            p.question {
                (label) " "
                b { time datetime=(format!("{time:.0}")) { (time.to_zoned(TimeZone::UTC).strftime("%Y-%m-%d %H:%M UTC")) } }
            }
            script { (PreEscaped(SCHEDULE_SCRIPT)) }
        }
    }
}
