//! Exchanges, queues, bindings and their limits.
//!
//! If the broker has an exchange or task queue of the same name with other properties, the start fails. Ballot queues
//! are declared later, and until such a queue is deleted, each attempt fails and is repeated.
//!
//! Queue arguments keep a broker without a policy from dropping messages. They cannot be changed later, so queues of
//! earlier versions need Marea's policy instead. A process does not start if the broker drops the message of a probe.

mod groups;

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

pub use groups::{DEFAULT_GROUPS, InvalidGroups, ballot_groups, set_ballot_groups};

/// Topic exchange for facts about tasks.
pub const TASKS_EXCHANGE: &str = "marea.tasks";
/// Topic exchange for ballots. Its routing keys are `<kind>.<contest>[.<value>…].<group>.<index>`, so that an operator
/// can bind a queue to all scores of a contest: `scores.<contest>.#`.
pub const BALLOTS_EXCHANGE: &str = "marea.ballots";
/// Direct exchange whose bindings register the existing ballot queues, because asking AMQP for a missing queue closes
/// the channel. Each registered queue has a binding from here to [`REGISTERED_EXCHANGE`], with the queue's key. To read
/// the register, a process publishes messages with such keys here. Messages for registered queues come back
/// through [`REGISTERED_EXCHANGE`]; the others are dropped.
pub const REGISTER_EXCHANGE: &str = "marea.ballots.register";
/// Fanout exchange that returns the messages of registered queues to the process that reads the register.
pub const REGISTERED_EXCHANGE: &str = "marea.ballots.registered";
/// Queue of dead letters: messages that consumers gave up.
pub const DEAD_LETTER_QUEUE: &str = "marea.dead-letter";

/// The queues that a handler consumes as one: a single durable quorum queue, or a group of them. Services refuse
/// requests if a queue reaches an operator's length limit, or if the broker is short of memory or disk space.
#[derive(Debug, PartialEq, Eq)]
pub struct QueueSet {
    /// Name, for example `marea.yaml-manager`, without the prefix that [`BrokerNames`] adds. The queues of a group add
    /// their index: `<name>.<index>`.
    pub name: &'static str,
    /// Types of facts that arrive from [`TASKS_EXCHANGE`].
    pub facts: &'static [&'static str],
    /// Limit of deliveries that a consumer handles concurrently. Applies to each queue of a group.
    pub prefetch: u16,
    /// True for a group of queues, which are named `<name>.<index>`: see [`ballot_groups`].
    pub is_group: bool,
}

impl QueueSet {
    /// Returns a single queue that receives these types of facts.
    const fn single(name: &'static str, facts: &'static [&'static str], prefetch: u16) -> Self {
        Self {
            name,
            facts,
            prefetch,
            is_group: false,
        }
    }

    /// Returns a group of ballot queues. The prefetch lets `tally` count many batches at once. A batch has up to
    /// 256 KiB with thousands of ballots, so a consumer of ten queues has at most 60 MiB in memory.
    const fn group(name: &'static str) -> Self {
        Self {
            name,
            facts: &[],
            prefetch: 24,
            is_group: true,
        }
    }

    /// Returns how many handled deliveries are acknowledged together. A quorum queue writes each acknowledgement to its
    /// disk, and delivers nothing in place of these until then.
    pub fn max_pending_acks(&self) -> usize {
        usize::from(self.prefetch / 4).max(1)
    }

    /// Returns true if one tenant's burst must not hold up the messages of other tenants. [`STATUS_WORKER`] stores a
    /// fact in less time than it would need to set the fact aside.
    pub(crate) fn separates_tenants(&self) -> bool {
        *self == YAML_MANAGER || *self == CLUSTER_APPLIER
    }

    /// Returns the name of the queue on RabbitMQ in which bursts wait. It has the same consumers and its own prefetch.
    pub(crate) fn overflow_queue_name(&self) -> Option<String> {
        self.separates_tenants()
            .then(|| format!("{}.overflow", self.name))
    }

    /// Returns the prefetch of the subscription to one of the set's queues.
    ///
    /// Most deliveries from a queue with an overflow queue are only moved, for which each waits for two disk writes of
    /// the broker. With many at once, a burst leaves the queue faster than it arrives, so no other tenant waits behind
    /// it. A tenant gets half of the handlers from each of the two queues.
    pub(crate) fn choose_prefetch(&self, queue: &str) -> u16 {
        if !self.separates_tenants() {
            self.prefetch
        } else if queue == self.name {
            4 * self.prefetch
        } else {
            self.prefetch / 2
        }
    }

    /// Returns the delays that messages to this set can have, shortest first.
    pub fn delays(&self) -> &'static [Delay] {
        if *self == NOTIFICATIONS {
            &Delay::FOR_RECEIVERS
        } else {
            &Delay::SHORT
        }
    }

