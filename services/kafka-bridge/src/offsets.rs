//! Decides where reading a partition begins, and which round it has reached.

use contests::{Edition, Round, edition::parse_stored_name};

#[cfg(test)]
mod tests;

/// Begins the text that the bridge commits with each offset. The id of the topic follows.
const STAMP_PREFIX: &str = "marea topic ";
/// Follows the id of the topic if the round is known.
const ROUND_PREFIX: &str = " round ";

/// Round that a committed offset has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoundMark {
    /// Records from this offset on may belong to any round.
    Unknown,
    /// They belong to this round or a later one.
    Reached(Edition, Round),
    /// Somebody has set the offset with a tool of Kafka, and so asks for all records from there on.
    Chosen,
}

impl RoundMark {
    fn parse_stamp(stamp: &str) -> Self {
        if !stamp.starts_with(STAMP_PREFIX) {
            return Self::Chosen;
        }
        if let Some((_, stored_name)) = stamp.split_once(ROUND_PREFIX)
            && let Some((round, edition)) = parse_stored_name(stored_name)
            && let Ok(round) = round.parse()
        {
            Self::Reached(edition, round)
        } else {
            Self::Unknown
        }
    }
}

/// Id that Kafka gives a topic at its creation. Before Kafka 2.8, it is always zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicId(pub u128);

impl TopicId {
    /// Returns the text that is committed with each offset.
    pub fn format_stamp(self, mark: RoundMark) -> String {
        let topic = format!("{STAMP_PREFIX}{:032x}", self.0);
        match mark {
            RoundMark::Reached(edition, round) => {
                topic + ROUND_PREFIX + &edition.qualify(&round.to_string())
            }
            RoundMark::Unknown | RoundMark::Chosen => topic,
        }
    }

    /// Returns true if a committed text names an earlier topic of the same name. Kafka's tools commit no text.
    fn differs_from_stamp(self, stamp: &str) -> bool {
        let stamped = stamp
            .strip_prefix(STAMP_PREFIX)
            .and_then(|rest| u128::from_str_radix(rest.split(' ').next()?, 16).ok());
        stamped.is_some_and(|stamped| stamped != 0 && stamped != self.0)
    }
}

/// What Kafka knows about a partition and the group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionOffsets {
    /// Offset of the oldest record that Kafka still has.
    pub first: i64,
    /// Offset after the newest record, even if its transaction is open.
    pub end: i64,
    /// The group's offset, if it has one.
    pub committed: Option<i64>,
    /// Text that was committed with it.
    pub stamp: String,
}

/// Place where reading a partition begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionStart {
    /// Offset of the next record.
    pub offset: i64,
    /// Number of offsets before it that Kafka deleted unread.
    pub deleted: u64,
    /// Number of offsets from there to the end.
    pub lag: u64,
    /// Round that the group has reached there.
    pub mark: RoundMark,
}

impl PartitionOffsets {
    /// Returns the start. If the committed offset cannot belong to this topic, all of the topic is unread.
    pub fn find_start(&self, topic: TopicId) -> PartitionStart {
        let (unread_from, mark) = match self.committed {
            Some(committed) if committed <= self.end && !topic.differs_from_stamp(&self.stamp) => {
                (committed, RoundMark::parse_stamp(&self.stamp))
            }
            _ => (0, RoundMark::Unknown),
        };

        let offset = unread_from.max(self.first);
        let lag = u64::try_from(self.end - offset).unwrap_or(0);
        PartitionStart {
            offset,
            deleted: offset.abs_diff(unread_from),
            lag,
            mark,
        }
    }
}
