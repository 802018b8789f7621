//! Contests, ballots and standings: definitions, checks, the batch format, ledger entries and rankings, without I/O.
//!
//! Ingest, tally, the stores and the command line share this code. A [`Definition`] is valid once parsed. A ballot from
//! a queue is untrusted until [`Definition::check_ballot`] accepts it.
//!
//! Terms: a *lane* holds the ballots of one contest that share a routing key; a *batch* is one message of a lane; a
//! *segment* is a part of a batch with ballots of one request; a *beat* is an empty batch, which reports that all
//! earlier ones are confirmed; a *producer* is one run of an ingest process. A *verdict* says whether a ballot counts,
//! and if not, why.

pub mod api;
pub mod audit;
pub mod ballot;
pub mod batch;
pub mod catch_up;
pub mod chart;
mod contest_state;
pub mod corrections;
pub mod decimal;
pub mod definition;
pub mod duration;
mod edit;
pub mod edition;
pub mod export;
pub mod file_casts;
pub mod forgetting;
pub mod gate;
pub mod generate;
pub mod jury;
pub mod ledger;
pub mod period;
pub mod round;
pub mod samples;
pub mod seal;
pub mod spelling;
pub mod standings;
pub mod strike;
pub mod templates;
mod text_map;
pub mod unread;

pub use audit::Audit;
pub use ballot::{Ballot, BallotFault, BallotId, FieldValue};
pub use batch::Batch;
pub use definition::{ContestKind, ContestRevision, Definition};
pub use edit::Choice;
pub use edition::Edition;
pub use gate::{Gate, NumberedGate};
pub use ledger::{BallotVerdict, EntryNumbers, Increment, LedgerEntry};
pub use round::Round;
pub use standings::Standings;
