//! Values over time.

use std::fmt::Write as _;

use contests::chart::share_hue;
use jiff::{Timestamp, tz::TimeZone};
use maud::{Html, html};

use super::{Axis, Color, axis::render_lower_label, format_percent, name_class, render_area};

/// Size of the drawing in its own units. The page stretches it.
const WIDTH: f64 = 1_000.0;
const HEIGHT: f64 = 500.0;
/// Maximum number of labels of the time axis, so that they fit on a phone.
const MAX_TIMES: i64 = 4;
/// The same for the longer labels with seconds.
const MAX_EXACT_TIMES: i64 = 3;
const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
/// Round distances between those labels, in seconds. Longer ones are multiples of days.
const TIME_STEPS: [i64; 17] = [
    1,
    2,
    5,
    10,
    15,
    30,
    MINUTE,
    120,
    300,
    600,
    900,
    1_800,
    HOUR,
    2 * HOUR,
    3 * HOUR,
    6 * HOUR,
    12 * HOUR,
];
/// Patterns of the lines that have the hue of an earlier one.
const DASHES: [&str; 5] = ["8 5", "2 4", "12 4 2 4", "4 8", "1 7"];

/// How a line gets from one value to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineStyle {
    Straight,
    /// A value holds until the next one.
    Steps,
    /// A dashed line in steps, for a value to stay below or above.
    Limit,
}

/// One line.
#[derive(Debug, Clone)]
pub struct Line {
    pub name: String,
    pub color: Color,
    pub style: LineStyle,
    /// One value per time. An unknown one is a gap.
    pub values: Vec<Option<f64>>,
}

/// Lines over the same times.
pub struct LineChart<'a> {
    /// Description for people who do not see the drawing.
    pub summary: &'a str,
    /// Times in seconds since 1970, ascending.
    pub times: &'a [i64],
    /// Times at the left and the right edge.
    pub range: [i64; 2],
    pub lines: &'a [Line],
    /// True if the axis includes zero.
    pub has_zero: bool,
    /// True if the lowest value is at the top.
    pub is_reversed: bool,
    /// True if the values are seconds, which the axis shows as times.
    pub shows_times: bool,
    /// Smallest step of the axis.
    pub min_step: f64,
    /// Formats a value for people.
    pub format: &'a dyn Fn(f64) -> String,
}

