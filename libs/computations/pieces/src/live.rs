//! What a running piece has printed so far. The record of a piece has its outputs only when it has ended.

use jiff::Timestamp;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ListedPiece, Masker, Piece, RawText, stored::Stored, text::find_last_lines};

/// Kept end of each output of a running piece.
pub(crate) const TAIL_BYTES: usize = 64 << 10;

/// A piece that runs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RunningPiece {
    /// Position in the list, from 0.
    pub index: u32,
    /// Value of the piece; for a batch, that of its first piece.
    pub label: String,
    /// Time for which its attempt has run.
    pub seconds: f64,
    /// Last line that it has printed; may be empty.
    pub last_line: String,
}

/// End of one output.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StreamTail {
    /// Number of bytes before it.
    pub offset: u64,
    /// The text; a list of bytes if it is not UTF-8.
    #[schema(value_type = Value)]
    pub text: RawText,
}

impl StreamTail {
    fn append(&mut self, bytes: &[u8]) {
        self.text.0.extend_from_slice(bytes);
        // More than is shown, because a secret may begin before that.
        if self.text.0.len() > 3 * TAIL_BYTES {
            self.shorten(2 * TAIL_BYTES);
        }
    }

    fn shorten(&mut self, bytes: usize) {
        let excess = self.text.0.len().saturating_sub(bytes);
        self.text.0.drain(..excess);
        self.offset += excess as u64;
    }

    /// Returns the end that others may see.
    fn publish(&self, masker: &Masker) -> Self {
        let mut shown = self.clone();
        masker.mask_beginning(&mut shown.text.0);
        shown.shorten(TAIL_BYTES);
        shown
    }
}

/// The ends of the outputs of a piece, of at most 64 KiB each.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct PieceTail {
    /// Position of the piece; for a batch, that of its first piece.
    pub index: u32,
    /// Number of pieces in the batch; 0 if the piece has not begun.
    pub pieces: u32,
    /// Number of the attempt, from 1; 0 if the piece has not begun.
    pub attempt: u32,
    /// Standard error.
    pub stderr: StreamTail,
    /// Standard output.
    pub stdout: StreamTail,
    /// How the piece has ended, if it has.
    pub ending: Option<String>,
}

impl Stored for PieceTail {}

impl PieceTail {
    /// Returns true if it belongs to the piece with this index.
    pub fn covers(&self, index: u32) -> bool {
        index.checked_sub(self.index).is_some_and(|position| position < self.pieces)
    }
}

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
        state.tail = PieceTail { index: pieces[0].index, pieces: pieces.len() as u32, attempt, ..PieceTail::default() };
        state.piece.clone_from(&pieces[0].piece);
        state.began = Timestamp::now();
        state.version += 1;
    }

    pub(crate) fn append(&self, stream: Stream, bytes: &[u8]) {
        let state = &mut *self.0.lock();
        if stream == Stream::Stdout { &mut state.tail.stdout } else { &mut state.tail.stderr }.append(bytes);
        state.last_stream = stream;
        state.version += 1;
    }

    pub(crate) fn end(&self) {
        self.0.lock().tail.pieces = 0;
    }

    /// Returns the piece that runs.
    pub fn describe(&self) -> Option<RunningPiece> {
        let state = self.0.lock();
        let PieceTail { index, pieces, stdout, stderr, .. } = &state.tail;
        let more = pieces.checked_sub(1)?;
        let text = &if state.last_stream == Stream::Stdout { stdout } else { stderr }.publish(&state.masker).text.0;
        Some(RunningPiece {
            index: *index,
            label: if more == 0 { state.piece.label() } else { format!("{} and {more} more", state.piece.label()) },
            seconds: Timestamp::now().duration_since(state.began).as_secs_f64().max(0.0),
            last_line: find_last_lines(text, 1).pop().unwrap_or_default(),
        })
    }

    /// Returns the outputs of the piece that runs, if they have changed since the call that set `version`.
    pub fn read_changes(&self, version: &mut u64) -> Option<PieceTail> {
        let state = &mut *self.0.lock();
        if state.tail.pieces == 0 || std::mem::replace(version, state.version) == state.version {
            return None;
        }
        let PieceTail { index, pieces, attempt, stderr, stdout, .. } = &state.tail;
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
