//! Options of the commands.

mod cast;
mod contest;
mod init;
mod organizer;

pub use cast::{CastOptions, DecimalMark, FileFormat, ReadingOptions, RowSelection};
pub use contest::{
    BallotLogOptions, BallotOptions, ContestCommand, ExportOptions, FormulaOptions, GateOptions,
    GenerateOptions, StandingsOptions, parse_pair,
};
pub use init::{InitOptions, KindName, RankingOptions};
pub use organizer::{
    AcceptLossOptions, ApplyContestOptions, ChoiceOptions, ClearOptions, CodesOptions, CopyOptions,
    CreateContestOptions, RenameOptions, RevealOptions, StrikeOptions,
};
