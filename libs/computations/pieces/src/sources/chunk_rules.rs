//! The options of `--chunks`.

use crate::format::{format_bytes, format_number};

/// Size of a chunk by default. A program needs far longer for it than for its start, and a gigabyte has 256 pieces.
pub const DEFAULT_CHUNK_BYTES: u64 = 4 << 20;
/// Largest size that may be chosen.
const MAX_CHUNK_BYTES: u64 = 1 << 40;
/// Maximum number of lines that stay together.
const MAX_GROUP_LINES: u32 = 1_000_000;

/// How a text is cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChunkRules {
    /// Size that only a chunk of one record exceeds.
    pub bytes: u64,
    /// Number of lines that stay together. Quotes have no meaning if it is above 1. Without one, the format of the text
    /// decides.
    pub group_lines: Option<u32>,
    /// True if each chunk begins with the first record.
    pub has_heading: bool,
}

impl ChunkRules {
    /// Checks the numbers. The error has the name of the option, without its dashes.
    pub fn check(self) -> Result<(), (&'static str, String)> {
        if !(1..=MAX_CHUNK_BYTES).contains(&self.bytes) {
            return Err((
                "chunk_size",
                format!("expected 1 byte to {}", format_bytes(MAX_CHUNK_BYTES)),
            ));
        }
        if self
            .group_lines
            .is_some_and(|lines| !(1..=MAX_GROUP_LINES).contains(&lines))
        {
            return Err((
                "chunk_group",
                format!("expected 1 to {} lines", format_number(MAX_GROUP_LINES)),
            ));
        }
        Ok(())
    }
}
