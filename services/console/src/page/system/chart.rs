//! A small chart of the last minutes, as SVG with labels in HTML.

use std::fmt::Write as _;

use maud::{Markup, html};

use super::figures::format_value;
use crate::page::plot::{HEIGHT, Plot, WIDTH};

#[cfg(test)]
mod tests;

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

/// A chart with lines over the same times.
pub struct Chart<'a> {
    pub title: &'a str,
    /// Times in seconds, oldest first.
    pub times: &'a [i64],
    /// Lines with one value per time; the first is the main one.
    pub lines: &'a [(LineKind, &'a [Option<f64>])],
}

impl Chart<'_> {
    /// Renders the plot. It begins with the first whole minute that has a value.
    pub fn render(&self) -> Markup {
        let known =
            |position: &usize| self.lines.iter().any(|(_, values)| matches!(values.get(*position), Some(Some(_))));
        let (Some(first), Some(end)) = ((0..self.times.len()).find(known), self.times.last()) else {
            return html! { p.unknown { (self.title) ": unknown" } };
        };
        let minutes = (end - self.times[first]).max(1).unsigned_abs().div_ceil(60);
        let find_highest = |lines: &[(LineKind, &[Option<f64>])]| {
            lines.iter().flat_map(|(_, values)| values.iter().flatten()).fold(0.0, |high: f64, value| high.max(*value))
        };
        let high = round_up(find_highest(self.lines));
        let place = |time: i64, value: f64| {
            (WIDTH - (end - time) as f64 / (minutes * 60) as f64 * WIDTH, HEIGHT - value / high * HEIGHT)
        };
        let summary = format!("{}: at most {}", self.title, format_value(find_highest(&self.lines[..1])));
        let plot =
            Plot { high: &format_value(high), low: "0", start: html! { (minutes) " min ago" }, summary: &summary };
        plot.render(&html! {
            @for (kind, values) in self.lines.iter().rev() {
                @let points = self.times.iter().zip(*values).map(|(time, value)| value.map(|value| place(*time, value)));
                @let line = draw_line(points, matches!(kind, LineKind::Steps | LineKind::Target));
                path.limit[*kind == LineKind::Target].second[*kind == LineKind::Second] d=(line) {}
            }
        })
    }
}

/// Returns the top of the scale: a round number, which changes less often than the highest value.
fn round_up(value: f64) -> f64 {
    let unit = 10_f64.powf(value.max(1.0).log10().floor());
    (value.max(1.0) / unit).ceil() * unit
}

/// Draws a line with gaps for unknown values. Leaves out the inner points of level stretches.
fn draw_line(points: impl Iterator<Item = Option<(f64, f64)>>, has_steps: bool) -> String {
    let mut points = points.map(|point| point.map(|(x, y)| (x.round() as i32, y.round() as i32))).peekable();
    let mut path = String::new();
    let mut last_height = None;
    while let Some(point) = points.next() {
        if let Some((x, y)) = point {
            let is_inner =
                last_height == Some(y) && points.peek().copied().flatten().is_some_and(|(_, next)| next == y);
            let _ = match last_height {
                _ if is_inner => Ok(()),
                None => write!(path, "M{x} {y}"),
                Some(_) if has_steps => write!(path, "H{x}V{y}"),
                Some(_) => write!(path, "L{x} {y}"),
            };
        }
        last_height = point.map(|(_, y)| y);
    }
    path
}
