//! The commands of `marea` for contests: they manage contests, cast ballots and import files of ballots.

pub mod cast;
pub mod contest;
pub mod options;
mod requests;
pub mod vote;
