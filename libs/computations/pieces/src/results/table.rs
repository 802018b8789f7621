//! The pieces of a run as a table: their values, how they ended, and their outputs. A batch is one row.

mod fields;

use std::{
    cmp::Ordering,
    collections::{HashMap, HashSet},
    io::{BufWriter, Read as _, Write},
};

use document::csv::{csv_line, escape_formula};
use serde::{Deserialize, Serialize};
use serde_json::json;

pub use self::fields::parse_texts;
use self::fields::{Cell, parse_object};
use super::{BUFFER_BYTES, COPY, PieceState, RunData};
use crate::{
    Ending, Error, Extent, IoContext as _, Piece, RawText, Record, Result, format::format_bytes,
    open_whole,
};

/// Columns after the values of a piece.
const OWN_COLUMNS: [&str; 6] = [
    "state",
    "exit_code",
    "seconds",
    "memory_bytes",
    "error",
    "output",
];
/// Maximum number of columns from outputs. An output that has further fields stays text.
const MAX_FIELDS: usize = 1_000;
/// Longest output in a table.
const MAX_OUTPUT_BYTES: u64 = 64 << 20;
/// The same for a sorted table, which is for a page.
const MAX_SORTED_OUTPUT_BYTES: u64 = 64 << 10;
/// Maximum characters of one of its cells.
const MAX_SORTED_CHARACTERS: usize = 120;
/// Maximum number of its rows.
const MAX_SORTED_ROWS: usize = 200;

/// Beginning of a result of `marea.Pool`, which only Python can read.
const PICKLE_MARK: &[u8] = b"\0marea-pickle";

/// Format of a whole table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum TableFormat {
    /// With a heading. A text that a spreadsheet would run as a formula gets an apostrophe in front.
    Csv,
    /// One JSON object per line.
    Jsonl,
}

impl TableFormat {
    /// Returns its media type.
    pub fn media_type(self) -> &'static str {
        match self {
            Self::Csv => "text/csv; charset=utf-8",
            Self::Jsonl => "application/x-ndjson",
        }
    }
}

/// Order of the rows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TableOrder {
    /// Name of a column; without one, the rows have the order of the pieces.
    pub sort: Option<String>,
    /// True if the largest value comes first.
    pub descending: bool,
}

/// The first 200 rows of a table in some order. Long cells are shortened.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SortedTable {
    /// Names of the columns. The first is the index of the piece.
    pub columns: Vec<String>,
    /// Cells of each row, as text.
    pub rows: Vec<Vec<String>>,
    /// Number of rows of the whole table.
    pub total: u32,
}

/// Reads the rows, and collects the names of their columns.
struct TableReader<'r> {
    data: &'r dyn RunData,
    columns: Vec<String>,
    /// Number of the values of a piece.
    values: usize,
    /// Position of the column of each field of the outputs.
    fields: HashMap<String, usize>,
    max_output_bytes: u64,
}

impl<'r> TableReader<'r> {
    fn new(data: &'r dyn RunData, max_output_bytes: u64) -> Result<Self> {
        let values: Vec<String> = match data.kind() {
            Some(kind) => kind
                .has_value()
                .then_some("value")
                .into_iter()
                .chain(kind.list_columns())
                .map(str::to_owned)
                .collect(),
            None => {
                let count = data
                    .read_pieces()
                    .next()
                    .transpose()?
                    .map_or(1, |first| first.listed.piece.0.len());
                (1..=count)
                    .map(|number| {
                        if number == 1 {
                            "value".to_owned()
                        } else {
                            format!("value_{number}")
                        }
                    })
                    .collect()
            }
        };

        // Programs rely on Marea's own names, so a user's column of such a name gets a prefix.
        let mut taken: HashSet<String> = OWN_COLUMNS
            .into_iter()
            .chain(["index"])
            .map(str::to_owned)
            .collect();
        let mut columns = vec!["index".to_owned()];
        for mut name in values.clone() {
            while !taken.insert(name.clone()) {
                name.insert_str(0, "value.");
            }
            columns.push(name);
        }
        columns.extend(OWN_COLUMNS.map(str::to_owned));

        Ok(Self {
            data,
            columns,
            values: values.len(),
            fields: HashMap::new(),
            max_output_bytes,
        })
    }

