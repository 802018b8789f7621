//! Finds the heading of a text: the line with the names of its columns, and the comments above it.

#[cfg(test)]
mod tests;

use document::csv::{SEPARATORS, skip_byte_order_mark};

/// Longest heading. That of a VCF file names each contig.
pub(crate) const MAX_HEADING_BYTES: usize = 16 << 20;

/// Place of a heading, which begins with the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Heading {
    /// Position of its last line, which has the names. Without names, that is its last comment.
    pub names: usize,
    /// Position after that line.
    pub end: usize,
}

/// Finds the heading at the beginning of a text; `None` if its last line has no end.
pub(crate) fn find_heading(text: &[u8]) -> Option<Heading> {
    let mut names = 0;
    let mut end = text.len() - skip_byte_order_mark(text).len();
    let mut lines = text[end..]
        .split_inclusive(|byte| *byte == b'\n')
        .peekable();
    let mut last_comment = None;

    while let Some(line) = lines.next() {
        let is_blank = last_comment.is_some() && line.trim_ascii().is_empty();
        let next = lines.peek().copied().unwrap_or_default();
        let is_comment = is_comment(line, next);
        if !is_comment
            && !is_blank
            && last_comment.is_some_and(|comment| begins_data(line, comment, next))
        {
            break;
        }

        names = if last_comment.is_some() { end } else { 0 };
        end += line.len();
        if is_comment {
            last_comment = Some(line);
        } else if !is_blank {
            break;
        }
    }

    text[..end]
        .ends_with(b"\n")
        .then_some(Heading { names, end })
}

/// Returns true if more of a text is needed to find its heading. Only the line after a heading shows where it ends.
pub(crate) fn needs_more_text(beginning: &[u8]) -> bool {
    beginning.len() <= MAX_HEADING_BYTES
        && find_heading(beginning).is_none_or(|heading| !beginning[heading.end..].contains(&b'\n'))
}

/// Returns true for a line such as `# note`, `##source=x`, or one of the header of SAM. `#id,name` has names.
fn is_comment(line: &[u8], next: &[u8]) -> bool {
    match line {
        [b'#', b'#' | b' ' | b'!' | b'\r' | b'\n', ..] => true,
        [b'#', ..] => {
            find_separator(line).is_none()
                && (find_separator(next).is_some() || next.starts_with(b"#"))
        }
        _ => is_sam_header(line),
    }
}

pub(crate) fn is_sam_header(line: &[u8]) -> bool {
    [b"@HD\t", b"@SQ\t", b"@RG\t", b"@PG\t", b"@CO\t"]
        .iter()
        .any(|mark| line.starts_with(*mark))
}

/// Returns true if the first line after the comments is no heading: the last comment has the names, or the format has none.
fn begins_data(line: &[u8], comment: &[u8], next: &[u8]) -> bool {
    let has_number = has_number(line);
    match find_separator(line) {
        _ if line.starts_with(b"#") => false,
        _ if is_sam_header(comment) => true,
        None => has_number || split_cells(comment).count() == split_cells(line).count() + 1,
        Some(_) if comment.starts_with(b"##") || comment.starts_with(b"#!") => has_number,
        // Two features of one chromosome, as in BED.
        Some(_) if has_number && split_cells(line).next() == split_cells(next).next() => true,
        Some(separator) => {
            // Prose has a space after its commas.
            let count = |text: &[u8]| {
                let spaced = text
                    .windows(2)
                    .filter(|pair| *pair == [separator, b' '])
                    .count();
                (
                    text.iter().filter(|byte| **byte == separator).count(),
                    spaced,
                )
            };
            count(comment) == count(line)
                || (count(comment).0 == count(line).0 && has_number)
                || has_only_numbers(line)
        }
    }
}

fn find_separator(line: &[u8]) -> Option<u8> {
    line.iter().copied().find(|byte| SEPARATORS.contains(byte))
}

fn split_cells(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let separator = find_separator(line).unwrap_or(b' ');
    line.split(move |byte| *byte == separator)
        .map(<[u8]>::trim_ascii)
        .filter(|cell| !cell.is_empty())
}

fn is_number(cell: &[u8]) -> bool {
    std::str::from_utf8(cell).is_ok_and(|text| text.parse::<f64>().is_ok_and(f64::is_finite))
}

pub(crate) fn has_number(line: &[u8]) -> bool {
    split_cells(line).any(is_number)
}

/// Returns true for a line that is hardly a heading.
pub(crate) fn has_only_numbers(line: &[u8]) -> bool {
    split_cells(line).next().is_some() && split_cells(line).all(is_number)
}
