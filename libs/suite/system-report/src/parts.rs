//! The services and stores of a report, and the metrics that describe them.

/// Part for the figures about ballots.
pub const BALLOTS: &str = "ballots";
/// Part for the depth of the queue of dead letters.
pub const DEAD_LETTERS: &str = "dead-letters";

/// Services that handle the messages of queues, and are scaled by their depth.
pub const CONSUMERS: [&str; 4] = ["yaml-manager", "cluster-applier", "status-worker", "tally"];
/// Services that tasks and ballots pass through, in their order.
pub const PIPELINE_SERVICES: [&str; 6] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
    "ingest",
    "tally",
];
/// The other services.
pub const OTHER_SERVICES: [&str; 3] = ["console", "autoscaler", "versions"];

/// Returns the names of all services.
pub fn list_services() -> impl Iterator<Item = &'static str> {
    PIPELINE_SERVICES.into_iter().chain(OTHER_SERVICES)
}

/// Returns the service that consumes a queue, or a group of ballot queues.
pub fn find_consumer(queue: &str) -> Option<&'static str> {
    let name = queue.strip_prefix("marea.")?;
    let name = if name.starts_with("ballots.") {
        "tally"
    } else {
        name
    };
    CONSUMERS.into_iter().find(|consumer| *consumer == name)
}

/// A server that services depend on.
#[derive(Debug)]
pub struct Store {
    /// Name in the report.
    pub name: &'static str,
    /// Name of the server in sentences.
    pub server: &'static str,
    /// Name in sentences if `marea up` replaces the server.
    pub replacement: &'static str,
    /// Its checks in `/readyz`.
    pub checks: &'static [&'static str],
    /// Histogram of the calls to it.
    pub histogram: &'static str,
    /// Effect of an outage.
    pub outage: &'static str,
}

/// Operation of a store that waits for a change on purpose, so that percentiles leave it out.
pub const WAITING_OPERATION: &str = "changed";
/// End of the routes that do the same.
pub const WAITING_ROUTE: &str = "/changes";

/// Name of the broker among the [`STORES`].
pub const BROKER: &str = "rabbitmq";
/// Name of the object storage.
pub const OBJECT_STORAGE: &str = "object-storage";
/// Name of the store of states and counters.
pub const REDIS: &str = "redis";
/// Name of the store of the ballot log.
pub const MONGODB: &str = "mongodb";
/// Name of the API server.
pub const KUBERNETES: &str = "kubernetes";

/// All stores.
pub const STORES: [Store; 5] = [
    Store {
        name: BROKER,
        server: "RabbitMQ",
        replacement: "Embedded queues",
        checks: &["bus"],
        histogram: "messaging_publish_confirm_seconds",
        outage: "new tasks and ballots are refused",
    },
    Store {
        name: OBJECT_STORAGE,
        server: "Object storage",
        replacement: "Embedded records",
        checks: &["records"],
        histogram: "marea_blobs_operation_seconds",
        outage: "new tasks are refused, and standings do not settle",
    },
    Store {
        name: REDIS,
        server: "Redis",
        replacement: "Embedded cache",
        checks: &["states", "tallies"],
        histogram: "marea_state_operation_seconds",
        outage: "tasks and ballots wait in their queues",
    },
    Store {
        name: MONGODB,
        server: "MongoDB",
        replacement: "Embedded log",
        checks: &["log"],
        histogram: "marea_ballots_operation_seconds",
        outage: "ballots wait in their queues",
    },
    Store {
        name: KUBERNETES,
        server: "Kubernetes",
        replacement: "Simulated cluster",
        checks: &["cluster"],
        histogram: "marea_cluster_request_duration_seconds",
        outage: "tasks wait until it answers",
    },
];
