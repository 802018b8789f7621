//! Asks Kafka for the id of a topic. `rdkafka` has no wrapper for that call of librdkafka.

use std::{ffi::CString, ptr, time::Duration};

use rdkafka::{
    bindings as sys,
    consumer::{BaseConsumer, Consumer as _, ConsumerContext},
    error::{KafkaError, KafkaResult, RDKafkaErrorCode},
};

use crate::offsets::TopicId;

/// Returns the current id of a topic.
#[expect(unsafe_code, reason = "calls librdkafka")]
pub(super) fn fetch_topic_id(
    consumer: &BaseConsumer<impl ConsumerContext>,
    topic: &str,
    timeout: Duration,
) -> KafkaResult<TopicId> {
    let client = consumer.client().native_ptr();
    let name = CString::new(topic)?;
    let mut names = [name.as_ptr()];
    let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);

    // SAFETY: The borrowed consumer keeps `client` alive. librdkafka copies the names and the collection, and keeps its
    // own reference to the queue, so a late answer is dropped. Each object is destroyed once, after its last use.
    unsafe {
        let queue = sys::rd_kafka_queue_new(client);
        let topics = sys::rd_kafka_TopicCollection_of_topic_names(names.as_mut_ptr(), names.len());
        let options =
            sys::rd_kafka_AdminOptions_new(client, sys::rd_kafka_admin_op_t::RD_KAFKA_ADMIN_OP_ANY);
        sys::rd_kafka_AdminOptions_set_request_timeout(options, timeout_ms, ptr::null_mut(), 0);
        sys::rd_kafka_DescribeTopics(client, topics, options, queue);
        sys::rd_kafka_AdminOptions_destroy(options);
        sys::rd_kafka_TopicCollection_destroy(topics);

        let event = sys::rd_kafka_queue_poll(queue, timeout_ms);
        let mut id = Err(RDKafkaErrorCode::OperationTimedOut);
        if !event.is_null() {
            id = read_answer(event);
            sys::rd_kafka_event_destroy(event);
        }

        sys::rd_kafka_queue_destroy(queue);
        id.map_err(KafkaError::MetadataFetch)
    }
}

/// Reads the id of the only topic in an answer.
///
/// # Safety
/// `event` must be a live event of librdkafka.
#[expect(unsafe_code, reason = "calls librdkafka")]
unsafe fn read_answer(event: *mut sys::rd_kafka_event_t) -> Result<TopicId, RDKafkaErrorCode> {
    // SAFETY: All pointers belong to the event, and each is checked before it is followed.
    unsafe {
        let code = RDKafkaErrorCode::from(sys::rd_kafka_event_error(event));
        let result = sys::rd_kafka_event_DescribeTopics_result(event);
        if code != RDKafkaErrorCode::NoError || result.is_null() {
            return Err(code);
        }

        let mut count = 0;
        let descriptions = sys::rd_kafka_DescribeTopics_result_topics(result, &raw mut count);
        if count == 0 || descriptions.is_null() {
            return Err(RDKafkaErrorCode::UnknownTopicOrPartition);
        }

        let error = sys::rd_kafka_TopicDescription_error(*descriptions);
        if !error.is_null() {
            return Err(sys::rd_kafka_error_code(error).into());
        }

        let id = sys::rd_kafka_TopicDescription_topic_id(*descriptions);
        let high = sys::rd_kafka_Uuid_most_significant_bits(id).cast_unsigned();
        let low = sys::rd_kafka_Uuid_least_significant_bits(id).cast_unsigned();
        Ok(TopicId(u128::from(high) << 64 | u128::from(low)))
    }
}
