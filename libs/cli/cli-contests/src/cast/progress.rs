//! Shows the progress of a cast in one line on a terminal.

use std::{
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use super::journal::Cast;

/// Minimum time between two updates.
const UPDATE_INTERVAL: Duration = Duration::from_millis(100);

pub struct Progress {
    bytes: u64,
    shown: Option<Instant>,
    terminal: bool,
}

impl Progress {
    /// Creates the progress of a file of this many bytes.
    pub fn new(bytes: u64) -> Self {
        Self {
            bytes,
            shown: None,
            terminal: io::stderr().is_terminal(),
        }
    }

    /// Updates the line, if stderr is a terminal and the last update was long enough ago.
    pub fn show(&mut self, cast: &Cast, read: u64) {
        if !self.terminal || self.shown.is_some_and(|at| at.elapsed() < UPDATE_INTERVAL) {
            return;
        }
        self.shown = Some(Instant::now());
        let percent = (read.saturating_mul(100) / self.bytes.max(1)).min(100);
        eprint!(
            "\r{percent:>3} %  accepted {}, rejected {}\x1b[K",
            cast.accepted, cast.rejected
        );
    }

    /// Clears the line.
    pub fn clear(&mut self) {
        if self.shown.take().is_some() {
            eprint!("\r\x1b[K");
        }
    }
}
