//! Recognizes the heading of an output, which the result has only once.

use std::io::{BufRead as _, BufReader, Read as _};

use pieces::{BundleWriter, Extent, FileCursor, IoContext as _, ListedPiece, Result};

use super::WorkContext;
use crate::sources::MAX_HEADING_BYTES;

/// Returns the length of the first line of an output if that is a heading, or 0.
pub(super) fn measure_heading(
    context: WorkContext<'_>,
    pieces: &[ListedPiece],
    stdout: Extent,
    bundle: &BundleWriter,
) -> Result<u64> {
    let mut expected = vec![];
    let inputs = pieces.iter().filter_map(|listed| listed.input.as_ref().zip(context.inputs));
    for (input, data) in inputs.filter(|_| !context.run.options.output_heading && stdout.bytes > 0) {
        expected = input.read_heading(data)?;
        if !expected.is_empty() {
            break;
        }
    }
    if expected.is_empty() && !context.run.options.output_heading {
        return Ok(0);
    }
    let output = FileCursor { file: bundle.file(), offset: stdout.offset };
    let mut output = BufReader::new(output.take(stdout.bytes.min(2 * MAX_HEADING_BYTES as u64)));
    let mut heading = vec![];
    // A quoted cell of a heading may have line breaks.
    for _ in 0..expected.split_inclusive(|byte| *byte == b'\n').count().max(1) {
        output.read_until(b'\n', &mut heading).during("read the output of a piece")?;
    }
    // Programs drop or add a byte-order mark, and change the ends of lines.
    let normalize = |text: &[u8]| -> Vec<u8> {
        let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
        text.iter().copied().filter(|byte| *byte != b'\r').collect()
    };
    let is_heading = heading.ends_with(b"\n") && (expected.is_empty() || normalize(&heading) == normalize(&expected));
    Ok(if is_heading { heading.len() as u64 } else { 0 })
}
