//! The range of time that charts show.

use jiff::SignedDuration;
use maud::{Html, html};
use serde::Deserialize;

/// A range of time that ends with the latest values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
pub enum Period {
    /// One minute.
    #[serde(rename = "1m")]
    Minute,
    /// Five minutes.
    #[serde(rename = "5m")]
    FiveMinutes,
    /// Fifteen minutes.
    #[serde(rename = "15m")]
    QuarterHour,
    /// One hour.
    #[default]
    #[serde(rename = "1h")]
    Hour,
    /// Six hours.
    #[serde(rename = "6h")]
    SixHours,
    /// 24 hours.
    #[serde(rename = "24h")]
    Day,
    /// Seven days.
    #[serde(rename = "7d")]
    Week,
}

/// Query of a page with charts.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub struct PeriodQuery {
    /// The chosen period.
    pub since: Option<Period>,
}

impl Period {
    /// Returns the name and the minutes.
    fn describe(self) -> (&'static str, i64) {
        match self {
            Self::Minute => ("1m", 1),
            Self::FiveMinutes => ("5m", 5),
            Self::QuarterHour => ("15m", 15),
            Self::Hour => ("1h", 60),
            Self::SixHours => ("6h", 6 * 60),
            Self::Day => ("24h", 24 * 60),
            Self::Week => ("7d", 7 * 24 * 60),
        }
    }

    /// Returns the period as the API and the page's query spell it.
    pub fn as_str(self) -> &'static str {
        self.describe().0
    }

    /// Returns its length.
    pub fn length(self) -> SignedDuration {
        SignedDuration::from_mins(self.describe().1)
    }
}

/// Renders links that choose a period; `None` is all the time. `address` ends with `?` or `&`.
pub fn render_periods(address: &str, periods: &[Option<Period>], chosen: Option<Period>) -> Html {
    html! {
        nav.periods aria-label="Period" {
            @for period in periods {
                @let link = period.map_or(address.trim_end_matches(['?', '&']).to_owned(), |period| format!("{address}since={}", period.as_str()));
                a href=(link) aria-current=[(*period == chosen).then_some("page")] { (period.map_or("all", Period::as_str)) }
            }
        }
    }
}
