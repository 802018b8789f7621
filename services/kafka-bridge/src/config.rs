//! Settings of the bridge, and the options of librdkafka that follow from them.

use std::{collections::BTreeMap, net::SocketAddr};

use bootstrap::{ConnectError, MissingSettings, Platform, Secret};

use crate::route::TopicRoute;

#[cfg(test)]
mod tests;

bootstrap::settings! {
    /// Settings of kafka-bridge, in addition to the shared ones.
    pub struct Config {
        /// Address for probes, metrics and `GET /lag`.
        listen: SocketAddr = SocketAddr::from(([0, 0, 0, 0], 8089)),
        /// URL of Marea's HTTP API.
        server: String = "http://127.0.0.1:8080".into(),
        /// Token with the scope `ballots`. Without one, the contest's limit per address applies.
        token: Secret = Secret::default(),
        /// Up to 32 topics, each with its contest and any fixed fields: `TOPIC=CONTEST?FIELD=VALUE&FIELD=VALUE`, for
        /// example `winners=olympics?outcome=winner`.
        topics: Vec<String> = vec![],
        /// Keys of records that are not fields of the contest, for example `timestamp`.
        ignore_keys: Vec<String> = vec![],
        /// Kafka's brokers, for example `kafka-1:9092,kafka-2:9092`.
        kafka_brokers: Vec<String> = vec![],
        /// Consumer group, the same in every replica.
        kafka_group: String = "marea".into(),
        /// User for SASL. With a user, the defaults are TLS and SCRAM-SHA-512.
        kafka_user: String = String::new(),
        /// Password of that user.
        kafka_password: Secret = Secret::default(),
        /// Further options, named as in librdkafka, for example `security.protocol=ssl,ssl.ca.location=/tls/ca.crt`.
        kafka_options: BTreeMap<String, Secret> = BTreeMap::new(),
    }
    missing: find_missing_settings
}

/// Maximum number of topics. Each has a thread, connections and buffers of its own.
const MAX_TOPICS: usize = 32;

/// Options without which a record could be lost, or an aborted one counted.
const FIXED_OPTIONS: [(&str, &str); 8] = [
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    ("enable.partition.eof", "false"),
    ("isolation.level", "read_committed"),
    // `earliest` would skip deleted records in silence.
    ("auto.offset.reset", "error"),
    // With these two, a rebalance takes all partitions away, and the reader starts afresh.
    ("group.protocol", "classic"),
    ("partition.assignment.strategy", "roundrobin"),
    ("allow.auto.create.topics", "false"),
];

/// Options that `kafka_options` may replace.
const DEFAULT_OPTIONS: [(&str, &str); 10] = [
    ("client.id", "marea-kafka-bridge"),
    // The partitions of a killed replica wait this long.
    ("session.timeout.ms", "10000"),
    ("heartbeat.interval.ms", "1000"),
    // A new topic or partition waits this long.
    ("topic.metadata.refresh.interval.ms", "10000"),
    // These four bound the memory. A fetch counts compressed bytes, and each record in the queue costs half a kilobyte.
    ("fetch.max.bytes", "1000000"),
    ("max.partition.fetch.bytes", "262144"),
    ("queued.max.messages.kbytes", "4096"),
    ("queued.min.messages", "20000"),
    // By default, a full queue stops all fetching for a second.
    ("fetch.queue.backoff.ms", "10"),
    // The system's authorities, wherever it keeps them.
    ("ssl.ca.location", "probe"),
];

/// Options that name a file.
const FILE_OPTIONS: [&str; 3] = [
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
];

