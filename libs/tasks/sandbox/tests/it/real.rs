//! Runs the same suites on the real API server.

use sandbox::{Options as SandboxOptions, Sandbox};
use testkit::{Kubernetes, KubernetesOptions};

use crate::{behaviors, caller::Caller, random};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn the_real_api_server_passes_the_same_suite_and_agrees_on_random_applies() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::api_server_only()).await else {
        return;
    };
    behaviors::check_all(cluster.client().await, "behaviors").await;
    let sandbox = Sandbox::new(SandboxOptions::default());
    let real = Caller::new(cluster.client().await, "random").await;
    let simulated = Caller::new(sandbox.client(), "random").await;
    random::compare(&real, &simulated).await;
}
