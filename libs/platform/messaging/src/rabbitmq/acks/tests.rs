use super::*;

fn ack(tag: u64, multiple: bool) -> Ack {
    Ack { tag, multiple }
}

fn handle_and_take(acks: &mut PendingAcks, tags: impl IntoIterator<Item = u64>) -> Vec<Ack> {
    tags.into_iter().for_each(|tag| acks.record_handled(tag));
    acks.take()
}

#[test]
fn an_unbroken_run_takes_one_frame() {
    let mut acks = PendingAcks::default();
    assert_eq!(handle_and_take(&mut acks, [3, 1, 2]), [ack(3, true)]);
    assert_eq!(handle_and_take(&mut acks, [4]), [ack(4, false)]);
    assert_eq!(acks.take(), []);
}

#[test]
fn tags_after_a_gap_are_acknowledged_singly_and_only_once() {
    let mut acks = PendingAcks::default();
    assert_eq!(
        handle_and_take(&mut acks, [2, 4]),
        [ack(2, false), ack(4, false)]
    );
    // 2 and 4 are acknowledged: the multiple ack names 3, which is not.
    assert_eq!(handle_and_take(&mut acks, [1, 3]), [ack(3, true)]);
    assert_eq!(handle_and_take(&mut acks, [5]), [ack(5, false)]);
}

#[test]
fn waiting_counts_unacknowledged_deliveries() {
    let mut acks = PendingAcks::default();
    acks.record_handled(7);
    assert_eq!(acks.waiting(), 1);
    acks.take();
    assert_eq!(acks.waiting(), 0);
}

#[test]
fn acknowledgements_are_due_if_one_is_urgent_or_enough_wait() {
    let mut acks = PendingAcks::default();
    acks.record_handled(1);
    acks.mark_urgent();
    assert!(acks.are_due(2));

    acks.take();
    acks.record_handled(2);
    assert!(!acks.are_due(2));
    acks.record_handled(3);
    assert!(acks.are_due(2));
}
