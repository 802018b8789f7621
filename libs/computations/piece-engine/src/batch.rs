//! Groups the pieces that have to run into batches.
//!
//! A batch has consecutive pieces, and a finished batch is reused whole or not at all. So a new piece breaks only the
//! batch in which it lands, and all later ones keep their boundaries. A function has a result per piece, so
//! its batches may have gaps.

use pieces::{ListedPiece, PieceCommands, RunDescription};

/// Size of the arguments that the pieces of a batch may add to a command. It is the same on every system, so that a
/// cluster forms the same batches, and leaves room for the command and the environment within the 128 KiB that Linux
/// always allows, also for a single text for a shell.
const MAX_ARGUMENT_BYTES: usize = 120 << 10;
/// Size of the values of the pieces that a function gets together. On a cluster, they are one message.
const MAX_CALL_BYTES: usize = 4 << 20;

/// Collects pieces, in the order of their list.
#[derive(Clone)]
pub struct Batcher {
    size: usize,
    is_call: bool,
    commands: PieceCommands,
    pieces: Vec<ListedPiece>,
    bytes: usize,
}

impl Batcher {
    /// Prepares the batches of a run. Without `--batch`, each has one piece.
    pub fn new(run: &RunDescription, commands: &PieceCommands) -> Self {
        Self {
            size: run.batch_size() as usize,
            is_call: run.work.is_call(),
            commands: commands.clone(),
            pieces: vec![],
            bytes: 0,
        }
    }

    /// Sets the maximum number of pieces in a group.
    #[must_use]
    pub fn with_size(self, size: u32) -> Self {
        Self {
            size: size as usize,
            ..self
        }
    }

    /// Adds a piece, and returns a batch if one is complete.
    pub fn push(&mut self, listed: ListedPiece) -> Option<Vec<ListedPiece>> {
        if self.size == 1 {
            return Some(vec![listed]);
        }

        let (bytes, limit) = if self.is_call {
            let bytes = listed.piece.0.iter().map(|value| value.0.len()).sum();
            (bytes, MAX_CALL_BYTES)
        } else {
            let bytes = self
                .commands
                .shared()
                .map_or(0, |template| template.measure_arguments(&listed));
            (bytes, MAX_ARGUMENT_BYTES)
        };

        let follows = self
            .pieces
            .last()
            .is_some_and(|last| self.is_call || last.index + 1 == listed.index);
        let earlier = if follows && self.bytes + bytes <= limit {
            None
        } else {
            self.finish()
        };

        self.pieces.push(listed);
        self.bytes += bytes;
        earlier.or_else(|| {
            if self.pieces.len() == self.size {
                self.finish()
            } else {
                None
            }
        })
    }

    /// Returns the pieces that are in no batch yet.
    pub fn finish(&mut self) -> Option<Vec<ListedPiece>> {
        self.bytes = 0;
        Some(std::mem::take(&mut self.pieces)).filter(|pieces| !pieces.is_empty())
    }
}
