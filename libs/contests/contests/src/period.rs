//! Hours, days, weeks and months in a contest's time zone, for rankings and for the limit per voter.

use std::{fmt, str::FromStr};

use jiff::{
    SignedDuration, Timestamp, ToSpan as _,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Definition;

#[cfg(test)]
mod tests;

const HOUR_MS: i64 = 3_600_000;
const WEEK_MS: i64 = 7 * 24 * HOUR_MS;
/// Time from the Monday before 1970 to its first day.
const MONDAY_TO_EPOCH_MS: i64 = 3 * 24 * HOUR_MS;

/// Length of the periods of a tally.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum PeriodLength {
    /// An hour of the clock. One that the clock shows twice is two periods.
    Hour,
    /// From midnight to midnight.
    Day,
    /// From Monday to Sunday.
    Week,
    /// A month of the calendar.
    Month,
}

impl PeriodLength {
    /// All lengths, shortest first.
    pub const ALL: [Self; 4] = [Self::Hour, Self::Day, Self::Week, Self::Month];

    /// Returns the word in a contest's file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Hour => "hour",
            Self::Day => "day",
            Self::Week => "week",
            Self::Month => "month",
        }
    }
}

/// Period whose ballots a ranking counts.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[schema(as = RankingPeriod)]
pub struct Period {
    /// Its length.
    pub length: PeriodLength,
    /// Its first moment.
    #[schema(value_type = String, format = DateTime)]
    pub from: Timestamp,
    /// First moment of the next period.
    #[schema(value_type = String, format = DateTime)]
    pub to: Timestamp,
    /// Its dates for people, such as `2027-01-08`.
    pub label: String,
    /// Name of the contest's time zone.
    pub time_zone: String,
}

impl Period {
    /// Returns true if a time is in the period.
    pub fn contains(&self, time: Timestamp) -> bool {
        (self.from..self.to).contains(&time)
    }

    /// Returns a phrase such as `Day 2027-01-08 (Europe/Madrid)`.
    pub fn describe(&self) -> String {
        let mut text = format!(
            "{} {} ({})",
            self.length.as_str(),
            self.label,
            self.time_zone
        );
        text[..1].make_ascii_uppercase();
        text
    }
}

/// Date or time by which a reader selects a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Deserialize)]
#[serde(try_from = "String")]
pub enum PeriodDate {
    /// A time in the contest's time zone, and the hour, day or month that its text names.
    Local(DateTime, PeriodLength),
    /// A time with an offset.
    Exact(Timestamp),
}

impl FromStr for PeriodDate {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let named = if text.contains(['T', 't', ' ']) {
            PeriodLength::Hour
        } else {
            PeriodLength::Day
        };
        let local = |text: &str, named| text.parse().map(|time| Self::Local(time, named));
        let date = text
            .parse()
            .map(Self::Exact)
            .or_else(|_| local(text, named))
            .or_else(|_| local(&format!("{text}-01"), PeriodLength::Month));

        // These years leave room for the ends of every period.
        let year = date.as_ref().map_or(0, |date| match date {
            Self::Local(time, _) => time.year(),
            Self::Exact(time) => TimeZone::UTC.to_datetime(*time).year(),
        });
        match date {
            Ok(date) if (1970..9999).contains(&year) => Ok(date),
            _ => Err(
                "expected a date such as 2027-01-08, an hour such as 2027-01-08T14, or a month such as 2027-01",
            ),
        }
    }
}

impl TryFrom<String> for PeriodDate {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl fmt::Display for PeriodDate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(time, _) => time.fmt(f),
            Self::Exact(time) => time.fmt(f),
        }
    }
}

impl Definition {
    /// Returns the time zone of the contest's periods.
    pub fn find_time_zone(&self) -> TimeZone {
        self.time_zone.clone().unwrap_or(TimeZone::UTC)
    }

    /// Returns the name of that time zone.
    pub fn name_time_zone(&self) -> &str {
        self.time_zone
            .as_ref()
            .and_then(TimeZone::iana_name)
            .unwrap_or("UTC")
    }

