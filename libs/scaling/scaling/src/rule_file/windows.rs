//! Reads the schedule of a rule.

use document::{Node, Reader, YamlMap, YamlValue, time_zone::find_time_zone};
use jiff::{civil::Time, tz::TimeZone};

use super::FileReader;
use crate::{
    ReplicaLimits,
    schedule::{DAYS, Overlap, Window, find_overlap},
};

const KEYS: [&str; 6] = ["days", "from", "to", "time_zone", "min", "max"];
/// Maximum number of windows of a rule.
const MAX_WINDOWS: usize = 32;
/// Names of the days, Monday first. Their first three letters are enough.
const DAY_NAMES: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];
/// Local time that is midnight at the end of a day.
const END_OF_DAY: &str = "24:00";

impl FileReader<'_> {
    pub(super) fn read_schedule(
        &mut self,
        map: &YamlMap<'_>,
        limits: Option<ReplicaLimits>,
    ) -> Vec<Window> {
        let Some(value) = map.get("schedule") else {
            return vec![];
        };

        let items = self.reader.list(value).unwrap_or_default();
        if items.len() > MAX_WINDOWS {
            self.reader.report_problem(
                value,
                "out_of_range",
                format!("expected at most {MAX_WINDOWS} windows"),
            );
            return vec![];
        }

        let windows: Vec<_> = items
            .iter()
            .map(|item| self.read_window(item, limits))
            .collect();
        let windows: Option<Vec<_>> = windows.into_iter().collect();
        let windows = windows.unwrap_or_default();

        if let Some(Overlap { first, second }) = find_overlap(&windows)
            && let (Some(first), Some(value)) = (windows.get(first), items.get(second))
        {
            self.reader.report_problem(
                value,
                "overlap",
                format!("overlaps with the window {first}"),
            );
        }

        windows
    }

    /// Checks a rule whose metrics, if it has any, disappear with the last pod. Its workload is off while the minimum
    /// is 0, and only the clock can start it.
    pub(super) fn check_start_by_schedule(
        &mut self,
        map: &YamlMap<'_>,
        limits: ReplicaLimits,
        windows: &[Window],
        has_metrics: bool,
    ) {
        let never_starts =
            limits.min == 0 && windows.iter().all(|window| window.limits(limits).min == 0);
        let stops_by_minimum = windows
            .iter()
            .any(|window| window.min == Some(0) && window.max != Some(0));

        if never_starts && let Some(value) = map.get("replicas") {
            let message = "a minimum of 0 needs a metric that exists without pods, for example the length of a queue, \
                           or a window in `schedule` with a higher minimum";
            self.reader.report_problem(value, "contradiction", message);
        } else if has_metrics
            && stops_by_minimum
            && let Some(value) = map.get("schedule")
        {
            let message = "no metric of this rule exists without pods, so a window with `min: 0` stops all pods, even \
                           under load; add `max: 0` if you mean that";
            self.reader.report_warning(value, "switches_off", message);
        }
    }

    fn read_window(
        &mut self,
        value: &YamlValue<'_>,
        limits: Option<ReplicaLimits>,
    ) -> Option<Window> {
        let map = self.reader.map(value, &KEYS)?;
        let days = map
            .get("days")
            .map_or(Some([true; 7]), |value| read_days(&mut self.reader, value));
        let from = map.get("from").map_or(Some(Time::midnight()), |value| {
            read_time(&mut self.reader, value)
        });
        let to = map.get("to").map_or(Some(Time::midnight()), |value| {
            read_time(&mut self.reader, value)
        });
        let time_zone = match map.get("time_zone") {
            Some(value) => read_time_zone(&mut self.reader, value),
            None => self.reader.report_missing(
                &map,
                "time_zone",
                "a time zone, for example Europe/Madrid or UTC",
            ),
        };

        let min = map.get("min").map(|value| self.read_replicas(value, 0));
        let max = map.get("max").map(|value| self.read_replicas(value, 0));
        if min.is_none() && max.is_none() {
            return self
                .reader
                .report_missing(&map, "min", "a minimum, a maximum or both");
        }
        // Reported already.
        if min == Some(None) || max == Some(None) {
            return None;
        }

        let min = min.flatten();
        let max = max.flatten();
        let mut days = days?;
        if map
            .get("from")
            .is_some_and(|value| matches!(value.node, Node::Text(text) if text == END_OF_DAY))
        {
            // The window starts when the next day begins.
            days.rotate_right(1);
        }

        let window = Window {
            days,
            from: from?,
            to: to?,
            time_zone: time_zone?,
            min,
            max,
        };

        let limits = window.limits(limits?);
        if limits.min > limits.max
            && let Some(value) = map.get("min").or(map.get("max"))
        {
            let message = format!(
                "in this window, the minimum {} is above the maximum {}",
                limits.min, limits.max
            );
            self.reader.report_problem(value, "contradiction", message);
        }

        Some(window)
    }
}

/// Reads days: `mon-fri`, `Saturday, Sunday` or a list of such texts.
fn read_days(reader: &mut Reader, value: &YamlValue<'_>) -> Option<[bool; 7]> {
    let items = if let Node::List(_) = value.node {
        reader.list(value)?
    } else {
        vec![value.clone()]
    };
    if items.is_empty() {
        let message =
            "without a day, this window never opens; leave out `days` to choose every day";
        reader.report_warning(value, "never_opens", message);
    }

    let mut days = [false; 7];
    for item in &items {
        for part in reader.text(item)?.split(',') {
            let (first, last) = part.split_once(['-', '–']).unwrap_or((part, part));
            let Some((first, last)) = find_day(first).zip(find_day(last)) else {
                let message = format!(
                    "expected days such as mon-fri or sat; they are {}",
                    DAYS.join(", ")
                );
                reader.report_problem(item, "not_a_day", message);
                return None;
            };

            // A range such as fri-mon goes over the end of the week.
            let length = (last + 7 - first) % 7;
            (0..=length).for_each(|i| days[(first + i) % 7] = true);
        }
    }

    Some(days)
}

fn find_day(text: &str) -> Option<usize> {
    let text = text.trim().to_ascii_lowercase();
    DAY_NAMES
        .iter()
        .position(|name| text.len() >= 3 && name.starts_with(&text))
}

/// Reads a local time such as `08:00` or `6:30`. [`END_OF_DAY`] becomes midnight.
fn read_time(reader: &mut Reader, value: &YamlValue<'_>) -> Option<Time> {
    let text = reader.text(value)?;
    let parse_digits = |text: &str, min_digits: usize| {
        let is_valid = (min_digits..=2).contains(&text.len()) && !text.starts_with(['+', '-']);
        if is_valid {
            text.parse::<i8>().ok()
        } else {
            None
        }
    };

    let parts = text
        .split_once(':')
        .and_then(|(hour, minute)| parse_digits(hour, 1).zip(parse_digits(minute, 2)));
    let time = match parts {
        Some((24, 0)) => Some(Time::midnight()),
        Some((hour, minute)) => Time::new(hour, minute, 0, 0).ok(),
        None => None,
    };

    if time.is_none() {
        reader.report_problem(
            value,
            "not_a_time",
            "expected a time from \"00:00\" to \"24:00\"",
        );
    }
    time
}

fn read_time_zone(reader: &mut Reader, value: &YamlValue<'_>) -> Option<TimeZone> {
    match find_time_zone(reader.text(value)?) {
        Ok(time_zone) => Some(time_zone),
        Err(message) => {
            reader.report_problem(value, "unknown_time_zone", message);
            None
        }
    }
}