fn find_missing_settings(config: &Config, _: &Platform, missing: &mut MissingSettings) {
    if config.kafka_brokers.is_empty() {
        missing.add("kafka_brokers", "is required", "kafka:9092");
    }
    if config.topics.is_empty() {
        missing.add("topics", "is required", "votes=bands");
    }
    if !config.kafka_user.is_empty() && config.kafka_password.is_empty() {
        missing.add(
            "kafka_password",
            "is required with `kafka_user`",
            "PASSWORD",
        );
    }
    if config.kafka_user.is_empty() && !config.kafka_password.is_empty() {
        missing.add("kafka_user", "is required with `kafka_password`", "marea");
    }
}

impl Config {
    /// Returns the route of each topic.
    ///
    /// # Errors
    /// If the setting `topics` is invalid.
    pub fn list_routes(&self) -> Result<Vec<TopicRoute>, ConnectError> {
        let invalid = |reason| ConnectError::Setting(format!("the setting `topics`: {reason}"));
        if self.topics.len() > MAX_TOPICS {
            return Err(invalid(format!(
                "expected at most {MAX_TOPICS} topics; start another bridge for the others"
            )));
        }

        let mut routes: Vec<TopicRoute> = vec![];
        for entry in &self.topics {
            let Some((topic, target)) = entry.split_once('=') else {
                return Err(invalid(format!(
                    "`{entry}` names no contest; expected TOPIC=CONTEST"
                )));
            };

            let route = TopicRoute::parse(topic, target, &self.ignore_keys).map_err(invalid)?;
            if routes.iter().any(|earlier| earlier.topic == route.topic) {
                let advice = "for a second contest, start a bridge with another `kafka_group`";
                return Err(invalid(format!(
                    "`{}` is listed twice; {advice}",
                    route.topic
                )));
            }
            routes.push(route);
        }
        Ok(routes)
    }

    /// Returns all options for librdkafka. They contain the password.
    ///
    /// # Errors
    /// If `kafka_options` changes an option that exact counting depends on, or names a missing file.
    pub fn list_client_options(&self) -> Result<BTreeMap<String, String>, ConnectError> {
        let brokers = self.kafka_brokers.join(",");
        let mut options = BTreeMap::from(DEFAULT_OPTIONS);
        options.extend([
            ("bootstrap.servers", brokers.as_str()),
            ("group.id", &self.kafka_group),
        ]);

        if !self.kafka_user.is_empty() {
            options.extend([
                ("security.protocol", "sasl_ssl"),
                ("sasl.mechanism", "SCRAM-SHA-512"),
                ("sasl.username", &self.kafka_user),
                // A Secret that was made from a file often ends with a line break.
                (
                    "sasl.password",
                    self.kafka_password.expose().trim_end_matches(['\r', '\n']),
                ),
            ]);
        }

        let invalid =
            |reason| ConnectError::Setting(format!("the setting `kafka_options`: {reason}"));
        for (name, value) in &self.kafka_options {
            let name = resolve_alias(name);
            if let Some((_, fixed)) = FIXED_OPTIONS.iter().find(|(fixed, _)| *fixed == name) {
                let reason = format!(
                    "remove `{name}`; it is always `{fixed}`, so that each record counts once"
                );
                return Err(invalid(reason));
            }
            // OpenSSL's own message names neither the file nor the cause.
            if FILE_OPTIONS.contains(&name)
                && value.expose() != "probe"
                && let Err(error) = std::fs::File::open(value.expose())
            {
                return Err(invalid(format!(
                    "cannot read {} for `{name}`: {error}",
                    value.expose()
                )));
            }
            options.insert(name, value.expose());
        }

        options.extend(FIXED_OPTIONS);
        Ok(options
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect())
    }
}

/// Returns the name that this module uses for an option. If both names were set, either value could win.
fn resolve_alias(name: &str) -> &str {
    match name {
        "sasl.mechanisms" => "sasl.mechanism",
        "metadata.broker.list" => "bootstrap.servers",
        "fetch.message.max.bytes" => "max.partition.fetch.bytes",
        "auto.commit.enable" => "enable.auto.commit",
        "topic.auto.offset.reset" => "auto.offset.reset",
        other => other,
    }
}
