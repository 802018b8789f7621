//! Finds out from the other cells of its column whether `1,200` has thousands.

use std::collections::BTreeSet;

use contests::decimal::{self, MAX_DECIMALS};

/// What the cells of a column say about its points and commas.
#[derive(Debug, Clone, Default)]
pub struct NotationSurvey {
    /// Certain separators of thousands, as in `1,200.5`.
    separators: BTreeSet<char>,
    /// Certain decimal marks, as in `7,5`.
    decimal_marks: BTreeSet<char>,
    /// True if a cell is no number.
    has_texts: bool,
}

impl NotationSurvey {
    /// Looks at a trimmed cell.
    pub fn add_cell(&mut self, cell: &str) {
        if self.has_texts
            || cell.bytes().all(|byte| byte.is_ascii_digit())
            || decimal::is_missing_mark(cell)
        {
            return;
        }

        if let Some(separator) = decimal::find_separator(cell) {
            self.separators.insert(separator);
        } else if decimal::round(cell, MAX_DECIMALS).is_none() {
            self.has_texts = true;
        } else if !decimal::has_thousands_separators(cell) {
            self.decimal_marks.extend(
                cell.chars()
                    .filter(|character| matches!(character, '.' | ',')),
            );
        }
    }

    /// Returns the column's separator of thousands, if its cells agree on one. `usual_mark` is the decimal mark that
    /// goes with the table's separator of cells: a column that certainly uses it has thousands at the other mark.
    pub fn find_separator(&self, usual_mark: char) -> Option<char> {
        let other_mark = if usual_mark == ',' { '.' } else { ',' };
        let implied = self
            .decimal_marks
            .contains(&usual_mark)
            .then_some(other_mark);
        let separator = self.separators.first().copied().or(implied)?;
        (self.separators.len() <= 1 && !self.decimal_marks.contains(&separator) && !self.has_texts)
            .then_some(separator)
    }
}
