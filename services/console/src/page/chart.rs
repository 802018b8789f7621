//! The charts of all pages. They are SVG and HTML, and complete without the script.
//!
//! `assets/chart.js` shows values on hover, tap and keyboard, in every element with `data-chart`. It takes them from
//! the `data-tip` of its parts or, for lines, from `data-times` and each line's `data-values`. The policy forbids
//! inline styles, so positions are attributes in percent, and colors are classes.

mod axis;
mod bars;
mod lines;
mod parts;
mod period;
#[cfg(test)]
mod tests;

pub use axis::Axis;
pub use bars::{Bar, Segment, render_bars};
pub use lines::{Line, LineChart, LineStyle};
use maud::{Html, html};
pub use parts::{Part, render_columns, render_shares};
pub use period::{Period, PeriodQuery, render_periods};

/// Index of a [color](contests::chart::format_color); `None` is gray.
pub type Color = Option<usize>;

fn name_class(color: Color) -> String {
    color.map_or("gray".to_owned(), |index| format!("k{index}"))
}

/// Formats a position from 0 to 1 as an attribute.
fn format_percent(share: f64) -> String {
    format!("{}%", (share * 10_000.0).round() / 100.0 + 0.0)
}

/// Renders a dot with the color of a choice.
pub fn render_swatch(color: Color) -> Html {
    html! { span.swatch.{ (name_class(color)) } {} }
}

/// Renders the area in which the script shows values. `summary` describes it for people who do not see it.
fn render_area(class: &str, summary: &str, content: &Html) -> Html {
    html! { div class=(class) data-chart tabindex="0" role="group" aria-label=(summary) { (content) } }
}
