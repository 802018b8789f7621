//! Says when a vote opens or closes.

use jiff::{Timestamp, tz::TimeZone};
use maud::{Html, html};

use crate::document::SCHEDULE_SCRIPT;

/// Renders a time after its label. Only the browser knows its time zone, so without the script the time is in UTC.
pub(crate) fn render_schedule(label: &str, time: Option<Timestamp>) -> Html {
    html! {
        @if let Some(time) = time {
            p.question {
                (label) " "
                b { time datetime=(format!("{time:.0}")) { (time.to_zoned_datetime(TimeZone::UTC).strftime("%Y-%m-%d %H:%M UTC")) } }
            }
            script { (Html::from_already_escaped_const(SCHEDULE_SCRIPT)) }
        }
    }
}
