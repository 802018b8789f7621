//! What the bus reports about the ballot queues.

use std::time::Duration;

use futures::future::try_join_all;
use messaging::{
    BrokerError, Bus, QueueDepth,
    topology::{Delay, QueueSet, ballot_groups, delay_queue_name, suspects_queue_name},
};

use super::in_flight::InFlightTracker;

/// Time within which a postponed batch is delivered again: the longest delay, 15 s, and as much again for the broker.
const MAX_RETURN_TIME: Duration = Duration::from_secs(30);

/// The ballot queues as far as they matter for a proof.
pub(super) enum BallotQueues {
    /// No batch waits anywhere. Only the embedded bus counts its messages exactly enough to say so.
    Empty,
    /// Only markers can prove that these queues have delivered their batches.
    MayHaveBatches(Vec<BallotQueue>),
}

/// One queue of a group.
#[derive(Debug, Clone, Copy)]
pub(super) struct BallotQueue {
    pub(super) group: &'static QueueSet,
    pub(super) index: usize,
    pub(super) consumers: u64,
}

impl BallotQueue {
    /// Returns its name in signals and reports, where a dot would separate fields.
    pub(super) fn signal_name(&self) -> String {
        format!("{}-{}", self.group.short_name(), self.index)
    }
}

/// Finds the queues that may have batches.
pub(super) async fn find_ballot_queues(
    bus: &dyn Bus,
    in_flight: &InFlightTracker,
) -> anyhow::Result<BallotQueues> {
    let depths = try_join_all(ballot_groups().map(|group| bus.group_depths(group))).await?;
    let mut depths: Vec<Vec<QueueDepth>> = depths.into_iter().flatten().collect();

    // The embedded bus has one queue per group.
    if depths.is_empty() {
        let waiting = try_join_all(ballot_groups().map(|group| bus.count_waiting(group))).await?;
        if waiting.iter().all(|waiting| *waiting == 0) {
            return Ok(BallotQueues::Empty);
        }

        // Under load, the queues are hardly ever empty. They deliver in order, so markers work here too. But an earlier
        // process may have postponed batches, which this one does not report until they are delivered again.
        let have_returned = have_postponed_batches_returned(bus, in_flight.consuming_time());
        anyhow::ensure!(have_returned.await?, "batches are postponed");
        for group in ballot_groups() {
            depths.push(vec![bus.queue_depth(group.name).await?]);
        }
    }

    let mut queues = Vec::new();
    for (group, depths) in ballot_groups().zip(depths) {
        for (index, depth) in depths.into_iter().enumerate() {
            queues.push(BallotQueue {
                group,
                index,
                consumers: depth.consumers,
            });
        }
    }
    Ok(BallotQueues::MayHaveBatches(queues))
}

/// Returns true if all batches that a process had postponed seem to have been delivered again. `age` is the time
/// since that process ended. After [`MAX_RETURN_TIME`], the delays have only batches that running processes have
/// postponed, and report. They may never be empty, because the batches of an unreadable contest are postponed again
/// and again.
pub(super) async fn have_postponed_batches_returned(
    bus: &dyn Bus,
    age: Duration,
) -> Result<bool, BrokerError> {
    let mut queues = Vec::new();
    for group in ballot_groups() {
        if age < MAX_RETURN_TIME {
            // From the longest delay on, as in `Bus::count_waiting`.
            let delays = Delay::SHORT.into_iter().rev();
            queues.extend(delays.map(|delay| delay_queue_name(delay, group.name)));
        }
        queues.push(suspects_queue_name(group.name));
    }

    let depths = try_join_all(queues.iter().map(|queue| bus.queue_depth(queue))).await?;
    Ok(depths.iter().all(|depth| depth.ready == 0))
}
