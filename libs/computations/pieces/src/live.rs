//! What a running piece has printed so far. The record of a piece has its outputs only when it has ended.

use serde::{Deserialize, Serialize};

use crate::{Masker, RawText, stored::Stored};

/// Kept end of each output of a running piece.
pub(crate) const TAIL_BYTES: usize = 64 << 10;

/// A piece that runs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StreamTail {
    /// Number of bytes before it.
    pub offset: u64,
    /// The text; a list of bytes if it is not UTF-8.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    pub text: RawText,
}

impl StreamTail {
    /// Adds output, and forgets its beginning if it grows too long.
    pub fn append(&mut self, bytes: &[u8]) {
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
    pub fn publish(&self, masker: &Masker) -> Self {
        let mut shown = self.clone();
        masker.mask_beginning(&mut shown.text.0);
        shown.shorten(TAIL_BYTES);
        shown
    }
}

/// The ends of the outputs of a piece, of at most 64 KiB each.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
        index
            .checked_sub(self.index)
            .is_some_and(|position| position < self.pieces)
    }
}
