//! Query parameters that several endpoints share. Unknown ones are refused.

use bootstrap::HttpError;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use utoipa::IntoParams;

/// Period of recordings to read.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Period {
    /// Length of the period until now, for example `30m`, `24h` or `7d`. By default, `1h`.
    #[param(value_type = Option<String>, nullable = false)]
    since: Option<String>,
}

impl Period {
    /// Returns the start of the period.
    pub fn start(&self) -> Result<Timestamp, HttpError> {
        parse_start(self.since.as_deref())
    }
}

/// Returns the start of a period of this length that ends now.
pub fn parse_start(length: Option<&str>) -> Result<Timestamp, HttpError> {
    let length = document::duration::parse_positive(length.unwrap_or("1h"));
    let start = length.and_then(|length| {
        Timestamp::now()
            .checked_sub(SignedDuration::try_from(length).ok()?)
            .ok()
    });
    start.ok_or_else(|| {
        HttpError::invalid_parameter("since", "expected a length of time such as 30m, 24h or 7d")
    })
}
