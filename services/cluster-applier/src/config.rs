//! Settings of the service.

use std::{collections::BTreeMap, net::SocketAddr};

use apply_engine::{Connection, Engine, Limits};
use bootstrap::Secret;
use jiff::SignedDuration;

bootstrap::settings! {
    /// Settings of cluster-applier.
    pub struct Config {
        /// Address of the internal HTTP interface.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8083))),
        /// Path of a kubeconfig. If empty, the default kubeconfig is used, or the pod's own ServiceAccount if there is
        /// none.
        kubeconfig: String = String::new(),
        /// Context in the kubeconfig. If empty, the current one.
        kube_context: String = String::new(),
        /// Further clusters for `?target=`, as `name=context`.
        targets: BTreeMap<String, String> = BTreeMap::new(),
        /// Namespaces to watch. If empty, all of them, which needs the right to watch all namespaces.
        watch_namespaces: Vec<String> = vec![],
        /// Name of the LocalQueue of Kueue in each tenant's namespace, through which the pods of tasks go. If empty,
        /// Marea does not use Kueue.
        queue: String = String::new(),
        /// Maximum number of concurrent requests to one API server.
        in_flight: usize = 32,
        /// Seconds for which a new container without a readiness probe has to stay up on a real cluster before it counts
        /// as healthy, unless the revision sets `stable_for`.
        stable_seconds: u32 = 5,
        /// Seconds after which an unfinished deletion of a task is reported as blocked.
        rollback_seconds: u32 = 120,
        /// Management API of the RabbitMQ in `task_rabbitmq`, with an administrator's login:
        /// `http://user:password@host:15672`.
        task_rabbitmq_admin: Secret = Secret::default(),
        /// The Redis in `task_redis`, with the login of a user who may manage users:
        /// `redis-cluster://user:password@host:6379`.
        task_redis_admin: Secret = Secret::default(),
        /// Options of the object storage in `task_storage`, named as in the Rust crate `object_store`, for example
        /// `aws_endpoint=http://127.0.0.1:7070`.
        task_storage_options: BTreeMap<String, Secret> = BTreeMap::new(),
        /// IAM API (AWS or compatible) that creates a user per task, limited to the task's folder. If empty, all tasks
        /// get the login of `task_storage_options`.
        task_storage_iam: String = String::new(),
        /// Index of Python packages for computations, which may contain a login: `https://user:password@host/simple`.
        /// If empty, the default of uv.
        task_python_index: Secret = Secret::default(),
        /// Random text from which the passwords of tasks and the keys of their secrets are derived. If it changes, each
        /// task needs `marea rotate`.
        task_secret: Secret = Secret::default(),
    }
}

impl Config {
    /// Creates the engine for a real cluster.
    pub fn create_engine(&self, connection: &Connection) -> Engine {
        let limits = Limits { in_flight: self.in_flight.max(1), ..Limits::default() };
        Engine::new(connection.client.clone(), limits)
            .with_stable_time(SignedDuration::from_secs(self.stable_seconds.into()))
            .with_queue(&self.queue)
            .measuring_pods()
    }
}
