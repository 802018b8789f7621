//! Reads the heading of a table: finds its separator and the field that each column holds.

use std::{io::BufRead, ops::RangeInclusive};

use cli_base::failure::Failure;
use client::Contest;
use contests::{Definition, decimal, definition::FieldType};
use document::{
    amounts::choose_form,
    csv::{Dialect, Row, SEPARATORS, declared_separator, normalize_name, read_row, split_cells},
};
use serde_json::Value;

use self::failures::{duplicate_column, missing_heading, unknown_columns};
use super::{text::TextFile, unreadable, values::parse_grouped};

mod failures;
#[cfg(test)]
mod tests;

/// Number of rows in which a heading is searched, if the first line is none.
const MAX_ROWS_SEARCHED: usize = 20;
/// Fields that every ballot may have in addition to those of its contest.
const COMMON_FIELDS: [&str; 2] = ["id", "voter"];

/// Column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Column {
    /// Holds this field.
    Field(String),
    /// Is skipped, as the user asked.
    Ignored,
    /// Has no name, such as the empty columns that spreadsheets add at the end.
    Unnamed,
}

/// Heading of a table.
#[derive(Debug)]
pub struct Heading {
    /// Notation of the rows below the heading.
    pub dialect: Dialect,
    /// Columns from left to right.
    pub columns: Vec<Column>,
    /// True if the types of the fields are known.
    pub is_typed: bool,
    /// Original text.
    pub text: Vec<u8>,
    /// Name of the column with ids, as the file spells it.
    pub id_column: Option<String>,
    /// Decimal fields, each with the range of its whole numbers.
    decimal_fields: Vec<(String, RangeInclusive<i64>)>,
}

/// Columns that a heading may have.
pub struct ExpectedColumns<'a> {
    /// Contest; `None` if the token may not read it. The server then refuses the ballots, too.
    pub contest: Option<&'a Contest>,
    /// Names of columns to skip.
    pub ignored: &'a [String],
}

impl Heading {
    /// Reads the heading of a table. Returns `None` for an empty file.
    ///
    /// # Errors
    /// Fails if a column is not a field of the contest, if two columns hold the same field, if no column holds a
    /// required field, or if the first line is not a heading.
    pub fn read(
        file: &TextFile,
        reader: &mut impl BufRead,
        lines: &mut u64,
        expected: &ExpectedColumns<'_>,
    ) -> Result<Option<Self>, Failure> {
        let mut next = || read_row(reader, Dialect::UNKNOWN, lines).map_err(|e| unreadable(file.path(), &e));
        let Some(mut row) = next()? else { return Ok(None) };
        let declared = declared_separator(&row);
        if declared.is_some() {
            let Some(below) = next()? else { return Ok(None) };
            row = below;
        }
        let text = String::from_utf8_lossy(&row.text).into_owned();
        let Some(best) = HeadingCandidate::best(&text, declared, expected) else { return Ok(None) };
        let name = file.path().display();
        if best.known == 0 && expected.fields().is_some() {
            let mut below = std::iter::from_fn(|| next().ok().flatten()).take(MAX_ROWS_SEARCHED);
            let found = below.find(|row| HeadingCandidate::fits(row, declared, expected)).map(|row| row.line);
            return Err(missing_heading(&format!("{name}:{}", row.line), &text, found, expected));
        }
        if let Some((first, second)) = best.duplicate_field() {
            return Err(duplicate_column(&name.to_string(), first, second));
        }
        let missing = expected.missing_fields(&best.columns);
        let unknown = best.list_unknown(expected);
        if !unknown.is_empty() {
            return Err(unknown_columns(&name.to_string(), &unknown, &missing, expected));
        }
        if !missing.is_empty() {
            let columns = choose_form(missing.len(), "column", "columns");
            let message = format!("{name} has no {columns} {}, which every ballot needs", missing.join(" and "));
            return Err(Failure::usage(message).hint("add what is missing, or name the right contest: --contest NAME"));
        }
        Ok(Some(Self {
            id_column: best.find_id_column(),
            decimal_fields: expected.list_decimal_fields(),
            dialect: best.dialect,
            columns: best.columns,
            is_typed: expected.contest.is_some(),
            text: row.text,
        }))
    }

    /// Returns true if a cell of a decimal field may hold thousands, such as `12.000` in a table with semicolons. The
    /// field's type does not decide that if it has three decimals or more.
    pub fn may_be_thousands(&self, field: &str, cell: &str) -> bool {
        let Some((_, range)) = self.decimal_fields.iter().find(|(name, _)| name == field) else { return false };
        let separator = if self.dialect.separators == b";" { '.' } else { ',' };
        parse_grouped(cell, separator).is_some_and(|number| range.contains(&number))
    }
}

