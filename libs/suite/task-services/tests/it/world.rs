//! Real servers for tasks.

use std::collections::{BTreeMap, BTreeSet};

use task_model::{Revision, TaskId, TaskServer};
use task_services::{
    Limits, RabbitMqSettings, RedisSettings, ServerAccess, Settings, StorageSettings, TaskServers,
};
use testkit::{RabbitMq, RedisCluster, S3};

/// Bucket of all tasks.
pub const BUCKET: &str = "tasks";
/// Limits that a test reaches soon.
pub const LIMITS: Limits = Limits {
    max_queues: 2,
    max_queue_bytes: 1_000,
    uploads_of: None,
    outputs_of: None,
};

/// A task with the variables of its pods.
pub struct Task {
    pub id: TaskId,
    pub variables: BTreeMap<String, String>,
}

impl Task {
    /// Creates a task that needs one server.
    pub async fn create(services: &TaskServers, need: TaskServer) -> Self {
        let id = TaskId::new();
        Self {
            id,
            variables: provide(services, id, need, 1, &BTreeMap::new())
                .await
                .variables,
        }
    }

    /// Returns a variable of the pods.
    pub fn get(&self, variable: &str) -> &str {
        &self.variables[variable]
    }
}

pub async fn provide(
    services: &TaskServers,
    task: TaskId,
    need: TaskServer,
    generation: Revision,
    known: &BTreeMap<String, String>,
) -> ServerAccess {
    services
        .provide(task, &BTreeSet::from([need]), generation, &LIMITS, known)
        .await
        .expect("the server answers")
}

pub fn connect(settings: Settings) -> TaskServers {
    TaskServers::new(Settings {
        secret: "a secret for tests only ".repeat(2),
        ..settings
    })
    .expect("valid settings")
}

pub fn rabbitmq_settings(broker: &RabbitMq) -> RabbitMqSettings {
    RabbitMqSettings {
        address: broker.authorities()[0].clone(),
        management: broker.management(0).to_owned(),
    }
}

pub fn redis_settings(cluster: &RedisCluster) -> RedisSettings {
    RedisSettings {
        address: format!("redis-cluster://127.0.0.1:{}", cluster.port(0)),
        admin: cluster.url(),
    }
}

/// Creates the bucket.
pub fn storage_settings(s3: &S3, iam: Option<&str>) -> StorageSettings {
    let options = [
        ("aws_endpoint", s3.url()),
        ("aws_region", s3.region()),
        ("aws_access_key_id", s3.key()),
        ("aws_secret_access_key", s3.secret()),
    ];
    let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let url = format!("{}/of/marea", s3.create_bucket(BUCKET));
    StorageSettings {
        url,
        options: BTreeMap::from(options),
        iam: iam.map(str::to_owned),
        ..StorageSettings::default()
    }
}
