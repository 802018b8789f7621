//! Messages, their routes, and dead letters.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD as BASE64;
use bytes::Bytes;
use jiff::Timestamp;
use serde::Serialize;

use crate::PublishError;
use crate::topology::{Delay, MAX_GROUP_QUEUES, QueueSet};

#[cfg(test)]
mod tests;

/// Size of the body of a message.
pub const MAX_MESSAGE_BYTES: usize = 256 << 10;

/// A CloudEvent 1.0: facts and steps of tasks in structured JSON, ballots in binary form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// Unique id, which stays the same when the message is published again. For facts and steps of tasks, it is derived
    /// from the content. Batches of ballots have a random id, which their body contains.
    pub id: String,
    /// Type with version, for example `dev.marea.task.applied.v1`.
    pub kind: String,
    /// The body.
    pub body: Bytes,
    /// Further headers, for example `traceparent`.
    pub headers: BTreeMap<String, String>,
}

/// Destination of a message.
#[derive(Debug, Clone)]
pub enum Route {
    /// All queues bound to a type of fact in the exchange `marea.tasks`.
    Fact(&'static str),
    /// A queue.
    Queue(&'static QueueSet),
    /// A queue, after a delay.
    Delayed(Delay, &'static QueueSet),
    /// A queue of a group of ballot queues, declared if absent.
    Ballots {
        /// Routing key without group and index: `<kind>.<contest>[.<value>…]`.
        key: Arc<str>,
        /// One of [`ballot_groups`](crate::topology::ballot_groups).
        group: &'static QueueSet,
        /// Any index below [`MAX_GROUP_QUEUES`]. The embedded bus has a single queue per group.
        index: usize,
    },
    /// The dead letters, with the queue where the message came from and the reason. For a part of a message that cannot
    /// be handled, for example a single ballot. A part that is published twice may become two dead letters.
    Dead(&'static QueueSet, String),
}

/// A message that the consumer gave up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DeadLetter {
    /// Message id.
    pub id: String,
    /// Message type.
    pub kind: String,
    /// Queue where the message came from. For ballots, the name of the group of queues, for example
    /// `marea.ballots.votes`.
    pub queue: String,
    /// Reason, in at most 4 KiB.
    pub reason: String,
    /// Time at which the consumer gave up.
    pub time: Timestamp,
    /// Body as text, or in base64 if binary.
    pub body: String,
}

/// Limit of a reason in bytes. A reason may quote message content of any length, and is sent in a header. RabbitMQ ends
/// the connection if the headers of a message exceed a frame.
const MAX_REASON_BYTES: usize = 4 << 10;

impl DeadLetter {
    /// Decodes the data in the CloudEvent. `None` if it has another type or the message is binary.
    pub fn decode_data<T: serde::de::DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_str::<CloudEvent<T>>(&self.body)
            .ok()
            .map(|event| event.data)
    }

    /// Shortens a reason to the limit.
    pub(crate) fn shorten_reason(reason: &str) -> Cow<'_, str> {
        const ELLIPSIS: char = '…';
        if reason.len() <= MAX_REASON_BYTES {
            return Cow::Borrowed(reason);
        }
        let kept = reason.floor_char_boundary(MAX_REASON_BYTES - ELLIPSIS.len_utf8());
        Cow::Owned(format!("{}{ELLIPSIS}", &reason[..kept]))
    }

    /// Returns the body as text, or in base64 if the message is binary.
    pub(crate) fn body_as_text(message: &Message) -> String {
        let text = if message.is_binary() {
            None
        } else {
            std::str::from_utf8(&message.body).ok()
        };
        text.map_or_else(|| BASE64.encode(&message.body), str::to_owned)
    }
}

/// Envelope of CloudEvents 1.0 in structured mode.
#[derive(serde::Serialize, serde::Deserialize)]
struct CloudEvent<T> {
    specversion: String,
    id: String,
    source: String,
    #[serde(rename = "type")]
    kind: String,
    time: Timestamp,
    subject: String,
    datacontenttype: String,
    data: T,
}

const SPECVERSION_HEADER: &str = "ce-specversion";
const TIME_HEADER: &str = "ce-time";
const SUBJECT_HEADER: &str = "ce-subject";

/// The envelope's time, without the rest.
#[derive(serde::Deserialize)]
struct EventTime {
    time: Timestamp,
}

/// The envelope's subject, without the rest.
#[derive(serde::Deserialize)]
struct EventSubject<'a> {
    subject: &'a str,
}

