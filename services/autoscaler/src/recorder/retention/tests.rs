use super::*;

fn block(hour: i64, bytes: u64) -> RecordingBlock {
    RecordingBlock {
        start: Timestamp::UNIX_EPOCH + SignedDuration::from_hours(hour),
        bytes,
    }
}

fn outdated(blocks: &[RecordingBlock], bytes: u64) -> Vec<RecordingBlock> {
    let now = Timestamp::UNIX_EPOCH + SignedDuration::from_hours(100);
    Retention {
        age: SignedDuration::from_hours(48),
        bytes,
    }
    .find_outdated(blocks, now)
}

#[test]
fn old_blocks_are_deleted() {
    assert_eq!(
        outdated(&[block(10, 1), block(51, 1), block(53, 1)], 100),
        [block(51, 1), block(10, 1)]
    );
}

#[test]
fn the_oldest_blocks_are_deleted_above_the_size_limit() {
    let blocks = [block(90, 40), block(91, 40), block(92, 40)];
    assert_eq!(outdated(&blocks, 100), [block(90, 40)]);
    assert!(outdated(&blocks, 120).is_empty());
}

#[test]
fn earlier_versions_of_a_block_are_deleted_and_not_read() {
    let blocks = [block(90, 10), block(90, 40), block(91, 5)];
    assert_eq!(outdated(&blocks, 1000), [block(90, 10)]);
    assert_eq!(newest_versions(&blocks), [block(90, 40), block(91, 5)]);
}
