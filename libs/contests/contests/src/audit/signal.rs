//! Signals: control messages for the audit that travel through the ballot queues.

use jiff::Timestamp;
use uuid::Uuid;

use crate::round::parse_log_name;

/// Message from one process to all tally services. Its subject says everything, so it has no body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Signal {
    /// Sent through a queue behind all ballots that are waiting there. The queue delivers in order, so once a process
    /// has received the marker, none of the queue's earlier deliveries to it are still in transit.
    Marker {
        /// Process that runs the audit.
        sender: Uuid,
        /// Queue that carries the marker.
        queue: String,
        /// Increases with each marker of the sender.
        number: u64,
    },
    /// An ingest process cannot read its contests' gates and continues with the last ones that it read.
    StaleGates {
        /// The ingest process.
        sender: Uuid,
        /// Start of its last successful read.
        read_at: Timestamp,
    },
    /// An ingest process has accepted ballots, and cannot store their [number](super::AcceptedCount).
    UnstoredCount {
        /// The ingest process.
        sender: Uuid,
        /// Log name of the contest.
        contest: String,
    },
}

impl Signal {
    /// CloudEvents type of a signal.
    pub const EVENT_TYPE: &str = "dev.marea.signal.v1";

    /// Returns the message subject that encodes the signal.
    pub fn to_subject(&self) -> String {
        match self {
            Self::Marker {
                sender,
                queue,
                number,
            } => format!("signals/marker/{sender}/{queue}/{number}"),
            Self::StaleGates { sender, read_at } => {
                format!("signals/stale-gates/{sender}/{read_at}")
            }
            Self::UnstoredCount { sender, contest } => {
                format!("signals/unstored-count/{sender}/{contest}")
            }
        }
    }

    /// Parses a message subject; `None` if it is not a signal.
    pub fn from_subject(subject: &str) -> Option<Self> {
        let parts: Vec<&str> = subject.split('/').collect();
        match parts[..] {
            ["signals", "marker", sender, queue, number] => Some(Self::Marker {
                sender: sender.parse().ok()?,
                queue: queue.to_owned(),
                number: number.parse().ok()?,
            }),
            ["signals", "stale-gates", sender, read_at] => Some(Self::StaleGates {
                sender: sender.parse().ok()?,
                read_at: read_at.parse().ok()?,
            }),
            ["signals", "unstored-count", sender, contest] => {
                parse_log_name(contest)?;
                Some(Self::UnstoredCount {
                    sender: sender.parse().ok()?,
                    contest: contest.to_owned(),
                })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signals() -> [Signal; 3] {
        let sender = Uuid::from_u128(1);
        let read_at = Timestamp::from_millisecond(1_700_000_000_123).expect("a time");
        [
            Signal::Marker {
                sender,
                queue: "votes-3".to_owned(),
                number: 7,
            },
            Signal::StaleGates { sender, read_at },
            Signal::UnstoredCount {
                sender,
                contest: "songs~2".to_owned(),
            },
        ]
    }

    #[test]
    fn a_signal_is_read_back_from_its_subject() {
        for signal in signals() {
            assert_eq!(Signal::from_subject(&signal.to_subject()), Some(signal));
        }
        for other in [
            "contests/bands",
            "signals/marker/x/votes-3/7",
            "signals/",
            "",
        ] {
            assert_eq!(Signal::from_subject(other), None, "{other}");
        }
    }
}
