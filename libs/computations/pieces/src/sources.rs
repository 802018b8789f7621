//! The arguments that choose the pieces of a run. `piece-engine` reads the files and buckets that they name.

mod bucket_address;
mod chunk_rules;
mod grid;

use std::{fmt, str::FromStr};

pub use bucket_address::BucketAddress;
pub use chunk_rules::{ChunkRules, DEFAULT_CHUNK_BYTES};
pub use grid::{Grid, GridAxis};

use crate::{Error, Phase, Piece, PieceKind, PieceList, Result, RunStatus, list::check_count};

/// Whole numbers from `first` to `last`, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NumberRange {
    first: i64,
    last: i64,
    /// Minimum number of digits: `001..100` pads with zeros.
    digits: usize,
}

impl NumberRange {
    /// Fails if the range has more than `limit` numbers.
    pub fn check(self, limit: u32) -> Result<()> {
        check_count(self.last.abs_diff(self.first).saturating_add(1), limit)
    }

    /// Lists one piece per number.
    pub fn list(self, limit: u32) -> Result<PieceList> {
        self.check(limit)?;
        let mut list = PieceList::new(PieceKind::Numbers, limit)?;
        let digits = self.digits;
        (self.first..=self.last)
            .try_for_each(|n| list.push(&Piece(vec![format!("{n:0digits$}").as_str().into()])))?;
        Ok(list)
    }
}

impl FromStr for NumberRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = || "expected two whole numbers, such as 0..99; both are included".to_owned();
        let (first, last) = text.split_once("..").ok_or_else(expected)?;
        let digits = if first.starts_with('0') {
            first.len()
        } else {
            1
        };

        let (first, last) = first
            .parse()
            .ok()
            .zip(last.parse().ok())
            .ok_or_else(expected)?;

        if first > last {
            return Err(format!(
                "{first} is above {last}; expected the lower number first"
            ));
        }
        Ok(Self {
            first,
            last,
            digits,
        })
    }
}

impl fmt::Display for NumberRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{:0digits$}..{}",
            self.first,
            self.last,
            digits = self.digits
        )
    }
}

/// What ends each item of a list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Separator {
    /// `\n`, `\r\n` or `\r`.
    #[default]
    Line,
    /// A zero byte, as from `find -print0`. The items stay exactly as they are.
    Null,
}

/// Fails unless the run `name` is complete. Its pieces may have written the same names, because each keeps its folder.
pub fn check_earlier_run(name: &str, status: &RunStatus) -> Result<()> {
    let (fault, hint) = match status.phase {
        Phase::Done => return Ok(()),
        Phase::Failed if !status.conflicts.is_empty() && status.done == status.total => {
            return Ok(());
        }
        Phase::Failed if status.stale => {
            ("has a stale result", "repeat its command until it succeeds")
        }
        Phase::Failed | Phase::Interrupted => {
            ("is incomplete", "repeat its command until it succeeds")
        }
        Phase::Starting | Phase::Running | Phase::Joining => {
            ("is incomplete, and in progress", "wait for its end")
        }
    };

    let state = match &status.error {
        Some(error) if status.done == status.total => error.clone(),
        _ => status.describe_counts(),
    };
    Err(Error::invalid(
        format!("--from: the run `{name}` {fault}: {state}"),
        hint,
    ))
}
