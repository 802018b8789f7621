//! Prints problems of ballots, each with the position of the ballot in its file.

use std::path::Path;

use cli_base::{report, ui::escape_controls};

use super::journal::SharedId;

/// Maximum number of problems that are printed.
const MAX_SHOWN_PROBLEMS: u64 = 20;

/// Prints the problems of one file.
pub struct ProblemPrinter {
    /// Path of the file, as the user gave it.
    file: String,
    /// True if positions are those of ballots in a JSON array, false if they are lines.
    is_array: bool,
    /// Number of problems found.
    found: u64,
}

impl ProblemPrinter {
    /// Creates a printer for a file, which may be a JSON array.
    pub fn new(file: &Path, is_array: bool) -> Self {
        Self {
            file: file.display().to_string(),
            is_array,
            found: 0,
        }
    }

    /// Prints a problem, up to a limit.
    pub fn print_problem(&mut self, position: u64, message: &str) {
        self.found += 1;
        if self.found <= MAX_SHOWN_PROBLEMS {
            report!(
                "{}: {}",
                self.describe_position(position),
                escape_controls(message)
            );
        }
        if self.found == MAX_SHOWN_PROBLEMS + 1 {
            report!("further problems are not shown");
        }
    }

    /// Prints a warning about different ballots with the same id.
    pub fn print_shared_id(
        &self,
        SharedId {
            first,
            last,
            ballots,
        }: SharedId,
    ) {
        let first = self.describe_position(first);
        let unit = if self.is_array { "ballot" } else { "line" };
        report!(
            "{first}: {ballots} different ballots, up to {unit} {last}, have the same id: only one of them counts"
        );
    }

    fn describe_position(&self, position: u64) -> String {
        let file = &self.file;
        if self.is_array {
            format!("{file}, ballot {position}")
        } else {
            format!("{file}:{position}")
        }
    }
}