/// Returns the tenant of a message about a task, whose subject is `<tenant>/<id>`.
pub(crate) fn read_tenant(body: &[u8]) -> Option<&str> {
    let EventSubject { subject } = serde_json::from_slice(body).ok()?;
    subject.split_once('/').map(|(tenant, _)| tenant)
}

/// A message body that does not match its type.
#[derive(Debug, thiserror::Error)]
#[error("the body is not a valid message of type `{kind}`: {fault}")]
pub struct DecodeError {
    kind: String,
    fault: String,
}

/// Returns serde's message without names of Rust types, because people read it as the reason of a dead letter.
fn describe_fault(error: &serde_json::Error) -> String {
    let text = error.to_string();
    for (type_kind, expected) in [
        ("expected struct ", "expected an object"),
        ("expected enum ", "expected a known value"),
    ] {
        if let Some((found, rest)) = text.split_once(type_kind) {
            let place = rest.split_once(' ').map_or("", |(_name, place)| place);
            return format!("{found}{expected} {place}");
        }
    }
    text
}

impl Message {
    /// Returns a message with `data` in a CloudEvent of type `dev.marea.<name>.v1`.
    pub fn event<T: Serialize>(
        name: &str,
        id: String,
        subject: String,
        time: Timestamp,
        data: &T,
    ) -> Self {
        let kind = format!("dev.marea.{name}.v1");
        let event = CloudEvent {
            specversion: "1.0".to_owned(),
            id: id.clone(),
            source: "/marea".to_owned(),
            kind: kind.clone(),
            time,
            subject,
            datacontenttype: "application/json".to_owned(),
            data,
        };

        let body = serde_json::to_vec(&event).expect("our own types have string keys only");
        Self {
            id,
            kind,
            body: body.into(),
            headers: BTreeMap::new(),
        }
    }

    /// Returns a CloudEvent in binary mode: the body is the data, and headers `ce-…` hold the attributes.
    pub fn binary(kind: &str, id: String, subject: &str, time: Timestamp, body: Bytes) -> Self {
        let attributes = [
            (SPECVERSION_HEADER, "1.0".to_owned()),
            ("ce-id", id.clone()),
            ("ce-source", "/marea".to_owned()),
            ("ce-type", kind.to_owned()),
            (TIME_HEADER, time.to_string()),
            (SUBJECT_HEADER, subject.to_owned()),
        ];
        let headers = attributes
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect();
        Self {
            id,
            kind: kind.to_owned(),
            body,
            headers,
        }
    }

    /// Returns true if this is a CloudEvent in binary mode.
    pub fn is_binary(&self) -> bool {
        self.headers.contains_key(SPECVERSION_HEADER)
    }

    /// Returns the subject of a message in binary mode.
    pub fn subject(&self) -> Option<&str> {
        self.headers.get(SUBJECT_HEADER).map(String::as_str)
    }

    pub(crate) fn time(&self) -> Option<Timestamp> {
        if self.is_binary() {
            return self.headers.get(TIME_HEADER)?.parse().ok();
        }
        serde_json::from_slice(&self.body)
            .ok()
            .map(|EventTime { time }| time)
    }

    /// Adds the header `traceparent`, if any.
    #[must_use]
    pub fn with_traceparent(mut self, traceparent: Option<&str>) -> Self {
        if let Some(parent) = traceparent {
            self.headers
                .insert("traceparent".to_owned(), parent.to_owned());
        }
        self
    }

    /// Decodes the data in the CloudEvent.
    pub fn decode_data<T: serde::de::DeserializeOwned>(&self) -> Result<T, DecodeError> {
        match serde_json::from_slice::<CloudEvent<T>>(&self.body) {
            Ok(event) => Ok(event.data),
            Err(error) => Err(DecodeError {
                kind: self.kind.clone(),
                fault: describe_fault(&error),
            }),
        }
    }
}

pub(crate) fn check_queue_index(group: &QueueSet, index: usize) -> Result<(), PublishError> {
    if group.is_group && index < MAX_GROUP_QUEUES {
        return Ok(());
    }
    Err(PublishError::Refused(format!(
        "`{}` has no queue {index}",
        group.name
    )))
}

/// Refuses a body over the limit. Bodies contain no manifests: consumers read them from object storage.
pub(crate) fn check_size(message: &Message) -> Result<(), PublishError> {
    let bytes = message.body.len();
    let limit = MAX_MESSAGE_BYTES;
    if bytes <= limit {
        return Ok(());
    }
    Err(PublishError::Refused(format!(
        "its body has {bytes} bytes; the limit is {limit}"
    )))
}
