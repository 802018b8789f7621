//! Creates consumers, and handles their callbacks: logs, errors and rebalances.

use std::{collections::BTreeMap, sync::Arc};

use bootstrap::ConnectError;
use parking_lot::Mutex;
use rdkafka::{
    ClientConfig, ClientContext, Offset, TopicPartitionList,
    config::RDKafkaLogLevel,
    consumer::{BaseConsumer, Consumer as _, ConsumerContext},
    error::{KafkaError, KafkaResult, RDKafkaErrorCode},
    types::RDKafkaRespErr,
};

use super::{
    log_throttle::LogThrottle,
    survey::{Survey, survey_partitions},
};

pub(super) type Consumer = BaseConsumer<Callbacks>;

/// Outcome of a rebalance: the partitions that the consumer reads from now on, if any.
pub(super) type Rebalance = KafkaResult<Option<Survey>>;

/// State of the callbacks, which run within `poll`.
#[derive(Default)]
pub(super) struct Callbacks {
    /// For a member of the group, the client that finds its starts.
    observer: Option<Arc<Consumer>>,
    rebalance: Mutex<Option<Rebalance>>,
    last_error: Mutex<Option<String>>,
    throttle: LogThrottle,
}

/// Creates a consumer that only asks about offsets. Unlike a member, it also sees those of open transactions.
pub(super) fn create_observer(
    options: &BTreeMap<String, String>,
) -> Result<Consumer, ConnectError> {
    let mut options = options.clone();
    options.insert("isolation.level".to_owned(), "read_uncommitted".to_owned());
    create_consumer(&options, Callbacks::default())
}

/// Creates a consumer that can join the group.
pub(super) fn create_member(
    options: &BTreeMap<String, String>,
    observer: Arc<Consumer>,
) -> Result<Consumer, ConnectError> {
    create_consumer(
        options,
        Callbacks {
            observer: Some(observer),
            ..Callbacks::default()
        },
    )
}

fn create_consumer(
    options: &BTreeMap<String, String>,
    callbacks: Callbacks,
) -> Result<Consumer, ConnectError> {
    let mut config: ClientConfig = options.clone().into_iter().collect();
    config.set_log_level(RDKafkaLogLevel::Warning);

    config.create_with_context(callbacks).map_err(|error| {
        let reason = match error {
            // The whole error would repeat the value, which may be secret.
            KafkaError::ClientConfig(_, description, _, _)
            | KafkaError::ClientCreation(description) => description,
            other => other.to_string(),
        };
        ConnectError::Setting(format!("the setting `kafka_options`: {reason}"))
    })
}

impl Callbacks {
    /// Returns the outcome of the rebalance in the last `poll`, if there was one.
    pub fn take_rebalance(&self) -> Option<Rebalance> {
        self.rebalance.lock().take()
    }

    /// Returns the latest problem with a connection, which says more than the time-out of a request.
    pub fn take_last_error(&self) -> Option<String> {
        self.last_error.lock().take()
    }
}

impl ClientContext for Callbacks {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, message: &str) {
        // `error` gets the failed connections, too.
        if facility != "FAIL" && self.throttle.is_due(facility) {
            tracing::warn!(facility, reason = message, "librdkafka reports a problem");
        }
    }

    fn error(&self, error: KafkaError, reason: &str) {
        let code = error.rdkafka_error_code();
        // The first only sums up other errors, and the reader explains the second.
        if matches!(
            code,
            Some(RDKafkaErrorCode::AllBrokersDown | RDKafkaErrorCode::AutoOffsetReset)
        ) {
            return;
        }

        *self.last_error.lock() = Some(reason.to_owned());
        if self.throttle.is_due(&error.to_string()) {
            tracing::warn!(reason, "Kafka reports an error; retrying");
        }
    }
}

impl ConsumerContext for Callbacks {
    fn rebalance(
        &self,
        consumer: &Consumer,
        event: RDKafkaRespErr,
        partitions: &mut TopicPartitionList,
    ) {
        let outcome = if event == RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS {
            // The group waits for this call, even if the starts are unknown. The reader then reads nothing.
            let survey = set_starts(self.observer.as_deref().unwrap_or(consumer), partitions);
            consumer.assign(partitions).and(survey)
        } else {
            consumer.unassign().map(|()| None)
        };
        *self.rebalance.lock() = Some(outcome);
    }
}

/// Gives each partition the offset at which reading begins. All belong to one topic.
fn set_starts(consumer: &Consumer, partitions: &mut TopicPartitionList) -> Rebalance {
    let Some(topic) = partitions
        .elements()
        .first()
        .map(|entry| entry.topic().to_owned())
    else {
        return Ok(None);
    };
    let numbers: Vec<_> = partitions
        .elements()
        .iter()
        .map(|entry| entry.partition())
        .collect();

    let survey = survey_partitions(consumer, &topic, &numbers)?;
    for (partition, start) in &survey.starts {
        partitions.set_partition_offset(&topic, *partition, Offset::Offset(start.offset))?;
    }
    Ok(Some(survey))
}
