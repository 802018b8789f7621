//! Reads the rows of tables whose quotes are not those of CSV: `\"` within a cell, and free text between tabs.

use std::{
    collections::VecDeque,
    io::{self, BufRead, Read},
};

use document::csv::{Dialect, Row, read_row, split_cells};

/// Reads rows, and splits them into cells.
pub(super) struct RowReader<R> {
    reader: R,
    /// Text that is read before the rest of `reader`.
    pending: VecDeque<u8>,
    /// Number of lines that were read.
    lines: u64,
    /// The first line with `\"` within a cell. From there on, backslashes are escapes.
    pub first_escape: Option<u64>,
    /// The first line whose quotes were taken for text.
    pub first_free_text: Option<u64>,
}

impl<R: BufRead> RowReader<R> {
    pub fn new(reader: R) -> Self {
        Self {
            reader,
            pending: VecDeque::new(),
            lines: 0,
            first_escape: None,
            first_free_text: None,
        }
    }

    /// Reads the next row as CSV has it.
    pub fn read_plain(&mut self, dialect: Dialect) -> io::Result<Option<Row>> {
        read_row(
            &mut (&mut self.pending).chain(&mut self.reader),
            dialect,
            &mut self.lines,
        )
    }

    /// Reads the next row of a table with this many columns, and writes its quotes as CSV has them.
    pub fn read_next(&mut self, dialect: Dialect, columns: usize) -> io::Result<Option<Row>> {
        let Some(row) = self.read_plain(dialect)? else {
            return Ok(None);
        };
        if !row.text.contains(&b'"') {
            return Ok(Some(row));
        }

        if dialect.separators == b"\t" && is_free_text(&row, dialect, columns) {
            self.first_free_text.get_or_insert(row.line);
            let line = self.read_again(&row)?;
            let cells = line
                .trim_ascii_end()
                .split(|byte| *byte == b'\t')
                .map(quote_cell);
            return Ok(Some(Row {
                line: row.line,
                text: cells.collect::<Vec<_>>().join(&b'\t'),
                open: false,
            }));
        }

        if self.first_escape.is_none() && !has_escaped_quote(&row.text, dialect) {
            return Ok(Some(row));
        }

        self.first_escape.get_or_insert(row.line);
        let mut converter = EscapeConverter {
            dialect,
            text: vec![],
            is_quoted: false,
        };
        converter.add_line(&self.read_again(&row)?);
        while converter.is_quoted && converter.text.len() <= super::MAX_ROW_BYTES {
            let line = self.read_line()?;
            if line.is_empty() {
                break;
            }
            converter.add_line(&line);
        }

        Ok(Some(Row {
            line: row.line,
            text: converter.text,
            open: converter.is_quoted,
        }))
    }

    /// Goes back to the beginning of a row, and returns its first line.
    fn read_again(&mut self, row: &Row) -> io::Result<Vec<u8>> {
        row.text
            .iter()
            .rev()
            .for_each(|byte| self.pending.push_front(*byte));
        self.lines = row.line - 1;
        self.read_line()
    }

    fn read_line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = vec![];
        (&mut self.pending)
            .chain(&mut self.reader)
            .read_until(b'\n', &mut line)?;
        self.lines += 1;
        Ok(line)
    }
}

fn quote_cell(cell: &[u8]) -> Vec<u8> {
    [
        b"\"",
        &cell
            .split(|byte| *byte == b'"')
            .collect::<Vec<_>>()
            .join(&b"\"\""[..])[..],
        b"\"",
    ]
    .concat()
}

/// Returns true if each line of a row has all cells, and the quotes cannot be those of CSV.
fn is_free_text(row: &Row, dialect: Dialect, columns: usize) -> bool {
    let lines: Vec<&[u8]> = row
        .text
        .split(|byte| *byte == b'\n')
        .filter(|line| !line.trim_ascii().is_empty())
        .collect();
    let mut cells = lines[0]
        .split(|byte| *byte == b'\t')
        .map(<[u8]>::trim_ascii);
    columns > 1
        && lines
            .iter()
            .all(|line| line.split(|byte| *byte == b'\t').count() == columns)
        && (row.open
            || lines.len() > 1
            || cells.any(|cell| {
                let text = split_cells(&String::from_utf8_lossy(cell), dialect).concat();
                cell.starts_with(b"\"") && !cell.ends_with(b"\"") && !text.is_empty()
            }))
}

/// Returns true if a quoted cell continues after `\"`. In `"C:\data\",` that quote ends the cell.
fn has_escaped_quote(text: &[u8], dialect: Dialect) -> bool {
    let mut is_quoted = false;
    let mut at = 0;

    while at < text.len() {
        match &text[at..] {
            [b'"', ..] if !is_quoted => is_quoted = begins_cell(&text[..at], dialect),
            [b'"', b'"', ..] => at += 1,
            [b'"', rest @ ..] => {
                let ends_cell = rest
                    .trim_ascii_start()
                    .first()
                    .is_none_or(|next| dialect.separators.contains(next));
                if text[at - 1] == b'\\'
                    && !ends_cell
                    && !matches!(rest, [b'\r' | b'\n' | b'\t', ..])
                {
                    return true;
                }
                is_quoted = false;
            }
            _ => {}
        }
        at += 1;
    }
    false
}

fn begins_cell(before: &[u8], dialect: Dialect) -> bool {
    let before = if dialect.spaced {
        before.strip_suffix(b" ").unwrap_or(before)
    } else {
        before
    };
    before
        .last()
        .is_none_or(|last| dialect.separators.contains(last))
}

/// Rewrites `\"` within quoted cells as `""`, and `\\` as one backslash.
struct EscapeConverter {
    dialect: Dialect,
    text: Vec<u8>,
    is_quoted: bool,
}

impl EscapeConverter {
    fn add_line(&mut self, mut line: &[u8]) {
        while !line.is_empty() {
            let (length, text): (usize, &[u8]) = match line {
                [b'\\' | b'"', b'"', ..] if self.is_quoted => (2, b"\"\""),
                [b'\\', b'\\', ..] if self.is_quoted => (2, b"\\"),
                [b'"', ..] => {
                    self.is_quoted = !self.is_quoted && begins_cell(&self.text, self.dialect);
                    (1, b"\"")
                }
                _ => (1, &line[..1]),
            };
            self.text.extend_from_slice(text);
            line = &line[length..];
        }
    }
}
