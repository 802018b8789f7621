//! A `kind: Job` runs once per spec, even if its TTL (`ttlSecondsAfterFinished`) deletes it before Marea reads it.
//!
//! The [`intents`] to create such Jobs are recorded first, so that no Job runs again after a crash. The [`ends`] of
//! deleted Jobs come from the [`finished_jobs`] that the watch saw, or from the history of the API server.
//!
//! If neither that history nor an event shows how a Job ended, or if it is unknown whether the Job ran at all, the
//! revision fails with `job_outcome_unknown`. The doubt justifies neither a second run nor a revert, so a person decides.

mod ends;
pub(crate) mod finished_jobs;
mod intents;
#[cfg(test)]
mod tests;

pub(crate) use ends::{DELETED, END_UNKNOWN, JobEndFinder, JobEnds, assess_deleted_job};
pub use intents::JOB_OUTCOME_UNKNOWN;
pub(crate) use intents::{JobIntents, PendingJobs, is_created_at_most_once, record_unused_intents};
