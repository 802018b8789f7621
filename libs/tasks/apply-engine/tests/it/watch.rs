//! The watch on a cluster.

use testkit::await_within;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::harness::{Harness, SOON, deployment};

pub async fn a_change_of_health_reports_the_task(harness: Harness) {
    let (sender, mut changed) = mpsc::channel(100);
    let shutdown = CancellationToken::new();
    let (engine, namespaces, token) = (
        harness.engine(),
        vec![harness.namespace.clone()],
        shutdown.clone(),
    );
    let watching = tokio::spawn(async move { engine.watch(&namespaces, sender, token).await });
    harness.apply([deployment("web", Some(1))]).await;
    let reported = await_within("the report of the watch", SOON, changed.recv()).await;
    assert_eq!(reported, Some(harness.task.key.clone()));
    shutdown.cancel();
    watching.await.unwrap();
}
