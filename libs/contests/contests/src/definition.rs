//! Contest definitions, parsed from one YAML file each.
//!
//! The stored form is canonical JSON, which the same parser and checks read back. Its hash is the revision, so comments
//! and defaults do not create a new one. The order of fields does, because ballots store their values by position.
//!
//! A tally cannot change `by`, `sum` or `where` under the same name. Counters are stored under that name and ledger
//! entries never change, so no rebuild could separate the old counts from the new. Summed fields stay within ±10⁹, so
//! that the sum of nine million ballots stays below 2^53, where counters stop.

use std::{fmt, time::Duration};

use jiff::{Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{decimal, duration, period::PeriodLength};

mod audience;
mod canonical;
mod captions;
mod choices;
mod method;
mod names;
mod parse;
mod privacy;
mod revision;
mod search;
#[cfg(test)]
mod tests;
mod typed_texts;

pub use audience::{Audience, DEFAULT_PER_ADDRESS, Visibility, VoterProof};
pub use choices::CHOICE_SEPARATOR;
pub use method::{Combination, Method, Part, PartFault, PartYield, WEIGHT_DECIMALS};
pub use names::{COMMON_FIELDS, FieldLabel, find_label, shorten_title};
pub use revision::{ContestRevision, InvalidRevision};
pub use search::FieldFilter;
pub use typed_texts::MAX_EDITED_TEXTS;
use typed_texts::TypedTexts;

/// Name that no new contest may have, because messages for audits use it ([`Signal`](crate::audit::Signal)). A stored
/// definition may have it, so [`is_contest_name`] accepts it.
pub const RESERVED_NAME: &str = "marea-signals";
/// Maximum size of a contest's file as text, in bytes of UTF-8. In UTF-16, the file may have twice as many.
pub const MAX_FILE_BYTES: usize = 64 * 1024;
/// Maximum number of fields of a ballot.
pub const MAX_FIELDS: usize = 16;
/// Highest `max_length` of a text field, in characters.
pub const MAX_TEXT_LENGTH: usize = 1_000;
/// Default `max_length` of a text field, in characters.
pub const DEFAULT_TEXT_LENGTH: usize = 200;
/// Greatest absolute value of an integer field. It is below 2^53, so JSON clients with floating-point numbers read it
/// exactly. Fields that a tally sums have a lower limit.
pub const MAX_INTEGER: i64 = 1_000_000_000_000;
/// Greatest absolute value, in units, of a field that a tally sums or averages, so that sums fit 64 bits.
pub const MAX_SUMMED: i64 = 1_000_000_000;
/// Maximum number of values that a field may list.
pub const MAX_VALUES: usize = 256;
/// Maximum number of characters of a title.
pub const MAX_TITLE_LENGTH: usize = 200;
/// Highest `max_keys` of a tally.
pub const MAX_TALLY_KEYS: usize = 10_000_000;
/// Default `max_keys` of a tally. Stored definitions leave the default out, so their revisions do not depend on it.
pub const DEFAULT_TALLY_KEYS: usize = 1_000_000;
/// Highest `voters.judges`.
pub const MAX_JUDGES: u32 = 1_000;
/// Field with the name of a judge, if a jury has one.
pub const JUDGE_FIELD: &str = "judge";
/// Maximum number of lanes of a contest, because each may buffer a batch.
pub const MAX_LANES: usize = 256;

/// Kind of ballots that a contest takes.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum ContestKind {
    /// Votes, cast by voters.
    Votes,
    /// Scores, given by judges.
    Scores,
}

impl ContestKind {
    /// Returns the contest that gets a ballot which names none, unless a setting chooses another.
    pub fn default_contest(self) -> &'static str {
        match self {
            Self::Votes => "bands",
            Self::Scores => "olympics",
        }
    }

    /// Returns the word for routing keys and paths.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Votes => "votes",
            Self::Scores => "scores",
        }
    }
}

