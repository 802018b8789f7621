//! Conversion between messages and AMQP properties.

use std::collections::BTreeMap;

use jiff::Timestamp;
use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable, ShortString};
use uuid::Uuid;

use crate::processor::DeliveryCounters;
use crate::{DeadLetter, Message};

const RETRIES_HEADER: &str = "marea-retries";
const PANICS_HEADER: &str = "marea-panics";
const REDELIVERIES_HEADER: &str = "marea-redeliveries";
const CRASHES_HEADER: &str = "marea-alone-deaths";
/// Delivery count of a quorum queue; absent at the first delivery.
const DELIVERY_COUNT_HEADER: &str = "x-delivery-count";
/// Delivery count of RabbitMQ 4.3 and later, whose `x-delivery-count` omits deliveries that the consumer returned on
/// purpose.
const ACQUIRED_COUNT_HEADER: &str = "x-acquired-count";
/// Header of a dead letter: the reason.
pub(crate) const REASON_HEADER: &str = "marea-reason";
/// Header of a dead letter: the original queue, without prefix.
pub(crate) const QUEUE_HEADER: &str = "marea-queue";
/// Header of a dead letter: the time when the consumer gave up.
pub(crate) const TIME_HEADER: &str = "marea-time";

/// Header of a dead letter: the scan that published this copy.
pub(crate) const SCAN_HEADER: &str = "marea-look";

const PERSISTENT_MODE: u8 = 2;

/// Returns the AMQP headers for a message with these counters.
pub(crate) fn build_headers(message: &Message, counters: DeliveryCounters) -> FieldTable {
    let mut table = FieldTable::default();
    for (name, value) in &message.headers {
        if let Ok(name) = ShortString::try_new(name.as_str()) {
            table.insert(name, AMQPValue::LongString(value.as_str().into()));
        }
    }

    let DeliveryCounters {
        postponements,
        panics,
        redeliveries,
        crashes,
    } = counters;
    for (name, count) in [
        (RETRIES_HEADER, postponements),
        (PANICS_HEADER, panics),
        (REDELIVERIES_HEADER, redeliveries),
        (CRASHES_HEADER, crashes),
    ] {
        if count > 0 {
            table.insert(name.into(), AMQPValue::LongLongInt(count.into()));
        }
    }
    table
}

/// Adds the headers of a dead letter: queue, reason and time.
pub(crate) fn add_reason_headers(headers: &mut FieldTable, queue: &str, reason: &str) {
    let time = Timestamp::now().to_string();
    let reason = DeadLetter::shorten_reason(reason);
    for (name, value) in [
        (REASON_HEADER, reason.as_ref()),
        (QUEUE_HEADER, queue),
        (TIME_HEADER, time.as_str()),
    ] {
        headers.insert(name.into(), AMQPValue::LongString(value.into()));
    }
}

/// Returns the headers for a copy of a dead letter: all except the broker's, and the scan that makes the copy.
pub(crate) fn copy_letter_headers(properties: &BasicProperties, scan: &str) -> FieldTable {
    let mut table = FieldTable::default();
    for (name, value) in properties.headers().iter().flat_map(FieldTable::inner) {
        if !name.as_str().starts_with("x-") {
            table.insert(name.clone(), value.clone());
        }
    }
    table.insert(SCAN_HEADER.into(), AMQPValue::LongString(scan.into()));
    table
}

