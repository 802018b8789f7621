//! Rankings and ballots as CSV.

use std::{collections::BTreeMap, iter};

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
#[derive(Debug, Default)]
pub struct CsvWriter {
    /// True to apply [`escape_formula`] to texts.
    escapes_formulas: bool,
    /// Number of texts so far that a spreadsheet may run as a formula unless they are escaped.
    pub formulas: u64,
}

impl CsvWriter {
    /// Creates a writer.
    pub fn new(escapes_formulas: bool) -> Self {
        Self {
            escapes_formulas,
            formulas: 0,
        }
    }

    /// Returns the cell of a text.
    pub fn format_text(&mut self, text: &str) -> String {
        let escaped = escape_formula(text);
        self.formulas += u64::from(escaped != text);
        if self.escapes_formulas {
            escaped.into_owned()
        } else {
            text.to_owned()
        }
    }

    /// Returns a ranking with a heading: the place, the fields of the key, the value, the number of scores of an average,
    /// and the values that break ties. A missing place or value is empty.
    pub fn format_ranking(&mut self, ranking: &Ranking) -> String {
        let has_scores = ranking.kind.has_score_counts();
        let heading = iter::once("place")
            .chain(ranking.by.iter().map(String::as_str))
            .chain([ranking.kind.as_str()]);
        let heading = heading
            .chain(has_scores.then_some("scores"))
            .chain(ranking.then.iter().map(String::as_str));
        let mut table = csv_line(heading) + "\n";
        for row in &ranking.rows {
            let mut cells = vec![row.format_place()];
            cells.extend(row.key.iter().map(|text| self.format_text(text)));
            cells.push(row.format_value());
            cells.extend(has_scores.then(|| row.count_scores().to_string()));
            cells.extend(
                row.then
                    .iter()
                    .map(|value| value.as_ref().map(RowValue::format).unwrap_or_default()),
            );
            table += &join_cells(&cells);
        }
        table
    }
}

fn join_cells(cells: &[String]) -> String {
    csv_line(cells.iter().map(String::as_str)) + "\n"
}

/// Turns the rows of a contest's log into CSV. Ballots of a secret contest have no id and no time, and are sorted by
/// their content, because their order could identify voters.
#[derive(Debug)]
pub struct BallotTable<'d> {
    definition: &'d Definition,
    /// Formats the cells.
    pub writer: CsvWriter,
    /// Lines of a secret contest, with their numbers of ballots.
    held: BTreeMap<String, usize>,
}

impl<'d> BallotTable<'d> {
    /// Creates a table without rows.
    pub fn new(definition: &'d Definition, escapes_formulas: bool) -> Self {
        Self {
            definition,
            writer: CsvWriter::new(escapes_formulas),
            held: BTreeMap::new(),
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

    /// Returns the line of a row of `GET /contests/{contest}/ballots`. For a secret contest, keeps it for
    /// [`BallotTable::finish`] instead.
    pub fn add_ballot(&mut self, row: &Map<String, Value>) -> Option<String> {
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
        if !definition.is_secret() {
            return Some(join_cells(&cells));
        }
        *self.held.entry(join_cells(&cells)).or_default() += 1;
        None
    }

    /// Returns the lines that were kept.
    pub fn finish(&mut self) -> impl Iterator<Item = String> + use<> {
        std::mem::take(&mut self.held)
            .into_iter()
            .flat_map(|(line, ballots)| iter::repeat_n(line, ballots))
    }
}
