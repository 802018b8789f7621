//! What a combined tally needs from the tally that one of its parts names.

use super::Counters;
use crate::{Definition, definition::Tally, text_map::TextMap};

/// A numerator, and a positive denominator.
pub(super) type Ratio = (i64, i64);

/// A row of a part of a combined tally.
pub(super) struct PartRow {
    pub(super) key: Vec<String>,
    /// In units. `None` if it has no place.
    pub(super) value: Option<Ratio>,
}

/// Takes the sort keys of all rows, and a function that returns the row with an id.
pub(super) type RowVisitor<'a> = dyn FnMut(&TextMap<()>, &dyn Fn(&str) -> Option<PartRow>) + 'a;

/// Access to the sorted rows of a tally. It hides the ranking index, which itself contains the combined tallies.
pub(super) trait PartRows {
    /// Calls `read` once with the current rows.
    fn read_rows(&self, read: &mut RowVisitor<'_>);
}

/// The tally that a part names. It may belong to another contest.
pub(super) struct PartTally<'a> {
    pub(super) definition: &'a Definition,
    pub(super) tally: &'a Tally,
    pub(super) counters: &'a Counters,
    pub(super) rows: &'a dyn PartRows,
}
