//! Reads a file of ballots into its columns, and refuses rows that are no ballots.

use std::collections::HashMap;

use cli_base::{
    CommandResult,
    failure::Failure,
    text_file::{TextFile, unreadable},
    ui::escape_controls,
};
use contests::{
    definition::{COMMON_FIELDS, MAX_FIELDS},
    spelling::{fold_typed, straighten_quotes},
};
use document::csv::normalize_name;
use serde_json::{Value, json};

use super::column::{ColumnSurvey, MAX_KEPT_ROWS};
use crate::{
    cast::{Fields, empty_file, records::Records},
    options::FileFormat,
};

/// Labels of the row that adds up a spreadsheet.
const TOTAL_WORDS: [&str; 10] = [
    "average",
    "mean",
    "promedio",
    "total",
    "totals",
    "totales",
    "grand total",
    "total general",
    "sum",
    "suma",
];
/// Most rows that a form writes between its header row and the first ballot.
const MAX_FURTHER_HEADERS: usize = 2;
/// Fewest numbers of a column that show that a text above them is a heading.
const MIN_NUMBERS_BELOW_HEADER: u64 = 3;

/// Kept rows that have the same values in some columns.
pub type RowGroups = Vec<Vec<usize>>;

/// What the ballots of a file have in common.
#[derive(Default)]
pub struct FileSurvey {
    /// Path for messages.
    pub path: String,
    pub ballots: u64,
    /// Columns in the order of the file, without `id` and `voter`.
    pub columns: Vec<ColumnSurvey>,
    /// Line of each kept row, or its position in a JSON array.
    lines: Vec<u64>,
    is_array: bool,
}

impl FileSurvey {
    pub fn read(
        file: &TextFile,
        format: FileFormat,
        mut records: Records,
    ) -> Result<Self, Failure> {
        let path = file.path().display();
        let mut survey = Self {
            path: path.to_string(),
            is_array: records.is_array(),
            ..Self::default()
        };
        for name in records.list_columns() {
            if let Some(column) = survey.find_column(name) {
                column.has_places = records.has_places_of(name);
            }
            survey.check_width()?;
        }

        let mut first_problem = None;
        while let Some(record) = records.next().map_err(|e| unreadable(file.path(), &e))? {
            match record.ballot {
                Some(Ok(ballot)) => survey.add_ballot(&ballot, &record.text, record.line)?,
                Some(Err(problem)) => {
                    first_problem.get_or_insert(format!("{path}:{}: {problem}", record.line));
                }
                None => {}
            }
        }

        if let Some(problem) = first_problem {
            return Err(Failure::failed(escape_controls(&problem))
                .hint("correct the file; nothing was written"));
        }
        if survey.ballots == 0 {
            return Err(empty_file(file.path(), format));
        }
        if survey.columns.is_empty() {
            return Err(Failure::usage(format!(
                "{path} has no field but `id` and `voter`"
            )));
        }
        survey.refuse_second_header()?;
        survey.refuse_total()?;
        Ok(survey)
    }

    fn add_ballot(&mut self, ballot: &Fields, text: &[u8], line: u64) -> CommandResult {
        let row = self.lines.len();
        if row < MAX_KEPT_ROWS {
            self.lines.push(line);
        }
        self.ballots += 1;

        let mut values: Vec<(&String, &Value)> = ballot.iter().collect();
        if self.columns.is_empty() && values.len() <= MAX_FIELDS + COMMON_FIELDS.len() {
            // A JSON object is sorted by its keys once it is parsed.
            let text = String::from_utf8_lossy(text);
            values.sort_by_cached_key(|(name, _)| {
                text.find(&json!(name).to_string()).unwrap_or(usize::MAX)
            });
        }
        for (name, value) in values {
            if let Some(column) = self.find_column(name) {
                column.add_value(value, row);
            }
            self.check_width()?;
        }
        Ok(())
    }

    /// Returns the column with this name in any letter case, and adds it if it is new.
    fn find_column(&mut self, name: &str) -> Option<&mut ColumnSurvey> {
        if COMMON_FIELDS.contains(&name) {
            return None;
        }
        let find = |is_same: &dyn Fn(&str) -> bool| {
            self.columns
                .iter()
                .position(|column| is_same(&column.heading))
        };
        let position = find(&|own| own == name)
            .or_else(|| find(&|own| normalize_name(own) == normalize_name(name)));
        let position = position.unwrap_or_else(|| {
            self.columns.push(ColumnSurvey::new(name));
            self.columns.len() - 1
        });
        self.columns.get_mut(position)
    }

