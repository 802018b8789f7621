//! Asks Kafka how far the group has read a topic.

use std::{collections::BTreeMap, time::Duration};

use rdkafka::{
    Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _, ConsumerContext},
    error::{KafkaError, KafkaResult, RDKafkaErrorCode},
};

use super::topic_id::fetch_topic_id;
use crate::offsets::{PartitionOffsets, PartitionStart, TopicId};

/// Time limit for each request to Kafka.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// State of some partitions of a topic.
#[derive(Debug, Clone)]
pub(super) struct Survey {
    /// Id that the topic had before anything else was read.
    pub topic_id: TopicId,
    /// Start of each partition.
    pub starts: BTreeMap<i32, PartitionStart>,
}

impl Survey {
    /// Returns the lag of all its partitions.
    pub fn sum_lag(&self) -> u64 {
        self.starts.values().map(|start| start.lag).sum()
    }
}

/// Surveys all partitions of a topic.
pub(super) fn survey_topic(
    consumer: &BaseConsumer<impl ConsumerContext>,
    topic: &str,
) -> KafkaResult<Survey> {
    let metadata = consumer.fetch_metadata(Some(topic), REQUEST_TIMEOUT)?;
    let described = metadata
        .topics()
        .first()
        .ok_or(KafkaError::MetadataFetch(RDKafkaErrorCode::UnknownTopic))?;
    if let Some(error) = described.error() {
        return Err(KafkaError::MetadataFetch(error.into()));
    }

    let partitions: Vec<_> = described
        .partitions()
        .iter()
        .map(|partition| partition.id())
        .collect();
    survey_partitions(consumer, topic, &partitions)
}

/// Surveys the given partitions.
pub(super) fn survey_partitions(
    consumer: &BaseConsumer<impl ConsumerContext>,
    topic: &str,
    partitions: &[i32],
) -> KafkaResult<Survey> {
    let list_partitions = |offset| {
        let mut list = TopicPartitionList::new();
        for partition in partitions {
            list.add_partition_offset(topic, *partition, offset)?;
        }
        KafkaResult::Ok(list)
    };

    // In this order, a commit of another replica cannot look older than the first offset, or newer than the end.
    let topic_id = fetch_topic_id(consumer, topic, REQUEST_TIMEOUT)?;
    let firsts =
        consumer.offsets_for_times(list_partitions(Offset::Beginning)?, REQUEST_TIMEOUT)?;
    let commits = consumer.committed_offsets(list_partitions(Offset::Invalid)?, REQUEST_TIMEOUT)?;
    let ends = consumer.offsets_for_times(list_partitions(Offset::End)?, REQUEST_TIMEOUT)?;

    let mut starts = BTreeMap::new();
    for partition in partitions {
        let (committed, stamp) = read_offset(&commits, topic, *partition)?;
        let (Some(first), _) = read_offset(&firsts, topic, *partition)? else {
            return Err(NO_OFFSET);
        };
        let (Some(end), _) = read_offset(&ends, topic, *partition)? else {
            return Err(NO_OFFSET);
        };
        starts.insert(
            *partition,
            PartitionOffsets {
                first,
                end,
                committed,
                stamp,
            }
            .find_start(topic_id),
        );
    }
    Ok(Survey { topic_id, starts })
}

const NO_OFFSET: KafkaError = KafkaError::OffsetFetch(RDKafkaErrorCode::OffsetNotAvailable);

/// Returns the offset of a partition in an answer, if it has one, and the text that was committed with it.
fn read_offset(
    list: &TopicPartitionList,
    topic: &str,
    partition: i32,
) -> KafkaResult<(Option<i64>, String)> {
    let entry = list.find_partition(topic, partition).ok_or(NO_OFFSET)?;
    entry.error()?;

    match entry.offset() {
        Offset::Offset(offset) => Ok((Some(offset), entry.metadata().to_owned())),
        _ => Ok((None, String::new())),
    }
}
