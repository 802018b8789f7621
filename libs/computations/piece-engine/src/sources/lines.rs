//! `--lines` and `--split`: one piece per line of a text.

use std::io::BufRead;

use document::csv::remove_byte_order_mark;
use pieces::{
    IoContext as _, MAX_VALUE_BYTES, Piece, PieceKind, PieceList, RawText, Result,
    sources::Separator,
};

/// Lists one piece per line that is not blank. `name` is for messages.
pub fn list_lines(
    reader: impl BufRead,
    separator: Separator,
    name: &str,
    limit: u32,
) -> Result<PieceList> {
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

    loop {
        let bytes = reader.fill_buf().during(&action)?;
        let end = bytes.iter().position(|byte| {
            if separator == Separator::Null {
                *byte == 0
            } else {
                matches!(byte, b'\n' | b'\r')
            }
        });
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
            if !value.is_empty() && (separator == Separator::Null || !value.trim_ascii().is_empty())
            {
                visit(Piece(vec![RawText(value)]))?;
            }
        }

        if is_last {
            return Ok(());
        }
    }
}
