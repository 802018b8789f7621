//! Decides which records belong to a round that has ended, and counts those that have missed a close.
//!
//! Each committed offset names the round that its partition has reached. If the contest is in a later one, the records
//! that Kafka already has are sorted by their timestamps: those from before the clear are left out. All further records
//! count whatever their timestamps say, because they were written after the bridge saw the new round.
//!
//! Marea must know the number of the records before a commit passes them, so a crash cannot hide them.

use std::collections::BTreeMap;

use contests::{
    Round,
    unread::{MAX_REPORTS, RoundEnd, RoundStatus, UnreadCommand, UnreadCount, UnreadReport},
};

use crate::{
    offsets::{PartitionStart, RoundMark, TopicId},
    record::KafkaRecord,
};

#[cfg(test)]
mod tests;

/// Records of a partition that were left out since the last report in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeftOut {
    /// Offset of the first one.
    pub first_offset: i64,
    /// Their number.
    pub records: u64,
}

/// A partition that may have records of ended rounds.
#[derive(Debug)]
struct Backlog {
    /// Offset from which all records belong to the current round.
    end: i64,
    /// Mark that is committed before that offset.
    mark: RoundMark,
    /// Time before which records belong to a deleted contest, in milliseconds.
    created: Option<i64>,
    /// Rounds that have ended since the mark, oldest first.
    ended_rounds: Vec<RoundEnd>,
}

/// Subject of one report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Gap {
    /// Records of a partition that wait for the current round, which is closed.
    Waiting(i32),
    /// Records of a partition that have missed an earlier round.
    Missed(i32, Round),
    /// Records that Kafka has deleted from this offset on.
    Deleted(i32, i64),
}

/// The rounds of the records that one consumer has read since its last rebalance.
#[derive(Debug)]
pub struct RoundFilter {
    status: RoundStatus,
    /// Group and topic, with which the name of each source begins.
    source: String,
    backlogs: BTreeMap<i32, Backlog>,
    /// Number of records from before the close that did not fit into the batch, by partition.
    skipped: BTreeMap<i32, u64>,
    left_out: BTreeMap<i32, LeftOut>,
    counts: BTreeMap<Gap, UnreadCount>,
    /// Counts that Marea has.
    reported: BTreeMap<Gap, UnreadCount>,
}

impl RoundFilter {
    /// Creates a filter without partitions.
    pub fn new(status: RoundStatus, source: String) -> Self {
        Self {
            status,
            source,
            backlogs: BTreeMap::new(),
            skipped: BTreeMap::new(),
            left_out: BTreeMap::new(),
            counts: BTreeMap::new(),
            reported: BTreeMap::new(),
        }
    }

    /// Returns the round into which records are cast.
    pub fn status(&self) -> &RoundStatus {
        &self.status
    }

    /// Returns a filter for the same round, without partitions.
    #[must_use]
    pub fn start_again(&self) -> Self {
        Self::new(self.status.clone(), self.source.clone())
    }

    /// Adds a partition. Kafka must have been asked for its start after Marea was asked for the round.
    pub fn add_partition(&mut self, partition: i32, start: PartitionStart) {
        let status = &self.status;
        let (created, first_round) = match start.mark {
            RoundMark::Chosen => return,
            RoundMark::Reached(edition, round)
                if edition == status.edition && round <= status.round =>
            {
                (None, round)
            }
            RoundMark::Reached(edition, _) if edition < status.edition => {
                (status.created, Round::FIRST)
            }
            RoundMark::Unknown => (status.created, Round::FIRST),
            RoundMark::Reached(..) => (None, Round::FIRST),
        };
        let mut ended_rounds = status.ended_rounds.clone();
        ended_rounds.retain(|end| end.round >= first_round);

        // In any other case, the deleted records may never have been meant for this round.
        if start.deleted > 0 && start.mark == self.mark() && status.closed.is_none() {
            let from = start.offset.saturating_sub_unsigned(start.deleted);
            let count = UnreadCount {
                closed: None,
                records: start.deleted,
            };
            self.counts.insert(Gap::Deleted(partition, from), count);
        }

        if created.is_some() || !ended_rounds.is_empty() {
            let backlog = Backlog {
                end: start.offset.saturating_add_unsigned(start.lag),
                mark: start.mark,
                created: created.map(|created| created.as_millisecond()),
                ended_rounds,
            };
            self.backlogs.insert(partition, backlog);
        }
    }

    /// Takes a newer answer of Marea. Returns false if the uncommitted records must be read again by a new filter.
    pub fn follow_status(&mut self, status: &RoundStatus) -> bool {
        if (status.edition, status.round) != (self.status.edition, self.status.round) {
            return false;
        }
        if status.closed == self.status.closed {
            return true;
        }

        let was_closed = std::mem::replace(&mut self.status.closed, status.closed).is_some();
        self.counts.retain(|gap, _| !matches!(gap, Gap::Waiting(_)));
        self.reported
            .retain(|gap, _| !matches!(gap, Gap::Waiting(_)));
        // Skipped records were counted by the earlier close.
        !was_closed || self.skipped.is_empty()
    }

