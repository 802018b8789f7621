//! Metrics that a replica reports about its leadership and its rules.

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use testkit::until;

use crate::{
    outages::Breakable,
    world::{SOON, World},
};

/// Runs a test whose tasks all run on this thread, and gives it their metrics.
fn run_with_metrics<F: Future<Output = ()>>(test: impl FnOnce(PrometheusHandle) -> F) {
    let recorder = PrometheusBuilder::new().build_recorder();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    metrics::with_local_recorder(&recorder, || runtime.block_on(test(recorder.handle())));
}

async fn await_line(metrics: &PrometheusHandle, line: &str) {
    let shown = until(line, SOON, || async {
        let shown = metrics.render();
        if shown.lines().any(|one| one == line) {
            Ok(())
        } else {
            Err(shown)
        }
    });
    shown.await.unwrap();
}

#[test]
fn a_replica_reports_its_rules_only_while_it_scales() {
    run_with_metrics(|metrics| async move {
        let store = Breakable::open(true).await;
        let world = World::sandbox().await.with_blobs(store.clone()).await;
        world.deploy(2).await;
        world.metrics.set_load(100.0);
        world.write_rules(&world.rule(""));
        let replica = world.start().await;
        // It is elected, and waits for the state of the previous leader.
        let waits = || async {
            if store.refusals() >= 2 {
                Ok(())
            } else {
                Err("no attempt to read the state")
            }
        };
        until("attempts to read the state", SOON, waits)
            .await
            .unwrap();
        assert!(
            !metrics.render().contains("autoscaler_leading 1"),
            "{}",
            metrics.render()
        );
        store.set_broken(false);
        await_line(&metrics, "autoscaler_rule_replicas{rule=\"gateway\"} 2").await;
        await_line(&metrics, "autoscaler_leading 1").await;
        replica.kill();
        await_line(&metrics, "autoscaler_leading 0").await;
        await_line(&metrics, "autoscaler_rule_replicas{rule=\"gateway\"} NaN").await;
    });
}