    /// Returns the moment that a date means. Of a time that the clock shows twice, that is the first.
    pub fn resolve_date(&self, date: PeriodDate) -> Timestamp {
        match date {
            PeriodDate::Exact(time) => time,
            PeriodDate::Local(time, _) => self
                .find_time_zone()
                .to_timestamp(time)
                .unwrap_or(Timestamp::MAX),
        }
    }

    /// Returns the shortest period of the tallies that contains a date, or the day or month that it names if that is longer.
    /// `None` if no tally has periods.
    pub fn find_named_period(&self, date: PeriodDate) -> Option<Period> {
        let shortest = self.tallies.iter().filter_map(|tally| tally.period).min()?;
        let length = match date {
            PeriodDate::Local(_, named) => shortest.max(named),
            PeriodDate::Exact(_) => shortest,
        };
        Some(self.find_period(length, self.resolve_date(date)))
    }

    /// Returns the period of this length that contains a time.
    pub fn find_period(&self, length: PeriodLength, time: Timestamp) -> Period {
        let zone = self.find_time_zone();
        let local = zone.to_datetime(time);
        let day = local.date();
        let monday = day.saturating_sub(day.weekday().to_monday_zero_offset().days());
        let cover = |first: Date, days: jiff::Span| {
            [first, first.saturating_add(days)]
                .map(|day| zone.to_timestamp(day.into()).unwrap_or(Timestamp::MAX))
        };

        let ([from, to], label) = match length {
            PeriodLength::Hour => (
                find_hour(&zone, time),
                local.strftime("%Y-%m-%d %H:00").to_string(),
            ),
            PeriodLength::Day => (cover(day, 1.day()), day.to_string()),
            PeriodLength::Week => {
                let sunday = monday.saturating_add(6.days());
                (cover(monday, 1.week()), format!("{monday} – {sunday}"))
            }
            PeriodLength::Month => (
                cover(day.first_of_month(), 1.month()),
                day.strftime("%Y-%m").to_string(),
            ),
        };
        Period {
            length,
            from,
            to,
            label,
            time_zone: self.name_time_zone().to_owned(),
        }
    }

    /// Returns the number of the period of `voters.every` that contains a time, and about when that ends, in milliseconds
    /// since 1970. `None` if the limit has no periods.
    pub fn find_voting_period(&self, time: Timestamp) -> Option<(i64, i64)> {
        let every = i64::try_from(self.voters.every?.as_millis())
            .ok()
            .filter(|every| *every > 0)?;

        let shift = self.time_zone.as_ref().map_or(0, |zone| {
            let offset = 1_000 * i64::from(zone.to_offset(time).seconds());
            if every <= HOUR_MS {
                // An hour that the clock shows twice has periods of its own.
                offset.rem_euclid(every)
            } else if every % WEEK_MS == 0 {
                offset + MONDAY_TO_EPOCH_MS
            } else {
                offset
            }
        });
        let number = (time.as_millisecond() + shift).div_euclid(every);
        Some((
            number,
            (number + 1).saturating_mul(every).saturating_sub(shift),
        ))
    }

    /// Returns true if the periods of `voters.every` differ from those of an earlier revision.
    pub(crate) fn has_other_voting_periods(&self, earlier: &Self) -> bool {
        let [own, earlier] = [self, earlier].map(|contest| {
            let every = contest.voters.every?;
            let begins_on_monday =
                contest.time_zone.is_some() && every.as_millis() % WEEK_MS as u128 == 0;
            Some((every, contest.name_time_zone(), begins_on_monday))
        });
        own != earlier
    }
}

/// Returns both ends of the hour that contains a time. A change of the clock by half an hour also ends one.
fn find_hour(zone: &TimeZone, time: Timestamp) -> [Timestamp; 2] {
    let into_hour = zone.to_datetime(time).time();
    let into_hour = SignedDuration::new(
        i64::from(into_hour.minute()) * 60 + i64::from(into_hour.second()),
        into_hour.subsec_nanosecond(),
    );
    let from = time.saturating_sub(into_hour).unwrap_or(time);
    let to = from
        .saturating_add(SignedDuration::from_hours(1))
        .unwrap_or(time);

    match zone.following(from).next().map(|change| change.timestamp()) {
        Some(change) if change <= time => [change, to],
        Some(change) if change < to => [from, change],
        _ => [from, to],
    }
}
