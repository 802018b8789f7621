//! Reads and writes tables as spreadsheets save them: quoted cells may hold separators, doubled quotes and line breaks.
//!
//! The `csv` crate is not used, because it miscounts lines after blank ones, and ids and messages depend on the line
//! number. It also reads a quote after a space as a letter, and accepts a quote that is never closed.

use std::{
    borrow::Cow,
    io::{self, BufRead},
};

#[cfg(test)]
mod tests;

/// The characters that may separate cells.
pub const SEPARATORS: &[u8] = b",;\t|";
/// Longest row in bytes. An open quote must not read the rest of a large file into memory.
const ROW_BYTES: usize = 1 << 20;

/// Notation of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dialect {
    /// The separator, or all possible ones while the heading has not been understood yet.
    pub separators: &'static [u8],
    /// True if a space follows each separator. A quote after such a space opens a quoted cell.
    pub spaced: bool,
}

impl Dialect {
    /// Dialect for a heading that has not been read yet.
    pub const UNKNOWN: Self = Self {
        separators: SEPARATORS,
        spaced: true,
    };

    /// Returns the dialect in which a heading with these separators is written.
    pub fn of_heading(text: &str, separators: &'static [u8]) -> Self {
        Self {
            separators,
            spaced: has_space_behind_each(text, separators),
        }
    }

    fn separates(self, byte: u8) -> bool {
        self.separators.contains(&byte)
    }

    /// Returns the position after this byte. Every significant byte is ASCII.
    fn advance(self, position: Position, byte: u8) -> Position {
        match (position, byte) {
            (Position::Start | Position::Quote, b'"') => Position::Quoted,
            (Position::Start, b' ') if self.spaced => Position::Start,
            (Position::Quoted, b'"') => Position::Quote,
            (Position::Quoted, _) => Position::Quoted,
            (_, b'\n') => Position::Start,
            (_, byte) if self.separates(byte) => Position::Start,
            _ => Position::Plain,
        }
    }
}

/// Position within a cell. A quote opens a quoted text only at the start of a cell.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Start,
    Plain,
    Quoted,
    /// After a quote within quotes: either the closing one, or the first of two.
    Quote,
}

/// Row of the file.
#[derive(Debug, PartialEq, Eq)]
pub struct Row {
    /// Line that the row begins in, from 1.
    pub line: u64,
    /// Original text, with the line end.
    pub text: Vec<u8>,
    /// True if the row has a quote that is never closed.
    pub open: bool,
}

/// Reads the next row, which may span several lines, and adds their number to `lines`. Skips blank lines.
pub fn read_row(
    reader: &mut impl BufRead,
    dialect: Dialect,
    lines: &mut u64,
) -> io::Result<Option<Row>> {
    let mut row = Row {
        line: 0,
        text: Vec::new(),
        open: false,
    };
    let mut position = Position::Start;

    loop {
        let before = row.text.len();
        if reader.read_until(b'\n', &mut row.text)? == 0 {
            row.open = position == Position::Quoted;
            return Ok(Some(row).filter(|row| !row.text.is_empty()));
        }
        *lines += 1;
        if before == 0 {
            remove_byte_order_mark(&mut row.text);
        }

        let added = row.text.get(before..).unwrap_or_default();
        if before == 0 {
            if added
                .iter()
                .all(|byte| matches!(byte, b' ' | b'\r' | b'\n'))
            {
                row.text.clear();
                continue;
            }
            row.line = *lines;
        }

        position = added
            .iter()
            .fold(position, |position, byte| dialect.advance(position, *byte));
        row.open = position == Position::Quoted;
        if !row.open || row.text.len() > ROW_BYTES {
            return Ok(Some(row));
        }
    }
}

/// Splits a row into its cells, without the blanks around them.
pub fn split_cells(text: &str, dialect: Dialect) -> Vec<String> {
    let mut cells = vec![String::new()];
    let mut position = Position::Start;
    for character in text.trim_end_matches(['\n', '\r']).chars() {
        let before = position;
        position = dialect.advance(position, u8::try_from(character).unwrap_or(b'x'));
        let cell = cells.last_mut().expect("there is one from the beginning");
        match (before, position) {
            (Position::Start, Position::Quoted) | (_, Position::Quote) => {}
            (Position::Start, Position::Start) if character == ' ' => {}
            (_, Position::Start) => cells.push(String::new()),
            _ => cell.push(character),
        }
    }
    cells.iter_mut().for_each(trim_cell);
    cells
}