    /// Returns the name of the group's queue with an index.
    pub fn member_name(&self, index: usize) -> String {
        format!("{}.{index}", self.name)
    }

    /// Returns the name of the queue for messages to the set as a whole: the single queue, or queue 0 of a group. Such
    /// messages are those with [`Route::Queue`](crate::Route::Queue), delayed messages, and requeued dead letters.
    pub fn first_queue_name(&self) -> String {
        if self.is_group {
            self.member_name(0)
        } else {
            self.name.to_owned()
        }
    }

    /// Returns the last word of a group's name, for example `votes` of `marea.ballots.votes`. Routing keys contain this
    /// word before the index.
    pub fn short_name(&self) -> &'static str {
        self.name.rsplit('.').next().unwrap_or(self.name)
    }
}

/// Submitted tasks to validate.
pub static YAML_MANAGER: QueueSet = QueueSet::single(
    "marea.yaml-manager",
    &["task.submitted"],
    // A delivery waits up to 0.2 s for a cloud's object storage, and keeps its files in memory meanwhile.
    64,
);

/// Tasks to apply, check or delete. Also receives `task.check` messages, which request the next step of a task.
pub static CLUSTER_APPLIER: QueueSet = QueueSet::single(
    "marea.cluster-applier",
    &["task.validated", "task.rollback_requested"],
    // A delivery is a step of a task with several API calls. 64 concurrent steps keep an API server busy.
    64,
);

/// Facts to combine into states of tasks.
pub static STATUS_WORKER: QueueSet = QueueSet::single(
    "marea.status-worker",
    &[
        "task.submitted",
        "task.validated",
        "task.rejected",
        "task.apply_started",
        "task.progress",
        "task.applied",
        "task.failed",
        "task.reverted",
        "task.rollback_requested",
        "task.rollback_blocked",
        "task.rolled_back",
    ],
    // `status-worker` adds up to 256 waiting facts with one call of its store.
    256,
);

/// All task queues.
pub static TASK_QUEUES: [&QueueSet; 3] = [&YAML_MANAGER, &CLUSTER_APPLIER, &STATUS_WORKER];

/// Events on their way to tenants' receivers. Only its consumer declares it, so an installation without receivers does
/// not have it.
pub static NOTIFICATIONS: QueueSet = QueueSet::single(
    "marea.notifications",
    &[],
    // Most deliveries wait for a receiver, which may be slow.
    256,
);

/// Ballots of contests of kind `votes`, unless the contest routes them elsewhere.
pub static VOTES: QueueSet = QueueSet::group("marea.ballots.votes");
/// Ballots of contests of kind `scores`, unless the contest routes them elsewhere.
pub static SCORES: QueueSet = QueueSet::group("marea.ballots.scores");

/// Limit of queues per group.
pub const MAX_GROUP_QUEUES: usize = 32;

/// Returns the queues and groups that tasks and ballots pass through.
pub fn pipeline_queues() -> impl Iterator<Item = &'static QueueSet> + Clone {
    TASK_QUEUES.into_iter().chain(ballot_groups())
}

/// Returns all queues and groups that can have consumers, always in the same order.
pub fn consumed_queues() -> impl Iterator<Item = &'static QueueSet> + Clone {
    pipeline_queues().chain([&NOTIFICATIONS])
}

/// Available delays. Each is a quorum queue `<queue>.delay.<milliseconds>` whose messages expire into their target
/// queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "each is named after its delay")]
pub enum Delay {
    Ms250,
    S1,
    S5,
    S15,
    M1,
    M10,
    H1,
}

impl Delay {
    /// Delays of tasks and ballots, shortest first.
    pub const SHORT: [Delay; 4] = [Delay::Ms250, Delay::S1, Delay::S5, Delay::S15];
    /// Delays of [`NOTIFICATIONS`], shortest first.
    const FOR_RECEIVERS: [Delay; 6] = [
        Delay::S1,
        Delay::S5,
        Delay::S15,
        Delay::M1,
        Delay::M10,
        Delay::H1,
    ];