impl fmt::Display for ContestKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A valid contest, created by [`Definition::parse`]. Positions are indexes into `fields`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Definition {
    /// Name: `[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?`.
    pub name: String,
    /// Title for people.
    pub title: String,
    /// Votes or scores.
    pub kind: ContestKind,
    /// Fields of a ballot, in the order of the file: 1 to [`MAX_FIELDS`].
    pub fields: Vec<BallotField>,
    /// Tallies in the order of the file: at least one.
    pub tallies: Vec<Tally>,
    /// Index of the tally that standings show first.
    pub board: usize,
    /// Positions of the fields whose values are part of the routing key.
    pub route_by: Vec<usize>,
    /// All possible routing keys; [`Definition::lane_index`] chooses one.
    pub lanes: Vec<LaneDefinition>,
    /// Rules for voters.
    pub voters: VoterRules,
    /// Period in which ballots are accepted, unless the gate overrides it.
    pub open: OpenPeriod,
    /// Time zone of the periods of tallies and of `voters.every`, if the file names one.
    pub time_zone: Option<TimeZone>,
    /// Names that log and rankings hide: fields or `voter`.
    pub hidden: Vec<String>,
    /// Time that ballots stay in the log after they were cast; `None` keeps them.
    pub retention: Option<Duration>,
    /// True if casting needs a bearer token with scope `ballots`.
    pub tokens: bool,
    /// Tenants that may read the contest besides its owner, sorted.
    pub readers: Vec<String>,
    /// Set if the contest has a public page.
    pub audience: Option<Audience>,
    /// `access.per_address` as in the file; see [`Definition::address_limit`].
    pub(crate) per_address: Option<u32>,
    /// Queue rules of the file, already applied to `lanes`.
    pub(crate) queues: Vec<QueueRule>,
    pub(crate) revision: ContestRevision,
    pub(crate) canonical: String,
}

/// One field of a ballot.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BallotField {
    /// Name: `[a-z][a-z0-9_]{0,39}`, never `id` or `voter`.
    pub name: String,
    /// Title for people; `None` if the file gives none.
    pub title: Option<String>,
    /// Type and allowed values.
    pub field_type: FieldType,
    /// True if a ballot may lack the field.
    pub optional: bool,
    /// True if a missing value is drawn at random from the listed values.
    pub draw: bool,
    /// Number of decimals; 0 unless the type in the file is `decimal` or `duration`. Values and limits of such a field
    /// are integers, in [units](crate::decimal) of its last decimal.
    pub decimals: u8,
    /// True if the numbers are seconds, which people read and write as [times](crate::duration).
    pub is_duration: bool,
    /// True if a value with further decimals is rounded instead of refused.
    pub rounds: bool,
    /// Unit of measurement, percent sign or currency sign that its numbers may have.
    pub unit: Option<String>,
    /// Highest number of listed values in one ballot; `None` if a ballot has one.
    pub max_choices: Option<usize>,
    /// True if a ballot keeps its choices in the voter's order. A skipped place is empty. The field has `max_choices`.
    pub is_ranked: bool,
    /// Earlier names of listed values or typed texts, oldest first, each with the current name.
    pub renamed: Vec<(String, String)>,
    /// Values that rankings leave out. A typed text may be listed as its digest.
    pub removed: Vec<String>,
    /// True if texts that differ only in letter case or spacing are the same.
    pub ignores_case: bool,
    /// True if `ignores_case` also covers typographic quotes and dashes: see [`Definition::with_plain_quotes`].
    has_plain_quotes: bool,
    typed: TypedTexts,
}

impl BallotField {
    /// Parses a trimmed number or time as people write it into the units of this field.
    pub fn parse_units(&self, text: &str) -> Option<i64> {
        let text = &*decimal::remove_unit(text, self.unit.as_deref());
        if self.is_duration {
            duration::parse(text, self.decimals)
        } else if self.rounds {
            decimal::parse_rounded(text, self.decimals)
        } else {
            decimal::parse_typed(text, self.decimals)
        }
    }

