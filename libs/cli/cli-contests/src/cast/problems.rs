//! Prints problems of ballots, each with the position of the ballot in its file.

use std::path::{Path, PathBuf};

use cli_base::{report, ui::escape_controls};

/// Maximum number of problems that are printed.
const MAX_SHOWN_PROBLEMS: u64 = 20;

/// Prints the problems of one file.
pub struct ProblemPrinter {
    /// Path of the file, as the user gave it.
    file: PathBuf,
    /// True if positions are those of ballots in a JSON array, false if they are lines.
    is_array: bool,
    /// Number of problems found.
    found: u64,
}

impl ProblemPrinter {
    /// Creates a printer for a file, which may be a JSON array.
    pub fn new(file: &Path, is_array: bool) -> Self {
        Self {
            file: file.to_owned(),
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
                describe_position(&self.file, self.is_array, position),
                escape_controls(message)
            );
        }
        if self.found == MAX_SHOWN_PROBLEMS + 1 {
            report!("further problems are not shown");
        }
    }
}

/// Names a line of a file, or a ballot of a JSON array.
pub fn describe_position(file: &Path, is_array: bool, position: u64) -> String {
    let file = file.display();
    if is_array {
        format!("{file}, ballot {position}")
    } else {
        format!("{file}:{position}")
    }
}
