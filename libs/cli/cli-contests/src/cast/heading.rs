//! Reads the heading of a table: finds its separator and the field that each column holds.

use std::{io::BufRead, ops::RangeInclusive};

use cli_base::failure::Failure;
use contests::{Definition, FieldValue, decimal::parse_grouped};
use document::{
    amounts::choose_form,
    csv::{Dialect, Row, SEPARATORS, declared_separator, read_cells, read_row},
};

use self::failures::{duplicate_column, missing_heading, unknown_columns};
use super::{
    columns::{Column, ColumnNames, ExpectedColumns, find_export_columns, find_misnumbered},
    text::TextFile,
    unreadable,
};
use crate::options::DecimalMark;

mod failures;
#[cfg(test)]
mod tests;

/// Number of rows in which the heading is searched. A title or comments may come before it.
const MAX_ROWS_SEARCHED: usize = 50;

/// Heading of a table.
#[derive(Debug)]
pub struct Heading {
    /// Notation of the rows below the heading.
    pub dialect: Dialect,
    /// Columns from left to right.
    pub columns: Vec<Column>,
    /// Line of the heading, if a title or comments come before it.
    pub line_below_title: Option<u64>,
    /// Original text.
    pub text: Vec<u8>,
    /// Name of the column with ids, as the file spells it.
    pub id_column: Option<String>,
    /// Line of a second header row, which is skipped.
    pub second_line: Option<u64>,
    /// Decimal fields, each with the range of its whole numbers.
    decimal_fields: Vec<(String, RangeInclusive<i64>)>,
}

impl Heading {
    /// Reads the heading of a table. Returns `None` for an empty file.
    ///
    /// # Errors
    /// Fails if a column is not a field of the contest, if two columns hold the same field, if no column holds a
    /// required field, or if the table has no heading.
    pub fn read(
        file: &TextFile,
        reader: &mut impl BufRead,
        lines: &mut u64,
        expected: &ExpectedColumns<'_>,
    ) -> Result<Option<Self>, Failure> {
        let names = expected.list_names();
        let mut candidates = list_candidates(file, &names)?;
        let Some(first) = candidates.first() else {
            return Ok(None);
        };

        let name = file.path().display();
        let refuse = |found| {
            missing_heading(
                &format!("{name}:{}", first.row.line),
                &first.text(),
                found,
                expected,
            )
        };
        let position = find_heading(&candidates, &names, expected).ok_or_else(|| refuse(None))?;

        let above = &candidates[..position];
        let best = &candidates[position];
        let definition = expected.definition();
        if names.are_known
            && above
                .iter()
                .any(|row| best.reads_ballot(row, definition.as_ref()))
        {
            return Err(refuse(Some(best.row.line)));
        }

        let best = candidates.swap_remove(position);
        while read_row(reader, Dialect::UNKNOWN, lines)
            .map_err(|e| unreadable(file.path(), &e))?
            .is_some_and(|row| row.line < best.row.line)
        {}

        if let Some((first, second)) = best.duplicate_field() {
            return Err(duplicate_column(&name.to_string(), first, second));
        }
        if let Some(field) = find_misnumbered(&best.columns) {
            let message = format!(
                "in {name}, the columns of `{field}` are not its places from 1 on, each once"
            );
            return Err(Failure::usage(message).hint(format_args!(
                "call them `{field} 1`, `{field} 2` and so on, best first, or give it one column with `;` between the choices"
            )));
        }

        let missing = expected.list_missing_fields(&best.columns);
        let unknown = best.list_unknown(&names);
        if !unknown.is_empty() {
            return Err(unknown_columns(
                &name.to_string(),
                &unknown,
                &missing,
                expected,
            ));
        }
        if !missing.is_empty() {
            let columns = choose_form(missing.len(), "column", "columns");
            let message = format!(
                "{name} has no {columns} {}, which every ballot needs",
                missing.join(" and ")
            );
            return Err(Failure::usage(message)
                .hint("add each missing column, or name the right contest: --contest NAME"));
        }

        Ok(Some(Self {
            id_column: best.find_id_column(),
            decimal_fields: expected.list_decimal_fields(),
            second_line: None,
            dialect: best.dialect,
            columns: best.columns,
            line_below_title: (position > 0).then_some(best.row.line),
            text: best.row.text,
        }))
    }

