//! Lists, sets, streams and numbers in Redis or Valkey, on one server or in a cluster.

mod client;
mod connector;
mod stream;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc};

use ::redis::{Cmd, FromRedisValue, Value, cmd};
use async_trait::async_trait;
use scaling::{
    Measurement, MissingReason, Query,
    catalog::{Key, SourceType, ValueType},
    parse_quantity,
};

use self::client::RedisClient;
use super::{
    PodValues, Source, SourceError, SourceFactory, SourceSettings,
    http_source::{CA, CLIENT_CERT, CLIENT_KEY, PASSWORD, TIMEOUT, USERNAME},
};

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "redis",
    setting_keys: &[
        // `redis-cluster://host:port?node=host:port` names several nodes. One is enough to find the others.
        Key::required(
            "url",
            ValueType::Url(&["redis", "rediss", "redis-cluster", "rediss-cluster"]),
        ),
        USERNAME,
        PASSWORD,
        CA,
        CLIENT_CERT,
        CLIENT_KEY,
        TIMEOUT,
    ],
    query_keys: &[
        Key::required("key", ValueType::Text),
        Key::required(
            "measure",
            ValueType::OneOf(&["list_length", "stream_lag", "stream_pending", "number"]),
        )
        .without_pod_values(&["list_length"]),
        Key::required_for(
            "group",
            ValueType::Text,
            "measure",
            &["stream_lag", "stream_pending"],
        ),
    ],
    per_workload: false,
    exists_without_pods: true,
    has_pod_values: true,
};

/// The type with its constructor.
pub const FACTORY: SourceFactory = SourceFactory {
    source_type: TYPE,
    create,
};

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    Ok(Arc::new(RedisClient::new(settings)?))
}

#[async_trait]
impl Source for RedisClient {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let key = query.setting("key");
        match query.setting("measure") {
            "list_length" => Ok(Measurement::of(
                parse::<u64>(self.count_elements(key).await?)? as f64,
            )),
            "number" => {
                match parse::<Option<String>>(self.run(key, &command("GET", key)).await?)? {
                    None => Ok(Measurement::Missing(MissingReason::Empty)),
                    Some(text) => Ok(parse_quantity(&text).map_or(
                        Measurement::Missing(MissingReason::NotANumber),
                        Measurement::of,
                    )),
                }
            }
            measure => {
                let groups = self.run(key, cmd("XINFO").arg("GROUPS").arg(key)).await?;
                stream::read_group(parse(groups)?, read_group_name(query)?, measure)
                    .map(Measurement::of)
            }
        }
    }

    /// Returns the number per field of a hash, or the pending entries per consumer of a stream. Fields and consumers
    /// have the names of the pods.
    async fn measure_pods(
        &self,
        query: &Query,
        _pod_label: &str,
    ) -> Result<PodValues, SourceError> {
        let key = query.setting("key");
        match query.setting("measure") {
            "list_length" => Err(SourceError::setting(
                "measure",
                "`list_length` has no values per pod",
            )),
            "number" => {
                let fields: BTreeMap<String, String> =
                    parse(self.run(key, &command("HGETALL", key)).await?)?;
                Ok(fields
                    .into_iter()
                    .map(|(pod, text)| (pod, parse_quantity(&text).unwrap_or(f64::NAN)))
                    .collect())
            }
            _ => {
                let group = read_group_name(query)?;
                let consumers = self
                    .run(key, cmd("XINFO").arg("CONSUMERS").arg(key).arg(group))
                    .await?;
                stream::read_consumers(parse(consumers)?)
            }
        }
    }
}

impl RedisClient {
    /// Counts the elements of a list, set or sorted set. Redis deletes them with their last element, so a missing key
    /// has none.
    async fn count_elements(&self, key: &str) -> Result<Value, SourceError> {
        // `LLEN` comes first, because a user who reads lists may have no right to run other commands.
        let (address, reason) = match self.run(key, &command("LLEN", key)).await {
            Err(SourceError::Refused { address, reason }) if reason.contains("WRONGTYPE") => {
                (address, reason)
            }
            answer => return answer,
        };

        let key_type: String = parse(self.run(key, &command("TYPE", key)).await?)?;
        let name = match key_type.as_str() {
            // The last element may have been removed in the meantime.
            "zset" | "none" => "ZCARD",
            "set" => "SCARD",
            other => {
                let reason = format!(
                    "{reason}; the key is a {other}, but `list_length` counts lists and sets"
                );
                return Err(SourceError::Refused { address, reason });
            }
        };

        self.run(key, &command(name, key)).await
    }
}

fn command(name: &str, key: &str) -> Cmd {
    let mut command = cmd(name);
    command.arg(key);
    command
}

fn read_group_name(query: &Query) -> Result<&str, SourceError> {
    let group = query.settings.get("group");
    group
        .map(String::as_str)
        .ok_or_else(|| SourceError::setting("group", "is required for streams"))
}

fn parse<T: FromRedisValue>(value: Value) -> Result<T, SourceError> {
    T::from_redis_value(value).map_err(|error| SourceError::UnexpectedAnswer(error.to_string()))
}
