//! Counts what the command of `--split` prints, so that an endless one fills no disk.

use pieces::{
    Error, MAX_LIST_BYTES, Result, check_count, format::format_bytes, sources::Separator,
};

/// Limit of a list that a command prints.
#[derive(Debug, Clone, Copy)]
pub struct ListLimit {
    /// Maximum number of pieces.
    pub pieces: u32,
    /// What ends each of them.
    pub separator: Separator,
}

pub(super) struct ListCounter {
    limit: ListLimit,
    pieces: u64,
    bytes: u64,
    /// True if the current item is not blank.
    has_text: bool,
}

impl ListCounter {
    pub fn new(limit: ListLimit) -> Self {
        Self {
            limit,
            pieces: 0,
            bytes: 0,
            has_text: false,
        }
    }

    /// Fails if the list exceeds a limit with these bytes.
    pub fn add(&mut self, bytes: &[u8]) -> Result<()> {
        let end = if self.limit.separator == Separator::Null {
            0
        } else {
            b'\n'
        };
        for byte in bytes {
            if *byte == end && self.has_text {
                self.pieces += 1;
            }
            self.has_text = *byte != end && (self.has_text || !byte.is_ascii_whitespace());
        }

        self.bytes += bytes.len() as u64;
        if self.bytes > MAX_LIST_BYTES {
            let message = format!(
                "the output of --split exceeds {}",
                format_bytes(MAX_LIST_BYTES)
            );
            return Err(Error::invalid(message, "split the work into several runs"));
        }
        check_count(self.pieces, self.limit.pieces)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_ends_with_the_first_piece_beyond_the_limit() {
        let mut counter = ListCounter::new(ListLimit {
            pieces: 2,
            separator: Separator::Null,
        });
        assert!(counter.add(b"a\0 \0b\nb\0c").is_ok());
        assert!(counter.add(b"\0").is_err());
    }
}