    /// Returns true if a cell of a decimal field may hold thousands, such as `12.000` in a table with semicolons. The
    /// field's type does not decide that if it has three decimals or more.
    pub fn may_be_thousands(&self, field: &str, cell: &str) -> bool {
        let Some((_, range)) = self.decimal_fields.iter().find(|(name, _)| name == field) else {
            return false;
        };
        let separator = self.find_usual_mark().to_separator();
        parse_grouped(cell, separator).is_some_and(|number| range.contains(&number))
    }

    /// Returns the decimal mark that goes with the separator of cells.
    pub fn find_usual_mark(&self) -> DecimalMark {
        if self.dialect.separators == b";" {
            DecimalMark::Comma
        } else {
            DecimalMark::Point
        }
    }
}

/// Returns the first rows of a table, without a line that declares its separator.
fn list_candidates(file: &TextFile, names: &ColumnNames) -> Result<Vec<HeadingCandidate>, Failure> {
    let failed = |e| unreadable(file.path(), &e);
    let mut reader = file.open().map_err(failed)?;
    let mut lines = 0;
    let rows =
        std::iter::from_fn(|| read_row(&mut reader, Dialect::UNKNOWN, &mut lines).transpose());
    let mut rows: Vec<Row> = rows
        .take(MAX_ROWS_SEARCHED)
        .collect::<Result<_, _>>()
        .map_err(failed)?;

    let declared = rows.first().and_then(declared_separator);
    rows.drain(..usize::from(declared.is_some()));
    let separators = match declared {
        Some(declared) => vec![declared],
        None if names.are_known => SEPARATORS.chunks(1).collect(),
        None => vec![guess_separator(&rows)],
    };

    Ok(rows
        .into_iter()
        .map(|row| HeadingCandidate::new(row, &separators, names))
        .collect())
}

/// Returns the separator that splits the most rows into the same number of cells.
fn guess_separator(rows: &[Row]) -> &'static [u8] {
    SEPARATORS
        .chunks(1)
        .rev()
        .max_by_key(|separators| rate_separators(rows, separators))
        .expect("there are separators")
}

/// Returns how many rows have the most common width, and that width, if `separators` split most rows alike.
fn rate_separators(rows: &[Row], separators: &'static [u8]) -> Option<(usize, usize)> {
    let dialect = Dialect {
        separators,
        spaced: true,
    };
    let table: Vec<Vec<String>> = rows
        .iter()
        .map(|row| read_cells(&String::from_utf8_lossy(&row.text), dialect))
        .collect();
    if is_column_of_lists(&table) {
        return None;
    }

    let widths: Vec<usize> = table.iter().map(Vec::len).collect();
    let common = widths
        .iter()
        .filter(|width| **width > 1)
        .map(|width| {
            let count = widths.iter().filter(|other| *other == width).count();
            (count, *width)
        })
        .max();
    // Texts in a single column may contain any separator.
    common.filter(|(count, _)| 2 * count > rows.len())
}

/// Returns true for one heading above lists of choices, such as `Luna;Sol`. It looks like a title above a table, but the
/// names of a table's columns would not come again in most rows.
fn is_column_of_lists(table: &[Vec<String>]) -> bool {
    let [heading, first, later @ ..] = table else {
        return false;
    };
    let repeating = later.iter().filter(|row| {
        row.iter()
            .any(|cell| !cell.is_empty() && first.contains(cell))
    });
    heading.len() == 1 && 2 * repeating.count() > later.len()
}

/// Returns the position of the heading: the first row that names all required fields, else the one with the most known
/// columns. Without a contest, it is the first row that has a word in most columns and is no comment.
fn find_heading(
    rows: &[HeadingCandidate],
    names: &ColumnNames,
    expected: &ExpectedColumns<'_>,
) -> Option<usize> {
    if !names.are_known {
        let width = rows
            .iter()
            .filter(|row| !row.is_comment())
            .map(|row| row.known)
            .max()?;
        let position = rows
            .iter()
            .position(|row| !row.is_comment() && 2 * row.known > width)?;

        let has_number = rows[position].names.iter().any(|name| {
            name.replace(',', ".")
                .parse::<f64>()
                .is_ok_and(f64::is_finite)
        });
        return (!has_number).then_some(position);
    }

    let most = rows
        .iter()
        .map(|row| row.known)
        .max()
        .filter(|most| *most > 0)?;
    rows.iter()
        .position(|row| {
            let is_comment = row.is_comment() && !row.list_unknown(names).is_empty();
            row.known > 0 && !is_comment && expected.list_missing_fields(&row.columns).is_empty()
        })
        .or_else(|| rows.iter().position(|row| row.known == most))
}

