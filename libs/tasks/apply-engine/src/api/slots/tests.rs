use std::time::Duration;

use futures::{FutureExt, future::join_all};
use tokio::time::{Instant, sleep};

use super::*;

#[tokio::test(start_paused = true)]
async fn a_burst_uses_all_slots_and_lets_another_tenant_pass() {
    let slots = RequestSlots::new(4);
    let began = Instant::now();

    let requests = ["busy"; 19]
        .into_iter()
        .chain(["other"])
        .map(async |tenant| {
            let slots = slots.for_tenant(&tenant.parse().expect("a label"));
            let _slot = slots.acquire().await;
            sleep(Duration::from_secs(1)).await;
            began.elapsed().as_secs()
        });
    let ends = join_all(requests).await;

    assert_eq!((ends.last(), ends.iter().max()), (Some(&2), Some(&5)));
}

#[tokio::test(start_paused = true)]
async fn a_burst_leaves_room_only_while_another_tenant_is_busy() {
    let slots = RequestSlots::new(8);
    let [busy, other] =
        ["busy", "other"].map(|tenant| slots.for_tenant(&tenant.parse().expect("a label")));
    let take_all = || std::iter::from_fn(|| busy.acquire().now_or_never()).collect::<Vec<_>>();

    drop(other.acquire().await);
    assert_eq!(take_all().len(), 2);

    sleep(BUSY_TIME).await;
    assert_eq!(take_all().len(), 8);
}
