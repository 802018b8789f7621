//! Collects what the piece of a worker prints, for readers on other threads.

use jiff::Timestamp;
use parking_lot::Mutex;
use pieces::{ListedPiece, Masker, Piece, PieceTail, RunningPiece, find_last_lines};

/// One of the outputs of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Stream {
    Stdout,
    #[default]
    Stderr,
}

#[derive(Default)]
struct LiveState {
    tail: PieceTail,
    piece: Piece,
    began: Timestamp,
    last_stream: Stream,
    /// Grows with every change.
    version: u64,
    masker: Masker,
}

/// The piece that one worker runs. Other threads read it. A piece that is interrupted stays.
#[derive(Default)]
pub struct LiveLog(Mutex<LiveState>);

impl LiveLog {
    /// Begins an attempt of a batch.
    pub(crate) fn begin(&self, pieces: &[ListedPiece], attempt: u32, masker: &Masker) {
        let state = &mut *self.0.lock();
        state.masker.clone_from(masker);
        state.tail = PieceTail {
            index: pieces[0].index,
            pieces: pieces.len() as u32,
            attempt,
            ..PieceTail::default()
        };
        state.piece.clone_from(&pieces[0].piece);
        state.began = Timestamp::now();
        state.version += 1;
    }

    /// Notes that the attempt has been running for a while.
    pub(crate) fn backdate(&self, age: std::time::Duration) {
        self.0.lock().began -= age;
    }

    pub(crate) fn append(&self, stream: Stream, bytes: &[u8]) {
        let state = &mut *self.0.lock();
        if stream == Stream::Stdout {
            &mut state.tail.stdout
        } else {
            &mut state.tail.stderr
        }
        .append(bytes);
        state.last_stream = stream;
        state.version += 1;
    }

    pub(crate) fn end(&self) {
        self.0.lock().tail.pieces = 0;
    }

    /// Returns the piece that runs.
    pub fn describe(&self) -> Option<RunningPiece> {
        let state = self.0.lock();
        let PieceTail {
            index,
            pieces,
            stdout,
            stderr,
            ..
        } = &state.tail;
        let more = pieces.checked_sub(1)?;
        let text = &if state.last_stream == Stream::Stdout {
            stdout
        } else {
            stderr
        }
        .publish(&state.masker)
        .text
        .0;

        Some(RunningPiece {
            index: *index,
            label: if more == 0 {
                state.piece.label()
            } else {
                format!("{} and {more} more", state.piece.label())
            },
            seconds: Timestamp::now()
                .duration_since(state.began)
                .as_secs_f64()
                .max(0.0),
            last_line: find_last_lines(text, 1).pop().unwrap_or_default(),
        })
    }

    /// Returns the outputs of the piece that runs, if they have changed since the call that set `version`.
    pub fn read_changes(&self, version: &mut u64) -> Option<PieceTail> {
        let state = &mut *self.0.lock();
        if state.tail.pieces == 0 || std::mem::replace(version, state.version) == state.version {
            return None;
        }

        let PieceTail {
            index,
            pieces,
            attempt,
            stderr,
            stdout,
            ..
        } = &state.tail;
        Some(PieceTail {
            index: *index,
            pieces: *pieces,
            attempt: *attempt,
            stderr: stderr.publish(&state.masker),
            stdout: stdout.publish(&state.masker),
            ending: None,
        })
    }
}