impl LineChart<'_> {
    /// Returns the positions of the times in the range.
    fn select(&self) -> std::ops::Range<usize> {
        self.times.partition_point(|time| *time < self.range[0])..self.times.len()
    }

    fn locate_time(&self, time: i64) -> f64 {
        (time - self.range[0]) as f64 / (self.range[1] - self.range[0]).max(1) as f64
    }

    /// Returns a line's times and values. If the range begins between two values, it has one there, too.
    fn list_points(&self, line: &Line) -> Vec<(i64, Option<f64>)> {
        let point = |position: usize| {
            (
                self.times[position],
                line.values.get(position).copied().flatten(),
            )
        };

        let shown = self.select();
        let start = self.range[0];
        let mut points: Vec<_> = shown.clone().map(point).collect();

        if let (Some((before, Some(old))), Some(&(after, Some(new)))) =
            (shown.start.checked_sub(1).map(point), points.first())
            && after > start
        {
            let share = if line.style == LineStyle::Straight {
                (start - before) as f64 / (after - before) as f64
            } else {
                0.0
            };
            points.insert(0, (start, Some(old + (new - old) * share)));
        }
        points
    }

    pub fn render(&self) -> Html {
        let points: Vec<_> = self
            .lines
            .iter()
            .map(|line| self.list_points(line))
            .collect();

        let values = points
            .iter()
            .flatten()
            .filter_map(|(_, value)| *value)
            .chain(self.has_zero.then_some(0.0));
        let axis = Axis::fit(values, self.min_step)
            .reverse_if(self.is_reversed)
            .show_times_if(self.shows_times);

        let times: Vec<String> = self.times[self.select()]
            .iter()
            .map(|time| (time - self.range[0]).to_string())
            .collect();
        let content = html! {
            svg aria-hidden="true" focusable="false" data-start=(self.range[0]) data-end=(self.range[1]) data-times=(times.join("|")) {
                (axis.render_rows())
                (self.render_times())
                svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } preserveAspectRatio="none" {
                    // The first line is on top.
                    @for (number, (line, points)) in self.lines.iter().zip(&points).enumerate().rev() {
                        path.line.{ (name_class(line.color)) } stroke-dasharray=[self.choose_dashes(number)] d=(self.draw(line, points, &axis))
                            data-name=(line.name) data-values=(self.format_values(line)) {}
                    }
                }
            }
        };

        render_area(
            if axis.has_long_labels() {
                "plot wide"
            } else {
                "plot"
            },
            self.summary,
            &content,
        )
    }

    /// Renders the name of each line next to a sample of it.
    pub fn render_legend(&self) -> Html {
        html! {
            ul.legend role="list" {
                @for (number, line) in self.lines.iter().enumerate() {
                    li data-key=(line.name) {
                        svg aria-hidden="true" focusable="false" {
                            line.line.{ (name_class(line.color)) } x2="100%" y1="50%" y2="50%" stroke-dasharray=[self.choose_dashes(number)] {}
                        }
                        bdi { (line.name) }
                    }
                }
            }
        }
    }

    fn choose_dashes(&self, number: usize) -> Option<&'static str> {
        let line = &self.lines[number];
        let earlier = self.lines[..number]
            .iter()
            .filter_map(|other| other.color)
            .filter(|&other| line.color.is_some_and(|own| share_hue(other, own)))
            .count();
        if line.style == LineStyle::Limit {
            Some("5 4")
        } else {
            DASHES.get(earlier.checked_sub(1)?).copied()
        }
    }

    fn format_values(&self, line: &Line) -> String {
        self.select()
            .map(|position| line.values.get(position).copied().flatten())
            .map(|value| value.map(self.format).unwrap_or_default())
            .collect::<Vec<_>>()
            .join("|")
    }

    /// Draws a line with gaps for unknown values. Leaves out the inner points of level stretches.
    fn draw(&self, line: &Line, points: &[(i64, Option<f64>)], axis: &Axis) -> String {
        let mut points = points
            .iter()
            .map(|&(time, value)| {
                let x = self.locate_time(time) * WIDTH;
                let y = (1.0 - axis.locate(value?)) * HEIGHT;
                Some([x.round() as i32, y.round() as i32])
            })
            .peekable();

        let mut path = String::new();
        let mut last_height = None;
        while let Some(point) = points.next() {
            if let Some([x, y]) = point {
                let next_height = points.peek().copied().flatten().map(|[_, next]| next);
                let _ = match last_height {
                    // A single value is a dot.
                    None if next_height.is_none() => write!(path, "M{x} {y}h1"),
                    None => write!(path, "M{x} {y}"),
                    Some(last) if last == y && next_height == Some(y) => Ok(()),
                    Some(_) if line.style == LineStyle::Straight => write!(path, "L{x} {y}"),
                    Some(_) => write!(path, "H{x}V{y}"),
                };
            }
            last_height = point.map(|[_, y]| y);
        }
        path
    }

    /// Renders vertical grid lines at round times. The script changes their labels from UTC to the reader's zone.
    fn render_times(&self) -> Html {
        let [start, end] = self.range;
        let wanted = (end - start)
            / if end - start < 2 * MINUTE {
                MAX_EXACT_TIMES
            } else {
                MAX_TIMES
            }
            + 1;
        let step = TIME_STEPS
            .into_iter()
            .find(|step| *step >= wanted)
            .unwrap_or((wanted + DAY - 1) / DAY * DAY);

        let (precision, format) = match step {
            ..MINUTE => ("second", "%H:%M:%S"),
            MINUTE..DAY => ("minute", "%H:%M"),
            _ => ("day", "%b %-d"),
        };
        let first = (start + step - 1).div_euclid(step);

        html! {
            g {
                @for (number, time) in (first..=end.div_euclid(step)).map(|steps| steps * step).enumerate() {
                    @let position = self.locate_time(time);
                    @let label = Timestamp::from_second(time).unwrap_or_default().to_zoned_datetime(TimeZone::UTC).strftime(format).to_string();
                    line.grid x1=(format_percent(position)) x2=(format_percent(position)) y2="100%" {}
                    (render_lower_label(position, &(label + if number == 0 { " UTC" } else { "" }), Some((time, precision))))
                }
            }
        }
    }
}
