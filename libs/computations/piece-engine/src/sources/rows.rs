//! Lists the rows of a table with a heading, or of JSON Lines.

mod json_lines;
mod quotes;

use std::io::{BufRead, Seek};

use document::csv::{Dialect, Row, SEPARATORS, declared_separator, normalize_name, split_cells};
use pieces::{
    Error, IoContext as _, Piece, PieceKind, PieceList, RawText, Result, format::format_count,
};

use self::quotes::RowReader;

/// Separators of a table whose heading has one cell. If a row has more, the first line is probably a title.
const SINGLE_COLUMN: &[u8] = b",;\t";
/// Separator of the tables that R's `write.table` writes by default.
const SPACE: &[u8] = b" ";
/// Maximum number of columns.
const MAX_COLUMNS: usize = 1_000;
/// Length of a row after which its quote counts as never closed.
const MAX_ROW_BYTES: usize = 1 << 20;

/// Lists one piece per row that is not empty. The text must be UTF-8. `name` is for messages.
pub fn list_rows(mut reader: impl BufRead + Seek, name: &str, limit: u32) -> Result<PieceList> {
    let action = format!("read {name}");
    if json_lines::is_json_lines(reader.fill_buf().during(&action)?, name)? {
        return json_lines::list_objects(reader, name, limit);
    }

    let mut reader = RowReader::new(reader);
    let mut declared = None;
    let mut heading = None;
    let mut comments = vec![];
    while heading.is_none() {
        let Some(row) = reader.read_plain(Dialect::UNKNOWN).during(&action)? else {
            return PieceList::new(PieceKind::Rows(vec![]), limit);
        };
        match declared_separator(&row) {
            Some(separator) if declared.is_none() => declared = Some(separator),
            _ if is_comment(&row) && !row.text.iter().any(|byte| SEPARATORS.contains(byte)) => {
                comments.push(row.line)
            }
            _ => heading = Heading::read(&row, declared, name)?,
        }
    }

    let mut heading = heading.expect("the loop ends with one");
    let columns = heading
        .names
        .iter()
        .filter(|name| !name.is_empty())
        .cloned()
        .collect();
    let mut list = PieceList::new(PieceKind::Rows(columns), limit)?;

    let mut marked = None;
    while let Some(row) = reader
        .read_next(heading.dialect, heading.names.len())
        .during(&action)?
    {
        let cells = split_cells(decode_row(&row, name)?, heading.dialect);
        if row.text.starts_with(b"#") && cells.len() != heading.names.len() && is_comment(&row) {
            comments.push(row.line);
            continue;
        }

        // Joined tables repeat the heading.
        let is_heading =
            cells == heading.names || heading.has_row_names && cells == heading.names[1..];
        if !is_heading && cells.iter().any(|cell| !cell.is_empty()) {
            if list.count() == 0 {
                heading.find_row_names(&cells, &row);
            }
            marked = marked.or(row.text.starts_with(b"#").then_some(row.line));
            list.push(&heading.select_cells(cells, &row, name)?)?;
        }
    }

    list.notes.extend(describe_comments(name, &comments));
    list.notes.extend(marked.map(|line| {
        format!("{name}:{line}: rows that begin with # run like all others; if this one is a comment, remove it")
    }));
    list.notes
        .extend(reader.first_escape.map(|line| describe_escapes(name, line)));
    list.notes.extend(reader.first_free_text.map(|line| {
        format!(
            "{name}:{line}: the quotes in lines such as this one do not enclose a cell, so they are part of the text"
        )
    }));
    Ok(list)
}

/// Returns the note about the comments in these lines.
fn describe_comments(name: &str, lines: &[u64]) -> Option<String> {
    let count = format_count(lines.len() as u64, "comment");
    lines
        .first()
        .map(|line| format!("{name}:{line}: skipped {count} such as this line"))
}

/// Returns the note about the first `\"` within a cell.
pub(super) fn describe_escapes(name: &str, line: u64) -> String {
    format!(
        "{name}:{line}: a cell continues after \\\" here, so from this line on, a backslash escapes a quote"
    )
}

/// Returns true for a line such as `# note`. Values such as `#ff0000` begin without a space.
fn is_comment(row: &Row) -> bool {
    matches!(&row.text[..], [b'#', b' ' | b'#' | b'\n' | b'\r', ..]) && !row.open
}

