use super::*;
use crate::Message;
use crate::processor::DeliveryCounters;
use crate::topology::CLUSTER_APPLIER;

#[tokio::test(start_paused = true)]
async fn a_delay_does_not_grow_if_the_clock_is_set_back() {
    let delayed = DelayedMessages::default();
    let due = Timestamp::now() + Delay::S15.duration();
    let message = Message {
        id: "one".into(),
        kind: "test".into(),
        body: "{}".into(),
        headers: BTreeMap::new(),
    };
    let counters = DeliveryCounters::default();
    delayed.add(
        due,
        StoredMessage {
            seq: 1,
            queue: &CLUSTER_APPLIER,
            due: Some(due),
            message,
            counters,
        },
    );
    // Does not advance the system's clock, which then shows the same time as one that was set back by 15 s.
    tokio::time::advance(Delay::S15.duration()).await;
    let mut delivered = Vec::new();
    delayed.take_due(|row| delivered.push(row.seq));
    assert_eq!(delivered, [1]);
}
