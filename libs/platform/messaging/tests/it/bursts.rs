//! One tenant's burst next to the messages of another tenant.

use std::sync::Arc;

use async_trait::async_trait;
use futures::future::join_all;
use jiff::Timestamp;
use messaging::rabbitmq::Config;
use messaging::topology::CLUSTER_APPLIER;
use messaging::{Bus, Delivery, Handler, HandlerError, Message, Route};
use serde_json::json;
use tokio::sync::Semaphore;

use crate::support::{
    Consumer, ScriptedHandler, connect_bus, expect_confirms, wait_until, wait_until_empty,
};

const BURST: usize = 400;

/// Finishes one message per permit.
struct GatedHandler {
    recorder: Arc<ScriptedHandler>,
    permits: Semaphore,
}

#[async_trait]
impl Handler for GatedHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        self.recorder.handle(delivery).await?;
        self.permits.acquire().await.unwrap().forget();
        Ok(())
    }
}

async fn publish_for(bus: &Arc<dyn Bus>, tenant: &str, count: usize) {
    let route = Route::Queue(&CLUSTER_APPLIER);
    let ids = (0..count).map(|number| format!("{tenant}/{number}"));
    let messages = ids.map(|id| Message::event("test", id.clone(), id, Timestamp::now(), &()));
    expect_confirms(join_all(messages.map(|message| bus.publish(&route, message))).await);
}

pub(crate) async fn a_burst_counts_as_backlog_and_does_not_hold_up_another_tenant(
    bus: Arc<dyn Bus>,
) {
    let recorder = ScriptedHandler::accepting();
    let handler = Arc::new(GatedHandler {
        recorder: recorder.clone(),
        permits: Semaphore::new(0),
    });
    publish_for(&bus, "busy", BURST).await;
    let replicas = [(); 2].map(|()| Consumer::start(&bus, &CLUSTER_APPLIER, handler.clone()));
    recorder
        .wait_for_messages(2 * usize::from(CLUSTER_APPLIER.prefetch))
        .await;

    publish_for(&bus, "other", 1).await;
    handler.permits.add_permits(2);
    recorder.wait_for_deliveries("other/0", 1).await;
    wait_until("the rest of the burst to count as backlog", async || {
        let waiting = BURST + 1 - recorder.count_messages();
        assert!(waiting >= BURST / 2, "{waiting}");
        bus.queue_depth(CLUSTER_APPLIER.name)
            .await
            .is_ok_and(|depth| depth.ready == waiting as u64)
    })
    .await;

    handler.permits.add_permits(2 * BURST);
    recorder.wait_for_messages(BURST + 1).await;
    for replica in replicas {
        replica.stop().await;
    }
    wait_until_empty(&bus).await;
}

/// The overflow queue refuses most of the burst, and no handler ends. So the burst stays ahead of the other message.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn another_tenant_does_not_wait_until_a_burst_is_moved() {
    const AHEAD: usize = 250;
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("messaging-unmoved").await;
    broker
        .operate("messaging-unmoved")
        .set_policy(r"\.overflow$", 1, json!({"max-length": 1}))
        .await
        .unwrap();
    let bus = connect_bus(Config::new(url)).await;
    publish_for(&bus, "busy", AHEAD).await;
    publish_for(&bus, "other", 1).await;

    let recorder = ScriptedHandler::accepting();
    let handler = Arc::new(GatedHandler {
        recorder: recorder.clone(),
        permits: Semaphore::new(0),
    });
    let consumer = Consumer::start(&bus, &CLUSTER_APPLIER, handler.clone());
    recorder.wait_for_deliveries("other/0", 1).await;
    let started = recorder.count_messages();
    assert!(
        started <= 2 * usize::from(CLUSTER_APPLIER.prefetch) + 1,
        "{started}"
    );

    handler.permits.add_permits(2 * AHEAD);
    recorder.wait_for_messages(AHEAD + 1).await;
    consumer.stop().await;
}
