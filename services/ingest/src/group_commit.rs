//! Group commit: ballots that wait together form one batch, which is published and confirmed once for all their
//! requests.
//!
//! While the broker confirms a lane's batches, the next one grows, so load increases the size of batches and not their
//! number. At lower rates, the `pacer` holds batches back for the same effect. A batch is republished with the same id
//! and number until it is confirmed. After [`MAX_ANSWER_DELAY`], requests are answered without a confirm: with an
//! unknown outcome if their batch was published. Ballots that still wait to be published are refused and discarded.
//!
//! A contest has one *lane* or, with routes, one per combination of the values of the fields in `by`. A lane publishes
//! while fewer than `batches_in_flight` of its batches are unconfirmed. Each process numbers its batches per contest,
//! not per lane, without gaps. A batch also carries the number of ballots in it and in all earlier ones, which the
//! audit compares with the ledger. A process that stops ends with an empty batch, which reports that all of its batches
//! are confirmed.

mod backpressure;
mod batch_buffer;
mod batch_numbers;
mod circuit_breaker;
mod gate_warnings;
mod lane;
mod lease;
mod meters;
mod pacer;
mod publish;
mod signals;
mod ticket;

use std::{sync::Arc, time::Duration};

use messaging::Bus;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use uuid::Uuid;

pub use backpressure::{Backpressure, IncompleteUpload};
pub use batch_numbers::{BatchNumbers, generate_request_id};
pub use gate_warnings::GateWarnings;
pub use lane::Lane;
pub use lease::GateLease;
pub use meters::Meters;
pub use ticket::{BatchOutcome, BatchTicket};

use circuit_breaker::CircuitBreaker;

/// Time after the arrival of a ballot at which its request is answered, even without a confirm. From then on, its batch
/// is *overdue*.
pub const MAX_ANSWER_DELAY: Duration = Duration::from_secs(1);

/// Limits of batches and queues.
#[derive(Debug, Clone, Copy)]
pub struct BatchSettings {
    /// Maximum number of unconfirmed batches per lane.
    pub in_flight: usize,
    /// Number of queues for votes.
    pub votes_queues: usize,
    /// Number of queues for each other group.
    pub other_queues: usize,
}

/// Shared parts of all lanes.
pub struct GroupCommit {
    bus: Arc<dyn Bus>,
    /// Id of this process, contained in every batch.
    pub producer: Uuid,
    settings: BatchSettings,
    /// Ballots in memory.
    pub backpressure: Arc<Backpressure>,
    /// Metrics of all lanes.
    pub meters: Meters,
    /// Warnings of stale gates that the broker has confirmed.
    pub gate_warnings: GateWarnings,
    circuit_breaker: Arc<CircuitBreaker>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl GroupCommit {
    /// Creates a group commit for a bus.
    pub fn new(bus: Arc<dyn Bus>, settings: BatchSettings) -> Self {
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let producer = Uuid::now_v7();
        let (backpressure, meters, gate_warnings, circuit_breaker) = Default::default();
        Self {
            bus,
            producer,
            settings,
            backpressure,
            meters,
            gate_warnings,
            circuit_breaker,
            tasks,
            stop,
        }
    }

    /// Ends all lanes once they are empty, and waits for that.
    pub async fn drain(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Starts a task that [`GroupCommit::drain`] waits for.
    pub fn spawn_tracked(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }
}
