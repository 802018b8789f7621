//! Records in the audit log who reads the hidden fields of a contest.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use ballots::LogQuery;
use bootstrap::{Caller, HttpError};
use parking_lot::Mutex;
use task_records::Records;

use crate::definitions::CurrentContest;

/// Time for which a line of the audit log covers further pages of the same reader.
const COVERED_TIME: Duration = Duration::from_mins(10);

/// Times of the latest lines, by reader and log name.
#[derive(Default)]
pub struct HiddenReads(Mutex<HashMap<(String, String), Instant>>);

impl HiddenReads {
    /// Adds a line, unless this page continues a recent export. If that fails, the fields must not be shown.
    pub(super) async fn record(
        &self,
        records: &Records,
        caller: &Caller,
        contest: &CurrentContest,
        query: &LogQuery,
    ) -> Result<(), HttpError> {
        let key = (caller.actor.clone(), contest.log_name());
        self.0.lock().retain(|_, at| at.elapsed() < COVERED_TIME);
        if query.cursor.is_some() && self.0.lock().contains_key(&key) {
            return Ok(());
        }

        let detail = format!("round {}", contest.gate.round);
        let entry =
            caller.describe_change("contest.hidden_exported", &contest.definition.name, &detail);
        records.audit_log().add_entry(&entry).await?;

        self.0.lock().insert(key, Instant::now());
        Ok(())
    }
}
