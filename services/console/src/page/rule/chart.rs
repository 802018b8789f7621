//! Charts as SVG. Their labels are HTML, so that they stay readable on narrow screens.

use std::fmt::Write as _;

use client::MeasurementSeries;
use document::amounts::format_count;
use jiff::Timestamp;
use maud::{Markup, html};
use scaling::{
    RecordedDecision,
    strategy::{BUILT_IN, format_number},
};

use super::RuleDetails;
use crate::{
    page::plot::{HEIGHT, Plot, WIDTH},
    time::render_age,
};

/// Converts times and values to places in a chart.
struct Scale {
    start: Timestamp,
    seconds: f64,
    low: f64,
    high: f64,
}

impl Scale {
    fn new(details: &RuleDetails, values: impl Iterator<Item = f64>) -> Self {
        let (low, high) = values.fold((0.0, 0.0), |(low, high): (f64, f64), value| (low.min(value), high.max(value)));
        let high = if high > low { high } else { low + 1.0 };
        let start = find_start(details);
        Self { start, seconds: details.now.duration_since(start).as_secs_f64().max(1.0), low, high }
    }

    fn x(&self, at: Timestamp) -> f64 {
        (at.duration_since(self.start).as_secs_f64() / self.seconds * WIDTH).clamp(0.0, WIDTH)
    }

    fn y(&self, value: f64) -> f64 {
        HEIGHT - (value - self.low) / (self.high - self.low) * HEIGHT
    }
}

/// Returns the start of the period, or the time of the first measurement if the rule is much younger.
fn find_start(details: &RuleDetails) -> Timestamp {
    let length = details.period.length();
    let start = details.now - length;
    let first = details.series.iter().filter_map(|series| series.points.first()).map(|point| point.at).min();
    // The first measurement of a whole period is a little later than its start.
    first.filter(|first| first.duration_since(start) > length / 10).unwrap_or(start)
}

/// Renders the number of replicas between its limits.
pub fn render_replicas(details: &RuleDetails) -> Markup {
    let steps: Vec<&RecordedDecision> = details.decisions.iter().rev().collect();
    // Without a change in the period, the latest decision holds for all of it.
    let steps = if steps.is_empty() { details.rule.last_decision.iter().collect() } else { steps };
    let numbers = steps.iter().flat_map(|step| [step.replicas(), step.decision.from, step.decision.limits.max]);
    let scale = Scale::new(details, numbers.map(f64::from));
    let line = |first: fn(&RecordedDecision) -> u32, then: fn(&RecordedDecision) -> u32| {
        let first = steps.first().map(|step| first(step));
        draw_steps(&scale, first, steps.iter().map(|step| (step.at, then(step))), details.now)
    };
    let paths = html! {
        path.limit d=(line(|step| step.decision.limits.max, |step| step.decision.limits.max)) {}
        path.limit d=(line(|step| step.decision.limits.min, |step| step.decision.limits.min)) {}
        path d=(line(|step| step.decision.from, RecordedDecision::replicas)) {}
    };
    let range = steps.iter().map(|step| step.replicas());
    let (least, most) = (range.clone().min().unwrap_or_default(), range.max().unwrap_or_default());
    let summary = if least == most { format_count(most, "replica") } else { format!("{least} to {most} replicas") };
    let figure =
        Figure { key: "Replicas", title: "Replicas", note: "dashed: minimum and maximum", summary: &summary, scale };
    figure.render(details, &paths)
}

/// Renders the values of a metric. Missing ones are gaps.
pub fn render_metric(series: &MeasurementSeries, details: &RuleDetails) -> Markup {
    let values = series.points.iter().filter_map(|point| point.value);
    let scale = Scale::new(details, values.clone());
    let (mut path, mut is_open) = (String::new(), false);
    for point in &series.points {
        if let Some(value) = point.value {
            let command = if is_open { 'L' } else { 'M' };
            let _ = write!(path, "{command}{:.1} {:.1}", scale.x(point.at), scale.y(value));
        }
        is_open = point.value.is_some();
    }
    let paths = html! { path d=(path) {} };
    let summary = match values.reduce(f64::max) {
        Some(most) => format!("at most {}", format_number(most)),
        None => "no values".to_owned(),
    };
    let (title, note) = name_metric(series);
    Figure { key: &series.name, title, note, summary: &summary, scale }.render(details, &paths)
}

/// Returns the title of a metric's chart, and a note. A metric without a name of its own has that of its strategy, for
/// example `target` or `target-2`, which does not say what was measured. Then the title is the unit.
fn name_metric(series: &MeasurementSeries) -> (&str, &str) {
    let name = series.name.trim_end_matches(|character: char| character == '-' || character.is_ascii_digit());
    match (BUILT_IN.iter().any(|strategy| strategy.name == name), series.unit.as_str()) {
        (false, unit) => (series.name.as_str(), unit),
        (true, "") => ("Measured value", ""),
        (true, unit) => (unit, ""),
    }
}

/// Draws a line that changes only at steps. `first` is its value before the first one.
fn draw_steps(
    scale: &Scale,
    first: Option<u32>,
    steps: impl Iterator<Item = (Timestamp, u32)>,
    now: Timestamp,
) -> String {
    let Some(first) = first else { return String::new() };
    let mut path = format!("M0 {:.1}", scale.y(first.into()));
    for (at, value) in steps {
        let _ = write!(path, "H{:.1}V{:.1}", scale.x(at), scale.y(value.into()));
    }
    let _ = write!(path, "H{:.1}", scale.x(now));
    path
}

/// Chart with its texts.
struct Figure<'a> {
    /// Name that is unique on the page, so that the script finds the chart again.
    key: &'a str,
    title: &'a str,
    /// Text behind the title; may be empty.
    note: &'a str,
    /// Description for people who do not see the drawing.
    summary: &'a str,
    scale: Scale,
}

impl Figure<'_> {
    fn render(&self, details: &RuleDetails, paths: &Markup) -> Markup {
        let Self { key, title, note, summary, scale } = self;
        let is_whole = scale.start == details.now - details.period.length();
        let plot = Plot {
            high: &format_number(scale.high),
            low: &format_number(scale.low),
            start: html! { @if is_whole { (details.period.as_str()) " ago" } @else { (render_age(scale.start, details.now)) } },
            summary: &format!("{title}: {summary}"),
        };
        html! {
            figure.chart data-key=(key) {
                figcaption { strong { (title) } @if !note.is_empty() { " " span.soft { (note) } } }
                (plot.render(paths))
            }
        }
    }
}
