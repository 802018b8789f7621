//! Ballots that the clients cast, and which of them were acknowledged.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicU64, Ordering},
    time::Instant,
};

use parking_lot::Mutex;
use serde_json::Value;

/// Records of one contest.
#[derive(Default)]
pub struct Records {
    /// Ballots by id.
    pub ballots: Mutex<HashMap<String, SentBallot>>,
    /// Number of ballots whose generated id is not known yet, or never will be because their request failed. Each may
    /// be in the log.
    pub without_id: AtomicU64,
    /// Number of acknowledgements, repeated ones included.
    pub acknowledged: AtomicU64,
    /// Number of ballots sent, repeated ones included.
    pub sent: AtomicU64,
}

/// A ballot with an id.
#[derive(Debug, Clone, Default)]
pub struct SentBallot {
    /// Contents sent under the id; several if clients conflict.
    pub contents: Vec<Value>,
    /// Name of the voter.
    pub voter: Option<String>,
    /// URL of the ingest and time of each acknowledgement.
    pub acknowledgements: Vec<(String, Instant)>,
}

impl Records {
    /// Records content that is about to be sent under an id.
    pub fn record_content(&self, id: &str, fields: &Value, voter: Option<&str>) {
        let mut ballots = self.ballots.lock();
        let ballot = ballots.entry(id.to_owned()).or_default();
        ballot.voter = voter.map(str::to_owned);
        if !ballot.contents.contains(fields) {
            ballot.contents.push(fields.clone());
        }
    }

    /// Records an acknowledgement.
    pub fn record_acknowledgement(&self, id: &str, ingest: &str) {
        self.acknowledged.fetch_add(1, Ordering::Relaxed);
        let acknowledgement = (ingest.to_owned(), Instant::now());
        self.ballots
            .lock()
            .get_mut(id)
            .expect("its content was recorded")
            .acknowledgements
            .push(acknowledgement);
    }

    /// Records sent ballots, and how many of them have no id yet.
    pub fn record_sent(&self, ballots: usize, without_id: usize) {
        self.without_id
            .fetch_add(without_id as u64, Ordering::Relaxed);
        self.sent.fetch_add(ballots as u64, Ordering::Relaxed);
    }

    /// Records that ballots without an id got theirs or were certainly refused.
    pub fn record_answered(&self, without_id: usize) {
        self.without_id
            .fetch_sub(without_id as u64, Ordering::Relaxed);
    }

    /// Returns the maximum number of distinct ballots in the log.
    pub fn max_ballots(&self) -> u64 {
        self.ballots.lock().len() as u64 + self.without_id.load(Ordering::Relaxed)
    }
}
