//! Charts of a rule's replicas and metrics.

use client::MeasurementSeries;
use document::amounts::format_count;
use jiff::Timestamp;
use maud::{Html, html};
use scaling::{
    RecordedDecision,
    strategy::{BUILT_IN, format_number},
};

use super::RuleDetails;
use crate::page::chart::{Line, LineChart, LineStyle};

/// Returns the start of the period, or the time of the first measurement if the rule is much younger.
fn find_start(details: &RuleDetails) -> Timestamp {
    let length = details.period.length();
    let start = details.now - length;
    let first = details
        .series
        .iter()
        .filter_map(|series| series.points.first())
        .map(|point| point.at)
        .min()
        // A new rule whose source does not answer has only a decision that changes nothing.
        .or_else(|| {
            let oldest = details.decisions.last()?;
            (oldest.decision.from == oldest.decision.to).then_some(oldest.at)
        });
    // The first measurement of a whole period is a little later than its start.
    first
        .filter(|first| first.duration_since(start) > length / 10)
        .unwrap_or(start)
}

/// Renders the number of replicas between its limits.
pub fn render_replicas(details: &RuleDetails) -> Html {
    let steps: Vec<&RecordedDecision> = details.decisions.iter().rev().collect();
    // Without a change in the period, the latest decision holds for all of it.
    let steps = if steps.is_empty() {
        details.rule.last_decision.iter().collect()
    } else {
        steps
    };

    let [start, end] = [find_start(details), details.now].map(Timestamp::as_second);
    let times = steps
        .iter()
        .map(|step| step.at.as_second().clamp(start, end));
    let times: Vec<i64> = [start].into_iter().chain(times).chain([end]).collect();

    let line = |name: &str,
                style,
                first: fn(&RecordedDecision) -> u32,
                then: fn(&RecordedDecision) -> u32| {
        let later = steps.iter().chain(steps.last()).map(|step| then(step));
        let values = steps
            .first()
            .map(|step| first(step))
            .into_iter()
            .chain(later)
            .map(|value| Some(value.into()));
        Line {
            name: name.to_owned(),
            color: (style == LineStyle::Steps).then_some(0),
            style,
            values: values.collect(),
        }
    };

    let lines = [
        line(
            "replicas",
            LineStyle::Steps,
            |step| step.decision.from,
            RecordedDecision::replicas,
        ),
        line(
            "maximum",
            LineStyle::Limit,
            |step| step.decision.limits.max,
            |step| step.decision.limits.max,
        ),
        line(
            "minimum",
            LineStyle::Limit,
            |step| step.decision.limits.min,
            |step| step.decision.limits.min,
        ),
    ];

    let range = steps.iter().map(|step| step.replicas());
    let least = range.clone().min().unwrap_or_default();
    let most = range.max().unwrap_or_default();
    let summary = if least == most {
        format_count(most, "replica")
    } else {
        format!("{least} to {most} replicas")
    };

    let note = "dashed: minimum and maximum";
    Figure {
        key: "Replicas",
        title: "Replicas",
        note,
        summary: &summary,
        min_step: 1.0,
    }
    .render(details, &times, &lines)
}

/// Renders the values of a metric. Missing ones are gaps.
pub fn render_metric(series: &MeasurementSeries, details: &RuleDetails) -> Html {
    let (times, values): (Vec<_>, Vec<_>) = series
        .points
        .iter()
        .map(|point| (point.at.as_second(), point.value))
        .unzip();
    let summary = match values.iter().flatten().copied().reduce(f64::max) {
        Some(most) => format!("at most {}", format_number(most)),
        None => "no values".to_owned(),
    };

    let (title, note) = name_metric(series);
    let line = Line {
        name: title.to_owned(),
        color: Some(0),
        style: LineStyle::Straight,
        values,
    };

    Figure {
        key: &series.name,
        title,
        note,
        summary: &summary,
        min_step: 0.001,
    }
    .render(details, &times, &[line])
}

/// Returns the title of a metric's chart, and a note. A metric without a name of its own has that of its strategy, for
/// example `target` or `target-2`, which does not say what was measured. Then the title is the unit.
fn name_metric(series: &MeasurementSeries) -> (&str, &str) {
    let name = series
        .name
        .trim_end_matches(|character: char| character == '-' || character.is_ascii_digit());
    match (
        BUILT_IN.iter().any(|strategy| strategy.name == name),
        series.unit.as_str(),
    ) {
        (false, unit) => (series.name.as_str(), unit),
        (true, "") => ("Measured value", ""),
        (true, unit) => (unit, ""),
    }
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
    /// Smallest step of the axis.
    min_step: f64,
}

impl Figure<'_> {
    fn render(&self, details: &RuleDetails, times: &[i64], lines: &[Line]) -> Html {
        let Self {
            key,
            title,
            note,
            summary,
            min_step,
        } = *self;

        let chart = LineChart {
            summary: &format!("{title}: {summary}"),
            times,
            range: [find_start(details), details.now].map(Timestamp::as_second),
            lines,
            has_zero: true,
            is_reversed: false,
            shows_times: false,
            min_step,
            format: &format_number,
        };

        html! {
            figure.chart data-key=(key) {
                figcaption { strong { (title) } @if !note.is_empty() { " " span.soft { (note) } } }
                (chart.render())
            }
        }
    }
}
