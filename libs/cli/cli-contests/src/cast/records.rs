//! Reads the ballots of a file one by one.

use std::{
    collections::HashMap,
    fmt,
    io::{self, BufRead, BufReader, Read as _},
};

use cli_base::{failure::Failure, report};
use contests::export::ExportedRow;
use document::csv::{read_cells, read_row, remove_byte_order_mark};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::{Value, value::RawValue};

use self::survey::survey_table;
use super::{
    Fields,
    columns::{Column, ColumnNames, ExpectedColumns, find_misnumbered},
    exported::ExportReader,
    heading::Heading,
    notation::Notations,
    places::PlaceColumn,
    text::{TextFile, TextReader},
    unreadable,
};
use crate::options::{DecimalMark, FileFormat};

mod survey;
#[cfg(test)]
mod tests;

/// Maximum size of a JSON array, which is read into memory as a whole.
const MAX_JSON_BYTES: u64 = 256 << 20;

/// Ballot of a file.
pub struct FileBallot {
    /// Line that the ballot begins in, from 1; in a JSON array its position, from 1.
    pub line: u64,
    /// The ballot, or its problem; `None` for an empty row.
    pub ballot: Option<Result<Fields, String>>,
    /// Original text.
    pub text: Vec<u8>,
}

/// Reader of a file's ballots.
pub struct Records {
    source: Source,
    names: ColumnNames,
    notations: Notations,
    /// Reads the rows of an export.
    pub export: ExportReader,
    /// Line read last, from 1; in a JSON array the position of the last ballot.
    line: u64,
    /// Length of the file in bytes.
    file_bytes: u64,
}

enum Source {
    Lines(BufReader<TextReader>),
    Table(BufReader<TextReader>, Heading),
    Array(std::vec::IntoIter<Box<RawValue>>),
    Empty,
}

impl Records {
    /// Opens a file of this format. The heading of a table must match `expected`.
    ///
    /// # Errors
    /// Fails if the heading does not match, a quote is never closed, or an array is not JSON.
    pub fn open(
        file: &TextFile,
        format: FileFormat,
        expected: &ExpectedColumns<'_>,
    ) -> Result<Self, Failure> {
        let failed = |e: io::Error| unreadable(file.path(), &e);
        let mut reader = file.open().map_err(failed)?;
        let mut line = 0;
        let mut surveys = HashMap::new();
        let mut usual_mark = DecimalMark::Point;
        let source = match format {
            FileFormat::Csv => match Heading::read(file, &mut reader, &mut line, expected)? {
                Some(mut heading) => {
                    surveys = survey_table(file, &mut heading, line, expected)?;
                    usual_mark = heading.find_usual_mark();
                    Source::Table(reader, heading)
                }
                None => Source::Empty,
            },
            // A line that begins with `[` is never a ballot.
            FileFormat::Ndjson if !begins_with(&mut reader, b'[').map_err(failed)? => {
                Source::Lines(reader)
            }
            FileFormat::Ndjson | FileFormat::Json => {
                Source::Array(read_array(reader).map_err(failed)?.into_iter())
            }
        };

        let voter = Column::Field("voter".to_owned());
        let has_voters =
            matches!(&source, Source::Table(_, heading) if heading.columns.contains(&voter));
        let definition = expected.definition();
        let needs_voters = definition
            .as_ref()
            .is_some_and(|definition| definition.voters.required);
        let export = ExportReader::new(needs_voters && !has_voters);
        Ok(Self {
            source,
            names: expected.list_names(),
            notations: Notations::new(
                definition.as_ref(),
                &surveys,
                usual_mark,
                expected.decimal_mark,
            ),
            export,
            line,
            file_bytes: file.bytes,
        })
    }

    /// Prints a note if a title or comments above a table's heading are skipped, or a second header row below it.
    pub fn report_title(&self, file: &TextFile) {
        let Source::Table(_, heading) = &self.source else {
            return;
        };

        let path = file.path().display();
        if let Some(line) = heading.line_below_title {
            report!(
                "note: the header row of {path} is in line {line}; the lines above it are skipped"
            );
        }
        if let Some(line) = heading.second_line {
            report!("note: line {line} of {path} is a second header row, and is skipped");
        }
    }

    /// Returns the names of a table's columns, without ignored ones.
    pub fn list_columns(&self) -> Vec<&str> {
        let Source::Table(_, heading) = &self.source else {
            return vec![];
        };
        heading
            .columns
            .iter()
            .filter_map(Column::find_field)
            .collect()
    }

