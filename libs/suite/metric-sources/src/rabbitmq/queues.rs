//! Numbers of a queue.

use serde::Deserialize;
use serde_json::Value;

use crate::{SourceError, http_source::HttpAnswer};

/// Accepted values of `measure`.
pub(super) const MEASURES: &[&str] = &[
    "messages",
    "ready",
    "unacknowledged",
    "publish_rate",
    "deliver_rate",
    "acknowledge_rate",
];

/// Queue as the broker lists it. Numbers that it does not know are absent or an empty text.
#[derive(Debug, Deserialize)]
pub(super) struct Queue {
    pub(super) name: String,
    /// `classic`, `quorum` or `stream`.
    #[serde(default, rename = "type")]
    queue_type: String,
    #[serde(default)]
    messages_ready: Value,
    #[serde(default)]
    messages_unacknowledged: Value,
    /// Absent until the queue has had a message.
    message_stats: Option<Value>,
}

/// Property of a queue that a query measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QueueProperty {
    /// Ready and unacknowledged messages.
    Messages,
    Ready,
    Unacknowledged,
    /// Messages per second, by the broker's name of the event.
    Rate(&'static str),
}

/// Returns the parameters for a list of queues. Without rates, the broker counts the messages of classic queues at once
/// instead of every 5 s.
pub(super) fn parameters(with_rates: bool) -> &'static [(&'static str, &'static str)] {
    if with_rates {
        return &[("columns", "name,message_stats")];
    }
    &[
        ("disable_stats", "true"),
        ("enable_queue_totals", "true"),
        (
            "columns",
            "name,type,messages_ready,messages_unacknowledged",
        ),
    ]
}

/// Parses a list of queues. RabbitMQ 4.1 repeats the key `type` of a quorum queue, which only a [`Value`] accepts.
pub(super) fn parse_list(answer: &HttpAnswer) -> Result<Vec<Queue>, SourceError> {
    serde_json::from_value(answer.json()?)
        .map_err(|error| SourceError::UnexpectedAnswer(error.to_string()))
}

impl Queue {
    /// Returns true if the broker has counted messages of this queue.
    pub(super) fn has_rates(&self) -> bool {
        self.message_stats.is_some()
    }

    /// Returns true for a stream. It keeps the messages that were read, so none of them count as waiting.
    pub(super) fn is_stream(&self) -> bool {
        self.queue_type == "stream"
    }

    /// Returns true if the numbers of messages are updated only every 5 s.
    pub(super) fn reports_late(&self) -> bool {
        self.queue_type == "quorum"
    }

    /// Returns true if a consumer may hold a message. If the numbers are late, a ready one may have been taken since.
    pub(super) fn may_have_held_messages(&self) -> Result<bool, SourceError> {
        let property = if self.reports_late() {
            QueueProperty::Messages
        } else {
            QueueProperty::Unacknowledged
        };
        Ok(property.read(self)? > 0.0)
    }
}

impl QueueProperty {
    /// Parses one of [`MEASURES`]; all messages if empty.
    pub(super) fn parse(measure: &str) -> Self {
        match measure {
            "ready" => Self::Ready,
            "unacknowledged" => Self::Unacknowledged,
            "publish_rate" => Self::Rate("publish_details"),
            "deliver_rate" => Self::Rate("deliver_get_details"),
            "acknowledge_rate" => Self::Rate("ack_details"),
            _ => Self::Messages,
        }
    }

    pub(super) fn is_rate(self) -> bool {
        matches!(self, Self::Rate(_))
    }

    /// Returns the number of a queue.
    pub(super) fn read(self, queue: &Queue) -> Result<f64, SourceError> {
        let unknown = || {
            let reason = format!(
                "the queue `{}` has no number of messages; its node may be down",
                queue.name
            );
            SourceError::UnexpectedAnswer(reason)
        };

        let ready = &queue.messages_ready;
        let unacknowledged = &queue.messages_unacknowledged;
        match self {
            Self::Messages => ready
                .as_f64()
                .zip(unacknowledged.as_f64())
                .map(|(a, b)| a + b)
                .ok_or_else(unknown),
            Self::Ready => ready.as_f64().ok_or_else(unknown),
            Self::Unacknowledged => unacknowledged.as_f64().ok_or_else(unknown),
            // The statistics list only events that have happened.
            Self::Rate(event) => Ok(queue
                .message_stats
                .as_ref()
                .map_or(0.0, |all| all[event]["rate"].as_f64().unwrap_or(0.0))),
        }
    }
}

/// Returns the queues that match a pattern. For numbers of messages, streams are left out.
///
/// # Errors
/// If that leaves none, because an empty answer may count as zero.
pub(super) fn select_queues<'q>(
    queues: &'q [Queue],
    pattern: &str,
    with_streams: bool,
) -> Result<Vec<&'q Queue>, SourceError> {
    let matching = queues
        .iter()
        .filter(|queue| matches_pattern(pattern, &queue.name));
    let (selected, streams): (Vec<&Queue>, Vec<&Queue>) =
        matching.partition(|queue| with_streams || !queue.is_stream());

    if selected.is_empty()
        && let Some(stream) = streams.first()
    {
        let reason = format!(
            "`{}` is a stream, which has no number of waiting messages",
            stream.name
        );
        return Err(SourceError::setting("queue", reason));
    }

    Ok(selected)
}

/// Checks a name against a pattern, in which `*` stands for any text.
pub(super) fn matches_pattern(pattern: &str, name: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else {
        return pattern == name;
    };
    let Some(mut name) = name.strip_prefix(start) else {
        return false;
    };
    let mut parts: Vec<&str> = rest.split('*').collect();
    let end = parts.pop().unwrap_or_default();
    for part in parts {
        let Some(found) = name.find(part) else {
            return false;
        };
        name = &name[found + part.len()..];
    }
    name.ends_with(end)
}