struct Heading {
    dialect: Dialect,
    /// Names of the columns; empty for those without one.
    names: Vec<String>,
    is_quoted: bool,
    /// True if each row begins with a cell that the heading does not count.
    has_row_names: bool,
}

impl Heading {
    /// Reads the heading with the separator that gives the most columns. Returns `None` for a row of empty cells.
    fn read(row: &Row, declared: Option<&'static [u8]>, file: &str) -> Result<Option<Self>> {
        let text = decode_row(row, file)?;
        let separators =
            declared.map_or_else(|| SEPARATORS.chunks(1).collect(), |declared| vec![declared]);
        let is_quoted = text.starts_with('"');
        let spaced = (is_quoted && declared.is_none() && text.contains("\" \"")).then_some(SPACE);

        let readings = separators
            .into_iter()
            .chain(spaced)
            .rev()
            .map(|separators| {
                let dialect = Dialect::of_heading(text, separators);
                Self {
                    dialect,
                    names: split_cells(text, dialect),
                    is_quoted,
                    has_row_names: false,
                }
            });
        let mut heading = readings
            .max_by_key(|reading| reading.names.len())
            .expect("there is a separator");
        if heading.names.len() == 1 && declared.is_none() {
            heading.dialect.separators = SINGLE_COLUMN;
        }

        let mut names: Vec<String> = heading
            .names
            .iter()
            .filter(|name| !name.is_empty())
            .map(|name| normalize_name(name))
            .collect();
        if names.len() > MAX_COLUMNS {
            return Err(Error::invalid(
                format!("{file} has more than {MAX_COLUMNS} columns"),
                "remove unused ones",
            ));
        }

        names.sort_unstable();
        if let Some(twice) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            let message = format!(
                "{file}:{}: two columns are named `{}`",
                row.line,
                RawText::from(&*twice[0])
            );
            return Err(Error::invalid(
                message,
                "the first line must be the header row, with a name for each column",
            ));
        }

        Ok((!names.is_empty()).then_some(heading))
    }

    /// Recognizes the first row of R's `write.table`, whose heading has no cell for the names of the rows.
    fn find_row_names(&mut self, cells: &[String], row: &Row) {
        let is_of_r = (self.is_quoted && row.text.starts_with(b"\""))
            || (self.dialect.separators == b"\t" && cells[0] == "1");
        if is_of_r
            && cells.len() == self.names.len() + 1
            && cells.last().is_some_and(|cell| !cell.is_empty())
            && self.names.len() > 1
        {
            self.names.insert(0, String::new());
            self.has_row_names = true;
        }
    }

    /// Returns the cells of the named columns. Missing ones are empty. pandas and R save the numbers of the rows in
    /// first columns without a name, which are skipped.
    fn select_cells(&self, mut cells: Vec<String>, row: &Row, file: &str) -> Result<Piece> {
        if self.has_row_names && cells.len() != self.names.len() {
            let message = format!(
                "{file}:{}: this row has {}, and the first has {}",
                row.line,
                format_count(cells.len() as u64, "cell"),
                self.names.len()
            );
            return Err(Error::invalid(
                message,
                "put quotes around values that contain a separator",
            ));
        }

        let skipped = self.names.iter().take_while(|name| name.is_empty()).count();
        cells.resize(cells.len().max(self.names.len()), String::new());

        let mut values = vec![];
        for (at, cell) in cells.into_iter().enumerate().skip(skipped) {
            let cell = RawText(cell.into_bytes());
            if self.names.get(at).is_some_and(|name| !name.is_empty()) {
                values.push(cell);
            } else if !cell.0.is_empty() {
                return Err(Error::invalid(
                    format!(
                        "{file}:{}: cell {} has no name above it, found `{cell}`",
                        row.line,
                        at + 1
                    ),
                    "the first line must be the header row: remove titles above it, and put quotes around values that \
                     contain a separator",
                ));
            }
        }
        Ok(Piece(values))
    }
}

fn decode_row<'r>(row: &'r Row, file: &str) -> Result<&'r str> {
    if row.open {
        return Err(Error::invalid(
            format!(
                "{file}:{}: a quote opens a text here and is never closed",
                row.line
            ),
            "close it, or write the quote twice and the whole text in quotes",
        ));
    }
    std::str::from_utf8(&row.text).map_err(|_| {
        Error::invalid(
            format!("{file}:{}: this line is not UTF-8", row.line),
            "save the file as UTF-8",
        )
    })
}
