use super::*;

const TOPIC: TopicId = TopicId(0xabc);
const MARK: RoundMark = RoundMark::Reached(Edition::FIRST, Round::FIRST);

/// Returns offset, deleted records and lag in a partition that has the offsets from `first` up to 500.
fn find_start(first: i64, committed: Option<i64>, stamp: &str) -> (i64, u64, u64) {
    let offsets = PartitionOffsets {
        first,
        end: 500,
        committed,
        stamp: stamp.to_owned(),
    };
    let PartitionStart {
        offset,
        deleted,
        lag,
        ..
    } = offsets.find_start(TOPIC);
    (offset, deleted, lag)
}

#[test]
fn reading_continues_at_the_committed_offset() {
    assert_eq!(
        find_start(100, Some(300), &TOPIC.format_stamp(MARK)),
        (300, 0, 200)
    );
    assert_eq!(
        find_start(500, Some(500), &TOPIC.format_stamp(MARK)),
        (500, 0, 0)
    );
    assert_eq!(find_start(0, None, ""), (0, 0, 500));
}

#[test]
fn an_offset_that_an_operator_has_set_is_trusted() {
    assert_eq!(find_start(0, Some(500), ""), (500, 0, 0));
    assert_eq!(find_start(0, Some(300), "of another tool"), (300, 0, 200));
}

#[test]
fn records_that_were_deleted_unread_are_counted() {
    assert_eq!(
        find_start(400, Some(300), &TOPIC.format_stamp(MARK)),
        (400, 100, 100)
    );
    assert_eq!(find_start(400, None, ""), (400, 400, 100));
}

#[test]
fn a_topic_that_was_created_again_is_read_from_its_beginning() {
    assert_eq!(
        find_start(0, Some(300), &TopicId(0xdef).format_stamp(MARK)),
        (0, 0, 500)
    );
    assert_eq!(find_start(0, Some(501), ""), (0, 0, 500));
}

#[test]
fn an_upgrade_of_kafka_that_gives_the_topic_an_id_repeats_nothing() {
    assert_eq!(
        find_start(0, Some(300), &TopicId(0).format_stamp(MARK)),
        (300, 0, 200)
    );
}
