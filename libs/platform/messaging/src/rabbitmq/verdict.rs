//! Carries out verdicts on deliveries.

use super::Publisher;
use super::properties;
use crate::processor::{DeliveryCounters, DeliveryVerdict};
use crate::topology::{DEAD_LETTER_QUEUE, QueueSet, delay_queue_name};
use crate::{Message, PublishError};

/// Publishes the copy, if the verdict needs one. The original may be acknowledged only after that copy is confirmed.
pub(super) async fn apply_verdict(
    publisher: &Publisher,
    queue: &QueueSet,
    message: &Message,
    verdict: DeliveryVerdict,
) -> Result<(), PublishError> {
    match verdict {
        DeliveryVerdict::Acknowledge => Ok(()),
        DeliveryVerdict::Postpone(delay, counters) => {
            publisher
                .publish_to_queue(
                    &delay_queue_name(delay, queue.name),
                    message,
                    properties::build_headers(message, counters),
                )
                .await
        }
        DeliveryVerdict::GiveUp(reason) => {
            let mut headers = properties::build_headers(message, DeliveryCounters::default());
            properties::add_reason_headers(&mut headers, queue.name, &reason);
            publisher
                .publish_to_queue(DEAD_LETTER_QUEUE, message, headers)
                .await
        }
    }
}
