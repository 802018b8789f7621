//! What a process knows of the registered keys of a tally.

use std::{collections::HashSet, sync::Arc, time::Instant};

pub(crate) type SharedKeys = Arc<tokio::sync::Mutex<RegisteredKeys>>;

/// Registered keys of one tally.
#[derive(Default)]
pub(crate) struct RegisteredKeys {
    /// [Short forms](ballots::KeyDigest::shorten). A key that shares one with a registered key gets a row beyond the limit.
    pub(crate) digests: HashSet<u64>,
    /// First number that is not known to be taken. The number of `digests`, unless a replaced database has left gaps.
    pub(crate) next: usize,
    /// Time at which the keys were last read because the tally was full.
    pub(crate) read_at: Option<Instant>,
    /// True after it was logged that the tally is full.
    pub(crate) is_full_logged: bool,
}
