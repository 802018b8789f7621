//! The logs of pieces: of those that have ended, that run, or that were interrupted.

use std::{
    io::{self, BufWriter, Read as _, Write},
    path::Path,
};

use super::{BUFFER_BYTES, COPY, PieceState, RunData};
use crate::{
    Error, Extent, IoContext as _, MAX_BATCH_PIECES, PieceTail, RawText, Record, Result, Step,
    StreamTail,
    format::{format_bytes, format_count, format_seconds},
    live::TAIL_BYTES,
    open_whole,
};

/// A piece or the command of `--join`, for its log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoggedStep {
    /// A piece.
    Piece(PieceState),
    /// The record of `--join`.
    Join(Record),
}

impl LoggedStep {
    fn record(&self) -> Option<&Record> {
        match self {
            Self::Piece(state) => state.record.as_ref(),
            Self::Join(record) => Some(record),
        }
    }
}

/// Finds a piece by its value, else by its file name, else by its index. `#3` is always an index. For a
/// piece of a batch, returns the first of that, which has the log.
pub fn find_piece(data: &dyn RunData, wanted: &str) -> Result<LoggedStep> {
    let index: Option<u32> = wanted.strip_prefix('#').unwrap_or(wanted).parse().ok();
    let mut by_name = None;
    let mut by_index = None;
    let mut first_of_batch: Option<PieceState> = None;
    // An index needs no search of all pieces. The first of its batch is at most this far before it.
    let first = match index {
        Some(index) if wanted.starts_with('#') => index.saturating_sub(MAX_BATCH_PIECES),
        _ => 0,
    };

    for state in data.read_pieces_from(first) {
        let state = state?;
        let piece = &state.listed.piece;
        let path = state.listed.piece.value().as_path();
        let follows = state.record.as_ref().is_some_and(Record::follows_in_batch);
        let select = || match &first_of_batch {
            Some(first) if follows => first.clone(),
            _ => state.clone(),
        };

        if path == Path::new(wanted.strip_prefix("./").unwrap_or(wanted))
            || [piece.label(), piece.label().replace(", ", ",")]
                .iter()
                .any(|label| label == wanted)
            || (wanted.starts_with('#') && index == Some(state.listed.index))
        {
            return Ok(LoggedStep::Piece(select()));
        } else if by_name.is_none() && path.file_name().is_some_and(|name| name == wanted) {
            by_name = Some(select());
        } else if index == Some(state.listed.index) {
            by_index = Some(select());
        }

        if !follows {
            first_of_batch = Some(state);
        }
    }

    let joined = if wanted.trim_start_matches('-') == "join" {
        data.joined().cloned().map(LoggedStep::Join)
    } else {
        None
    };

    by_name
        .or(by_index)
        .map(LoggedStep::Piece)
        .or(joined)
        .ok_or_else(|| {
            let hint =
                "expected its value, such as the path of a file, or its index from 0, such as #3";
            Error::invalid(
                format!("the run has no piece `{}`", RawText::from(wanted)),
                hint,
            )
        })
}

/// Returns the end of the log of a step: from its record, or else from its live output.
pub fn read_tail(data: &dyn RunData, step: &LoggedStep) -> Result<PieceTail> {
    let index = if let LoggedStep::Piece(state) = step {
        state.listed.index
    } else {
        0
    };

    let Some(record) = step.record() else {
        let own = data
            .read_tails(Some(index))?
            .into_iter()
            .find(|tail| tail.covers(index));
        return Ok(own.unwrap_or(PieceTail {
            index,
            ..PieceTail::default()
        }));
    };

    let read_end = |extent: Extent| {
        let offset = extent.bytes.saturating_sub(TAIL_BYTES as u64);
        let mut text = vec![];
        let end = Extent {
            offset: extent.offset + offset,
            bytes: extent.bytes - offset,
            ..extent
        };
        open_whole(data, end)
            .and_then(|mut reader| reader.read_to_end(&mut text))
            .during(COPY)?;
        Ok::<_, Error>(StreamTail {
            offset,
            text: RawText(text),
        })
    };

    Ok(PieceTail {
        index,
        pieces: record.batch.map_or(1, |batch| batch.size),
        attempt: record.attempts,
        stderr: read_end(record.stderr())?,
        stdout: read_end(record.stdout)?,
        ending: Some(describe_piece(step)),
    })
}