    /// Formats units of this field for people.
    pub fn format_units(&self, units: i64) -> String {
        if self.is_duration {
            duration::format(units, self.decimals)
        } else {
            decimal::format(units, self.decimals)
        }
    }

    /// Returns units of this field as a value of a ballot: a number, or a time as text.
    pub fn to_json(&self, units: i64) -> serde_json::Value {
        if self.is_duration {
            self.format_units(units).into()
        } else {
            decimal::to_json(units, self.decimals).into()
        }
    }

    /// Returns the number of possible values, counting a missing one; `u64::MAX` for free text.
    fn count_possible_values(&self) -> u64 {
        let values = match &self.field_type {
            FieldType::Text { values, .. } if values.is_empty() => u64::MAX,
            FieldType::Text { values, .. } => values.len() as u64,
            FieldType::Integer { min, max } => max.abs_diff(*min).saturating_add(1),
        };
        values.saturating_add(u64::from(self.optional))
    }
}

/// Type of a field, with its limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldType {
    /// Trimmed text of 1 to `max_length` characters, without control characters.
    Text {
        /// Maximum number of characters.
        max_length: usize,
        /// Allowed values; empty allows any.
        values: Vec<String>,
    },
    /// Whole number from `min` to `max`.
    Integer {
        /// Smallest value.
        min: i64,
        /// Greatest value.
        max: i64,
    },
}

impl FieldType {
    /// Returns the values that a text field lists; empty for free text and for integers.
    pub fn values(&self) -> &[String] {
        match self {
            Self::Text { values, .. } => values,
            Self::Integer { .. } => &[],
        }
    }
}

/// A field and the value that it must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// Position of the field.
    pub field: usize,
    /// Required value.
    pub value: ExpectedValue,
}

/// Required value of a [`Condition`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum ExpectedValue {
    /// A text.
    Text(String),
    /// A whole number.
    Integer(i64),
}

/// One ranking that the contest defines.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tally {
    /// Name: `[a-z][a-z0-9_]{0,39}`.
    pub name: String,
    /// Title for people; `None` if the file gives none.
    pub title: Option<String>,
    /// Positions of the fields that form the key.
    pub by: Vec<usize>,
    /// How it gets its values.
    pub method: Method,
    /// What the value of a row is. A count, unless the method is [`Method::Measured`].
    pub measure: Measure,
    /// Set if it has one ranking per period.
    pub period: Option<PeriodLength>,
    /// True if the row that has reached its value first wins the ties that `then` leaves.
    pub first_wins_ties: bool,
    /// Which value comes first.
    pub order: Order,
    /// Indexes of the tallies that break ties, in order. They have the same `by`.
    pub then: Vec<usize>,
    /// True if an average of three or more values leaves out the highest and the lowest one.
    pub drops_extremes: bool,
    /// Number of values that a sum or an average needs for a place.
    pub min_ballots: Option<u32>,
    /// Conditions that a ballot must meet to be included.
    pub conditions: Vec<Condition>,
    /// Maximum number of keys. Ballots with any further key are added to one counter for all others.
    pub max_keys: usize,
}

impl Tally {
    /// Returns true for a sum with `min_ballots`, which needs the number of its values.
    pub(crate) fn is_sum_with_minimum(&self) -> bool {
        matches!(self.measure, Measure::Sum(_)) && self.min_ballots.is_some()
    }

    /// Returns true if the shortest time wins. A time of zero then stands for no result, as in timing programs.
    pub(crate) fn ranks_shortest_time(&self, fields: &[BallotField]) -> bool {
        self.order == Order::Ascending && self.measures_time(fields)
    }

    /// Returns true if the values of its rows are times.
    pub(crate) fn measures_time(&self, fields: &[BallotField]) -> bool {
        self.measure
            .field()
            .is_some_and(|field| fields[field].is_duration)
    }
}

