use contests::{Increment, definition::ContestRevision};
use jiff::Timestamp;
use uuid::Uuid;

use super::*;

fn entry(slot: u16, keys: std::ops::Range<usize>) -> LedgerEntry {
    let increment = |n: usize| Increment {
        tally: "t".into(),
        key: n.to_string(),
        amount: 3,
    };
    LedgerEntry {
        batch: Uuid::now_v7(),
        contest: "c".into(),
        revision: ContestRevision(1),
        slot,
        producer: Uuid::nil(),
        number: 1,
        cumulative: 1,
        confirmed: 0,
        last: false,
        time: Timestamp::UNIX_EPOCH,
        ballots: 1,
        counted: 1,
        duplicate: 0,
        conflicting: 0,
        over_limit: 0,
        dead: 0,
        increments: keys.map(increment).collect(),
    }
}

fn positions(groups: &[EntryGroup<'_>]) -> Vec<Vec<usize>> {
    let mut positions: Vec<Vec<usize>> = Vec::new();
    for group in groups {
        positions.push(group.entries.iter().map(|entry| entry.position).collect());
    }
    positions.sort();
    positions
}

#[test]
fn entries_of_a_slot_share_a_group_with_their_sums() {
    let entries = [entry(1, 0..5), entry(2, 0..5), entry(1, 3..8)];
    let groups = group_entries(&entries);
    assert_eq!(positions(&groups), [vec![0, 2], vec![1]]);
    let of_one = groups
        .iter()
        .find(|group| group.entries.len() == 2)
        .expect("a group of two");
    assert_eq!(
        of_one.fields.get(&entries[0].increments[4].counter_name()),
        Some(&6)
    );
    assert_eq!(
        of_one.fields.get(&entries[0].increments[0].counter_name()),
        Some(&3)
    );
}

#[test]
fn a_group_fits_into_one_call() {
    let entries: Vec<LedgerEntry> = (0..20)
        .map(|n| entry(1, 100 * n..100 * (n + 1)))
        .chain([entry(1, 0..600)])
        .collect();
    let groups = group_entries(&entries);
    assert!(
        groups
            .iter()
            .all(|group| 2 + group.parts.len() + 2 * group.fields.len() <= MAX_ARGUMENTS)
    );
    assert!(positions(&groups).contains(&vec![20]));
    assert_eq!(
        groups
            .iter()
            .map(|group| group.entries.len())
            .sum::<usize>(),
        entries.len()
    );
}

#[test]
fn repeated_batches_are_in_separate_groups() {
    let one = entry(1, 0..2);
    assert_eq!(
        positions(&group_entries(&[one.clone(), one])),
        [vec![0], vec![1]]
    );
}
