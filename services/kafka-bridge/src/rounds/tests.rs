use contests::Edition;

use super::*;
use crate::offsets::PartitionOffsets;

const TOPIC: TopicId = TopicId(7);

/// Returns the status after rounds with these times of their close and their clear, in seconds.
fn after_rounds(times: &[(i64, i64)]) -> RoundStatus {
    let mut status = RoundStatus::default();
    for (closed, cleared) in times {
        let [closed, cleared] = [closed, cleared].map(|second| at(*second).unwrap());
        status.ended_rounds.push(RoundEnd {
            round: status.round,
            closed,
            cleared,
        });
        status.round = status.round.next();
    }
    status
}

fn at<T: std::str::FromStr>(second: i64) -> Option<T> {
    format!("1970-01-01T00:00:{second:02}Z").parse().ok()
}

fn record(offset: i64, second: i64) -> KafkaRecord<'static> {
    KafkaRecord {
        partition: 0,
        offset,
        timestamp: second * 1_000,
        value: b"{}",
    }
}

/// A partition with the times of its records, and the commit of the group.
struct Partition {
    seconds: Vec<i64>,
    first: i64,
    commit: Option<(i64, String)>,
}

impl Partition {
    /// Returns a partition that a bridge has read in the first round, before it had these records.
    fn new(seconds: &[i64]) -> Self {
        let mark = RoundMark::Reached(Edition::FIRST, Round::FIRST);
        Self {
            seconds: seconds.to_vec(),
            first: 0,
            commit: Some((0, TOPIC.format_stamp(mark))),
        }
    }

    fn assign(&self, status: &RoundStatus) -> RoundFilter {
        let (committed, stamp) = self.commit.clone().unzip();
        let offsets = PartitionOffsets {
            first: self.first,
            end: self.seconds.len().try_into().unwrap(),
            committed,
            stamp: stamp.unwrap_or_default(),
        };
        let mut filter = RoundFilter::new(status.clone(), "g/t".to_owned());
        filter.add_partition(0, offsets.find_start(TOPIC));
        filter
    }

    /// Reads and commits up to `limit` records. Returns the times of those that are cast.
    fn read(&mut self, filter: &mut RoundFilter, limit: usize) -> Vec<i64> {
        let mut next = self.commit.as_ref().map_or(0, |(offset, _)| *offset);
        let mut cast = Vec::new();
        for second in self
            .seconds
            .iter()
            .skip(next.try_into().unwrap())
            .take(limit)
        {
            if !filter.leave_out(&record(next, *second)) {
                cast.push(*second);
            }
            next += 1;
        }
        self.commit = Some((next, filter.format_stamp(TOPIC, 0, next)));
        cast
    }
}

/// Sends the reports, and returns them as `ROUND: RECORDS`.
fn report(filter: &mut RoundFilter) -> Vec<String> {
    let reports = filter.write_command().reports;
    filter.confirm_command();
    let describe = |report: &UnreadReport| format!("{}: {}", report.round, report.records);
    reports.iter().map(describe).collect()
}

#[test]
fn a_bridge_that_slept_through_two_rounds_casts_only_the_records_of_the_third() {
    let mut partition = Partition::new(&[1, 2, 15, 21, 45, 3, 35, 41]);
    let mut filter = partition.assign(&after_rounds(&[(10, 20), (30, 40)]));
    assert_eq!(partition.read(&mut filter, 99), [45, 41]);

    assert!(!filter.allows_commit());
    assert_eq!(report(&mut filter), ["1: 3", "2: 1"]);
    assert!(filter.allows_commit());

    let left_out = LeftOut {
        first_offset: 0,
        records: 6,
    };
    assert_eq!(filter.take_left_out()[&0], left_out);
}

#[test]
fn no_crash_or_rebalance_lets_an_old_record_through() {
    let status = after_rounds(&[(10, 20)]);
    for records_per_life in 1..6 {
        let mut partition = Partition::new(&[1, 25, 2, 12, 26]);
        let mut cast = Vec::new();
        for _life in 0..6 {
            let mut filter = partition.assign(&status);
            cast.extend(partition.read(&mut filter, records_per_life));
        }
        assert_eq!(cast, [25, 26]);
    }
}

#[test]
fn old_timestamps_count_once_the_bridge_has_reached_the_round() {
    let status = after_rounds(&[(10, 20)]);
    let mut partition = Partition::new(&[1]);
    let mut filter = partition.assign(&status);
    partition.seconds.extend([2, 3]);
    assert_eq!(partition.read(&mut filter, 2), [2]);

    let mut filter = partition.assign(&status);
    assert_eq!(partition.read(&mut filter, 9), [3]);
}

#[test]
fn only_an_offset_that_somebody_has_set_asks_for_old_records() {
    let read = |commit| {
        let mut partition = Partition {
            commit,
            ..Partition::new(&[1, 25])
        };
        let mut filter = partition.assign(&after_rounds(&[(10, 20)]));
        partition.read(&mut filter, 9)
    };
    assert_eq!(read(Some((0, String::new()))), [1, 25]);
    assert_eq!(read(None), [25]);
    assert_eq!(read(Some((0, format!("marea topic {:032x}", 7)))), [25]);
}

#[test]
fn records_of_a_deleted_contest_do_not_count_in_a_new_one_of_that_name() {
    let status = RoundStatus {
        edition: Edition::FIRST.next(),
        created: at(20),
        ..RoundStatus::default()
    };
    let mut partition = Partition::new(&[1, 25]);
    let mut filter = partition.assign(&status);
    assert_eq!(partition.read(&mut filter, 9), [25]);
    assert!(report(&mut filter).is_empty());
}

#[test]
fn a_closed_round_lacks_the_waiting_records_from_before_its_close() {
    let open = RoundStatus::default();
    let closed = RoundStatus {
        closed: at(10),
        ..RoundStatus::default()
    };
    let batch = [(0, 1_000), (0, 11_000), (1, 2_000)];
    let mut filter = Partition::new(&[]).assign(&open);
    filter.count_waiting(batch.into_iter());
    assert!(report(&mut filter).is_empty());

    assert!(filter.follow_status(&closed));
    filter.note_skipped(&record(5, 3));
    filter.note_skipped(&record(6, 12));
    filter.count_waiting(batch.into_iter());
    assert!(filter.allows_commit());
    assert_eq!(report(&mut filter), ["1: 2", "1: 1"]);

    filter.count_waiting(batch.into_iter().take(2));
    assert_eq!(report(&mut filter), ["1: 0"]);
    assert!(!filter.follow_status(&open));
    assert!(!filter.follow_status(&after_rounds(&[(10, 20)])));
}

#[test]
fn records_that_kafka_deletes_while_their_round_runs_are_reported() {
    let mut partition = Partition::new(&[1, 2, 3]);
    partition.first = 2;
    let mut filter = partition.assign(&RoundStatus::default());
    assert!(!filter.allows_commit());
    assert_eq!(report(&mut filter), ["1: 2"]);

    partition.commit = None;
    assert!(partition.assign(&RoundStatus::default()).allows_commit());
}