/// Value of a row of a tally. Numbers are positions of numeric fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    /// Number of ballots.
    Count,
    /// Sum of a field.
    Sum(usize),
    /// Average of a field, over the ballots that have it.
    Average(usize),
    /// Value of a field that comes first in the tally's order.
    Best(usize),
}

impl Measure {
    /// Returns the position of the field whose values the tally uses.
    pub fn field(self) -> Option<usize> {
        match self {
            Self::Count => None,
            Self::Sum(field) | Self::Average(field) | Self::Best(field) => Some(field),
        }
    }
}

/// Order of the rows of a tally.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Order {
    /// The highest value wins.
    #[default]
    Descending,
    /// The lowest value wins.
    Ascending,
}

impl Order {
    /// Returns true for the order that files and responses omit.
    pub fn is_descending(&self) -> bool {
        *self == Self::Descending
    }
}

/// Queue group for ballots that meet the conditions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct QueueRule {
    pub group: String,
    pub conditions: Vec<Condition>,
}

/// Ballots that share a routing key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LaneDefinition {
    /// Values of the route fields, each one word of the routing key (`[A-Za-z0-9_-]+`).
    pub words: Vec<String>,
    /// `<kind>.<contest>[.<word>…]`, without the queue group.
    pub key: String,
    /// Queue group, for example `votes`.
    pub group: String,
}

/// Rules for voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct VoterRules {
    /// True if a ballot must name its voter.
    pub required: bool,
    /// Maximum number of ballots that count per voter; `None` counts all.
    pub max_ballots: Option<u32>,
    /// Period of that limit; `None` is the whole contest.
    pub every: Option<Duration>,
    /// True if names that differ only in letter case are one voter.
    pub ignores_case: bool,
    /// Position of a field. `max_ballots` and corrections then apply to each of its values.
    pub per: Option<usize>,
    /// True if only a voter's last ballot counts.
    pub corrections: bool,
    /// True if the voters are judges, whose ballots are not secret.
    pub is_jury: bool,
    /// Number of judges, if the organizer has named it.
    pub judges: Option<u32>,
}

/// Period in which a contest accepts ballots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct OpenPeriod {
    /// Start; `None` opens at once.
    pub from: Option<Timestamp>,
    /// End, exclusive; `None` never closes.
    pub to: Option<Timestamp>,
}

impl Definition {
    /// Returns the revision of this definition.
    pub fn revision(&self) -> ContestRevision {
        self.revision
    }

    /// Returns the definition as canonical JSON. [`Definition::parse_canonical_json`] reads it back to an equal
    /// definition.
    pub fn canonical_json(&self) -> &str {
        &self.canonical
    }