    /// Visits each row with the columns that are known so far. It has a cell for each.
    fn visit_rows(
        &mut self,
        mut visit: impl FnMut(&[String], Vec<Cell>) -> Result<()>,
    ) -> Result<()> {
        let data = self.data;
        let mut pieces = data.read_pieces().peekable();
        while let Some(state) = pieces.next() {
            let PieceState { listed, record } = state?;
            let mut batch = vec![listed.piece];
            while let Some(next) = pieces.next_if(|next| {
                next.as_ref()
                    .is_ok_and(|next| next.record.as_ref().is_some_and(Record::follows_in_batch))
            }) {
                batch.push(next?.listed.piece);
            }
            let row = self.read_row(listed.index, &batch, record.as_ref())?;
            visit(&self.columns, row)?;
        }
        Ok(())
    }

    fn read_row(
        &mut self,
        index: u32,
        batch: &[Piece],
        record: Option<&Record>,
    ) -> Result<Vec<Cell>> {
        let decode = |piece: &Piece, at: usize| {
            piece
                .0
                .get(at)
                .map(|value| String::from_utf8_lossy(&value.0).into_owned())
        };

        let mut row = vec![Cell::Json(index.to_string())];
        row.extend((0..self.values).map(|at| match batch {
            [piece] => decode(piece, at).map_or(Cell::Empty, Cell::Text),
            _ => Cell::Json(
                json!(batch.iter().map(|piece| decode(piece, at)).collect::<Vec<_>>()).to_string(),
            ),
        }));

        match record {
            None => row.push(Cell::Text("unfinished".to_owned())),
            Some(record) => {
                let (state, exit_code, error) = match &record.ending {
                    Ending::Success => ("done", Some(record.exit_code.into()), None),
                    Ending::Exit(code) => ("failed", Some(*code), Some(record.ending.to_string())),
                    ending => ("failed", None, Some(ending.to_string())),
                };
                row.extend([
                    Cell::Text(state.to_owned()),
                    exit_code.map_or(Cell::Empty, |code| Cell::Json(code.to_string())),
                    Cell::Json(format!("{:.6}", record.micros as f64 / 1e6)),
                    Cell::Json((record.memory_kib << 10).to_string()),
                    error.map_or(Cell::Empty, Cell::Text),
                ]);
            }
        }

        if let Some(record) = record.filter(|record| record.is_success()) {
            self.add_output(index, record, &mut row)?;
        }
        row.resize(self.columns.len(), Cell::Empty);
        Ok(row)
    }

    /// Reads at most `limit` bytes of an output, after skipping some.
    fn read_output(&self, stdout: Extent, skipped: u64, limit: u64) -> Result<Vec<u8>> {
        let place = Extent {
            offset: stdout.offset + skipped,
            bytes: (stdout.bytes - skipped).min(limit),
            ..stdout
        };
        let mut output = vec![];
        open_whole(self.data, place)
            .and_then(|mut reader| reader.read_to_end(&mut output))
            .during(COPY)?;
        Ok(output)
    }

    fn add_output(&mut self, index: u32, record: &Record, row: &mut Vec<Cell>) -> Result<()> {
        let stdout = record.stdout;
        let mut output = self.read_output(stdout, 0, MAX_SORTED_OUTPUT_BYTES)?;
        if output.starts_with(PICKLE_MARK) {
            row.push(Cell::Text(format!(
                "a pickle of {}",
                format_bytes(stdout.bytes)
            )));
            return Ok(());
        } else if stdout.bytes > MAX_OUTPUT_BYTES && self.max_output_bytes == MAX_OUTPUT_BYTES {
            let message = format!(
                "the output of piece #{index} exceeds {}, the limit of a cell",
                format_bytes(MAX_OUTPUT_BYTES)
            );
            return Err(Error::invalid(message, "get the result without --table"));
        }

        let read = output.len() as u64;
        output.extend(self.read_output(stdout, read, self.max_output_bytes - read)?);
        let text = String::from_utf8_lossy(&output);

        let parse = |text: &str| {
            parse_object(text).filter(|fields| {
                let new = fields
                    .iter()
                    .filter(|(name, _)| !self.fields.contains_key(name))
                    .count();
                self.fields.len() + new <= MAX_FIELDS
            })
        };

        let fields = match parse(&text) {
            Some(fields) => fields,
            None => {
                let line = text
                    .strip_suffix('\n')
                    .map_or(&*text, |line| line.strip_suffix('\r').unwrap_or(line));
                // An exported table has each output as it is. The others are for people to read.
                let is_exported = self.max_output_bytes == MAX_OUTPUT_BYTES;
                row.push(Cell::Text(if record.is_binary && !is_exported {
                    format!("binary, {}", format_bytes(stdout.bytes))
                } else {
                    line.to_owned()
                }));
                let end = match stdout.bytes.saturating_sub(self.max_output_bytes) {
                    0 => text,
                    skipped => {
                        String::from_utf8_lossy(&self.read_output(stdout, skipped, u64::MAX)?)
                            .into_owned()
                            .into()
                    }
                };
                // A progress bar ends its states with a carriage return.
                end.trim_end()
                    .rsplit_once(['\n', '\r'])
                    .and_then(|(_, last)| parse(last))
                    .unwrap_or_default()
            }
        };

        for (name, cell) in fields {
            let at = self.locate_field(name);
            row.resize(row.len().max(at + 1), Cell::Empty);
            row[at] = cell;
        }
        Ok(())
    }