    /// Reads the columns of a table without a contest as one ranked field, if several are called like `1st choice`.
    pub fn join_places(&mut self) {
        let Source::Table(_, heading) = &mut self.source else {
            return;
        };

        let mut columns = heading.columns.clone();
        let mut places = 0;
        for column in &mut columns {
            if let Some(place) = column.find_field().and_then(PlaceColumn::guess) {
                *column = Column::Place(place);
                places += 1;
            }
        }
        if places > 1 && find_misnumbered(&columns).is_none() {
            heading.columns = columns;
        }
    }

    /// Returns true if a table has one column per place of this field.
    pub fn has_places_of(&self, field: &str) -> bool {
        let Source::Table(_, heading) = &self.source else {
            return false;
        };
        heading
            .columns
            .iter()
            .any(|column| matches!(column, Column::Place(place) if place.field == field))
    }

    /// Returns true if the first column of a table has no name, so that numbers in it are skipped.
    pub fn has_row_numbers(&self) -> bool {
        matches!(&self.source, Source::Table(_, heading) if heading.columns.first() == Some(&Column::Unnamed))
    }

    /// Returns the original text of a table's heading.
    pub fn heading(&self) -> Option<&[u8]> {
        match &self.source {
            Source::Table(_, heading) => Some(&heading.text),
            _ => None,
        }
    }

    /// Returns the name of a table's column with ids, as the file spells it.
    pub fn id_column(&self) -> Option<&str> {
        match &self.source {
            Source::Table(_, heading) => heading.id_column.as_deref(),
            _ => None,
        }
    }

    /// Returns true if the file is one JSON array.
    pub fn is_array(&self) -> bool {
        matches!(self.source, Source::Array(_))
    }

    /// Returns the number of bytes read so far. For a JSON array, which is read as a whole, estimates the length of the
    /// ballots returned so far.
    pub fn bytes_read(&self) -> u64 {
        match &self.source {
            Source::Lines(reader) | Source::Table(reader, _) => reader.get_ref().read,
            Source::Array(rest) => {
                self.file_bytes * self.line / (self.line + rest.len() as u64).max(1)
            }
            Source::Empty => 0,
        }
    }

    /// Returns the next ballot.
    pub fn next(&mut self) -> io::Result<Option<FileBallot>> {
        let text = match &mut self.source {
            Source::Empty => None,
            Source::Lines(reader) => read_line(reader, &mut self.line)?,
            Source::Array(items) => items.next().map(|item| {
                self.line += 1;
                Box::<str>::from(item).into_string().into_bytes()
            }),
            Source::Table(reader, heading) => {
                let Some(row) = read_row(reader, heading.dialect, &mut self.line)? else {
                    return Ok(None);
                };

                let ballot = match parse_row(heading, &row.text) {
                    _ if heading.second_line == Some(row.line) => None,
                    Some(Ok(exported)) if ExportedRow::is_row(&exported) => {
                        self.export.read_row(exported, row.line).map(Ok)
                    }
                    other => other,
                };
                let ballot =
                    ballot.map(|ballot| self.notations.rewrite_numbers(ballot?, Some(heading)));
                return Ok(Some(FileBallot {
                    line: row.line,
                    ballot,
                    text: row.text,
                }));
            }
        };

        Ok(text.map(|text| FileBallot {
            line: self.line,
            ballot: self.parse_json(&text),
            text,
        }))
    }

    fn parse_json(&mut self, json: &[u8]) -> Option<Result<Fields, String>> {
        let object = match parse_object(json) {
            Ok(object) if ExportedRow::is_row(&object) => {
                self.export.read_row(object, self.line)?
            }
            Ok(object) => object,
            Err(problem) => return Some(Err(problem)),
        };
        let renamed = self.names.rename_keys(object);
        Some(renamed.and_then(|ballot| self.notations.rewrite_numbers(ballot, None)))
    }
}

/// Returns true if the first character that is not blank is this one.
fn begins_with(reader: &mut impl BufRead, byte: u8) -> io::Result<bool> {
    let start = reader.fill_buf()?.trim_ascii_start();
    Ok(start.first() == Some(&byte))
}

/// Returns the next line that is not blank.
fn read_line(reader: &mut impl BufRead, line: &mut u64) -> io::Result<Option<Vec<u8>>> {
    let mut text = Vec::new();
    while reader.read_until(b'\n', &mut text)? > 0 {
        *line += 1;
        remove_byte_order_mark(&mut text);
        if !text.trim_ascii().is_empty() {
            return Ok(Some(text));
        }
        text.clear();
    }
    Ok(None)
}

