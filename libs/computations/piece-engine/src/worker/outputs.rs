//! Notes in a record what joining must know about its output: its heading, and whether its last line has an end.

use std::{io::Read as _, os::unix::fs::FileExt as _};

use document::csv::skip_byte_order_mark;
use pieces::{
    BundleWriter, Extent, FileCursor, IoContext as _, ListedPiece, RawText, Record, Result,
    is_binary,
};
use xxhash_rust::xxh3::xxh3_64;

use super::WorkContext;
use crate::sources::heading::{find_heading, has_only_numbers, is_sam_header, needs_more_text};

/// Bytes at the end of an output that show whether it is a text.
const END_BYTES: u64 = 256;
/// Bytes at its beginning that are read first. Most headings are shorter.
const BEGINNING_BYTES: u64 = 16 << 10;

const READ_OUTPUT: &str = "read the output of a piece";

/// Completes the record of a piece or a batch that has succeeded.
pub(super) fn inspect_output(
    context: WorkContext<'_>,
    pieces: &[ListedPiece],
    record: &mut Record,
    bundle: &BundleWriter,
) -> Result<()> {
    if record.stdout.bytes == 0 {
        return Ok(());
    }

    // The answers of a resident process are whole lines, or bytes that their process has checked.
    if !context.run.work.is_resident() {
        inspect_end(record, bundle)?;
    }

    let is_declared = context.run.options.output_heading;
    let mut expected = vec![];
    for (input, data) in pieces
        .iter()
        .filter_map(|listed| listed.input.as_ref().zip(context.inputs))
    {
        if expected.is_empty() && !is_declared {
            expected = input.read_heading(data)?;
        }
    }
    if expected.is_empty() && !is_declared {
        return Ok(());
    }

    let beginning = read_beginning(record, bundle, expected.len())?;
    let Some((length, names)) = match_heading(&beginning, &expected) else {
        return Ok(());
    };

    if is_declared && has_only_numbers(&names) {
        let line = RawText(names.trim_ascii_end().to_vec());
        record.notes.push(format!(
            "warning: --output-heading takes `{line}` for a heading, although it has only numbers"
        ));
    }
    if is_declared && beginning[..length - 1].contains(&b'\n') {
        let note = "--output-heading takes the comments at the top of each output and the names below them for its \
                    heading; the result has only the first comments";
        record.notes.push(note.to_owned());
    }

    record.heading_bytes = length as u64;
    record.heading_hash = xxh3_64(&names).max(1);
    Ok(())
}

/// Notes whether an output that does not end with a line break is a text.
fn inspect_end(record: &mut Record, bundle: &BundleWriter) -> Result<()> {
    let Extent { offset, bytes, .. } = record.stdout;
    let mut end = vec![0; bytes.min(END_BYTES) as usize];
    let end_offset = offset + bytes - end.len() as u64;
    bundle
        .file()
        .read_exact_at(&mut end, end_offset)
        .during(READ_OUTPUT)?;
    if end.ends_with(b"\n") {
        return Ok(());
    }

    let mut beginning = vec![0; bytes.min(BEGINNING_BYTES) as usize];
    bundle
        .file()
        .read_exact_at(&mut beginning, offset)
        .during(READ_OUTPUT)?;
    record.is_binary = is_binary(&beginning) || is_binary(&end);
    record.lacks_line_break = !record.is_binary;
    Ok(())
}

/// Reads the beginning of an output, beyond the end of its heading.
fn read_beginning(
    record: &Record,
    bundle: &BundleWriter,
    expected_bytes: usize,
) -> Result<Vec<u8>> {
    let mut output = FileCursor {
        file: bundle.file(),
        offset: record.stdout.offset,
    }
    .take(record.stdout.bytes);
    let mut beginning = vec![];
    let mut wanted = BEGINNING_BYTES + 2 * expected_bytes as u64;

    loop {
        output
            .by_ref()
            .take(wanted)
            .read_to_end(&mut beginning)
            .during(READ_OUTPUT)?;
        if output.limit() == 0 || !needs_more_text(&beginning) {
            return Ok(beginning);
        }
        wanted *= 2;
    }
}

/// Returns the length of the heading of an output, and its line with the names. If the input has a heading, only the same
/// names count. The comments above them may differ, because programs add their own.
fn match_heading(output: &[u8], expected: &[u8]) -> Option<(usize, Vec<u8>)> {
    // Programs drop or add a byte-order mark, and change the ends of lines.
    let normalize = |text: &[u8]| -> Vec<u8> {
        skip_byte_order_mark(text)
            .iter()
            .copied()
            .filter(|byte| *byte != b'\r')
            .collect()
    };
    let split_lines = |text| <[u8]>::split_inclusive(text, |byte| *byte == b'\n');
    let expected_names = split_lines(expected).next_back().map(normalize);

    // A quoted cell of a heading may have line breaks.
    let length = split_lines(output)
        .take(split_lines(expected).count())
        .map(<[u8]>::len)
        .sum();
    if let Some(names) = expected_names.clone()
        && normalize(&output[..length]) == normalize(expected)
    {
        // Programs add lines at the end of the header of SAM.
        let added = split_lines(&output[length..])
            .take_while(|line| is_sam_header(&names) && is_sam_header(line));
        return Some((length + added.map(<[u8]>::len).sum::<usize>(), names));
    }

    let heading = find_heading(output)?;
    let names = normalize(&output[heading.names..heading.end]);
    expected_names
        .is_none_or(|expected| has_same_names(&expected, &names))
        .then_some((heading.end, names))
}

/// Returns true if two lines differ only in their quotes, separators, other punctuation and the case of letters.
fn has_same_names(one: &[u8], other: &[u8]) -> bool {
    let list_words = |line: &[u8]| -> Vec<Vec<u8>> {
        let words = line.split(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric());
        words
            .filter(|word| !word.is_empty())
            .map(<[u8]>::to_ascii_lowercase)
            .collect()
    };
    let words = list_words(one);
    one == other || (!words.is_empty() && words == list_words(other))
}