/// Returns the AMQP properties of a message, or the reason why it cannot be sent.
pub(crate) fn build_properties(
    message: &Message,
    headers: FieldTable,
) -> Result<BasicProperties, String> {
    let content = if message.is_binary() {
        "application/octet-stream"
    } else {
        "application/cloudevents+json"
    };
    let short =
        |what: &str, text: &str| ShortString::try_new(text).map_err(|e| format!("its {what}: {e}"));
    Ok(BasicProperties::default()
        .with_content_type(content.into())
        .with_delivery_mode(PERSISTENT_MODE)
        .with_message_id(short("id", &message.id)?)
        .with_type(short("type", &message.kind)?)
        .with_headers(headers))
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ReceivedMessage {
    pub(crate) message: Message,
    pub(crate) counters: DeliveryCounters,
    /// True if the message has an id and a type. Other messages do not come from Marea, and cannot be handled.
    pub(crate) has_id_and_type: bool,
}

pub(crate) fn read_message(properties: &BasicProperties, body: Vec<u8>) -> ReceivedMessage {
    let text =
        |value: &Option<ShortString>| value.as_ref().map(ToString::to_string).unwrap_or_default();
    let id = text(properties.message_id());
    let kind = text(properties.kind());

    let empty = FieldTable::default();
    let table = properties.headers().as_ref().unwrap_or(&empty);
    let count = |name: &str| table.inner().get(name).and_then(read_count).unwrap_or(0);
    let counters = DeliveryCounters {
        postponements: count(RETRIES_HEADER),
        panics: count(PANICS_HEADER),
        redeliveries: count(REDELIVERIES_HEADER)
            .saturating_add(count_earlier_deliveries(properties)),
        crashes: count(CRASHES_HEADER),
    };

    let has_id_and_type = !id.is_empty() && !kind.is_empty();
    // The list of dead letters needs an id.
    let id = if id.is_empty() {
        format!("unnamed-{}", Uuid::now_v7())
    } else {
        id
    };
    ReceivedMessage {
        message: Message {
            id,
            kind,
            body: body.into(),
            headers: read_headers(table),
        },
        counters,
        has_id_and_type,
    }
}

/// Returns the number of earlier deliveries from the current queue.
pub(crate) fn count_earlier_deliveries(properties: &BasicProperties) -> u32 {
    let count = |name| {
        find_header(properties, name)
            .and_then(read_count)
            .unwrap_or(0)
    };
    count(DELIVERY_COUNT_HEADER).max(count(ACQUIRED_COUNT_HEADER))
}

/// Returns a header, if it is text.
pub(crate) fn find_text_header(properties: &BasicProperties, name: &str) -> Option<String> {
    find_header(properties, name).and_then(read_text)
}

fn find_header<'a>(properties: &'a BasicProperties, name: &str) -> Option<&'a AMQPValue> {
    properties.headers().as_ref()?.inner().get(name)
}

fn read_headers(table: &FieldTable) -> BTreeMap<String, String> {
    table
        .inner()
        .iter()
        .filter(|(name, _)| !is_internal_header(name.as_str()))
        .filter_map(|(name, value)| Some((name.to_string(), read_text(value)?)))
        .collect()
}

/// Returns whether the bus or the broker sets this header.
fn is_internal_header(name: &str) -> bool {
    [
        RETRIES_HEADER,
        PANICS_HEADER,
        REDELIVERIES_HEADER,
        CRASHES_HEADER,
        SCAN_HEADER,
    ]
    .contains(&name)
        || name.starts_with("x-")
}

fn read_text(value: &AMQPValue) -> Option<String> {
    match value {
        AMQPValue::LongString(text) => Some(text.to_string()),
        AMQPValue::ShortString(text) => Some(text.to_string()),
        _ => None,
    }
}

fn read_count(value: &AMQPValue) -> Option<u32> {
    let number = match value {
        AMQPValue::ShortShortInt(n) => i64::from(*n),
        AMQPValue::ShortShortUInt(n) => i64::from(*n),
        AMQPValue::ShortInt(n) => i64::from(*n),
        AMQPValue::ShortUInt(n) => i64::from(*n),
        AMQPValue::LongInt(n) => i64::from(*n),
        AMQPValue::LongUInt(n) => i64::from(*n),
        AMQPValue::LongLongInt(n) => *n,
        _ => return None,
    };
    u32::try_from(number).ok()
}
