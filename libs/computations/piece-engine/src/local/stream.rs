//! `--stream`: prints the outputs in the order of the pieces, each as soon as all before it have ended.
//!
//! Failed pieces are skipped, and the run stops when the reader of the stream ends. While `--lines -` is still being
//! read, its lines must be UTF-8 or plain bytes, and the reasons for repeating pieces come at the end.

use std::{
    collections::BTreeMap,
    io::{BufWriter, Write},
    sync::mpsc::{Receiver, Sender},
};

use pieces::{
    Extent, IoContext as _, OutputJoiner, Record, Result,
    local::{LocalBundles, RunFolder},
    results::copy_extent,
};

/// The output of a piece that has ended; empty after a failure.
#[derive(Default)]
pub(super) struct EndedOutput {
    index: u32,
    stdout: Extent,
    heading_bytes: u64,
    heading_hash: u64,
}

/// Passes the outputs of a start on to [`print_outputs`], if that runs.
pub(super) struct OutputStream(pub Option<Sender<EndedOutput>>);

impl OutputStream {
    pub fn add(&self, index: u32, record: &Record) {
        let Some(sender) = &self.0 else { return };

        let Record {
            stdout,
            heading_bytes,
            heading_hash,
            ..
        } = *record;
        let output = EndedOutput {
            index,
            stdout,
            heading_bytes,
            heading_hash,
        };

        // If the printer has ended, it has reported why.
        let _ = sender.send(if record.is_success() {
            output
        } else {
            EndedOutput {
                index,
                ..EndedOutput::default()
            }
        });
    }
}

/// Prints until the stream is dropped.
pub(super) fn print_outputs(
    folder: &RunFolder,
    ended: &Receiver<EndedOutput>,
    output: &mut dyn Write,
) -> Result<()> {
    let bundles = LocalBundles::new(folder);
    let mut output = BufWriter::new(output);
    let mut joiner = OutputJoiner::default();
    let mut waiting = BTreeMap::new();
    let mut next = 0;

    while let Ok(first) = ended.recv() {
        for piece in [first].into_iter().chain(ended.try_iter()) {
            waiting.insert(piece.index, piece);
            while let Some(EndedOutput {
                stdout,
                heading_bytes,
                heading_hash,
                ..
            }) = waiting.remove(&next)
            {
                let record = Record {
                    stdout,
                    heading_bytes,
                    heading_hash,
                    ..Record::default()
                };
                copy_extent(&bundles, joiner.select(&record), &mut output)?;
                next += 1;
            }
        }

        output.flush().during("write the output")?;
    }
    Ok(())
}
