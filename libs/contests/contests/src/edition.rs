//! Editions of a contest's name. Deleting a contest starts the next one.
//!
//! All stores know each edition under a name of its own, its *stored name*, and codes are derived from that. So a new
//! contest shares nothing with a deleted one of the same name, and a late write to the deleted one cannot reach it.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::definition::is_contest_name;

/// Separates the contest from the edition in a stored name. No contest's name contains it.
pub(crate) const SEPARATOR: char = '_';

/// Number of contests that have had a name, up to this one.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[schema(value_type = u32)]
pub struct Edition(NonZeroU32);

impl Edition {
    /// The edition of a name that no deleted contest had.
    pub const FIRST: Self = Self(NonZeroU32::MIN);

    /// Returns true for the edition that records and responses omit.
    pub fn is_first(&self) -> bool {
        *self == Self::FIRST
    }

    /// Returns the following edition.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Returns the stored name of this edition of a contest: `songs` for the first, then `songs_2`.
    pub fn qualify(self, contest: &str) -> String {
        if self.is_first() {
            contest.to_owned()
        } else {
            format!("{contest}{SEPARATOR}{}", self.0)
        }
    }
}

impl Default for Edition {
    fn default() -> Self {
        Self::FIRST
    }
}

/// Returns the contest and the edition of a stored name; `None` for any other text.
pub fn parse_stored_name(name: &str) -> Option<(&str, Edition)> {
    let (contest, edition) = match name.split_once(SEPARATOR) {
        None => (name, Edition::FIRST),
        Some((contest, number)) => (
            contest,
            number
                .parse()
                .ok()
                .map(Edition)
                .filter(|edition| edition.qualify(contest) == name)?,
        ),
    };
    is_contest_name(contest).then_some((contest, edition))
}