/// A row, read as a heading.
struct HeadingCandidate {
    row: Row,
    dialect: Dialect,
    names: Vec<String>,
    columns: Vec<Column>,
    /// Number of columns that are fields of the contest, or that the user asked to skip. Without a contest, the number
    /// of columns with a name.
    known: usize,
}

impl HeadingCandidate {
    /// Reads a row with the separator that gives the most known columns; if several give as many, with the first.
    fn new(row: Row, separators: &[&'static [u8]], expected: &ColumnNames) -> Self {
        let text = String::from_utf8_lossy(&row.text);
        let readings = separators.iter().map(|separator| {
            let dialect = Dialect::of_heading(&text, separator);
            let names = read_cells(&text, dialect);
            let mut columns: Vec<Column> = names
                .iter()
                .map(|name| expected.find_column(name))
                .collect();
            if expected.are_known {
                find_export_columns(&names, &mut columns, expected);
            }

            let known = columns
                .iter()
                .filter(|column| match column {
                    Column::Field(name) => !expected.are_known || expected.is_field(name),
                    Column::Ignored | Column::Export(_) | Column::Place(_) => true,
                    Column::Unnamed => false,
                })
                .count();
            (dialect, names, columns, known)
        });

        let (dialect, names, columns, known) = readings
            .rev()
            .max_by_key(|(.., known)| *known)
            .expect("there are separators");
        Self {
            row,
            dialect,
            names,
            columns,
            known,
        }
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.row.text).into_owned()
    }

    /// Returns true if the row begins with `#` or `//`. A column may be called `#`.
    fn is_comment(&self) -> bool {
        self.names
            .first()
            .is_some_and(|cell| cell.starts_with("//") || (cell.starts_with('#') && cell != "#"))
            || self.names == ["#"]
    }

    /// Returns true if another row would be a ballot below this heading, so that skipping it could lose one. A single
    /// cell above several columns is a title.
    fn reads_ballot(&self, other: &Self, definition: Option<&Definition>) -> bool {
        let cells = read_cells(&other.text(), self.dialect);
        if other.is_comment()
            || cells.iter().filter(|cell| !cell.is_empty()).count() < self.known.min(2)
        {
            return false;
        }

        // This version may be unable to read the contest.
        let Some(definition) = definition else {
            return true;
        };

        let find_cell = |name: &str| {
            let position = self
                .columns
                .iter()
                .position(|column| column.find_field() == Some(name));
            position
                .and_then(|position| cells.get(position))
                .map_or("", String::as_str)
        };

        let values = definition
            .fields
            .iter()
            .map(|field| FieldValue::Text(find_cell(&field.name).into()));
        definition
            .check_values("", find_cell("voter"), values.collect())
            .is_ok()
    }

    /// Returns the names of two columns that hold the same field.
    fn duplicate_field(&self) -> Option<(&str, &str)> {
        let fields = self
            .columns
            .iter()
            .zip(&self.names)
            .filter(|(column, _)| matches!(column, Column::Field(_)));
        let fields: Vec<_> = fields.collect();
        fields.iter().enumerate().find_map(|(at, (column, name))| {
            let earlier = fields.iter().take(at).find(|(other, _)| other == column)?;
            Some((earlier.1.as_str(), name.as_str()))
        })
    }

    /// Returns the columns that are not fields of the contest.
    fn list_unknown(&self, expected: &ColumnNames) -> Vec<&str> {
        let unknown = self.columns.iter().filter_map(|column| match column {
            Column::Field(name) if expected.are_known && !expected.is_field(name) => {
                Some(name.as_str())
            }
            _ => None,
        });
        unknown.collect()
    }

    fn find_id_column(&self) -> Option<String> {
        let position = self
            .columns
            .iter()
            .position(|column| matches!(column, Column::Field(name) if name == "id"))?;
        self.names.get(position).cloned()
    }
}
