use std::time::Duration;

use pieces::{CommandLine, ListedPiece, RunDescription, RunOptions};

use super::CallQueue;

const NOW: Duration = Duration::ZERO;

fn create_queue(options: RunOptions, batches: &[&[u32]]) -> CallQueue {
    let mut queue = CallQueue::new(&RunDescription::new(
        "r".to_owned(),
        options,
        CommandLine::Words(vec![]),
        None,
    ));
    for batch in batches {
        queue.add(
            batch
                .iter()
                .map(|index| ListedPiece {
                    index: *index,
                    ..ListedPiece::default()
                })
                .collect(),
        );
    }
    queue
}

/// Starts all calls that are due, and returns the running pieces.
fn start_all(queue: &mut CallQueue, now: Duration) -> Vec<u32> {
    while let Some(position) = queue.find_due(now) {
        queue.start(position, now);
    }
    queue
        .running
        .values()
        .flat_map(|call| &call.pieces)
        .map(|listed| listed.index)
        .collect()
}

/// Fails the oldest call, and returns true if that is final.
fn fail_first(queue: &mut CallQueue) -> bool {
    let (_, call) = queue.running.pop_first().expect("a call runs");
    queue.fail(call, true, NOW).is_some()
}

#[test]
fn after_each_crash_half_as_many_calls_run_at_once() {
    let mut queue = create_queue(
        RunOptions {
            concurrency: Some(4),
            ..RunOptions::default()
        },
        &[&[0], &[1], &[2], &[3]],
    );
    for expected in [&[0, 1, 2, 3][..], &[0, 1], &[0]] {
        assert_eq!(start_all(&mut queue, NOW), expected);
        queue.separate_running();
    }
    start_all(&mut queue, NOW);
    assert!(fail_first(&mut queue));
    assert_eq!(start_all(&mut queue, NOW), [1]);
    queue.running.clear();
    assert_eq!(start_all(&mut queue, NOW), [2, 3]);
}

#[test]
fn a_batch_is_halved_and_only_single_pieces_use_their_retries() {
    let mut queue = create_queue(
        RunOptions {
            retries: Some(1),
            ..RunOptions::default()
        },
        &[&[0, 1, 2]],
    );
    for expected in [&[0, 1, 2][..], &[0, 1], &[0]] {
        assert_eq!(start_all(&mut queue, NOW), expected);
        assert!(!fail_first(&mut queue));
    }
    for expected in [[1], [2]] {
        assert_eq!(start_all(&mut queue, NOW), expected);
        queue.running.clear();
    }
    assert_eq!(queue.find_due(NOW), None);
    let pause = queue.measure_pause(NOW);
    assert_eq!(start_all(&mut queue, pause), [0]);
    assert!(fail_first(&mut queue) && queue.is_empty());
}
