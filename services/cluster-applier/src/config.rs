//! Settings of the service.

use std::{collections::BTreeMap, net::SocketAddr};

use apply_engine::{Connection, Engine, Limits};
use bootstrap::{MissingSettings, Platform, Secret};
use jiff::SignedDuration;
use task_services::StorageSettings;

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
        /// `aws_endpoint=http://127.0.0.1:7070`. Without a key, Marea uses the role that the variables `AWS_*` name.
        task_storage_options: BTreeMap<String, Secret> = BTreeMap::new(),
        /// IAM API (AWS or compatible) that creates a user per task, limited to the task's folder. If empty, all tasks
        /// get the key in `task_storage_options`. Required with a role.
        task_storage_iam: String = String::new(),
        /// Whether all tenants get the key in `task_storage_options` if `task_storage_iam` is empty. They can then read
        /// and delete each other's files. Otherwise only the first tenant that uses the storage gets it.
        task_storage_shared: bool = false,
        /// ARN of a policy that becomes the permissions boundary of each such user.
        task_storage_boundary: String = String::new(),
        /// Index of Python packages for computations, which may contain a login: `https://user:password@host/simple`.
        /// If empty, the default of uv.
        task_python_index: Secret = Secret::default(),
        /// Random text from which the passwords of tasks and the keys of their secrets are derived. If it changes, each
        /// task needs `marea rotate`.
        task_secret: Secret = Secret::default(),
    }
    missing: find_missing_settings
}

fn find_missing_settings(config: &Config, platform: &Platform, missing: &mut MissingSettings) {
    missing.require_kubeconfig(&config.kubeconfig);
    config.require_task_servers(platform, missing);
}

impl Config {
    /// Adds the missing settings of the servers that tasks can ask for.
    pub(crate) fn require_task_servers(&self, platform: &Platform, missing: &mut MissingSettings) {
        let has_rabbitmq = !platform.task_rabbitmq.is_empty();
        let has_redis = !platform.task_redis.is_empty();

        if has_rabbitmq && self.task_rabbitmq_admin.is_empty() {
            missing.add(
                "task_rabbitmq_admin",
                "is required with `task_rabbitmq`",
                "http://user:password@host:15672",
            );
        }
        if has_redis && self.task_redis_admin.is_empty() {
            missing.add(
                "task_redis_admin",
                "is required with `task_redis`",
                "redis-cluster://user:password@host:6379",
            );
        }
        if (has_rabbitmq || has_redis) && self.task_secret.is_empty() {
            missing.add(
                "task_secret",
                "is required with `task_rabbitmq` or `task_redis`",
                "$(openssl rand -hex 32)",
            );
        }

        let Some(storage) = self.find_task_storage(platform) else {
            return;
        };
        if !storage.has_key() && !storage.has_role() {
            let example = "aws_access_key_id=ID,aws_secret_access_key=KEY";
            missing.add(
                "task_storage_options",
                "needs the login for `task_storage`, unless Marea has a role",
                example,
            );
        }
        if storage.has_role() && storage.iam.is_none() {
            let need =
                "is required with a role, because tasks never get the credentials of Marea's role";
            missing.add("task_storage_iam", need, "https://iam.amazonaws.com");
        }
    }

    /// Returns the settings of the storage for tasks, if there is one.
    pub(crate) fn find_task_storage(&self, platform: &Platform) -> Option<StorageSettings> {
        if platform.task_storage.is_empty() {
            return None;
        }

        let options = self
            .task_storage_options
            .iter()
            .map(|(name, value)| (name.clone(), value.expose().to_owned()));
        let iam = Some(self.task_storage_iam.clone()).filter(|url| !url.is_empty());
        let iam_boundary =
            Some(self.task_storage_boundary.clone()).filter(|policy| !policy.is_empty());
        Some(StorageSettings {
            url: platform.task_storage.clone(),
            options: options.collect(),
            iam,
            iam_boundary,
            is_shared: self.task_storage_shared,
        })
    }

    /// Creates the engine for a real cluster.
    pub fn create_engine(&self, connection: &Connection) -> Engine {
        let limits = Limits {
            in_flight: self.in_flight.max(1),
            ..Limits::default()
        };
        Engine::new(connection.client.clone(), limits)
            .with_stable_time(SignedDuration::from_secs(self.stable_seconds.into()))
            .with_queue(&self.queue)
            .measuring_pods()
    }
}