/// Splits a row like [`split_cells`], and removes the apostrophes that [`escape_formula`] has added.
pub fn read_cells(text: &str, dialect: Dialect) -> Vec<String> {
    let mut cells = split_cells(text, dialect);
    for cell in &mut cells {
        if let Cow::Owned(original) = unescape_formula(cell) {
            *cell = original;
        }
    }
    cells
}

fn trim_cell(cell: &mut String) {
    if cell.trim().len() != cell.len() {
        *cell = cell.trim().to_owned();
    }
}

/// Removes the byte-order mark before a line, which the second of two joined files may begin with.
pub fn remove_byte_order_mark(line: &mut Vec<u8>) {
    line.drain(..line.len() - skip_byte_order_mark(line).len());
}

/// Returns the bytes after a leading byte-order mark of UTF-8, or all of them.
pub fn skip_byte_order_mark(text: &[u8]) -> &[u8] {
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text)
}

/// Returns the name of a column in lower case, with `_` between its words, so that other spellings are equal.
pub fn normalize_name(name: &str) -> String {
    let words = name
        .split(|c: char| c.is_whitespace() || matches!(c, '-' | '_'))
        .filter(|word| !word.is_empty());
    words.map(str::to_lowercase).collect::<Vec<_>>().join("_")
}

/// Returns the separator that a first line such as `sep=;` declares for Excel.
pub fn declared_separator(row: &Row) -> Option<&'static [u8]> {
    let separator = row
        .text
        .strip_prefix(b"sep=")
        .or_else(|| row.text.strip_prefix(b"\"sep="))?
        .first()?;
    SEPARATORS
        .chunks(1)
        .find(|known| known.first() == Some(separator))
}

fn has_space_behind_each(text: &str, separators: &[u8]) -> bool {
    let mut parts = text
        .trim_end()
        .split(|c: char| u8::try_from(c).is_ok_and(|byte| separators.contains(&byte)));
    parts.next();
    let mut parts = parts.peekable();
    parts.peek().is_some() && parts.all(|part| part.starts_with(' '))
}

/// Returns one line of CSV without its line break, quoted where needed.
pub fn csv_line<'a>(cells: impl IntoIterator<Item = &'a str>) -> String {
    cells
        .into_iter()
        .map(quote_cell)
        .collect::<Vec<_>>()
        .join(",")
}

/// Quotes a cell if it would be read differently without quotes.
fn quote_cell(cell: &str) -> String {
    if cell.contains([',', '"', '\n', '\r']) || cell.trim() != cell {
        format!("\"{}\"", cell.replace('"', "\"\""))
    } else {
        cell.to_owned()
    }
}

/// Returns true if a spreadsheet may run this text as a formula, at least once its leading apostrophes are removed.
fn looks_like_formula(text: &str) -> bool {
    text.trim_start_matches('\'')
        .trim_start()
        .starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
}

/// Puts an apostrophe before a text that a spreadsheet may run as a formula. Also after a semicolon, at which
/// spreadsheets in many languages begin another cell. [`read_cells`] returns the original.
pub fn escape_formula(text: &str) -> Cow<'_, str> {
    edit_formulas(text, |part| format!("'{part}"))
}

/// Removes the apostrophes that [`escape_formula`] has added.
fn unescape_formula(text: &str) -> Cow<'_, str> {
    if !text.contains('\'') {
        return text.into();
    }
    edit_formulas(text, |part| {
        part.strip_prefix('\'').unwrap_or(part).to_owned()
    })
}

fn edit_formulas(text: &str, edit: fn(&str) -> String) -> Cow<'_, str> {
    if !text.split(';').any(looks_like_formula) {
        return text.into();
    }
    let parts = text.split(';').map(|part| {
        if looks_like_formula(part) {
            edit(part)
        } else {
            part.to_owned()
        }
    });
    parts.collect::<Vec<_>>().join(";").into()
}
