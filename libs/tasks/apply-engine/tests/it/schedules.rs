//! The health of CronJobs, in simulated time.

use std::time::Duration;

use apply_engine::Verdict;
use sandbox::{Clock, Sandbox};
use serde_json::json;
use task_model::Health;

use crate::harness::{Harness, job};

#[tokio::test]
async fn a_failing_cron_job_is_degraded_until_it_is_corrected_and_fails_no_revision() {
    let clock = Clock::Manual("2030-01-01T00:00:10Z".parse().unwrap());
    let sandbox = Sandbox::new(sandbox::Options {
        clock,
        ..sandbox::Options::default()
    });
    let mut harness = Harness::sandbox().await;
    harness.client = sandbox.client();
    "default".clone_into(&mut harness.namespace);
    for (outcome, reason) in [
        ("OOMKilled", "RunFailed"),
        ("ImagePullBackOff", "ImagePullBackOff"),
        ("", ""),
    ] {
        let mut run =
            harness.rendered([job("nightly", "tool:1")]).objects[0].manifest["spec"].clone();
        run["backoffLimit"] = 0.into();
        run["template"]["metadata"]["annotations"] = json!({sandbox::names::OUTCOME: outcome});
        let spec = json!({"schedule": "* * * * *", "concurrencyPolicy": "Replace", "jobTemplate": {"spec": run}});
        let rendered = harness.rendered([
            json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "nightly"}, "spec": spec}),
        ]);
        assert_eq!(
            harness
                .session()
                .apply(&rendered)
                .await
                .unwrap()
                .observation
                .health(),
            Health::Healthy
        );
        sandbox.advance(Duration::from_secs(70)).await;
        let seen = harness.session().check(&rendered).await.unwrap();
        let health = if reason.is_empty() {
            Health::Healthy
        } else {
            Health::Degraded
        };
        assert_eq!(
            (
                &seen.verdict,
                seen.health(),
                seen.objects[0].reason.as_str()
            ),
            (&Verdict::Healthy, health, reason)
        );
    }
}
