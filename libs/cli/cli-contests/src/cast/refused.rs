//! Writes refused rows to a file of the same format as the original, ready to be corrected and cast.

use std::{
    fs::{File, OpenOptions},
    io::{self, Seek as _, Write as _},
    path::{Path, PathBuf},
};

use cli_base::{CommandResult, failure::Failure};

use super::records::Records;

/// Rows refused so far. The file is written at the end, because an interrupted cast collects them again.
pub struct RefusedRows {
    path: PathBuf,
    rows: File,
    is_array: bool,
    count: u64,
}

impl RefusedRows {
    /// Starts to collect rows for a file that must not exist yet.
    pub fn new(path: &Path, records: &Records) -> Result<Self, Failure> {
        if path.exists() {
            return Err(
                Failure::usage(format!("{} exists already", path.display())).hint(
                    "it may hold rows that somebody is correcting: name another file, or remove it",
                ),
            );
        }

        let mut rows = tempfile::tempfile().map_err(|e| write_failure(path, &e))?;
        let first = if records.is_array() {
            b"[\n"
        } else {
            records.heading().unwrap_or_default()
        };
        rows.write_all(first).map_err(|e| write_failure(path, &e))?;

        Ok(Self {
            path: path.to_owned(),
            rows,
            is_array: records.is_array(),
            count: 0,
        })
    }

    /// Adds the original text of a row.
    pub fn add(&mut self, text: &[u8]) -> CommandResult {
        let separator: &[u8] = if self.is_array && self.count > 0 {
            b",\n"
        } else {
            b""
        };
        let end: &[u8] = if self.is_array || text.ends_with(b"\n") {
            b""
        } else {
            b"\n"
        };
        self.count += 1;
        let written = [separator, text, end]
            .into_iter()
            .try_for_each(|part| self.rows.write_all(part));
        written.map_err(|e| write_failure(&self.path, &e))
    }

    /// Writes the file if a row was refused, and returns its path.
    pub fn finish(mut self) -> Result<Option<PathBuf>, Failure> {
        if self.count == 0 {
            return Ok(None);
        }
        self.write_file()
            .map_err(|e| write_failure(&self.path, &e))?;
        Ok(Some(self.path))
    }

    fn write_file(&mut self) -> io::Result<()> {
        if self.is_array {
            self.rows.write_all(b"\n]\n")?;
        }
        self.rows.rewind()?;
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(&self.path)?;
        io::copy(&mut self.rows, &mut file).map(drop)
    }
}

fn write_failure(path: &Path, error: &io::Error) -> Failure {
    Failure::failed(format!("cannot write {}: {error}", path.display()))
}