    fn check_width(&self) -> CommandResult {
        if self.columns.len() <= MAX_FIELDS {
            return Ok(());
        }
        let message = format!(
            "a contest has at most {MAX_FIELDS} fields, and {} has more, beginning with {}",
            self.path,
            self.list_headings().join(", ")
        );
        Err(Failure::usage(escape_controls(&message)).hint("leave out some: --ignore-column NAME"))
    }

    /// Fails if the first row has no number, but a text above a column of numbers.
    fn refuse_second_header(&self) -> CommandResult {
        if self.columns.len() == 1
            || self
                .columns
                .iter()
                .any(|column| column.read_number(0).is_some())
        {
            return Ok(());
        }
        let below_header = self.columns.iter().find(|column| {
            column
                .last_text_row
                .is_some_and(|row| row < MAX_FURTHER_HEADERS)
                && column.first_text_row == Some(0)
                && column.count_numeric() >= MIN_NUMBERS_BELOW_HEADER
        });
        let Some(column) = below_header else {
            return Ok(());
        };

        let message = format!(
            "{}: this looks like a second header row, because it has `{}` above the numbers of `{}`",
            self.locate_row(0),
            column.read_cell(0),
            column.heading
        );
        Err(Failure::usage(escape_controls(&message))
            .hint("delete the row; if it is a ballot, correct or empty that cell"))
    }

    /// Fails if the first or the last row of a table with numbers is the only one that is called a total.
    fn refuse_total(&self) -> CommandResult {
        let rows = self.count_rows();
        for column in &self.columns {
            let totals: Vec<usize> = (0..rows)
                .filter(|row| is_total(column.read_cell(*row)))
                .collect();

            if let [row] = totals[..]
                && (row == 0 || row + 1 == rows)
                && self
                    .columns
                    .iter()
                    .any(|other| other.read_number(row).is_some())
            {
                let message = format!(
                    "{}: this row looks like a total, and would be ranked",
                    self.locate_row(row)
                );
                return Err(Failure::usage(message)
                    .hint("delete the row; if it is a ballot, move it between two others"));
            }
        }
        Ok(())
    }

    pub fn list_headings(&self) -> Vec<&str> {
        self.columns
            .iter()
            .map(|column| column.heading.as_str())
            .collect()
    }

    /// Returns the number of kept rows.
    pub fn count_rows(&self) -> usize {
        self.lines.len()
    }

    /// Returns true if all rows are kept.
    pub fn is_complete(&self) -> bool {
        self.ballots == self.count_rows() as u64
    }

    /// Returns the file and the line of a kept row.
    pub fn locate_row(&self, row: usize) -> String {
        crate::cast::problems::describe_position(self.path.as_ref(), self.is_array, self.lines[row])
    }

    /// Returns the cells of a kept row in these columns.
    pub fn name_row(&self, row: usize, columns: &[usize]) -> String {
        let cells: Vec<&str> = columns
            .iter()
            .map(|column| self.columns[*column].read_cell(row))
            .collect();
        cells.join(" ")
    }

    /// Returns true if so many rows share their key that they are series of results, and no namesakes.
    pub fn has_series(&self, keys: &RowGroups) -> bool {
        4 * keys.len() < 3 * self.count_rows()
    }

    /// Groups the kept rows as a ranking by these columns does.
    pub fn group_rows(&self, by: &[usize]) -> RowGroups {
        let mut positions = HashMap::new();
        let mut groups = RowGroups::new();
        for row in 0..self.count_rows() {
            let cells = by.iter().map(|column| self.columns[*column].read_cell(row));
            let key: Vec<String> = cells
                .map(|cell| fold_typed(&straighten_quotes(cell)))
                .collect();
            let position = *positions.entry(key).or_insert(groups.len());
            if position == groups.len() {
                groups.push(vec![]);
            }
            groups[position].push(row);
        }
        groups
    }
}

/// Returns whether `cell` is the label of a row of totals.
fn is_total(cell: &str) -> bool {
    let label = cell.split([':', '(']).next().unwrap_or_default().trim();
    TOTAL_WORDS
        .iter()
        .any(|word| word.eq_ignore_ascii_case(label))
}