    fn locate_field(&mut self, field: String) -> usize {
        *self.fields.entry(field).or_insert_with_key(|field| {
            let mut name = field.clone();
            while self.columns.contains(&name) {
                name.insert_str(0, "output.");
            }
            self.columns.push(name);
            self.columns.len() - 1
        })
    }
}

/// Writes the whole table.
pub fn write_table(data: &dyn RunData, format: TableFormat, output: &mut dyn Write) -> Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, output);
    let mut reader = TableReader::new(data, MAX_OUTPUT_BYTES)?;
    // Finds all columns first.
    reader.visit_rows(|_, _| Ok(()))?;

    if format == TableFormat::Csv {
        let names: Vec<_> = reader
            .columns
            .iter()
            .map(|name| escape_formula(name))
            .collect();
        writeln!(output, "{}", csv_line(names.iter().map(AsRef::as_ref))).during(COPY)?;
    }

    reader.visit_rows(|columns, row| {
        let line = match format {
            TableFormat::Csv => csv_line(
                row.iter()
                    .map(Cell::to_csv)
                    .collect::<Vec<_>>()
                    .iter()
                    .map(AsRef::as_ref),
            ),
            TableFormat::Jsonl => {
                let fields = columns
                    .iter()
                    .zip(&row)
                    .map(|(name, cell)| format!("{}:{}", json!(name), cell.to_json()));
                format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
            }
        };
        writeln!(output, "{line}").during(COPY)
    })?;

    output.flush().during(COPY)
}

/// Returns the first rows in an order. Numbers come before texts, and empty cells last in both directions.
pub fn read_sorted_table(data: &dyn RunData, order: &TableOrder) -> Result<SortedTable> {
    let mut reader = TableReader::new(data, MAX_SORTED_OUTPUT_BYTES)?;
    let mut rows: Vec<(Cell, Vec<String>)> = vec![];
    let mut total = 0;

    reader.visit_rows(|columns, row| {
        total += 1;
        let column = columns
            .iter()
            .position(|name| name == order.sort.as_deref().unwrap_or("index"));
        let key = column.map_or(Cell::Empty, |at| row[at].clone());

        let at = rows
            .partition_point(|(other, _)| compare_cells(other, &key, order) != Ordering::Greater);
        if at < MAX_SORTED_ROWS {
            rows.insert(at, (key, row.iter().map(shorten_cell).collect()));
            rows.truncate(MAX_SORTED_ROWS);
        }
        Ok(())
    })?;

    let columns = reader.columns;
    if let Some(name) = order.sort.as_ref().filter(|name| !columns.contains(name)) {
        return Err(Error::invalid(
            format!("the table has no column `{}`", RawText::from(name.as_str())),
            "",
        ));
    }

    Ok(SortedTable {
        rows: rows
            .into_iter()
            .map(|(_, mut row)| {
                row.resize(columns.len(), String::new());
                row
            })
            .collect(),
        columns,
        total,
    })
}

fn compare_cells(a: &Cell, b: &Cell, order: &TableOrder) -> Ordering {
    match (a.to_number(), b.to_number()) {
        (Some(a), Some(b)) if order.descending => b.total_cmp(&a),
        (Some(a), Some(b)) => a.total_cmp(&b),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        _ if a.text().is_empty() || b.text().is_empty() => {
            a.text().is_empty().cmp(&b.text().is_empty())
        }
        _ if order.descending => b.text().cmp(a.text()),
        _ => a.text().cmp(b.text()),
    }
}

fn shorten_cell(cell: &Cell) -> String {
    let text = RawText(cell.text().replace(['\n', '\t'], " ").into_bytes()).to_string();
    text.char_indices()
        .nth(MAX_SORTED_CHARACTERS)
        .map_or(text.clone(), |(end, _)| format!("{}…", &text[..end]))
}