impl ExpectedColumns<'_> {
    /// Returns the names that a column may have, or `None` if the fields of the contest are unknown.
    fn fields(&self) -> Option<Vec<&str>> {
        let fields = self.contest?.fields();
        (!fields.is_empty()).then(|| fields.into_iter().chain(COMMON_FIELDS).collect())
    }

    /// Returns the definition of the contest. A newer server may send one that cannot be parsed here. It checks every
    /// ballot anyway.
    pub fn definition(&self) -> Option<Definition> {
        Definition::parse_canonical_json(&self.contest?.more.get("definition")?.to_string()).ok()
    }

    fn list_decimal_fields(&self) -> Vec<(String, RangeInclusive<i64>)> {
        let fields = self.definition().map(|definition| definition.fields).unwrap_or_default();
        let ranges = fields.into_iter().filter(|field| field.decimals > 0).filter_map(|field| {
            let FieldType::Integer { min, max } = field.field_type else { return None };
            let scale = decimal::scale(field.decimals);
            Some((field.name, min / scale..=max / scale))
        });
        ranges.collect()
    }

    /// Returns the required fields that no column holds, each between backticks.
    fn missing_fields(&self, columns: &[Column]) -> Vec<String> {
        let Some(definition) = self.definition() else { return vec![] };
        let fields = definition.fields.iter().filter(|field| !field.optional && !field.draw);
        let required = fields.map(|field| field.name.as_str()).chain(definition.voters.required.then_some("voter"));
        let is_held = |name: &str| columns.iter().any(|column| matches!(column, Column::Field(held) if held == name));
        required.filter(|name| !is_held(name)).map(|name| format!("`{name}`")).collect()
    }

    /// Returns the field with this title, unless several have it.
    fn find_titled_field(&self, title: &str) -> Option<&str> {
        let fields = self.contest?.more.get("definition")?.get("fields")?.as_object()?;
        let has_title = |field: &Value| {
            field.get("title").and_then(Value::as_str).is_some_and(|own| normalize_name(own) == normalize_name(title))
        };
        let mut found = fields.iter().filter(|(_, field)| has_title(field)).map(|(name, _)| name.as_str());
        found.next().filter(|_| found.next().is_none())
    }

    /// Returns the column with this name, or with the title of a field. Letter case is ignored, and spaces, hyphens and
    /// `_` between words are equal.
    fn column(&self, name: &str) -> Column {
        if name.is_empty() {
            return Column::Unnamed;
        }
        if self.ignored.iter().any(|ignored| normalize_name(ignored) == normalize_name(name)) {
            return Column::Ignored;
        }
        let fields = self.fields().unwrap_or_default();
        // `marea contest export` writes `fields.time` for a field `time`, because `time` is that of the ballot.
        if let Some(field) = name.strip_prefix("fields.").filter(|field| fields.contains(field)) {
            return Column::Field(field.to_owned());
        }
        let mut alike = fields.iter().filter(|field| normalize_name(field) == normalize_name(name));
        let field = match (fields.contains(&name), alike.next(), alike.next()) {
            (false, Some(field), None) => *field,
            (false, None, _) => self.find_titled_field(name).unwrap_or(name),
            // An exact name, or one that could mean two fields and so matches neither.
            _ => name,
        };
        Column::Field(field.to_owned())
    }
}

/// The first line, read with one separator.
struct HeadingCandidate {
    dialect: Dialect,
    names: Vec<String>,
    columns: Vec<Column>,
    /// Number of columns that are fields of the contest, or that the user asked to skip.
    known: usize,
}

impl HeadingCandidate {
    fn new(text: &str, separators: &'static [u8], expected: &ExpectedColumns<'_>) -> Self {
        let dialect = Dialect::of_heading(text, separators);
        let names = split_cells(text, dialect);
        let columns: Vec<Column> = names.iter().map(|name| expected.column(name)).collect();
        let fields = expected.fields();
        let is_known = |column: &&Column| match (column, &fields) {
            (Column::Field(name), Some(fields)) => fields.contains(&name.as_str()),
            (Column::Field(_) | Column::Ignored, _) => true,
            (Column::Unnamed, _) => false,
        };
        let known = columns.iter().filter(is_known).count();
        Self { dialect, names, columns, known }
    }

    /// Returns the reading with the most known columns; if several have as many, the one whose separator is first in
    /// [`SEPARATORS`].
    fn best(text: &str, declared: Option<&'static [u8]>, expected: &ExpectedColumns<'_>) -> Option<Self> {
        let separators = declared.map_or_else(|| SEPARATORS.chunks(1).collect(), |declared| vec![declared]);
        let readings = separators.into_iter().map(|separator| Self::new(text, separator, expected));
        readings.rev().max_by_key(|reading| reading.known)
    }

    /// Returns true if a row could be the heading.
    fn fits(row: &Row, declared: Option<&'static [u8]>, expected: &ExpectedColumns<'_>) -> bool {
        let text = String::from_utf8_lossy(&row.text);
        let reading = Self::best(&text, declared, expected);
        reading.is_some_and(|reading| reading.known > 0 && reading.list_unknown(expected).is_empty())
    }

    /// Returns the names of two columns that hold the same field.
    fn duplicate_field(&self) -> Option<(&str, &str)> {
        let fields = self.columns.iter().zip(&self.names).filter(|(column, _)| matches!(column, Column::Field(_)));
        let fields: Vec<_> = fields.collect();
        fields.iter().enumerate().find_map(|(at, (column, name))| {
            let earlier = fields.iter().take(at).find(|(other, _)| other == column)?;
            Some((earlier.1.as_str(), name.as_str()))
        })
    }

    /// Returns the columns that are not fields of the contest.
    fn list_unknown(&self, expected: &ExpectedColumns<'_>) -> Vec<&str> {
        let Some(fields) = expected.fields() else { return vec![] };
        let unknown = self.columns.iter().filter_map(|column| match column {
            Column::Field(name) if !fields.contains(&name.as_str()) => Some(name.as_str()),
            _ => None,
        });
        unknown.collect()
    }

    fn find_id_column(&self) -> Option<String> {
        let position = self.columns.iter().position(|column| matches!(column, Column::Field(name) if name == "id"))?;
        self.names.get(position).cloned()
    }
}
