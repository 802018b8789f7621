//! Axes with round values.

use contests::duration;
use maud::{Html, html};

use super::format_percent;
use crate::page::format_decimal;

/// Number of steps that an axis has at most, apart from rounding its ends.
const MAX_STEPS: f64 = 4.0;
/// Large units of labels, with their letters.
const UNITS: [(f64, &str); 5] = [(1e15, "P"), (1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
/// Smallest value for which labels have such a unit.
const MIN_SHORTENED: f64 = 10_000.0;
/// Steps of an axis of times below an hour, in seconds.
const CLOCK_STEPS: [f64; 10] = [
    1.0, 2.0, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_800.0,
];

/// Axis of values, whose ends are multiples of a step of 1, 2 or 5 times a power of ten.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Axis {
    /// Lowest and highest value, in steps.
    ends: [i64; 2],
    step: f64,
    is_reversed: bool,
    /// True if the values are seconds, which labels show as times.
    shows_times: bool,
}

impl Axis {
    /// Returns an axis that covers the values, with steps of at least `min_step`.
    pub fn fit(values: impl IntoIterator<Item = f64>, min_step: f64) -> Self {
        let bounds = values
            .into_iter()
            .filter(|value| value.is_finite())
            .map(|value| (value, value));
        let (low, high) = bounds
            .reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))
            .unwrap_or_default();

        let range = if high > low { high - low } else { 1.0 };
        // Beyond twelve digits, a smaller step would get lost in rounding.
        let wanted = (range / MAX_STEPS)
            .max(min_step)
            .max(high.abs().max(low.abs()) * 1e-12);

        let power = 10_f64.powf(wanted.log10().floor());
        let steps = [1.0, 2.0, 5.0].map(|factor| factor * power);
        let step = steps
            .into_iter()
            .find(|step| *step >= wanted * 0.999)
            .unwrap_or(10.0 * power);
        Self::cover(low, high, step)
    }

    fn cover(low: f64, high: f64, step: f64) -> Self {
        let first = (low / step + 1e-9).floor() as i64;
        let last = ((high / step - 1e-9).ceil() as i64).max(first + 1);
        Self {
            ends: [first, last],
            step,
            is_reversed: false,
            shows_times: false,
        }
    }

    /// Labels the axis with times, if `shows_times`. Its steps are then those of a clock.
    pub fn show_times_if(self, shows_times: bool) -> Self {
        if !shows_times {
            return self;
        }

        let [low, high] = self.ends.map(|end| end as f64 * self.step);
        let hours = (self.step / 3_600.0).ceil() * 3_600.0;
        let step = CLOCK_STEPS
            .into_iter()
            .find(|step| *step >= self.step)
            .unwrap_or(hours);
        let step = if self.step < 1.0 { self.step } else { step };
        Self {
            shows_times,
            is_reversed: self.is_reversed,
            ..Self::cover(low, high, step)
        }
    }

    /// Makes the axis run from the highest value to the lowest, if `is_reversed`.
    pub fn reverse_if(self, is_reversed: bool) -> Self {
        Self {
            is_reversed,
            ..self
        }
    }

    /// Returns the position of a value, from 0 to 1.
    pub fn locate(&self, value: f64) -> f64 {
        let [first, last] = self.ends.map(|end| end as f64);
        let share = ((value / self.step - first) / (last - first)).clamp(0.0, 1.0);
        if self.is_reversed { 1.0 - share } else { share }
    }

    /// Returns the position and the label of each grid line.
    pub(super) fn list_ticks(&self) -> Vec<(f64, String)> {
        let [first, last] = self.ends;
        let largest = first.abs().max(last.abs()) as f64 * self.step;
        let (size, unit) = UNITS
            .into_iter()
            .find(|(size, _)| {
                !self.shows_times && largest >= MIN_SHORTENED.max(*size) && self.step >= size / 10.0
            })
            .unwrap_or((1.0, ""));
        let decimals = (-(self.step / size).log10() - 1e-9).ceil().clamp(0.0, 9.0) as u8;
        let scale = 10_f64.powi(decimals.into());

        let mut ticks = Vec::new();
        for steps in first..=last {
            let value = steps as f64 * self.step;
            let label = if value == 0.0 {
                "0".to_owned()
            } else if self.shows_times {
                duration::format((value * scale).round() as i64, decimals)
            } else {
                format_decimal((value / size * scale).round() as i64, decimals) + unit
            };
            ticks.push((self.locate(value), label));
        }
        ticks
    }

    /// Renders horizontal grid lines, with their labels left of the image.
    pub(super) fn render_rows(&self) -> Html {
        html! {
            g {
                @for (position, label) in self.list_ticks() {
                    @let height = format_percent(1.0 - position);
                    line.grid.zero[label == "0"] x2="100%" y1=(height) y2=(height) {}
                    text.tick x="-8" y=(height) dy=".32em" text-anchor="end" { (label) }
                }
            }
        }
    }

    /// Returns true if the labels need more room than usual.
    pub(super) fn has_long_labels(&self) -> bool {
        self.list_ticks()
            .iter()
            .any(|(_, label)| label.chars().count() > 5)
    }
}

/// Renders a label below a position. Those at the edges stay inside of the image.
pub(super) fn render_lower_label(position: f64, label: &str, time: Option<(i64, &str)>) -> Html {
    let anchor = match position {
        ..0.06 => "start",
        0.94.. => "end",
        _ => "middle",
    };
    html! {
        text.tick x=(format_percent(position)) y="100%" dy="1.35em" text-anchor=(anchor)
            data-time=[time.map(|time| time.0)] data-precision=[time.map(|time| time.1)] { (label) }
    }
}
