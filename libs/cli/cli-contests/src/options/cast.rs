//! Options of `cast`, and those for reading a file of ballots.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use cli_base::options::parse_encoding;
use encoding_rs::Encoding;

/// Options of `cast`.
#[derive(Debug, Args)]
pub struct CastOptions {
    /// File of ballots: .ndjson, .csv or .xlsx (with a header row), or .json (an array).
    pub file: PathBuf,
    /// Name of the contest [default: the file's name up to its first dot].
    #[arg(long)]
    pub contest: Option<String>,
    /// How to read the file.
    #[command(flatten)]
    pub reading: ReadingOptions,
    /// Rows to cast if the file, or one with the same rows, was cast before.
    #[arg(long, value_enum, value_name = "WHICH")]
    pub rows: Option<RowSelection>,
    /// Cast the selected rows even if another file had equal ones, because they are other people's ballots.
    #[arg(long)]
    pub other_ballots: bool,
    /// Write refused rows to this new file, to be corrected and cast.
    #[arg(long, value_name = "FILE")]
    pub rejected: Option<PathBuf>,
    /// Use the numbers in a column `ID` as ids even if the contest has ballots with them; those rows do not count again.
    #[arg(long)]
    pub keep_ids: bool,
    /// Send nothing: print the valid ballots as NDJSON, with the names and values of the contest.
    #[arg(long, conflicts_with_all = ["rows", "other_ballots", "rejected", "keep_ids"])]
    pub print: bool,
}

/// Options for reading a file of ballots.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub struct ReadingOptions {
    /// Format of the file [default: by its extension].
    #[arg(long, value_enum)]
    pub format: Option<FileFormat>,
    /// Sheet of an .xlsx workbook, which may have up to 64 MiB [default: the first visible one].
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
    /// Encoding of the file, for example windows-1252 [default: from the byte-order mark, or UTF-8].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Skip a column, or a key of JSON objects, that is no field of the contest; may be repeated.
    #[arg(long = "ignore-column", value_name = "NAME")]
    pub ignored_columns: Vec<String>,
    /// Decimal mark of the file, which settles numbers such as 14.566 and 1,015. The other mark separates thousands.
    #[arg(long, value_enum, value_name = "MARK")]
    pub decimal_mark: Option<DecimalMark>,
}

/// Format of a file of ballots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum FileFormat {
    /// One JSON object per line.
    #[default]
    Ndjson,
    /// Table with a header row.
    Csv,
    /// One JSON array.
    Json,
}

/// Mark before the decimals of a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DecimalMark {
    /// As in 1,200.5; may be written as `.`.
    #[value(alias = ".", alias = "dot")]
    Point,
    /// As in 1.200,5; may be written as `,`.
    #[value(alias = ",")]
    Comma,
}

impl DecimalMark {
    /// Returns its character.
    pub fn to_char(self) -> char {
        match self {
            Self::Point => '.',
            Self::Comma => ',',
        }
    }

    /// Returns the separator of thousands that goes with it.
    pub fn to_separator(self) -> char {
        match self {
            Self::Point => ',',
            Self::Comma => '.',
        }
    }
}

/// Rows of a file of ballots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RowSelection {
    /// Only rows that were not accepted in an earlier cast of this file.
    New,
    /// Every row, as another ballot. Only an unchanged file with its journal does not count again.
    All,
}