/// Writes how a piece ended, its standard error, and the end of its standard output.
pub fn write_piece_log(
    data: &dyn RunData,
    step: &LoggedStep,
    output: &mut dyn Write,
) -> Result<()> {
    writeln!(output, "{}", describe_piece(step)).during(COPY)?;
    let tail = read_tail(data, step)?;
    match step
        .record()
        .map(Record::stderr)
        .filter(|extent| extent.bytes > 0)
    {
        Some(extent) => {
            writeln!(output, "--- standard error").during(COPY)?;
            write_lines(data, extent, output)?;
        }
        None => write_tail("standard error", &tail.stderr, output)?,
    }
    write_tail("standard output", &tail.stdout, output)
}

fn write_tail(title: &str, tail: &StreamTail, output: &mut dyn Write) -> Result<()> {
    let Some(last) = tail.text.0.last() else {
        return Ok(());
    };
    writeln!(
        output,
        "--- {}{title}",
        if tail.offset > 0 { "end of " } else { "" }
    )
    .during(COPY)?;
    output
        .write_all(&tail.text.0)
        .and_then(|()| output.write_all(if *last == b'\n' { b"" } else { b"\n" }))
        .during(COPY)
}

/// Writes the standard error of all pieces that have failed or have written any, also of unfinished ones.
pub fn write_run_log(data: &dyn RunData, output: &mut dyn Write) -> Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, output);
    let tails = data.read_tails(None)?;
    let pieces = data.read_pieces().map(|state| state.map(LoggedStep::Piece));

    for state in pieces.chain(data.joined().cloned().map(LoggedStep::Join).map(Ok)) {
        let state = state?;
        if let Some(record) = state
            .record()
            .filter(|record| !record.is_success() || record.stderr_bytes > 0)
        {
            writeln!(output, "--- {}", describe_piece(&state)).during(COPY)?;
            write_lines(data, record.stderr(), &mut output)?;
        } else if let LoggedStep::Piece(PieceState {
            listed,
            record: None,
        }) = &state
            && let Some(tail) = tails.iter().find(|tail| tail.index == listed.index)
        {
            write_tail(&describe_piece(&state), &tail.stderr, &mut output)?;
        }
    }

    output.flush().during(COPY)
}

/// Writes a short text, and ends its last line.
fn write_lines(data: &dyn RunData, extent: Extent, output: &mut dyn Write) -> Result<()> {
    let mut last = vec![];
    let before_last = extent.bytes.saturating_sub(1);
    let mut reader = open_whole(data, extent).during(COPY)?;
    io::copy(&mut (&mut reader).take(before_last), output)
        .and_then(|_| reader.read_to_end(&mut last))
        .during(COPY)?;
    last.extend(last.first().filter(|byte| **byte != b'\n').map(|_| b'\n'));
    output.write_all(&last).during(COPY)
}

fn describe_piece(step: &LoggedStep) -> String {
    let name = match step {
        LoggedStep::Join(_) => Step::Join.to_string(),
        LoggedStep::Piece(PieceState { listed, record }) => {
            let batch = record.as_ref().and_then(|record| record.batch);
            let more = batch
                .map(|batch| format!(" and {} more in its batch", batch.size - 1))
                .unwrap_or_default();
            format!(
                "{} ({}){more}",
                Step::Piece(listed.index),
                listed.piece.label()
            )
        }
    };

    let Some(record) = step.record() else {
        return format!("{name}: not finished");
    };

    let time = format_seconds(record.micros as f64 / 1e6);
    let memory = format_bytes(record.memory_kib << 10);
    format!(
        "{name}: {}; {time}, at most {memory}, {}",
        record.ending,
        format_count(record.attempts, "attempt")
    )
}
