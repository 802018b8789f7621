use super::*;

fn choose_queues(circuit_breaker: &CircuitBreaker) -> Vec<usize> {
    (0..6)
        .map(|turn| circuit_breaker.choose_queue("votes", 3, turn).index)
        .collect()
}

#[test]
fn a_silent_queue_is_skipped_until_it_confirms() {
    let circuit_breaker = CircuitBreaker::default();
    assert_eq!(choose_queues(&circuit_breaker), [0, 1, 2, 0, 1, 2]);
    circuit_breaker.record_silence("votes", 1);
    assert_eq!(choose_queues(&circuit_breaker), [0, 2, 2, 0, 2, 2]);
    assert_eq!(
        circuit_breaker.choose_queue("scores", 2, 1).index,
        1,
        "queues of other groups are not skipped"
    );
    circuit_breaker.record_silence("votes", 2);
    assert_eq!(
        circuit_breaker.choose_queue("votes", 3, 1),
        QueueChoice {
            index: 0,
            has_alternative: false,
            probe: None
        }
    );
    circuit_breaker.record_silence("votes", 0);
    assert_eq!(
        choose_queues(&circuit_breaker),
        [0, 1, 2, 0, 1, 2],
        "if all are silent, none is skipped"
    );
    (0..3).for_each(|index| circuit_breaker.record_confirm("votes", index));
    assert!(circuit_breaker.choose_queue("votes", 3, 0).has_alternative);
}

#[test]
fn a_silent_queue_is_probed_with_one_copy_after_a_pause() {
    let circuit_breaker = CircuitBreaker::default();
    circuit_breaker.record_silence("votes", 1);
    assert_eq!(circuit_breaker.choose_queue("votes", 3, 1).probe, None);
    circuit_breaker.next_probes.lock().insert(
        QueueId {
            group: "votes",
            index: 1,
        },
        Instant::now(),
    );
    assert_eq!(circuit_breaker.choose_queue("votes", 3, 0).probe, None);
    assert_eq!(
        circuit_breaker.choose_queue("votes", 3, 1),
        QueueChoice {
            index: 2,
            has_alternative: true,
            probe: Some(1)
        }
    );
    assert_eq!(
        circuit_breaker.choose_queue("votes", 3, 1).probe,
        None,
        "one probe per interval"
    );
}