    /// Returns the delay as a duration.
    pub const fn duration(self) -> Duration {
        Duration::from_millis(match self {
            Self::Ms250 => 250,
            Self::S1 => 1_000,
            Self::S5 => 5_000,
            Self::S15 => 15_000,
            Self::M1 => 60_000,
            Self::M10 => 600_000,
            Self::H1 => 3_600_000,
        })
    }
}

/// Returns the name of the queue that delays messages for `queue`.
pub fn delay_queue_name(delay: Delay, queue: &str) -> String {
    format!("{queue}.delay.{}", delay.duration().as_millis())
}

/// Returns the name of the queue for messages of `queue` that may crash their consumer.
pub fn suspects_queue_name(queue: &str) -> String {
    format!("{queue}.suspects")
}

/// Returns a new name for the temporary queue with which a process tests the broker. Policies for Marea's queues match it.
pub(crate) fn probe_queue_name() -> String {
    format!("marea.probe.{}", Uuid::now_v7().simple())
}

/// Finds a queue or group by name.
pub fn find_queue(name: &str) -> Option<&'static QueueSet> {
    consumed_queues().find(|queue| queue.name == name)
}

/// Finds a group by the last word of its name, for example `votes`.
pub fn find_group(short_name: &str) -> Option<&'static QueueSet> {
    ballot_groups().find(|group| group.short_name() == short_name)
}

/// Names on a broker, with a prefix if several installations share a virtual host.
#[derive(Debug, Clone, Default)]
pub struct BrokerNames {
    prefix: Arc<str>,
}

impl BrokerNames {
    /// `prefix` may be empty.
    pub fn new(prefix: &str) -> Self {
        Self {
            prefix: prefix.into(),
        }
    }

    /// Returns the name of the exchange for facts.
    pub fn tasks_exchange(&self) -> String {
        self.add_prefix(TASKS_EXCHANGE)
    }

    /// Returns the name of the exchange for ballots.
    pub fn ballots_exchange(&self) -> String {
        self.add_prefix(BALLOTS_EXCHANGE)
    }

    /// Adds the prefix to a name of this module.
    pub fn add_prefix(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

/// Time limit for a confirm. After that, the result is unknown. A quorum of three nodes confirms in milliseconds, and a
/// paused node is noticed only by its silence.
pub const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
/// Duration of temporary failures after which a consumer unsubscribes and waits for its dependencies.
pub const OUTAGE_DURATION: Duration = Duration::from_secs(10);
/// Number of redeliveries that makes a message a suspect. A suspect may crash the process, so it is handled alone: then
/// a crash interrupts no other message. A message is never given up because of its number of redeliveries: each crash
/// increases that number for all prefetched messages, not only for the one that caused it.
pub const MIN_SUSPECT_REDELIVERIES: u32 = 3;
/// Deliveries after which the broker drops a message. RabbitMQ 4 defaults to 20, and version 3 has no value for "never".
pub(crate) const DELIVERY_LIMIT: i32 = i32::MAX;
/// Number of crashes while the process handles a message alone, after which the message is given up.
pub const MAX_CRASHES: u32 = 5;
/// Delay after each such crash. A restart for another reason also counts as a crash of the message that is handled
/// alone. Because of the delay, several restarts in quick succession do not all count against the same message.
pub const CRASH_DELAY: Delay = Delay::S5;
/// Panics of a handler after which the message is given up.
pub const MAX_PANICS: u32 = 3;
/// Time limit for a delivery, including retries and the wait while a suspect is handled. Publishing the copy of a
/// postponed message takes a few seconds more, so no delivery stays unacknowledged for more than 60 s. Unfinished
/// messages are delivered again.
pub const HANDLE_TIMEOUT: Duration = Duration::from_secs(45);
/// Time limit for the confirm of a batch of ballots. By then, `ingest` has published the batch to another queue of its
/// group, after 0.5 s, and answered the voters with `outcome-unknown`, after 1 s.
pub const BALLOTS_CONFIRM_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Interval at which a consumer looks for new queues of its group.
pub const DISCOVERY_PAUSE: Duration = Duration::from_secs(5);
/// Pause between two checks for deleted queues and bindings. Short enough that they are back within 10 s.
pub const RESTORE_PAUSE: Duration = Duration::from_secs(5);
/// Limit of published messages without a confirm per publisher. Above about 200, throughput does not grow.
pub const MAX_UNCONFIRMED_MESSAGES: usize = 256;
