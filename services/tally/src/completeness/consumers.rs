//! Fact 2: nobody except the processes that report has batches.
//!
//! A process that vanished may have received batches, and cannot report them. A queue counts such a process as a
//! consumer until the batches are back in the queue. So there is no proof while a queue has more consumers than there
//! are processes.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use anyhow::ensure;
use messaging::Bus;
use parking_lot::Mutex;

use super::ballot_queues::{BallotQueue, have_postponed_batches_returned};

/// Time for which surplus consumers prevent proof. RabbitMQ notices a lost node after at most 75 s, and version 4.3
/// takes back its consumers' messages 60 s later. But the queue keeps counting those consumers until the node returns.
const MAX_SURPLUS_TIME: Duration = Duration::from_secs(150);

/// Queues with more consumers than there are processes, by name.
#[derive(Default)]
pub(super) struct SurplusConsumers(Mutex<HashMap<String, Surplus>>);

struct Surplus {
    /// Number of consumers above the number of processes.
    excess: u64,
    /// Time since which it has this number.
    since: Instant,
}

impl SurplusConsumers {
    /// Returns true if every queue has exactly one consumer per process, or its surplus ones are tolerated.
    fn are_all_known(&self, queues: &[BallotQueue], processes: usize) -> bool {
        let mut all = self.0.lock();
        let mut are_known = true;

        for queue in queues {
            let name = queue.signal_name();
            let Some(excess) = queue.consumers.checked_sub(processes as u64) else {
                // RabbitMQ reports 0 consumers if the queue's leader does not answer.
                are_known = false;
                continue;
            };

            if excess == 0 {
                all.remove(&name);
                continue;
            }

            let since = Instant::now();
            let surplus = all.entry(name).or_insert(Surplus { excess, since });
            if surplus.excess != excess {
                *surplus = Surplus { excess, since };
            }
            are_known &= surplus.since.elapsed() >= MAX_SURPLUS_TIME;
        }

        are_known
    }

    /// Proves fact 2 for this number of processes.
    pub(super) async fn check_consumers(
        &self,
        bus: &dyn Bus,
        queues: &[BallotQueue],
        processes: usize,
    ) -> anyhow::Result<()> {
        // Without a process, nobody would receive the batches.
        let are_known = processes > 0 && self.are_all_known(queues, processes);
        ensure!(are_known, "the consumers of a queue are not the processes");

        // A tolerated consumer may be a process that has lost only the log. It postpones all of its batches, and cannot
        // report them.
        if queues.iter().any(|one| one.consumers > processes as u64) {
            let have_returned = have_postponed_batches_returned(bus, Duration::ZERO);
            ensure!(have_returned.await?, "batches are postponed");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