/// Returns the elements of an array, or every value of a file that has no array.
fn read_array(reader: impl io::Read) -> io::Result<Vec<Box<RawValue>>> {
    let mut bytes = Vec::new();
    reader.take(MAX_JSON_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_JSON_BYTES {
        return Err(io::Error::other(
            "a JSON array is read as a whole, at most 256 MiB; use NDJSON",
        ));
    }
    let is_array = bytes.trim_ascii_start().first() == Some(&b'[');
    let read = if is_array {
        serde_json::from_slice(&bytes)
    } else {
        serde_json::Deserializer::from_slice(&bytes)
            .into_iter()
            .collect()
    };
    read.map_err(|e| io::Error::other(format!("expected JSON: {e}{}", name_cause(&bytes, &e))))
}

/// Names the cause of a syntax error if it is a common mistake in JSON.
fn name_cause(json: &[u8], error: &serde_json::Error) -> String {
    let line = json
        .split(|byte| *byte == b'\n')
        .nth(error.line().saturating_sub(1))
        .unwrap_or_default();
    let rest = line
        .get(error.column().saturating_sub(1)..)
        .unwrap_or_default();

    let first = if error.is_syntax() {
        rest.utf8_chunks()
            .next()
            .and_then(|chunk| chunk.valid().chars().next())
    } else {
        None
    };

    let cause = match first {
        Some('`') => "remove the lines with ```, which are Markdown".to_owned(),
        Some('/' | '#') => "JSON has no comments".to_owned(),
        Some('\'' | '“' | '”') => "write texts in straight double quotes".to_owned(),
        _ if rest.starts_with(b"NaN") || rest.starts_with(b"Infinity") => {
            "NaN and Infinity are no numbers".to_owned()
        }
        _ => match first.and_then(|first| document::find_stray_character(&first.to_string())) {
            Some(stray) => format!("this is {}", stray.description),
            None => return String::new(),
        },
    };
    format!("; {cause}")
}

/// Parses a row of a table, that of an export as its JSON. Returns `None` for an empty row. Ignored columns do
/// not count: spreadsheets often have numbers or times there for rows without a ballot.
fn parse_row(heading: &Heading, text: &[u8]) -> Option<Result<Fields, String>> {
    // Joined tables repeat the heading.
    if text.trim_ascii() == heading.text.trim_ascii() {
        return None;
    }
    let cells = read_cells(&String::from_utf8_lossy(text), heading.dialect);
    let mut fields = Fields::new();
    let mut exported = Fields::new();
    for (at, cell) in cells
        .into_iter()
        .enumerate()
        .filter(|(_, cell)| !cell.is_empty())
    {
        match heading.columns.get(at) {
            Some(Column::Field(name)) => {
                fields.insert(name.clone(), cell.into());
            }
            Some(Column::Place(column)) => {
                if let Err(problem) = column.add_cell(&mut fields, &cell) {
                    return Some(Err(problem));
                }
            }
            Some(Column::Export(column)) => {
                if let Err(problem) = column.add_cell(&mut exported, cell) {
                    return Some(Err(problem));
                }
            }
            Some(Column::Ignored) => {}
            // pandas and R save the numbers of rows there.
            Some(Column::Unnamed) if at == 0 && cell.bytes().all(|byte| byte.is_ascii_digit()) => {}
            Some(Column::Unnamed) | None => {
                let message = format!(
                    "cell {} has no name above it, found `{cell}` [wrong_cells]",
                    at + 1
                );
                return Some(Err(message));
            }
        }
    }

    if exported.contains_key("verdict") {
        exported.insert("fields".to_owned(), fields.into());
        return Some(Ok(exported));
    }
    (!fields.is_empty()).then_some(Ok(fields))
}

/// Parses one ballot.
fn parse_object(json: &[u8]) -> Result<Fields, String> {
    match serde_json::from_slice(json.trim_ascii_end()) {
        Ok(ParsedObject(fields)) => fields,
        Err(error) if error.is_data() => Err("expected a JSON object [not_an_object]".to_owned()),
        // Only a single line gets here: an array was parsed as a whole.
        Err(error) => {
            let message = format!(
                "expected JSON: {error}{} [not_json]",
                name_cause(json, &error)
            );
            Err(message.replace(" at line 1 column ", " in column "))
        }
    }
}

/// Fields of an object. An object that has a field twice is refused, because either value could be meant.
struct ParsedObject(Result<Fields, String>);

impl<'de> Deserialize<'de> for ParsedObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = ParsedObject;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<ParsedObject, A::Error> {
        let mut fields = Fields::new();
        let mut twice = None;
        while let Some((name, value)) = entries.next_entry::<String, Value>()? {
            if fields.contains_key(&name) {
                twice.get_or_insert(name);
            } else {
                fields.insert(name, value);
            }
        }
        let twice = twice.map(|name| format!("{name}: expected the field once [duplicate_field]"));
        Ok(ParsedObject(twice.map_or(Ok(fields), Err)))
    }
}
