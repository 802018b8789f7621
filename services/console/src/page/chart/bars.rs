//! Horizontal bars: a list with each row's place, name and value as text, and a drawing that screen readers skip.

use maud::{Html, html};

use super::{Axis, Color, axis::render_lower_label, format_percent, name_class, render_area};

/// One row.
#[derive(Debug, Clone, Default)]
pub struct Bar {
    pub place: Option<u64>,
    pub name: String,
    pub value: String,
    /// Small text after the value.
    pub detail: String,
    /// Empty for a row without a value.
    pub segments: Vec<Segment>,
}

/// A bar, or a part of a stacked one.
#[derive(Debug, Clone)]
pub struct Segment {
    /// Positions of its ends on the axis.
    pub ends: [f64; 2],
    pub color: Color,
    pub tip: String,
}

pub fn render_bars(summary: &str, bars: &[Bar], axis: &Axis) -> Html {
    let ticks = axis.list_ticks();
    let grid = html! {
        @for (position, label) in &ticks {
            line.grid.zero[label == "0"] x1=(format_percent(*position)) x2=(format_percent(*position)) y2="100%" {}
        }
    };
    let content = html! {
        ol.bars role="list" { @for bar in bars { (render_bar(bar, &grid)) } }
        svg.scale aria-hidden="true" { @for (position, label) in &ticks { (render_lower_label(*position, label, None)) } }
    };
    render_area("bar-chart", summary, &content)
}

fn render_bar(bar: &Bar, grid: &Html) -> Html {
    // Then the whole row shows its value, however short the bar is.
    let own_tip = if let [only] = &bar.segments[..] {
        Some(&only.tip)
    } else {
        None
    };

    html! {
        li data-key=(bar.name) data-tip=[own_tip] {
            span.rank { @if let Some(place) = bar.place { (place) "." } } " "
            span.name { bdi { (bar.name) } } " "
            svg aria-hidden="true" focusable="false" {
                g { (grid) }
                @for Segment { ends: [one, other], color, tip } in &bar.segments {
                    rect class=(name_class(*color)) x=(format_percent(one.min(*other))) width=(format_percent((other - one).abs()))
                        y="17%" height="66%" rx="3" data-tip=[own_tip.is_none().then_some(tip)] {}
                }
            }
            " " span.value { (bar.value) @if !bar.detail.is_empty() { " " small.soft { (bar.detail) } } }
        }
    }
}
