//! Windows in which other limits apply.

use std::fmt;

use jiff::{
    Timestamp,
    civil::{Date, DateTime, Time, date},
    tz::{AmbiguousOffset, TimeZone},
};

#[cfg(test)]
mod tests;

/// Names of the days in rule files, Monday first.
pub(crate) const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// Weekly period with its own limits. It starts on the given days and may end on the next one.
#[derive(Debug, Clone, PartialEq)]
pub struct Window {
    /// Days on which the window starts, Monday first.
    pub days: [bool; 7],
    /// Local time of the start.
    pub from: Time,
    /// Local time of the end. The window ends on the next day if this is not after `from`.
    pub to: Time,
    /// Time zone of the local times.
    pub time_zone: TimeZone,
    /// Minimum; `None` keeps the rule's.
    pub min: Option<u32>,
    /// Maximum; `None` keeps the rule's.
    pub max: Option<u32>,
}

/// Time for which a window is open once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Period {
    start: Timestamp,
    end: Timestamp,
}

impl Period {
    fn contains(self, time: Timestamp) -> bool {
        (self.start..self.end).contains(&time)
    }
}

impl Window {
    /// Returns true if the window is in force.
    pub fn is_open(&self, now: Timestamp) -> bool {
        let today = self.time_zone.to_datetime(now).date();
        let is_open_from = |day: Date| {
            self.find_period(day)
                .is_some_and(|period| period.contains(now))
        };
        // The window of yesterday may end today.
        is_open_from(today) || today.yesterday().is_ok_and(is_open_from)
    }

    /// Returns the period that starts on a day, if there is one.
    fn find_period(&self, day: Date) -> Option<Period> {
        let starts = self
            .days
            .get(usize::try_from(day.weekday().to_monday_zero_offset()).ok()?)?;
        let last_day = if self.to > self.from {
            day
        } else {
            day.tomorrow().ok()?
        };
        let start = self.find_instant(day.to_datetime(self.from))?;
        let end = self.find_instant(last_day.to_datetime(self.to))?;
        starts.then_some(Period { start, end })
    }

    /// Returns the first moment at which the local clock shows this time or a later one.
    fn find_instant(&self, local: DateTime) -> Option<Timestamp> {
        let ambiguous = self.time_zone.to_ambiguous_timestamp(local);
        if let AmbiguousOffset::Gap { .. } = ambiguous.offset() {
            // The clock skips this time when it changes. The search starts from the earlier candidate, which is always
            // before the change, because `following` leaves out the moment that it gets.
            let before = ambiguous.earlier().ok()?;
            return self
                .time_zone
                .following(before)
                .next()
                .map(|change| change.timestamp());
        }
        ambiguous.earlier().ok()
    }

    fn describe_days(&self) -> String {
        let named_days = DAYS.iter().zip(&self.days);
        let chosen: Vec<&str> = named_days
            .filter(|(_, starts)| **starts)
            .map(|(name, _)| *name)
            .collect();

        let first = self
            .days
            .iter()
            .position(|starts| *starts)
            .unwrap_or_default();
        let is_range = self
            .days
            .iter()
            .skip(first)
            .take(chosen.len())
            .all(|starts| *starts);

        match chosen[..] {
            [first, _, .., last] if is_range => format!("{first}–{last}"),
            _ => chosen.join(", "),
        }
    }
}

/// Writes `mon–fri 08:00–20:00 Europe/Madrid`.
impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = self.from.strftime("%H:%M");
        let to = self.to.strftime("%H:%M");
        write!(
            f,
            "{} {from}–{to} {}",
            self.describe_days(),
            self.time_zone.iana_name().unwrap_or("UTC")
        )
    }
}

/// Monday from which overlaps are searched; any Monday would do.
const FIRST_DAY: Date = date(2029, 1, 1);

/// Positions of two windows that overlap, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Overlap {
    pub(crate) first: usize,
    pub(crate) second: usize,
}

/// Finds two windows that overlap.
pub(crate) fn find_overlap(windows: &[Window]) -> Option<Overlap> {
    let first = windows.first()?;
    // The offset between two time zones changes during the year, so a whole year is searched. For a single time zone, a
    // week suffices, and an additional day finds a window that starts on Sunday and ends on Monday.
    let days = if windows.iter().all(|w| w.time_zone == first.time_zone) {
        8
    } else {
        366
    };

    let mut periods = Vec::new();
    for day in FIRST_DAY.series(jiff::Span::new().days(1)).take(days) {
        for (position, window) in windows.iter().enumerate() {
            periods.extend(window.find_period(day).map(|period| (period, position)));
        }
    }
    periods.sort();

    for ((period, window), (next_period, next_window)) in periods.iter().zip(periods.iter().skip(1))
    {
        if period.end > next_period.start {
            return Some(Overlap {
                first: *window.min(next_window),
                second: *window.max(next_window),
            });
        }
    }

    None
}
