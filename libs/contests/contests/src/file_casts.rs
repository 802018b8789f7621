//! Recognizes the rows of a file that was cast before, however it was saved, without the file's journal.
//!
//! The server keeps a few digests of each cast. They show whether another file begins or ends with the same rows, in any
//! order, and whether it has many of the rows that occur only once. In a file of plain votes every row recurs, so runs
//! of consecutive rows are compared as well: long ones anywhere in the file, and short ones at the same positions.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Range,
};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[cfg(test)]
mod tests;

/// Number of casts that the server keeps for each round and tenant.
pub const MAX_KEPT_CASTS: u32 = 200;
/// Number of hexadecimal digits of the id of a cast.
pub const CAST_ID_DIGITS: usize = 32;
/// Maximum number of digests in a sample.
const MAX_SAMPLED: usize = 16;
/// Number of rows in a run. Files with two choices share many such runs by chance only above ten million rows.
const RUN_ROWS: usize = 24;
/// Maximum number of short runs that are compared by their position.
const MAX_BLOCKS: usize = 32;
/// Odd factor of the rolling digest of a run.
const RUN_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// One cast of a file whose rows have no ids of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FileCast {
    /// Number of the cast in its round and tenant, from 1.
    pub number: u32,
    /// 32 hexadecimal digits, with which the ids of its ballots begin.
    pub id: String,
    /// How many of the rows were accepted.
    pub accepted: AcceptedRows,
    /// Digests of the rows.
    pub rows: RowDigests,
}

/// How many rows of a file the server has accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AcceptedRows {
    /// Certainly none.
    None,
    /// The cast is under way, was interrupted, or had refused rows.
    Unknown,
    /// Every row.
    All,
}

/// Summary of the digests of a file's rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RowDigests {
    /// Number of rows.
    pub count: usize,
    /// Sum of their digests, modulo 2⁶⁴; null if the digests are erased.
    sum: Option<u64>,
    /// Digests of up to 16 rows that occur once.
    singles: Vec<u64>,
    /// Digests of up to 16 runs of rows that occur once.
    runs: Vec<u64>,
    /// Digests of up to 32 evenly spread runs of 2 to 4 rows.
    blocks: Vec<u64>,
}

/// What a file shares with an earlier cast.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Overlap {
    /// The rows at these positions are exactly those of the cast.
    Whole(Range<usize>),
    /// Too many rows for chance, but which ones is not known.
    Partial,
    /// The digests of the cast are erased.
    Unknown,
}

impl FileCast {
    /// Returns false for a cast that no client computes.
    pub fn is_valid(&self) -> bool {
        self.number > 0
            && self.id.len() == CAST_ID_DIGITS
            && self.id.bytes().all(|byte| byte.is_ascii_hexdigit())
            && self.rows.count > 0
            && self.rows.singles.len().max(self.rows.runs.len()) <= MAX_SAMPLED
            && self.rows.blocks.len() <= MAX_BLOCKS
    }
}

impl RowDigests {
    /// Summarizes the digests of a file's rows, which are in the order of the file.
    pub fn new(rows: &[u64]) -> Self {
        Self {
            count: rows.len(),
            sum: Some(add_digests(rows)),
            singles: sample_unique(rows.iter().copied()),
            runs: sample_unique(digest_runs(rows)),
            blocks: digest_blocks(rows, rows.len()),
        }
    }

    /// Erases the digests, which could confirm a guess about a row.
    pub fn erase(&mut self) {
        self.sum = None;
        self.singles.clear();
        self.runs.clear();
        self.blocks.clear();
    }
}