    /// Returns true if a record belongs to an ended round, and counts it then.
    pub fn leave_out(&mut self, record: &KafkaRecord<'_>) -> bool {
        let KafkaRecord {
            partition,
            offset,
            timestamp,
            ..
        } = *record;
        let Some(backlog) = self.backlogs.get(&partition) else {
            return false;
        };
        if offset >= backlog.end {
            return false;
        }

        if backlog.created.is_none_or(|created| timestamp >= created) {
            let mut ends = backlog.ended_rounds.iter();
            let Some(end) = ends.find(|end| timestamp < end.cleared.as_millisecond()) else {
                return false;
            };
            // A record from after the close is late, not lost.
            if timestamp < end.closed.as_millisecond() {
                let gap = Gap::Missed(partition, end.round);
                let count = self.counts.entry(gap).or_insert(UnreadCount {
                    closed: Some(end.closed),
                    records: 0,
                });
                count.records += 1;
            }
        }

        let left_out = self.left_out.entry(partition).or_insert(LeftOut {
            first_offset: offset,
            records: 0,
        });
        left_out.records += 1;
        true
    }

    /// Counts a record of the current round that did not fit into the batch.
    pub fn note_skipped(&mut self, record: &KafkaRecord<'_>) {
        let is_in_time = self.is_before_close(record.timestamp);
        let skipped = self.skipped.entry(record.partition).or_default();
        if is_in_time {
            *skipped += 1;
        }
    }

    /// Counts the records that have missed the close of the current round, if it is closed. Takes the partition and
    /// the timestamp of each ballot in the batch.
    pub fn count_waiting(&mut self, ballots: impl Iterator<Item = (i32, i64)>) {
        let closed = self.status.closed;
        if closed.is_none() {
            return;
        }

        let mut waiting = self.skipped.clone();
        for (partition, timestamp) in ballots {
            if self.is_before_close(timestamp) {
                *waiting.entry(partition).or_default() += 1;
            }
        }

        // An ingest may accept ballots for a second after another one has closed the round.
        for (gap, count) in &mut self.counts {
            if matches!(gap, Gap::Waiting(_)) {
                count.records = 0;
            }
        }
        for (partition, records) in waiting.into_iter().filter(|(_, records)| *records > 0) {
            self.counts
                .insert(Gap::Waiting(partition), UnreadCount { closed, records });
        }
    }

    fn is_before_close(&self, timestamp: i64) -> bool {
        let closed = self.status.closed;
        closed.is_none_or(|closed| timestamp < closed.as_millisecond())
    }

    fn list_unreported(&self) -> impl Iterator<Item = (&Gap, &UnreadCount)> {
        let counts = self.counts.iter();
        counts.filter(|(gap, count)| self.reported.get(gap) != Some(count))
    }

    /// Returns the next request with counts that Marea lacks.
    pub fn write_command(&self) -> UnreadCommand {
        let mut reports = Vec::new();
        for (gap, count) in self.list_unreported().take(MAX_REPORTS) {
            let (source, round) = match *gap {
                Gap::Waiting(partition) => (partition.to_string(), self.status.round),
                Gap::Missed(partition, round) => (partition.to_string(), round),
                Gap::Deleted(partition, from) => (format!("{partition}/{from}"), self.status.round),
            };
            reports.push(UnreadReport {
                source: format!("{}/{source}", self.source),
                round,
                closed: count.closed,
                records: count.records,
            });
        }

        UnreadCommand {
            edition: Some(self.status.edition),
            reports,
        }
    }

    /// Notes that Marea has the counts that [`Self::write_command`] has just returned.
    pub fn confirm_command(&mut self) {
        let sent = self.list_unreported().take(MAX_REPORTS);
        let sent: Vec<_> = sent.map(|(gap, count)| (*gap, *count)).collect();
        self.reported.extend(sent);
    }

    /// Returns false if a commit could pass records whose number Marea lacks.
    pub fn allows_commit(&self) -> bool {
        self.list_unreported()
            .all(|(gap, _)| matches!(gap, Gap::Waiting(_)))
    }

    /// Returns the text that is committed with an offset of a partition.
    pub fn format_stamp(&self, topic: TopicId, partition: i32, offset: i64) -> String {
        match self.backlogs.get(&partition) {
            Some(backlog) if offset < backlog.end => topic.format_stamp(backlog.mark),
            _ => topic.format_stamp(self.mark()),
        }
    }

    fn mark(&self) -> RoundMark {
        RoundMark::Reached(self.status.edition, self.status.round)
    }

    /// Returns the records that were left out since the last call, by partition.
    pub fn take_left_out(&mut self) -> BTreeMap<i32, LeftOut> {
        std::mem::take(&mut self.left_out)
    }
}
