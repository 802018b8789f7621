//! What a handler learns about deliveries to its process.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use async_trait::async_trait;
use messaging::topology::YAML_MANAGER;
use messaging::{Bus, Delivery, DeliveryGuard, Handler, HandlerError, Message, Route};

use crate::support::{Consumer, expect_confirms, message, wait_until, wait_until_empty};

/// Fails the first delivery with all its attempts, and handles the second.
#[derive(Default)]
struct TrackingHandler {
    counts: Arc<DeliveryCounts>,
}

#[derive(Default)]
struct DeliveryCounts {
    delivered: AtomicU32,
    held: AtomicU32,
    lost: AtomicU32,
    handled_without_guard: AtomicU32,
}

struct TrackedDelivery {
    counts: Arc<DeliveryCounts>,
    is_completed: bool,
}

impl DeliveryGuard for TrackedDelivery {
    fn complete(mut self: Box<Self>) {
        self.is_completed = true;
    }
}

impl Drop for TrackedDelivery {
    fn drop(&mut self) {
        self.counts.held.fetch_sub(1, SeqCst);
        self.counts
            .lost
            .fetch_add(u32::from(!self.is_completed), SeqCst);
    }
}

#[async_trait]
impl Handler for TrackingHandler {
    fn on_delivery(&self, _message: &Message) -> Option<Box<dyn DeliveryGuard>> {
        self.counts.delivered.fetch_add(1, SeqCst);
        self.counts.held.fetch_add(1, SeqCst);
        Some(Box::new(TrackedDelivery {
            counts: self.counts.clone(),
            is_completed: false,
        }))
    }

    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        self.counts
            .handled_without_guard
            .fetch_add(u32::from(self.counts.held.load(SeqCst) == 0), SeqCst);
        if self.counts.delivered.load(SeqCst) == 1 {
            return Err(HandlerError::retry("on purpose"));
        }
        assert!(delivery.maybe_repeated);
        Ok(())
    }
}

pub(crate) async fn a_handler_knows_of_a_delivery_until_it_is_handled_or_postponed(
    bus: Arc<dyn Bus>,
) {
    expect_confirms([bus
        .publish(&Route::Queue(&YAML_MANAGER), message("held"))
        .await]);
    assert_eq!(bus.count_waiting(&YAML_MANAGER).await.unwrap(), 1);
    let handler = TrackingHandler::default();
    let counts = handler.counts.clone();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, Arc::new(handler));
    wait_until("a delivery", async || counts.delivered.load(SeqCst) >= 1).await;
    wait_until("it is postponed", async || counts.held.load(SeqCst) == 0).await;
    // A postponed message counts as waiting, unless it was delivered again meanwhile.
    let waiting = bus.count_waiting(&YAML_MANAGER).await.unwrap();
    assert!(
        waiting == 1 || counts.delivered.load(SeqCst) > 1,
        "{waiting}"
    );
    wait_until("it is handled", async || {
        counts.delivered.load(SeqCst) == 2 && counts.held.load(SeqCst) == 0
    })
    .await;
    assert_eq!(
        (
            counts.lost.load(SeqCst),
            counts.handled_without_guard.load(SeqCst)
        ),
        (0, 0)
    );
    consumer.stop().await;
    wait_until_empty(&bus).await;
    assert_eq!(bus.count_waiting(&YAML_MANAGER).await.unwrap(), 0);
}
