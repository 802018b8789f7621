//! Rankings and ballots as CSV.

use document::csv::{csv_line, escape_formula};
use serde_json::{Map, Value};

use crate::{
    Definition,
    standings::{Ranking, RowValue},
};

mod replay;
#[cfg(test)]
mod tests;

pub use replay::{CURRENT, ExportCheck, ExportedRow, REMOVED};

/// Writes the lines of a table, each with its line break.
#[derive(Debug, Clone, Copy)]
pub struct CsvWriter {
    /// True to apply [`escape_formula`] to texts.
    escapes_formulas: bool,
}

impl CsvWriter {
    /// Creates a writer.
    pub fn new(escapes_formulas: bool) -> Self {
        Self { escapes_formulas }
    }

    /// Returns the cell of a text.
    pub fn format_text(self, text: &str) -> String {
        if self.escapes_formulas {
            escape_formula(text).into_owned()
        } else {
            text.to_owned()
        }
    }

    /// Returns the cell of one part of a row's key, which may be a negative number.
    fn format_key(self, part: &str) -> String {
        let digits = part.strip_prefix('-').unwrap_or_default();
        let is_number =
            digits.starts_with(|c: char| c.is_ascii_digit()) && digits.parse::<f64>().is_ok();
        if is_number {
            part.to_owned()
        } else {
            self.format_text(part)
        }
    }

    /// Returns a ranking with a heading: the place, the fields of the key, the value, the number of scores of an average,
    /// and the further columns. A missing place or value is empty.
    pub fn format_ranking(self, ranking: &Ranking) -> String {
        let has_scores = ranking.kind.has_score_counts();
        let columns = ranking.name_columns().len();
        let mut table = join_cells(&name_columns(ranking));
        for row in &ranking.rows {
            let mut cells = vec![row.format_place()];
            cells.extend(row.key.iter().map(|part| self.format_key(part)));
            cells.push(row.format_value());
            cells.extend(has_scores.then(|| row.count_scores().to_string()));
            cells.extend((0..columns).map(|column| {
                row.find_column(column)
                    .map(RowValue::format)
                    .unwrap_or_default()
            }));
            table += &join_cells(&cells);
        }
        table
    }
}

/// Returns the heading of a ranking. A field or a tally that is named like another column gets a prefix.
fn name_columns(ranking: &Ranking) -> Vec<String> {
    let mut values = vec![ranking.kind.as_str().to_owned()];
    if ranking.kind.has_score_counts() {
        values.push("scores".to_owned());
    }

    let mut columns = vec!["place".to_owned()];
    for field in &ranking.by {
        if columns.contains(field) || values.contains(field) {
            columns.push(format!("fields.{field}"));
        } else {
            columns.push(field.clone());
        }
    }
    columns.append(&mut values);

    for tally in &ranking.name_columns() {
        if columns.contains(tally) {
            columns.push(format!("tallies.{tally}"));
        } else {
            columns.push(tally.clone());
        }
    }
    columns
}

fn join_cells(cells: &[String]) -> String {
    csv_line(cells.iter().map(String::as_str)) + "\n"
}

/// Turns the rows of a contest's log into CSV.
#[derive(Debug)]
pub struct BallotTable<'d> {
    definition: &'d Definition,
    writer: CsvWriter,
}

impl<'d> BallotTable<'d> {
    /// Creates the table of a contest.
    pub fn new(definition: &'d Definition, escapes_formulas: bool) -> Self {
        Self {
            definition,
            writer: CsvWriter::new(escapes_formulas),
        }
    }

    fn list_own_columns(&self) -> &'static [&'static str] {
        match (
            self.definition.is_secret(),
            self.definition.is_hidden("voter"),
        ) {
            (true, _) => &["verdict"],
            (false, true) => &["id", "time", "verdict"],
            (false, false) => &["id", "time", "verdict", "voter"],
        }
    }

    /// Returns the first line. A field that is named like another column gets the prefix `fields.`.
    pub fn format_heading(&self) -> String {
        let own = self.list_own_columns();
        let fields = self
            .definition
            .fields
            .iter()
            .map(|field| field.name.as_str());
        let fields = fields.filter(|name| self.definition.shows_field(name));
        let fields = fields.map(|name| {
            if own.contains(&name) {
                format!("fields.{name}")
            } else {
                name.to_owned()
            }
        });

        join_cells(
            &own.iter()
                .map(|name| (*name).to_owned())
                .chain(fields)
                .collect::<Vec<_>>(),
        )
    }

    /// Returns the line of a row of `GET /contests/{contest}/ballots`.
    pub fn format_ballot(&self, row: &Map<String, Value>) -> String {
        let definition = self.definition;
        let mut cells = Vec::new();
        for column in self.list_own_columns() {
            cells.push(
                self.writer
                    .format_text(row.get(*column).and_then(Value::as_str).unwrap_or_default()),
            );
        }

        for field in definition
            .fields
            .iter()
            .filter(|field| definition.shows_field(&field.name))
        {
            cells.push(
                match row.get("fields").and_then(|fields| fields.get(&field.name)) {
                    Some(Value::String(text)) => {
                        self.writer.format_text(&field.rename_choices(text))
                    }
                    Some(Value::Number(number)) => number.to_string(),
                    _ => String::new(),
                },
            );
        }
        join_cells(&cells)
    }
}
