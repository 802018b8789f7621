//! Decides when the calls of one process start, and what follows a failure. Does no I/O.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use pieces::{ListedPiece, RunDescription};

use crate::{execute::ErrorLog, object_copy::ObjectCopy, worker::RETRY_BACKOFF};

/// A call of the function for a piece or a batch. Its times are those of [`Executor::read_clock`](crate::Executor).
#[derive(Default)]
pub(super) struct Call {
    pub pieces: Vec<ListedPiece>,
    /// Number of attempts that have failed.
    pub failures: u32,
    /// CPU time of these attempts.
    pub cpu_micros: u64,
    /// Time at which it may start, or has started.
    pub begin: Duration,
    /// Maximum number of calls that run while it does, including itself.
    max_calls: usize,
    /// Log of the attempt, if other calls run at the same time.
    pub log: ErrorLog,
    pub copies: Vec<ObjectCopy>,
}

/// The calls of a worker that have no result yet.
pub(in crate::worker) struct CallQueue {
    concurrency: usize,
    retries: u32,
    time_limit: Option<Duration>,
    waiting: VecDeque<Call>,
    /// By their numbers, so the oldest is first.
    pub(super) running: BTreeMap<u64, Call>,
    last_number: u64,
}

impl CallQueue {
    pub fn new(run: &RunDescription) -> Self {
        Self {
            concurrency: run.options.count_calls() as usize,
            retries: run.attempts.retries.into(),
            time_limit: run.attempts.time_limit,
            waiting: VecDeque::new(),
            running: BTreeMap::new(),
            last_number: 0,
        }
    }

    pub fn add(&mut self, pieces: Vec<ListedPiece>) {
        self.waiting.push_back(self.create_call(pieces));
    }

    pub(super) fn create_call(&self, pieces: Vec<ListedPiece>) -> Call {
        Call {
            pieces,
            max_calls: self.concurrency,
            ..Call::default()
        }
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.running.is_empty()
    }

    pub fn has_room(&self) -> bool {
        self.waiting.len() + self.running.len() < self.concurrency
    }

    /// Returns the time until the next waiting call may start.
    pub fn measure_pause(&self, now: Duration) -> Duration {
        self.waiting
            .iter()
            .map(|call| call.begin.saturating_sub(now))
            .min()
            .unwrap_or_default()
    }

    pub(super) fn find_next(&self) -> Option<&Call> {
        self.waiting.front()
    }

    /// Returns the position of the waiting call that may start now.
    pub fn find_due(&self, now: Duration) -> Option<usize> {
        let position = self.waiting.iter().position(|call| call.begin <= now)?;
        let has_room = |call: &Call| self.running.len() < call.max_calls;
        (has_room(&self.waiting[position]) && self.running.values().all(has_room))
            .then_some(position)
    }

    /// Lets that call count as running, and returns its number.
    pub(super) fn start(&mut self, position: usize, now: Duration) -> u64 {
        let call = self
            .waiting
            .remove(position)
            .expect("the position is that of a waiting call");
        self.last_number += 1;
        let call = Call {
            begin: now,
            log: ErrorLog::default(),
            ..call
        };
        self.running.insert(self.last_number, call);
        self.last_number
    }

    pub(super) fn find_time_limit(&self, call: &Call) -> Option<Duration> {
        self.time_limit
            .map(|limit| limit.saturating_mul(call.pieces.len() as u32))
    }

    /// Returns the number of each running call that has a time limit, and the time that it has left.
    pub fn list_time_left(&self, now: Duration) -> impl Iterator<Item = (u64, Duration)> {
        self.running.iter().map_while(move |(number, call)| {
            Some((
                *number,
                self.find_time_limit(call)?
                    .saturating_sub(now.saturating_sub(call.begin)),
            ))
        })
    }

    /// Lets the running calls start again, which costs no retry.
    pub fn restart_running(&mut self) {
        std::mem::take(&mut self.running)
            .into_values()
            .rev()
            .for_each(|call| self.waiting.push_front(call));
    }

    /// Does the same if one of them has ended the process. Half as many run at once then, until that one is alone.
    pub fn separate_running(&mut self) {
        let max_calls = self.running.len().div_ceil(2);
        self.running
            .values_mut()
            .for_each(|call| call.max_calls = max_calls);
        self.restart_running();
    }

    /// Plans the halves or the retry of a call that has failed. Returns the call if its failure is final.
    pub(super) fn fail(&mut self, mut call: Call, may_retry: bool, now: Duration) -> Option<Call> {
        if call.pieces.len() > 1 {
            let second = call.pieces.split_off(call.pieces.len().div_ceil(2));
            for pieces in [second, call.pieces] {
                self.waiting.push_front(Call {
                    pieces,
                    max_calls: call.max_calls,
                    ..Call::default()
                });
            }
            return None;
        }

        call.failures += 1;
        if !may_retry || call.failures > self.retries {
            return Some(call);
        }

        self.waiting.push_back(Call {
            begin: now + RETRY_BACKOFF.pause_after(call.failures - 1),
            ..call
        });
        None
    }
}
