//! Reads schedules of CronJobs as Kubernetes does, which uses `robfig/cron`. The crates for Rust treat weekdays and `?`
//! differently.

use jiff::{SignedDuration, Timestamp, civil::DateTime, tz::TimeZone};

#[cfg(test)]
mod tests;

const MACROS: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
/// Minutes after which the search for the next time ends, because some schedules never match, such as 30 February.
const MAX_SEARCHED_MINUTES: i64 = 5 * 366 * 24 * 60;

/// Accepted values of a field.
struct FieldRule {
    name: &'static str,
    min: u32,
    max: u32,
    /// Names of the values, starting at `min`.
    names: &'static [&'static str],
}

const MINUTE: FieldRule = FieldRule {
    name: "minute",
    min: 0,
    max: 59,
    names: &[],
};
const HOUR: FieldRule = FieldRule {
    name: "hour",
    min: 0,
    max: 23,
    names: &[],
};
const DAY_OF_MONTH: FieldRule = FieldRule {
    name: "day of month",
    min: 1,
    max: 31,
    names: &[],
};
const MONTH: FieldRule = FieldRule {
    name: "month",
    min: 1,
    max: 12,
    names: &MONTHS,
};
const DAY_OF_WEEK: FieldRule = FieldRule {
    name: "day of week",
    min: 0,
    max: 6,
    names: &WEEKDAYS,
};

/// A schedule of five fields. Each field is a set of bits.
#[derive(Debug, PartialEq, Eq)]
pub struct Schedule {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// True if the day of the month or of the week is unrestricted. Both must match in this case; otherwise one is
    /// enough.
    any_day: bool,
}

/// Checks a schedule as Kubernetes does.
///
/// # Errors
/// A sentence that describes the mistake.
pub fn check_schedule(text: &str) -> Result<(), String> {
    if text.contains("TZ=") {
        return Err("a schedule cannot contain a time zone; use spec.timeZone".into());
    }
    match text.strip_prefix("@every ") {
        Some(interval) if is_interval(interval) => Ok(()),
        Some(_) => Err("expected hours, minutes and seconds, for example @every 1h30m".into()),
        None => Schedule::parse(text).map(drop),
    }
}

/// Returns true for numbers with units, as Go's `time.ParseDuration` reads them. Go has no unit for days.
fn is_interval(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit() || c == '.';
    let mut rest = text;
    while let Some(length) = rest.find(|c: char| !is_digit(c)) {
        let (number, after) = rest.split_at(length);
        let (unit, next) = after.split_at(after.find(is_digit).unwrap_or(after.len()));
        if number.parse::<f64>().is_err() || !matches!(unit, "h" | "m" | "s" | "ms" | "us" | "ns") {
            return false;
        }
        rest = next;
    }
    rest.is_empty() && !text.is_empty()
}

impl Schedule {
    /// Parses five fields, or a macro such as `@hourly`. Intervals (`@every 1h`) have no fields and are refused.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = expand_macro(text)?;
        let fields: Vec<&str> = text.split_whitespace().collect();
        let [minutes, hours, days, months, weekdays] = fields[..] else {
            let expected = "expected five fields (minute, hour, day of month, month, day of week)";
            return Err(format!("{expected}, found {}", fields.len()));
        };
        Ok(Self {
            minutes: MINUTE.parse(minutes)?,
            hours: HOUR.parse(hours)?,
            days: DAY_OF_MONTH.parse(days)?,
            months: MONTH.parse(months)?,
            weekdays: DAY_OF_WEEK.parse(weekdays)?,
            any_day: [days, weekdays]
                .iter()
                .any(|field| field.split(',').any(is_unrestricted)),
        })
    }

    /// Returns the first matching time after `after` in a time zone; `None` if there is none within five years.
    pub fn next_time(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let minute = after.as_second().div_euclid(60) + 1;
        let mut time = Timestamp::from_second(minute * 60).ok()?;
        let end = time + SignedDuration::from_mins(MAX_SEARCHED_MINUTES);
        while time < end {
            let local = zone.to_datetime(time);
            if self.matches_minute(local) {
                return Some(time);
            }
            // Skips the rest of an hour in which no minute can match.
            let skip = if self.matches_hour(local) {
                1
            } else {
                60 - i64::from(local.minute())
            };
            time += SignedDuration::from_mins(skip);
        }
        None
    }

    fn matches_hour(&self, time: DateTime) -> bool {
        let contains = |set: u64, n: i8| set & (1 << n) != 0;
        let day = contains(self.days, time.day());
        let weekday = contains(self.weekdays, time.weekday().to_sunday_zero_offset());
        let matches_day = if self.any_day {
            day && weekday
        } else {
            day || weekday
        };
        matches_day && contains(self.months, time.month()) && contains(self.hours, time.hour())
    }

    fn matches_minute(&self, time: DateTime) -> bool {
        self.minutes & (1 << time.minute()) != 0 && self.matches_hour(time)
    }
}

/// Returns true for `*` and `?`, also with `/1`. A larger step restricts the days.
fn is_unrestricted(part: &str) -> bool {
    matches!(part, "*" | "?" | "*/1" | "?/1")
}

/// Returns the five fields that a macro stands for, or any other text unchanged.
fn expand_macro(text: &str) -> Result<&str, String> {
    if !text.starts_with('@') {
        return Ok(text);
    }
    let found = MACROS.iter().find(|(name, _)| *name == text);
    found.map(|(_, fields)| *fields).ok_or_else(|| {
        let names = MACROS.map(|(name, _)| name).join(", ");
        format!("expected five fields, or one of {names}")
    })
}

impl FieldRule {
    /// Parses a field as a set of bits.
    fn parse(&self, field: &str) -> Result<u64, String> {
        let set = field
            .split(',')
            .try_fold(0, |set, part| Some(set | self.parse_range(part)?));
        let Self { name, min, max, .. } = self;
        set.ok_or_else(|| format!("invalid {name}; expected {min} to {max}, `*`, a-b or */n"))
    }

    fn parse_range(&self, part: &str) -> Option<u64> {
        let (range, step) = part
            .split_once('/')
            .map_or((part, None), |(range, step)| (range, Some(step)));
        let (from, to) = match range.split_once('-') {
            _ if matches!(range, "*" | "?") => (self.min, self.max),
            Some((from, to)) => (self.parse_value(from)?, self.parse_value(to)?),
            // `5/15` stands for `5-59/15`.
            None if step.is_some() => (self.parse_value(range)?, self.max),
            None => (self.parse_value(range)?, self.parse_value(range)?),
        };
        let step = step.map_or(Some(1), |text| {
            text.parse::<usize>().ok().filter(|step| *step > 0)
        })?;
        (from <= to).then(|| (from..=to).step_by(step).fold(0, |set, n| set | (1 << n)))
    }

    fn parse_value(&self, text: &str) -> Option<u32> {
        let named = self
            .names
            .iter()
            .position(|name| text.eq_ignore_ascii_case(name));
        if let Some(position) = named {
            return u32::try_from(position)
                .ok()
                .map(|position| position + self.min);
        }
        text.parse()
            .ok()
            .filter(|n| (self.min..=self.max).contains(n))
    }
}
