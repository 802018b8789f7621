//! Options of the commands.

mod contest;
mod organizer;

pub use contest::{
    BallotLogOptions, BallotOptions, CastOptions, ContestCommand, ExportOptions, FileFormat,
    GateOptions, GenerateOptions, InitOptions, KindName, RankingOptions, ReadingOptions,
    RowSelection, StandingsOptions, parse_pair,
};
pub use organizer::{
    AcceptLossOptions, ApplyContestOptions, ChoiceOptions, ClearOptions, CodesOptions, CopyOptions,
    CreateContestOptions, RenameOptions, RevealOptions, StrikeOptions,
};
