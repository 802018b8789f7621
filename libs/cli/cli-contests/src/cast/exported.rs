//! Reads the files of `contest export`, which also have ballots that do not count.

use std::collections::BTreeMap;

use cli_base::{report, ui::format_count};
use contests::{
    corrections::LogVerdict,
    export::{CURRENT, ExportedRow, REMOVED},
};
use serde_json::Value;

use super::Fields;

/// Column with the fields whose choice or text is removed. No field can have this name.
pub const REMOVED_COLUMN: &str = "removed.fields";

/// Column that an export has in addition to the ballots' values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExportColumn {
    /// If the user has asked to skip it, it may have other values than verdicts.
    Verdict {
        is_ignored: bool,
    },
    Removed,
    /// Value of this field after a rename.
    Current(String),
}

impl ExportColumn {
    /// Adds a cell to a row, as JSON has it.
    ///
    /// # Errors
    /// If the cell shows that the table is no export.
    pub fn add_cell(&self, row: &mut Fields, cell: String) -> Result<(), String> {
        match self {
            Self::Verdict { .. } if LogVerdict::parse(&cell).is_some() => {
                row.insert("verdict".to_owned(), cell.into());
            }
            Self::Verdict { is_ignored: true } => {}
            Self::Verdict { is_ignored: false } => {
                let advice = "if the table is no export of a contest, add --ignore-column verdict";
                return Err(format!(
                    "verdict: this contest has no such field; {advice} [unknown_field]"
                ));
            }
            Self::Removed => {
                row.insert(REMOVED.to_owned(), cell.into());
            }
            Self::Current(field) => row.entry(CURRENT).or_insert(Value::Null)[field] = cell.into(),
        }
        Ok(())
    }
}

/// Turns the rows of an export into ballots.
#[derive(Default)]
pub struct ExportReader {
    /// True if every ballot of the contest needs a voter, and the file has no column for it.
    needs_voters: bool,
    /// Numbers of rows by the reason why they do not count.
    skipped: BTreeMap<&'static str, u64>,
}

impl ExportReader {
    pub fn new(needs_voters: bool) -> Self {
        Self {
            needs_voters,
            ..Self::default()
        }
    }

    /// Returns `None` for a row that does not count. Where voters were hidden, each ballot gets one of its own, because
    /// it has passed its voter's limit already.
    pub fn read_row(&mut self, row: Fields, line: u64) -> Option<Fields> {
        match ExportedRow::read(row) {
            ExportedRow::Ballot(mut ballot) => {
                if self.needs_voters && !ballot.contains_key("voter") {
                    let name = ballot
                        .get("id")
                        .and_then(Value::as_str)
                        .map_or_else(|| line.to_string(), str::to_owned);
                    ballot.insert("voter".to_owned(), format!("exported-{name}").into());
                }
                Some(ballot)
            }
            ExportedRow::Skipped(reason) => {
                *self.skipped.entry(reason).or_default() += 1;
                None
            }
        }
    }

    /// Prints a note if rows were skipped.
    pub fn report_skipped(&self) {
        if self.skipped.is_empty() {
            return;
        }
        let rows = format_count(self.skipped.values().sum::<u64>(), "row");
        let reasons: Vec<String> = self
            .skipped
            .iter()
            .map(|(reason, rows)| format!("{rows} {reason}"))
            .collect();
        report!(
            "note: skipped {rows} of the export that must not count: {}",
            reasons.join(", ")
        );
    }
}
