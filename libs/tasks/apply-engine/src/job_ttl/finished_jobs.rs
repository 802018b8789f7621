//! Remembers the results of Jobs, as reported by the watch. A Job that was deleted by its TTL can no longer be read.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
};

use parking_lot::Mutex;

/// Number of remembered Jobs. The end of a Job is needed within seconds of its deletion.
const MAX_REMEMBERED: usize = 20_000;

/// Ends of the last [`MAX_REMEMBERED`] Jobs by uid. Clones share the data.
#[derive(Debug, Clone, Default)]
pub(crate) struct FinishedJobs(Arc<Mutex<Remembered>>);

#[derive(Debug, Default)]
struct Remembered {
    complete: HashMap<String, bool>,
    oldest_first: VecDeque<String>,
}

impl FinishedJobs {
    /// Records whether the Job completed or failed.
    pub(crate) fn record(&self, uid: &str, complete: bool) {
        let mut remembered = self.0.lock();
        if remembered
            .complete
            .insert(uid.to_owned(), complete)
            .is_some()
        {
            return;
        }
        remembered.oldest_first.push_back(uid.to_owned());
        if remembered.oldest_first.len() > MAX_REMEMBERED
            && let Some(oldest) = remembered.oldest_first.pop_front()
        {
            remembered.complete.remove(&oldest);
        }
    }

    /// Returns true if the Job completed, false if it failed, and `None` if the end was not seen.
    pub(crate) fn get(&self, uid: &str) -> Option<bool> {
        self.0.lock().complete.get(uid).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_ends_are_forgotten_first() {
        let jobs = FinishedJobs::default();
        for number in 0..=MAX_REMEMBERED {
            jobs.record(&number.to_string(), number % 2 == 0);
        }
        assert_eq!(
            (jobs.get("0"), jobs.get("1"), jobs.get("2")),
            (None, Some(false), Some(true))
        );
    }
}
