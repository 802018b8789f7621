//! Prints tables. Each column is as wide as its widest cell. On a narrow terminal, the text of the last column
//! continues below its beginning.

use unicode_width::UnicodeWidthStr as _;

use crate::ui::{Tone, Ui, escape_controls};

#[cfg(test)]
mod tests;

/// Spaces between two columns.
const GAP: usize = 2;
/// Minimum width of a last column whose text is wrapped. With less room, the terminal breaks the lines.
const MIN_WRAPPED_WIDTH: usize = 16;

/// Cell of a table.
pub struct Cell {
    text: String,
    tone: Tone,
}

/// Creates a cell in this color.
pub fn cell(tone: impl Into<Tone>, text: impl AsRef<str>) -> Cell {
    Cell {
        text: escape_controls(text.as_ref()),
        tone: tone.into(),
    }
}

impl<T: AsRef<str>> From<T> for Cell {
    fn from(text: T) -> Self {
        cell(Tone::Plain, text)
    }
}

/// Table with a heading.
pub struct Table {
    rows: Vec<Vec<Cell>>,
}

impl Table {
    /// Creates a table with these columns.
    pub fn new(columns: &[&str]) -> Self {
        Self {
            rows: vec![columns.iter().map(|c| cell(Tone::Dim, c)).collect()],
        }
    }

    /// Creates further rows of a table whose heading has been printed.
    pub fn continued() -> Self {
        Self { rows: vec![] }
    }

    /// Adds a row.
    pub fn row(&mut self, cells: Vec<Cell>) {
        self.rows.push(cells);
    }

    fn widths(&self) -> Vec<usize> {
        let columns = self.rows.iter().map(Vec::len).max().unwrap_or(0);
        (0..columns)
            .map(|i| {
                self.rows
                    .iter()
                    .filter_map(|r| r.get(i))
                    .map(|c| c.text.width())
                    .max()
                    .unwrap_or(0)
            })
            .collect()
    }

    /// Returns the number of lines that the table takes on a terminal with this many columns.
    pub fn count_lines(&self, columns: usize) -> usize {
        let widths = self.widths();
        self.rows
            .iter()
            .map(|row| count_lines(row, &widths, columns))
            .sum()
    }

    /// Removes the last rows, so that the table takes at most this many lines of a terminal with this many columns.
    /// Keeps the heading. Returns the number of removed rows.
    pub fn shorten(&mut self, lines: usize, columns: usize) -> usize {
        let widths = self.widths();
        let mut taken = 0;
        let kept = self
            .rows
            .iter()
            .take_while(|row| {
                taken += count_lines(row, &widths, columns);
                taken <= lines
            })
            .count()
            .max(1);
        let removed = self.rows.len().saturating_sub(kept);
        self.rows.truncate(kept);
        removed
    }

    /// Prints the table.
    pub fn print(&self, ui: &mut Ui) -> std::io::Result<()> {
        self.print_within(&mut vec![], ui)
    }

    /// Prints the table to stderr.
    pub fn report(&self, ui: &Ui) {
        let widths = self.widths();
        for row in &self.rows {
            let plain: Vec<Cell> = row.iter().map(|cell| cell.text.as_str().into()).collect();
            crate::report!("{}", format_row(&plain, &widths, ui).trim_end());
        }
    }

    /// Prints the table with columns of at least these widths, and updates the widths.
    pub fn print_within(&self, widths: &mut Vec<usize>, ui: &mut Ui) -> std::io::Result<()> {
        let own = self.widths();
        widths.resize(widths.len().max(own.len()), 0);
        widths
            .iter_mut()
            .zip(own)
            .for_each(|(width, own)| *width = own.max(*width));
        let text: String = self
            .rows
            .iter()
            .map(|row| format_row(row, widths, ui))
            .collect();
        ui.print_text(&text)
    }
}

fn format_row(row: &[Cell], widths: &[usize], ui: &Ui) -> String {
    let Some((last, others)) = row.split_last() else {
        return "\n".to_owned();
    };
    let mut text = String::new();
    for (cell, width) in others.iter().zip(widths) {
        text.push_str(&ui.paint(cell.tone, &cell.text));
        text.extend(std::iter::repeat_n(' ', width - cell.text.width() + GAP));
    }
    let (indent, lines) = wrap_cell(last, &widths[..others.len()], ui.columns);
    let lines: Vec<String> = lines.iter().map(|line| ui.paint(last.tone, line)).collect();
    text.push_str(&lines.join(&format!("\n{}", " ".repeat(indent))));
    format!("{}\n", text.trim_end())
}

/// Returns the number of lines that a row takes on a terminal with this many columns.
fn count_lines(row: &[Cell], widths: &[usize], columns: usize) -> usize {
    let Some((last, others)) = row.split_last() else {
        return 1;
    };
    let (indent, lines) = wrap_cell(last, &widths[..others.len()], Some(columns));
    lines
        .iter()
        .map(|line| (indent + line.width()).max(1).div_ceil(columns))
        .sum()
}

/// Returns the indentation of the last cell in a row, and its lines. `widths` are those of the columns before it.
fn wrap_cell(last: &Cell, widths: &[usize], columns: Option<usize>) -> (usize, Vec<String>) {
    let indent: usize = widths.iter().map(|width| width + GAP).sum();
    let room = columns
        .map(|columns| columns.saturating_sub(indent))
        .filter(|room| *room >= MIN_WRAPPED_WIDTH);
    (indent, wrap_words(&last.text, room.unwrap_or(usize::MAX)))
}

/// Splits a text into lines of at most `width` terminal columns. Longer words stay whole, and so do words that a
/// no-break space joins.
fn wrap_words(text: &str, width: usize) -> Vec<String> {
    if text.width() <= width {
        return vec![text.to_owned()];
    }
    let mut lines: Vec<String> = vec![];
    for word in text.split_ascii_whitespace() {
        match lines
            .last_mut()
            .filter(|line| line.width() + 1 + word.width() <= width)
        {
            Some(line) => *line = format!("{line} {word}"),
            None => lines.push(word.to_owned()),
        }
    }
    lines
}
