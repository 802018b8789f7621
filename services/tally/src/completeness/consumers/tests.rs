use bytes::Bytes;
use embedded::Database;
use jiff::Timestamp;
use messaging::{
    Message, Route,
    embedded::EmbeddedBus,
    topology::{Delay, VOTES},
};

use super::*;

fn queues(consumers: &[u64]) -> Vec<BallotQueue> {
    let member = |(index, consumers): (usize, &u64)| BallotQueue {
        group: &VOTES,
        index,
        consumers: *consumers,
    };
    consumers.iter().enumerate().map(member).collect()
}

#[test]
fn each_queue_must_have_one_consumer_per_process() {
    let surplus = SurplusConsumers::default();
    assert!(surplus.are_all_known(&queues(&[2, 2]), 2));
    for unknown in [[2, 0], [1, 2], [2, 3]] {
        assert!(!surplus.are_all_known(&queues(&unknown), 2), "{unknown:?}");
    }
    // A broker node has been away for long.
    surplus
        .0
        .lock()
        .get_mut("votes-1")
        .expect("a surplus")
        .since -= MAX_SURPLUS_TIME;
    assert!(surplus.are_all_known(&queues(&[2, 3]), 2));
    assert!(
        !surplus.are_all_known(&queues(&[2, 4]), 2),
        "another consumer is surplus"
    );
    assert!(surplus.are_all_known(&queues(&[2, 2]), 2));
    assert!(!surplus.are_all_known(&queues(&[2, 3]), 2));
}

#[tokio::test]
async fn surplus_consumers_are_not_tolerated_while_a_batch_is_postponed() {
    let database = Database::open_temporary().expect("a database");
    let bus = EmbeddedBus::open(database).await.expect("tables");
    let surplus = SurplusConsumers::default();
    let queues = queues(&[2]);
    assert!(surplus.check_consumers(&bus, &queues, 1).await.is_err());
    surplus
        .0
        .lock()
        .get_mut("votes-0")
        .expect("a surplus")
        .since -= MAX_SURPLUS_TIME;
    assert!(surplus.check_consumers(&bus, &queues, 1).await.is_ok());
    let message = Message::binary(
        "test",
        "1".to_owned(),
        "test",
        Timestamp::now(),
        Bytes::new(),
    );
    bus.publish(&Route::Delayed(Delay::S15, &VOTES), message)
        .await
        .expect("confirmed");
    assert!(
        surplus.check_consumers(&bus, &queues, 1).await.is_err(),
        "the surplus consumer may have postponed it"
    );
}
