use bytes::Bytes;
use messaging::topology::VOTES;

use super::*;

type Answer = oneshot::Receiver<Result<(), CountError>>;

fn create_waiting(sizes: &[usize]) -> (WaitingBatches, Vec<Answer>) {
    let create = |bytes: &usize| {
        let (reply, answer) = oneshot::channel();
        let delivered = DeliveredBatch {
            group: &VOTES,
            body: Bytes::from(vec![0; *bytes]),
        };
        (
            WaitingBatch {
                delivered,
                reply,
                _byte_permits: None,
                is_repeated: false,
            },
            answer,
        )
    };
    let (batches, answers) = sizes.iter().map(create).unzip();
    (WaitingBatches(batches), answers)
}

#[test]
fn a_batch_whose_handler_timed_out_is_in_no_round() {
    let (mut waiting, mut answers) = create_waiting(&[1, 10, 11, 12, 13]);
    answers.iter_mut().step_by(2).for_each(Answer::close);
    let sizes: Vec<usize> = waiting
        .take_round(MAX_ROUND_BYTES)
        .iter()
        .map(|one| one.delivered.body.len())
        .collect();
    assert_eq!(sizes, [10, 12]);
}

#[test]
fn a_round_stays_within_its_limit_of_bytes() {
    let (mut waiting, _answers) = create_waiting(&[100; 6]);
    assert_eq!(waiting.take_round(250).len(), 3);
    assert_eq!(waiting.take_round(1).len(), 1, "one batch at least");
}

#[test]
fn only_few_small_new_batches_wait_for_further_ones() {
    let (mut waiting, _answers) = create_waiting(&[100; MAX_HELD_BATCHES]);
    assert!(waiting.is_urgent(MAX_ROUND_BYTES));
    waiting.0.pop_back();
    assert!(!waiting.is_urgent(MAX_ROUND_BYTES));
    assert!(waiting.is_urgent(1_000));
    waiting.0[1].is_repeated = true;
    assert!(waiting.is_urgent(MAX_ROUND_BYTES));
}

#[test]
fn a_single_queue_delivers_enough_batches_to_start_a_round() {
    assert!(MAX_HELD_BATCHES + VOTES.max_pending_acks() <= usize::from(VOTES.prefetch));
}

#[test]
fn rounds_are_halved_while_stores_fail_and_grow_again() {
    assert_eq!(next_round_size(MAX_ROUND_BYTES, false), MAX_ROUND_BYTES / 2);
    assert_eq!(
        (next_round_size(1, false), next_round_size(1, true)),
        (1, 2)
    );
    assert_eq!(
        (
            next_round_size(MAX_ROUND_BYTES / 2, true),
            next_round_size(MAX_ROUND_BYTES, true)
        ),
        (MAX_ROUND_BYTES, MAX_ROUND_BYTES)
    );
}
