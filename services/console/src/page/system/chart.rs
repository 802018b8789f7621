//! A chart of the last minutes.

use maud::{Html, html};
use system_report::wording::format_value;

use crate::page::chart::{Line, LineChart, LineStyle, Period};

/// Meaning of a line, which decides its look.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineKind {
    Main,
    Second,
    /// A value that changes in steps.
    Steps,
    /// A value to stay below, which changes in steps.
    Target,
}

/// The times of all charts.
#[derive(Clone, Copy)]
pub struct Times<'a> {
    /// In seconds, oldest first.
    pub all: &'a [i64],
    pub period: Period,
}

impl Times<'_> {
    /// Renders named lines with one value per time. The chart begins with the first whole minute that has a value.
    pub fn render_chart(self, title: &str, lines: &[(LineKind, &str, &[Option<f64>])]) -> Html {
        let first_known = (0..self.all.len()).find(|position| {
            lines
                .iter()
                .any(|(.., values)| matches!(values.get(*position), Some(Some(_))))
        });
        let (Some(first), Some(&end)) = (first_known, self.all.last()) else {
            return html! { p.unknown { (title) ": unknown" } };
        };

        let start = end
            - ((end - self.all[first] + 59) / 60 * 60).clamp(60, self.period.length().as_secs());
        let main = self
            .all
            .iter()
            .zip(lines[0].2)
            .filter(|(time, _)| **time >= start);
        let highest = main.filter_map(|(_, value)| *value).fold(0.0, f64::max);

        let mut chart_lines = Vec::new();
        for (kind, name, values) in lines {
            let (color, style) = match kind {
                LineKind::Main => (Some(0), LineStyle::Straight),
                LineKind::Second => (Some(2), LineStyle::Straight),
                LineKind::Steps => (Some(0), LineStyle::Steps),
                LineKind::Target => (None, LineStyle::Limit),
            };
            chart_lines.push(Line {
                name: (*name).to_owned(),
                color,
                style,
                values: values.to_vec(),
            });
        }

        let chart = LineChart {
            summary: &format!("{title}: at most {}", format_value(highest)),
            times: self.all,
            range: [start, end],
            lines: &chart_lines,
            has_zero: true,
            is_reversed: false,
            shows_times: false,
            min_step: if lines[0].0 == LineKind::Steps {
                1.0
            } else {
                0.5
            },
            format: &format_value,
        };
        chart.render()
    }
}