/// Returns the casts with which a file shares rows. Casts of which nothing was accepted share none.
pub fn find_overlaps<'c>(rows: &[u64], casts: &'c [FileCast]) -> Vec<(&'c FileCast, Overlap)> {
    let casts = casts
        .iter()
        .filter(|cast| cast.accepted != AcceptedRows::None);
    let sampled = casts
        .clone()
        .flat_map(|cast| cast.rows.singles.iter().chain(&cast.rows.runs));
    let mut occurrences: HashMap<u64, u64> = sampled.map(|digest| (*digest, 0)).collect();
    if !occurrences.is_empty() {
        for digest in rows.iter().copied().chain(digest_runs(rows)) {
            occurrences.entry(digest).and_modify(|count| *count += 1);
        }
    }

    let mut overlaps = Vec::new();
    for cast in casts {
        // A shorter file can have only its share of the sample. That is no sign if it holds the cast's refused rows.
        let share = if cast.accepted == AcceptedRows::All {
            (rows.len() as f64 / cast.rows.count as f64).min(1.0)
        } else {
            1.0
        };
        let has_most = |sample: &[u64]| {
            let found = sample.iter().filter(|digest| occurrences[digest] == 1);
            let found = found.count();
            found >= 2 && 2.0 * found as f64 > share * sample.len() as f64
        };

        if cast.rows.sum.is_none() && !rows.is_empty() {
            overlaps.push((cast, Overlap::Unknown));
        } else if let Some(range) = find_whole(rows, &cast.rows) {
            overlaps.push((cast, Overlap::Whole(range)));
        } else if has_most(&cast.rows.singles)
            || has_most(&cast.rows.runs)
            || has_most_blocks(rows, &cast.rows)
        {
            overlaps.push((cast, Overlap::Partial));
        }
    }
    overlaps
}

/// Returns the first or the last rows, if they are those of a cast.
fn find_whole(rows: &[u64], cast: &RowDigests) -> Option<Range<usize>> {
    let further = rows.len().checked_sub(cast.count)?;
    [0..cast.count, further..rows.len()]
        .into_iter()
        .find(|range| Some(add_digests(&rows[range.clone()])) == cast.sum)
}

/// Returns true if two thirds of a cast's blocks are at the same positions of a file, as after corrections.
fn has_most_blocks(rows: &[u64], cast: &RowDigests) -> bool {
    let blocks = digest_blocks(rows, cast.count);
    let found = blocks
        .iter()
        .zip(&cast.blocks)
        .filter(|(own, earlier)| own == earlier)
        .count();
    found >= 2 && 3 * found >= 2 * cast.blocks.len()
}

/// Returns the digests of the blocks at the positions that they have in a file of `count` rows.
fn digest_blocks(rows: &[u64], count: usize) -> Vec<u64> {
    let length = (count / MAX_BLOCKS).clamp(2, 4);
    let blocks = (count / length).min(MAX_BLOCKS);
    (0..blocks)
        .map_while(|block| rows.get(block * (count / blocks)..)?.get(..length))
        .map(|block| {
            block.iter().fold(0, |digest: u64, row| {
                digest.wrapping_mul(RUN_FACTOR).wrapping_add(*row)
            })
        })
        .collect()
}

fn add_digests(rows: &[u64]) -> u64 {
    rows.iter().fold(0, |sum, row| sum.wrapping_add(*row))
}

/// Returns the digest of each run of consecutive rows.
fn digest_runs(rows: &[u64]) -> impl Iterator<Item = u64> {
    let leaving_factor = RUN_FACTOR.wrapping_pow(RUN_ROWS as u32);
    let mut digest = 0_u64;
    let digests = rows.iter().enumerate().map(move |(position, row)| {
        digest = digest.wrapping_mul(RUN_FACTOR).wrapping_add(*row);
        if let Some(leaving) = position.checked_sub(RUN_ROWS) {
            digest = digest.wrapping_sub(rows[leaving].wrapping_mul(leaving_factor));
        }
        digest
    });
    digests.skip(RUN_ROWS - 1)
}

/// Returns those of the lowest digests that occur once.
fn sample_unique(digests: impl Iterator<Item = u64>) -> Vec<u64> {
    let mut lowest = BTreeMap::<u64, u64>::new();
    for digest in digests {
        *lowest.entry(digest).or_default() += 1;
        if lowest.len() > MAX_SAMPLED {
            lowest.pop_last();
        }
    }
    lowest.retain(|_, count| *count == 1);
    lowest.into_keys().collect()
}
