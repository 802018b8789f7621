//! The part of the standings that a request selects.

use axum::{extract::FromRequestParts, http::request::Parts};
use bootstrap::{HttpError, http::Query};
use contests::{
    Definition, Round,
    definition::MAX_TEXT_LENGTH,
    period::PeriodDate,
    standings::{
        DEFAULT_NEIGHBORS, MAX_REQUESTED_ROWS, MAX_RETURNED_ROWS, StandingsFilter, Surroundings,
    },
};
use serde::Deserialize;
use utoipa::IntoParams;

/// Parameter that is repeated for each field of a key.
const KEY: &str = "key";
/// Highest `neighbors`.
const MAX_NEIGHBORS: usize = 100;

/// Requested part of the standings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct StandingsQuery {
    /// Only this tally.
    #[param(value_type = Option<String>, nullable = false)]
    tally: Option<String>,
    /// At most this number of rows of each tally. Without it, at most 100,000.
    // `utoipa` accepts only a literal as `maximum`. It must equal `MAX_REQUESTED_ROWS`.
    #[param(value_type = Option<usize>, nullable = false, minimum = 1, maximum = 10_000)]
    top: Option<usize>,
    /// Number of rows to skip. With `top`, it selects a page.
    #[param(value_type = Option<u32>, nullable = false)]
    offset: Option<u32>,
    #[serde(skip)]
    key: Vec<String>,
    /// Number of rows before and after the one with `key`. Default: 2.
    #[param(value_type = Option<usize>, nullable = false, minimum = 0, maximum = 100)]
    neighbors: Option<usize>,
    /// True to include how the first rows of the board changed over time.
    #[param(value_type = Option<bool>, nullable = false)]
    pub(super) history: bool,
    /// Number of a round, from 1. Default: the current one.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1)]
    pub(super) round: Option<Round>,
    /// A date in the period to show, in the contest's time zone: `2027-01-08`, `2027-01-08T14` for an hour, or a time with an offset.
    #[param(value_type = Option<String>, nullable = false)]
    pub(super) period: Option<PeriodDate>,
}

/// Reads `key` by itself, because a struct cannot have a repeated parameter.
impl<S: Send + Sync> FromRequestParts<S> for StandingsQuery {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, HttpError> {
        let Query(pairs) = Query::<Vec<(String, String)>>::from_request_parts(parts, state).await?;
        let keys = pairs.into_iter().filter(|(name, _)| name == KEY);
        let key = keys.map(|(_, value)| value).collect();

        let pairs = parts.uri.query().unwrap_or_default().split('&');
        let others = Vec::from_iter(pairs.filter(|pair| pair.split('=').next() != Some(KEY)));
        let mut parts = parts.clone();
        let uri = format!("/?{}", others.join("&")).parse();
        parts.uri = uri.expect("it is a part of a valid query");
        let Query(query) = Query::from_request_parts(&mut parts, state).await?;

        Ok(Self { key, ..query })
    }
}

impl StandingsQuery {
    pub(super) fn check_limits(&self) -> Result<(), HttpError> {
        let has_key = !self.key.is_empty();
        let refuse = |name, detail: &str| Err(HttpError::invalid_parameter(name, detail));

        if self
            .top
            .is_some_and(|top| !(1..=MAX_REQUESTED_ROWS).contains(&top))
        {
            return refuse("top", &format!("expected 1 to {MAX_REQUESTED_ROWS}"));
        }
        if self
            .neighbors
            .is_some_and(|rows| rows > MAX_NEIGHBORS || !has_key)
        {
            let detail = format!("expected 0 to {MAX_NEIGHBORS}, together with `key`");
            return refuse("neighbors", &detail);
        }
        if has_key && (self.top.is_some() || self.offset.is_some()) {
            let detail = "not with `top` or `offset`; `neighbors` sets the number of rows";
            return refuse(KEY, detail);
        }
        let mut lengths = self.key.iter().map(|value| value.chars().count());
        if lengths.any(|length| length > MAX_TEXT_LENGTH) {
            let detail = format!("expected at most {MAX_TEXT_LENGTH} characters");
            return refuse(KEY, &detail);
        }
        Ok(())
    }

    /// Returns the filter for a contest. A key without a tally is one of the board.
    pub(super) fn to_filter<'a>(
        &'a self,
        definition: &'a Definition,
    ) -> Result<StandingsFilter<'a>, HttpError> {
        let name = self.tally.as_ref();
        let name = name.unwrap_or(&definition.tallies[definition.board].name);
        let tally = definition
            .find_tally(name)
            .ok_or_else(|| HttpError::not_found(format!("the contest has no tally `{name}`")))?;

        let is_one = self.tally.is_some() || !self.key.is_empty();
        let shown = if is_one {
            std::slice::from_ref(tally)
        } else {
            &definition.tallies
        };
        if self.period.is_some() && !shown.iter().any(|tally| definition.may_have_periods(tally)) {
            let message = if is_one {
                format!("the tally `{name}` has no `period`")
            } else {
                "no tally has a `period`".to_owned()
            };
            return Err(HttpError::invalid_parameter("period", message));
        }

        if self.key.is_empty() {
            let offset = self.offset.unwrap_or(0) as usize;
            return Ok(StandingsFilter {
                tally: self.tally.as_deref(),
                top: Some(self.top.unwrap_or(MAX_RETURNED_ROWS)),
                offset,
                around: None,
            });
        }

        if self.key.len() != tally.by.len() {
            let fields = definition.list_key_fields(tally);
            let fields = Vec::from_iter(fields.iter().map(|field| &*field.name)).join(", ");
            let message = format!("expected one for each field of the tally `{name}`: {fields}");
            return Err(HttpError::invalid_parameter(KEY, message));
        }

        let around = Surroundings {
            key: &self.key,
            neighbors: self.neighbors.unwrap_or(DEFAULT_NEIGHBORS),
        };
        Ok(StandingsFilter {
            tally: Some(&tally.name),
            around: Some(around),
            ..StandingsFilter::default()
        })
    }
}
