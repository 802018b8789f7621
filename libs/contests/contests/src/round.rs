//! Rounds of a contest. Clearing the votes starts the next one.
//!
//! Batches, log, ledger and counters know each round under a name of its own, its *log name*. So every round has its own
//! ballot ids, voters' limits and audit, and a late batch cannot enter another round.

use std::{fmt, num::NonZeroU32, str::FromStr};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::edition::{self, parse_stored_name};

/// Separates the contest from the round in a log name. No contest's name contains it.
const SEPARATOR: char = '~';

/// Number of a round, from 1.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[schema(value_type = u32)]
pub struct Round(NonZeroU32);

impl Round {
    /// The round of a contest that was never cleared.
    pub const FIRST: Self = Self(NonZeroU32::MIN);

    /// Returns true for the round that records and responses omit.
    pub fn is_first(&self) -> bool {
        *self == Self::FIRST
    }

    /// Returns the following round.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Returns the round before this one.
    pub fn previous(self) -> Option<Self> {
        NonZeroU32::new(self.0.get() - 1).map(Self)
    }

    /// Returns this round and all earlier ones, the latest first.
    pub fn list_up_to(self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self), |round| round.previous())
    }

    /// Returns the log name of this round: `songs` for the first, then `songs~2`. `contest` is a
    /// [stored name](crate::edition).
    pub fn name_log(self, contest: &str) -> String {
        if self.is_first() {
            contest.to_owned()
        } else {
            format!("{contest}{SEPARATOR}{self}")
        }
    }
}

impl Default for Round {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Round {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse()
            .map(Self)
            .map_err(|_| "expected the number of a round, from 1")
    }
}

/// Returns the stored name and the round of a log name; `None` for any other text.
pub fn parse_log_name(name: &str) -> Option<(&str, Round)> {
    let (contest, round) = match name.split_once(SEPARATOR) {
        None => (name, Round::FIRST),
        Some((contest, number)) => (
            contest,
            number
                .parse()
                .ok()
                .filter(|round: &Round| round.name_log(contest) == name)?,
        ),
    };
    parse_stored_name(contest).map(|_| (contest, round))
}

/// Returns the contest of a log name, without round and edition.
pub fn strip_round(name: &str) -> &str {
    name.split_once([SEPARATOR, edition::SEPARATOR])
        .map_or(name, |(contest, _)| contest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_round_has_exactly_one_log_name() {
        let second = Round::FIRST.next();
        assert_eq!(
            [Round::FIRST, second].map(|round| round.name_log("songs")),
            ["songs", "songs~2"]
        );
        assert_eq!(parse_log_name("songs~2"), Some(("songs", second)));

        let later = second.name_log(&crate::Edition::FIRST.next().qualify("songs"));
        assert_eq!(
            (parse_log_name(&later), strip_round(&later)),
            (Some(("songs_2", second)), "songs")
        );

        for name in [
            "songs~1",
            "songs~0",
            "songs~02",
            "songs~+2",
            "songs~",
            "~2",
            "songs~2~2",
            "Songs",
            "songs_1",
            "songs~2_2",
        ] {
            assert_eq!(parse_log_name(name), None, "{name}");
        }
    }
}
