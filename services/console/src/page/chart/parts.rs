//! Parts of a whole: as a ring, or as columns.

use maud::{Html, html};

use super::{
    Axis, Color, axis::render_lower_label, format_percent, name_class, render_area, render_swatch,
};

/// Share of its place that a column fills.
const COLUMN_WIDTH: f64 = 0.66;

/// A part of a whole.
#[derive(Debug, Clone)]
pub struct Part {
    pub name: String,
    /// Not negative.
    pub amount: f64,
    /// The amount for people.
    pub value: String,
    pub color: Color,
}

impl Part {
    fn format_share(&self, whole: f64) -> String {
        format!(
            "{:.0}\u{a0}%",
            if whole > 0.0 {
                (100.0 * self.amount / whole).round()
            } else {
                0.0
            }
        )
    }

    fn format_tip(&self, whole: f64) -> String {
        format!(
            "{}: {} ({})",
            self.name,
            self.value,
            self.format_share(whole)
        )
    }
}

/// Renders a ring that begins at the top, and a list with the values.
pub fn render_shares(summary: &str, parts: &[Part]) -> Html {
    let whole: f64 = parts.iter().map(|part| part.amount).sum();
    let starts = parts.iter().scan(0.0, |sum, part| {
        Some(std::mem::replace(sum, *sum + part.amount))
    });

    let content = html! {
        svg viewBox="-50 -50 100 100" aria-hidden="true" focusable="false" {
            @for (part, start) in parts.iter().zip(starts).filter(|(part, _)| part.amount > 0.0) {
                circle class=(name_class(part.color)) r="39" pathLength="100" transform="rotate(-90)"
                    stroke-dasharray=(format!("{:.2} 100", 100.0 * part.amount / whole))
                    stroke-dashoffset=(format!("{:.2}", -100.0 * start / whole)) data-tip=(part.format_tip(whole)) {}
            }
        }
        ul role="list" {
            @for part in parts {
                li data-key=(part.name) {
                    (render_swatch(part.color)) bdi { (part.name) } " "
                    span.value { (part.value) } " " span.soft { (part.format_share(whole)) }
                }
            }
        }
    };
    render_area("shares", summary, &content)
}

/// Renders one column per part, in their order.
pub fn render_columns(summary: &str, parts: &[Part]) -> Html {
    let whole: f64 = parts.iter().map(|part| part.amount).sum();
    let axis = Axis::fit(parts.iter().map(|part| part.amount).chain([0.0]), 1.0);
    let width = 1.0 / parts.len() as f64;
    let tips: Vec<String> = parts.iter().map(|part| part.format_tip(whole)).collect();

    let content = html! {
        svg role="img" aria-label=(tips.join(", ")) {
            (axis.render_rows())
            @for (number, (part, tip)) in parts.iter().zip(&tips).enumerate() {
                @let middle = (number as f64 + 0.5) * width;
                @let top = 1.0 - axis.locate(part.amount);
                g data-tip=(tip) {
                    rect.place x=(format_percent(middle - width / 2.0)) width=(format_percent(width)) height="100%" {}
                    rect class=(name_class(part.color)) x=(format_percent(middle - width * COLUMN_WIDTH / 2.0)) y=(format_percent(top))
                        width=(format_percent(width * COLUMN_WIDTH)) height=(format_percent(1.0 - top)) rx="3" {}
                    text.share x=(format_percent(middle)) y=(format_percent(top)) dy="-.4em" text-anchor="middle" { (part.format_share(whole)) }
                }
                (render_lower_label(middle, &part.name, None))
            }
        }
    };
    render_area("plot columns", summary, &content)
}
