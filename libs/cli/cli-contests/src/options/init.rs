//! Options of `contest init`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::ReadingOptions;

/// Options of `contest init`.
#[derive(Debug, Args)]
pub struct InitOptions {
    /// Name of the contest.
    pub name: String,
    /// Kind of ballots.
    #[arg(long, value_enum, default_value_t)]
    pub kind: KindName,
    /// Print the file instead of writing it.
    #[arg(long)]
    pub print: bool,
    /// Write a contest that accepts the ballots in this file, with room for later values. Takes any file that `cast`
    /// reads, and prints the first rows of its ranking. If the file allows several rankings, shows them with their
    /// options, and asks on a terminal.
    #[arg(long, value_name = "FILE")]
    pub from: Option<PathBuf>,
    /// How to read the file of `--from`.
    #[command(flatten)]
    pub reading: ReadingOptions,
    /// How to rank the ballots of `--from`.
    #[command(flatten)]
    pub ranking: RankingOptions,
}

/// Options that choose the ranking of a new contest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct RankingOptions {
    /// Rank the values of this column. Repeat it for combinations of up to 4 columns.
    #[arg(long, value_name = "COLUMN", requires = "from")]
    pub by: Vec<String>,
    /// Rank by the sum of this column.
    #[arg(long, value_name = "COLUMN", requires = "from", conflicts_with_all = ["average", "best"])]
    pub sum: Option<String>,
    /// Rank by the average of this column.
    #[arg(
        long,
        value_name = "COLUMN",
        requires = "from",
        conflicts_with = "best"
    )]
    pub average: Option<String>,
    /// Rank by the best value of this column: the highest number, but the lowest time or place.
    #[arg(long, value_name = "COLUMN", requires = "from")]
    pub best: Option<String>,
    /// Rank by the number of rows.
    #[arg(long, requires = "from", conflicts_with_all = ["sum", "average", "best"])]
    pub count: bool,
    /// The lowest value wins.
    #[arg(long, requires = "from")]
    pub lowest: bool,
    /// The highest value wins.
    #[arg(long, requires = "from", conflicts_with = "lowest")]
    pub highest: bool,
    /// Number of values that a sum or an average needs for a place. With 0, the lowest sum wins even with fewer
    /// values, as for penalties.
    #[arg(long, value_name = "N", requires = "from", conflicts_with_all = ["best", "count"])]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    pub min_ballots: Option<u32>,
}

/// Kind of ballots that a contest takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum KindName {
    /// Votes, cast by voters.
    #[default]
    Votes,
    /// Scores, given by judges.
    Scores,
}
