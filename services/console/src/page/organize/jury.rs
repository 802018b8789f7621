//! The judges of a contest, and their missing scores.

use contests::jury::Jury;
use maud::{Markup, html};

/// Renders the progress of a jury. It has no scores, so it may be on a projector.
pub(super) fn render_jury(jury: &Jury) -> Markup {
    html! {
        section #jury data-key="jury" {
            h2 { "Judges" }
            ul.lines {
                @for judge in &jury.judges {
                    li data-key=(judge.voter) {
                        strong { bdi { (judge.name) } } " "
                        @if judge.missing.is_empty() { span.good { "has scored all" } }
                        @else { span.busy { "has not scored " bdi { (judge.missing.join(", ")) } } }
                    }
                }
                @if let Some(absent) = jury.describe_attendance() { li.busy data-key="absent" { (absent) } }
            }
        }
    }
}
