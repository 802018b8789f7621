//! Placeholders for `marea up` on the simulated cluster.

use std::collections::BTreeMap;

use crate::{RabbitMqSettings, RedisSettings, Settings, StorageSettings};

#[cfg(test)]
mod tests;

/// Reason why no task has a result.
pub(crate) const EXPLANATION: &str = "the cluster is simulated, so no program ran and there is no result; \
                                      to use a real cluster, start Marea with `marea up --kube-context NAME`";

/// Returns addresses that nothing answers: RFC 2606 reserves the domain `invalid`.
pub(crate) fn placeholder_settings() -> Settings {
    let options = [
        ("aws_endpoint", "http://storage.invalid"),
        ("aws_access_key_id", "simulated"),
        ("aws_secret_access_key", "simulated"),
    ];
    let options: BTreeMap<_, _> = options
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();

    Settings {
        rabbitmq: Some(RabbitMqSettings {
            address: "amqp://rabbitmq.invalid:5672".to_owned(),
            management: "http://rabbitmq.invalid:15672".to_owned(),
        }),
        redis: Some(RedisSettings {
            address: "redis-cluster://redis.invalid:6379".to_owned(),
            admin: "redis-cluster://redis.invalid:6379".to_owned(),
        }),
        storage: Some(StorageSettings {
            url: "s3://simulated/tasks".to_owned(),
            options,
            ..Default::default()
        }),
        secret: "passwords for servers that do not exist".to_owned(),
        python_index: None,
    }
}
