//! The area and the labels that charts of values over time share. Labels are HTML, so that they stay readable on narrow
//! screens.

use maud::{Markup, html};

/// Size of a chart in its own units. The page stretches it.
pub const WIDTH: f64 = 1_000.0;
pub const HEIGHT: f64 = 100.0;
/// Area of the drawing, with a margin for lines at the top and the bottom.
pub const VIEW: &str = "0 -3 1000 106";

/// Labels of a plot that ends at the present.
pub struct Plot<'a> {
    /// Value at the top.
    pub high: &'a str,
    /// Value at the bottom.
    pub low: &'a str,
    /// Time at the left edge.
    pub start: Markup,
    /// Description for people who do not see the drawing.
    pub summary: &'a str,
}

impl Plot<'_> {
    /// Renders the labels around these elements of SVG.
    pub fn render(&self, lines: &Markup) -> Markup {
        html! {
            div.plot {
                span.high { (self.high) }
                span.low { (self.low) }
                svg viewBox=(VIEW) preserveAspectRatio="none" role="img" aria-label=(self.summary) { (lines) }
                div.times { span { (self.start) } span { "now" } }
            }
        }
    }
}