    /// Returns the position of a field.
    pub fn field_position(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|f| f.name == name)
    }

    /// Returns the tally with this name.
    pub fn find_tally(&self, name: &str) -> Option<&Tally> {
        self.tallies.iter().find(|t| t.name == name)
    }

    /// Returns the fields that form the key of a tally.
    pub fn list_key_fields(&self, tally: &Tally) -> Vec<&BallotField> {
        tally.by.iter().map(|field| &self.fields[*field]).collect()
    }

    /// Returns the tallies that break the ties of a tally, in order.
    pub fn list_tie_breakers<'a>(&'a self, tally: &'a Tally) -> impl Iterator<Item = &'a Tally> {
        tally.then.iter().map(|other| &self.tallies[*other])
    }

    /// Returns the first tally whose meaning differs from the same-named one in `other`. Their counts must not be added
    /// up.
    pub fn find_redefined_tally(&self, other: &Self) -> Option<&str> {
        self.tallies
            .iter()
            .find(|tally| {
                other.find_tally(&tally.name).is_some_and(|namesake| {
                    canonical::describe_counting(other, namesake)
                        != canonical::describe_counting(self, tally)
                        || self.widens_condition(other, namesake)
                })
            })
            .map(|tally| tally.name.as_str())
    }

    /// Returns true if this definition merges the choice in a condition of an earlier tally with another choice, whose
    /// ballots that tally has not counted.
    fn widens_condition(&self, earlier: &Self, tally: &Tally) -> bool {
        !self.voters.corrections
            && tally
                .conditions
                .iter()
                .any(|condition| self.merges_wanted_choice(earlier, condition))
    }

    /// Returns whether the choice that `condition` of `earlier` asks for has since been merged with another one.
    fn merges_wanted_choice(&self, earlier: &Self, condition: &Condition) -> bool {
        let before = &earlier.fields[condition.field];
        let Some(position) = self.field_position(&before.name) else {
            return false;
        };
        let field = &self.fields[position];
        let ExpectedValue::Text(wanted) = &condition.value else {
            return false;
        };
        let Some(current) = field.find_choice(wanted) else {
            return false;
        };

        let mut others = before
            .field_type
            .values()
            .iter()
            .filter(|value| *value != wanted);
        others.any(|other| field.find_choice(other) == Some(current))
    }

    /// Returns the first key that differs from `earlier` and must not change after the first ballot, because voters could
    /// vote again or logged numbers would change their meaning.
    pub fn find_changed_rule(&self, earlier: &Self) -> Option<String> {
        let proof = |contest: &Self| {
            let audience = contest.audience?;
            contest.needs_proof().then_some(audience.voters)
        };
        let per = |contest: &Self| {
            contest
                .voters
                .per
                .map(|field| contest.fields[field].name.clone())
        };
        let rules = [
            (
                "voters.ignore_case",
                self.voters.ignores_case != earlier.voters.ignores_case,
            ),
            ("voters.per", per(self) != per(earlier)),
            (
                "voters.corrections",
                self.voters.corrections != earlier.voters.corrections,
            ),
            ("voters.jury", self.voters.is_jury != earlier.voters.is_jury),
            ("audience.voters", proof(self) != proof(earlier)),
            (
                "voters.every",
                self.is_secret() && self.voters.every != earlier.voters.every,
            ),
            (
                "time_zone",
                self.is_secret() && self.has_other_voting_periods(earlier),
            ),
        ];
        if let Some((key, _)) = rules.into_iter().find(|(_, differs)| *differs) {
            return Some(key.to_owned());
        }

        self.fields.iter().find_map(|field| {
            let before = &earlier.fields[earlier.field_position(&field.name)?];
            let keeps_names = field.keeps_names_of(before, per(self).as_ref() == Some(&field.name));
            let key = if field.is_ranked != before.is_ranked {
                "ranked"
            } else if field.decimals == before.decimals {
                (!keeps_names).then_some("renamed")?
            } else {
                "decimals"
            };
            Some(format!("fields.{}.{key}", field.name))
        })
    }

    /// Checks a changed definition, and computes its revision.
    pub(crate) fn reparse(&self) -> Result<Self, Vec<document::Problem>> {
        let parsed = Self::parse_canonical_json(&canonical::to_json(self))?;
        Ok(if self.has_plain_quotes() {
            parsed.with_plain_quotes()
        } else {
            parsed
        })
    }

    /// Returns true if ballots can have more keys than the tally allows.
    pub fn can_overflow(&self, tally: &Tally) -> bool {
        // Each order of the choices is a key of a runoff.
        if tally.method == Method::Runoff {
            return true;
        }

        let possible = tally.by.iter().map(|field| {
            self.fields
                .get(*field)
                .map_or(1, BallotField::count_possible_values)
        });
        possible.fold(1, u64::saturating_mul) > tally.max_keys as u64
    }

    /// Returns true if the contest draws a field, which needs a draw key.
    pub fn has_drawn_fields(&self) -> bool {
        self.fields.iter().any(|f| f.draw)
    }
}

/// Returns true if a contest may have this name. New contests may not have [`RESERVED_NAME`], either.
pub fn is_contest_name(text: &str) -> bool {
    (1..=40).contains(&text.len())
        && text
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
        && !text.starts_with('-')
        && !text.ends_with('-')
}
