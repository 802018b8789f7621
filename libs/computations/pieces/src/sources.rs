//! Lists the pieces of a run: files, objects, lines, rows, numbers, combinations, chunks or earlier results.

mod chunks;
mod earlier;
mod files;
mod grid;
mod objects;
mod own_outputs;
mod rows;
#[cfg(test)]
mod tests;

use std::{fmt, io::BufRead, str::FromStr};

pub(crate) use chunks::MAX_HEADING_BYTES;
pub use chunks::{ChunkRules, DEFAULT_CHUNK_BYTES, list_chunks};
use document::csv::remove_byte_order_mark;
pub use earlier::{check_earlier_run, list_earlier};
pub use files::{FileSearch, FoundFiles};
pub use grid::{Grid, GridAxis};
pub use objects::{BucketAddress, MAX_OBJECTS, ObjectLister};
pub use own_outputs::OwnOutputs;
pub use rows::list_rows;

use crate::{
    IoContext as _, Piece, PieceKind, PieceList, RawText, Result,
    list::{MAX_VALUE_BYTES, check_count},
};

/// Whole numbers from `first` to `last`, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NumberRange {
    first: i64,
    last: i64,
    /// Minimum number of digits: `001..100` pads with zeros.
    digits: usize,
}

impl NumberRange {
    /// Fails if the range has more than `limit` numbers.
    pub fn check(self, limit: u32) -> Result<()> {
        check_count(self.last.abs_diff(self.first).saturating_add(1), limit)
    }

    /// Lists one piece per number.
    pub fn list(self, limit: u32) -> Result<PieceList> {
        self.check(limit)?;
        let mut list = PieceList::new(PieceKind::Numbers, limit)?;
        let digits = self.digits;
        (self.first..=self.last).try_for_each(|n| list.push(&Piece(vec![format!("{n:0digits$}").as_str().into()])))?;
        Ok(list)
    }
}

impl FromStr for NumberRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = || "expected two whole numbers, such as 0..99; both are included".to_owned();
        let (first, last) = text.split_once("..").ok_or_else(expected)?;
        let digits = if first.starts_with('0') { first.len() } else { 1 };
        let (first, last) = first.parse().ok().zip(last.parse().ok()).ok_or_else(expected)?;
        if first > last {
            return Err(format!("{first} is above {last}; expected the lower number first"));
        }
        Ok(Self { first, last, digits })
    }
}

impl fmt::Display for NumberRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:0digits$}..{}", self.first, self.last, digits = self.digits)
    }
}

/// What ends each item of a list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Separator {
    /// `\n`, `\r\n` or `\r`.
    #[default]
    Line,
    /// A zero byte, as from `find -print0`. The items stay exactly as they are.
    Null,
}

/// Lists one piece per line that is not blank. `name` is for messages.
pub fn list_lines(reader: impl BufRead, separator: Separator, name: &str, limit: u32) -> Result<PieceList> {
    let mut list = PieceList::new(PieceKind::Lines, limit)?;
    visit_lines(reader, separator, name, |piece| list.push(&piece)).map(|()| list)
}

/// Visits the same pieces, each as soon as its line has ended.
pub fn visit_lines(
    mut reader: impl BufRead,
    separator: Separator,
    name: &str,
    mut visit: impl FnMut(Piece) -> Result<()>,
) -> Result<()> {
    let mut line = vec![];
    let action = format!("read {name}");
    let is_end = |byte: &u8| if separator == Separator::Null { *byte == 0 } else { matches!(byte, b'\n' | b'\r') };
    loop {
        let bytes = reader.fill_buf().during(&action)?;
        let end = bytes.iter().position(is_end);
        let is_last = bytes.is_empty();
        line.extend_from_slice(&bytes[..end.unwrap_or(bytes.len())]);
        let used = end.map_or(bytes.len(), |end| end + 1);
        reader.consume(used);
        // The list refuses a line that is too long, so the rest of it need not be read.
        if end.is_some() || is_last || line.len() > 2 * MAX_VALUE_BYTES {
            let mut value = std::mem::take(&mut line);
            if separator == Separator::Line {
                remove_byte_order_mark(&mut value);
            }
            if !value.is_empty() && (separator == Separator::Null || !value.trim_ascii().is_empty()) {
                visit(Piece(vec![RawText(value)]))?;
            }
        }
        if is_last {
            return Ok(());
        }
    }
}
