//! Charts of a contest's history: the first rows of its board, and the ballots counted per second. Labels are HTML, so
//! that they stay readable on narrow screens.

use std::fmt::Write as _;

use contests::standings::{MAX_HISTORY_ROWS, RowHistory, StandingsHistory};
use jiff::{Timestamp, tz::TimeZone};
use maud::{Markup, html};

use super::{
    format_number,
    plot::{HEIGHT, VIEW, WIDTH},
    standings::{TitledTally, row_label},
};

#[cfg(test)]
mod tests;

/// Maximum number of lines. Each has its own color and dashes.
const MAX_LINES: usize = 6;
/// Seconds of a day. Longer charts show dates.
const DAY: i64 = 86_400;
/// Seconds of ten minutes. Shorter charts show seconds.
const TEN_MINUTES: i64 = 600;

/// Converts times and values to places in a chart.
struct Scale {
    start: i64,
    end: i64,
    low: f64,
    high: f64,
}

impl Scale {
    /// Returns `None` if there is no time between the first and the last sample.
    fn new(history: &StandingsHistory, values: impl Iterator<Item = f64>) -> Option<Self> {
        let (start, end) = (*history.times.first()?, *history.times.last()?);
        let (low, high) = values.fold((0.0, 0.0), |(low, high): (f64, f64), value| (low.min(value), high.max(value)));
        (end > start).then_some(Self { start, end, low, high: if high > low { high } else { low + 1.0 } })
    }

    fn x(&self, time: i64) -> f64 {
        to_float(time - self.start) / to_float(self.end - self.start) * WIDTH
    }

    fn y(&self, value: f64) -> f64 {
        HEIGHT - (value - self.low) / (self.high - self.low) * HEIGHT
    }

    /// Formats the first or the last time.
    fn format_time(&self, time: i64) -> String {
        let format = match self.end - self.start {
            ..TEN_MINUTES => "%H:%M:%S",
            TEN_MINUTES..DAY => "%H:%M",
            _ => "%b %-d, %H:%M",
        };
        let time = Timestamp::from_second(time).unwrap_or_default();
        format!("{} UTC", time.to_zoned(TimeZone::UTC).strftime(format))
    }
}

/// Converts a count for drawing, where rounding does not matter.
#[expect(clippy::cast_precision_loss, reason = "no chart shows the difference")]
fn to_float(number: i64) -> f64 {
    number as f64
}

/// Formats ballots per second.
pub(super) fn format_rate(rate: f64) -> String {
    if rate > 0.0 && rate < 9.95 { format!("{rate:.1}") } else { format!("{rate:.0}") }
}

/// Renders the values of the board's first rows over time.
pub(super) fn render_rows_chart(board: TitledTally<'_>, history: &StandingsHistory) -> Markup {
    // The history has no rows for a board with decimals.
    if board.ranking.rows.iter().any(|row| row.decimals > 0) {
        return html! {};
    }
    let rows = &history.rows[..history.rows.len().min(MAX_LINES)];
    let values = rows.iter().flat_map(|row| row.values.iter().flatten()).map(|value| to_float(*value));
    let Some(scale) = Scale::new(history, values) else { return html! {} };
    // A history with fewer than the maximum number of rows contains the whole board, so a row without a value had no
    // ballots yet. That is a count or a sum of 0, but no best value.
    let is_complete = history.rows.len() < MAX_HISTORY_ROWS && board.ranking.best.is_none();
    let lines = html! {
        @for (number, row) in rows.iter().enumerate() {
            path class={ "line l" (number) } d=(draw_line(&scale, &history.times, row, is_complete)) {}
        }
    };
    let standings = rows.iter().map(describe_row).collect::<Vec<_>>().join(", ");
    html! {
        figure.chart.history data-key="race" {
            figcaption { strong { (board.title()) " over time" } }
            (render_plot(&scale, &standings, &lines))
            ul.legend role="list" {
                @for (number, row) in rows.iter().enumerate() {
                    li data-key=(row_label(&row.key)) {
                        svg viewBox="0 0 30 10" aria-hidden="true" focusable="false" { path class={ "line l" (number) } d="M0 5H30" {} }
                        " " (row_label(&row.key))
                    }
                }
            }
        }
    }
}

/// Renders the ballots counted per second over time.
pub(super) fn render_rate_chart(history: &StandingsHistory) -> Markup {
    let rates = list_rates(history);
    let values = || rates.iter().map(|(_, _, rate)| *rate).chain([history.per_second]);
    let Some(scale) = Scale::new(history, values()) else { return html! {} };
    let mut path = String::new();
    for (from, to, rate) in &rates {
        let command = if path.is_empty() { 'M' } else { 'L' };
        let (y, end) = (scale.y(*rate), scale.x(*to));
        let _ = write!(path, "{command}{:.1} {y:.1}H{end:.1}", scale.x(*from));
    }
    // The current rate may be newer than the last sample.
    let _ = write!(path, "V{:.1}", scale.y(history.per_second));
    let summary =
        format!("now {}, at most {}", format_rate(history.per_second), format_rate(values().fold(0.0, f64::max)));
    html! {
        figure.chart.history data-key="rate" {
            figcaption { strong { "Ballots per second" } " " span.soft { (summary) } }
            (render_plot(&scale, &summary, &html! { path.line.l0 d=(path) {} }))
        }
    }
}

/// Returns the start, the end and the rate of the time between each two samples.
fn list_rates(history: &StandingsHistory) -> Vec<(i64, i64, f64)> {
    let samples: Vec<_> = history.times.iter().zip(&history.counted).collect();
    let rate = |pair: &[(&i64, &u64)]| {
        let [(from, before), (to, after)] = pair else { return None };
        let added = i64::try_from(after.saturating_sub(**before)).unwrap_or(i64::MAX);
        Some((**from, **to, to_float(added) / to_float((**to - **from).max(1))))
    };
    samples.windows(2).filter_map(rate).collect()
}

/// Draws a row's values, with gaps while it was not among the first. On a complete board, a new row rises from zero.
fn draw_line(scale: &Scale, times: &[i64], row: &RowHistory, is_complete: bool) -> String {
    let (mut path, mut is_open) = (String::new(), false);
    for (position, (time, value)) in times.iter().zip(&row.values).enumerate() {
        let is_new = is_complete && row.values.get(position + 1).is_some_and(Option::is_some);
        let value = value.or(is_new.then_some(0));
        if let Some(value) = value {
            let command = if is_open { 'L' } else { 'M' };
            let _ = write!(path, "{command}{:.1} {:.1}", scale.x(*time), scale.y(to_float(value)));
        }
        is_open = value.is_some();
    }
    path
}

fn describe_row(row: &RowHistory) -> String {
    let value = row.values.last().copied().flatten().unwrap_or_default();
    format!("{} {}", row_label(&row.key), format_number(value))
}

fn render_plot(scale: &Scale, summary: &str, lines: &Markup) -> Markup {
    let (start, end) = (scale.format_time(scale.start), scale.format_time(scale.end));
    let label = format!("From {start} to {end}: {summary}");
    html! {
        div.history-plot {
            span.high { (format_axis(scale.high)) }
            span.low { (format_axis(scale.low)) }
            svg viewBox=(VIEW) preserveAspectRatio="none" role="img" aria-label=(label) { (lines) }
            div.times { span { (start) } span { (end) } }
        }
    }
}

/// Formats the end of an axis. Rates may be fractions.
fn format_axis(value: f64) -> String {
    let whole = format!("{value:.0}").parse::<i64>().ok().filter(|_| value.fract() == 0.0);
    whole.map_or_else(|| format_rate(value), format_number)
}
