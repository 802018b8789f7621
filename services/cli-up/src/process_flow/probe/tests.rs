use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use futures::FutureExt as _;
use tokio::time::sleep;

use super::*;

#[tokio::test(start_paused = true)]
async fn a_slow_server_gets_one_request_at_a_time_and_its_old_answer_is_not_used() {
    let requests = Arc::new(AtomicU32::new(0));
    let mut probe = Probe::new(Duration::from_secs(4), Duration::from_secs(3), move || {
        let number = requests.fetch_add(1, Ordering::Relaxed);
        sleep(Duration::from_secs(2)).map(move |()| number).boxed()
    });
    assert_eq!(probe.read().await, Some(0));
    let began = Instant::now();
    assert_eq!([probe.read().await, probe.read().await], [Some(0), Some(0)]);
    assert_eq!(began.elapsed(), 2 * REFRESH_TIMEOUT);
    sleep(Duration::from_secs(60)).await;
    assert_eq!(probe.read().await, Some(2));
}
