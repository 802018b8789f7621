//! Resource metrics and Secrets of a real API server. The metrics server needs running containers, so objects of a
//! custom resource with the same API stand for its answers.

use jiff::{Timestamp, ToSpan};
use kube::Client;
use metric_sources::SourceOwner;
use scaling::{Measurement, MissingReason};
use serde_json::{Value, json};
use testkit::{Kubernetes, KubernetesOptions, until};

use super::{find_error, find_reason, measure, mock::Mock, open_as, query, query_of_workload};

const RULE_FILE: &str = "sources: {source: {type: kubernetes}}";
const METRICS: &str = "/apis/metrics.k8s.io/v1beta1/namespaces/shop/pods";
const PODS: &str = "/api/v1/namespaces/shop/pods";

async fn send(
    client: &Client,
    method: &str,
    path: &str,
    object: &Value,
) -> Result<Value, kube::Error> {
    let request = http::Request::builder()
        .method(method)
        .uri(path)
        .header("content-type", "application/json");
    client
        .request(request.body(object.to_string().into_bytes()).unwrap())
        .await
}

/// Defines the metrics API and waits until it is served.
async fn define_metrics(client: &Client) {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": "pods.metrics.k8s.io",
            "annotations": {"api-approved.kubernetes.io": "unapproved, only for a test"},
        },
        "spec": {
            "group": "metrics.k8s.io",
            "scope": "Namespaced",
            "names": {"plural": "pods", "singular": "podmetrics", "kind": "PodMetrics", "listKind": "PodMetricsList"},
            "versions": [{"name": "v1beta1", "served": true, "storage": true, "schema": schema}],
        },
    });
    send(
        client,
        "POST",
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        &definition,
    )
    .await
    .unwrap();
    let served = until(
        "the metrics API",
        std::time::Duration::from_secs(60),
        || send(client, "GET", METRICS, &Value::Null),
    );
    served.await.unwrap();
}

/// Creates a pod that has been ready for an hour. It has a sidecar that the template of its Deployment lacks.
async fn create_running_pod(client: &Client, name: &str, app: &str) {
    let container =
        json!({"name": "app", "image": "app:1", "resources": {"requests": {"cpu": "500m"}}});
    let sidecar = json!({
        "name": "proxy",
        "image": "proxy:1",
        "restartPolicy": "Always",
        "resources": {"limits": {"cpu": "250m"}},
    });
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": app}},
        "spec": {"containers": [container], "initContainers": [sidecar]},
    });
    let mut pod = send(client, "POST", PODS, &pod).await.unwrap();
    let started = Timestamp::now() - 1.hour();
    pod["status"]["phase"] = json!("Running");
    pod["status"]["startTime"] = json!(started);
    pod["status"]["conditions"] =
        json!([{"type": "Ready", "status": "True", "lastTransitionTime": started}]);
    send(client, "PUT", &format!("{PODS}/{name}/status"), &pod)
        .await
        .unwrap();
}

/// Creates a running pod and its metrics, measured some time ago.
async fn add_pod(client: &Client, name: &str, app: &str, cpu: &str, seconds: i64) {
    create_running_pod(client, name, app).await;
    let pod = json!({
        "apiVersion": "metrics.k8s.io/v1beta1",
        "kind": "PodMetrics",
        "metadata": {"name": name, "labels": {"app": app}},
        "timestamp": Timestamp::now() - seconds.seconds(),
        "window": "15s",
        "containers": [{"name": "app", "usage": {"cpu": cpu, "memory": "64Mi"}}],
    });
    send(client, "POST", METRICS, &pod).await.unwrap();
}

async fn create_deployment(client: &Client) {
    let labels = json!({"app": "gateway"});
    let container =
        json!({"name": "app", "image": "app:1", "resources": {"requests": {"cpu": "500m"}}});
    let deployment = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "gateway"},
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        },
    });
    send(
        client,
        "POST",
        "/apis/apps/v1/namespaces/shop/deployments",
        &deployment,
    )
    .await
    .unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn the_use_of_a_workload_is_relative_to_its_requests() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::api_server_only()).await else {
        return;
    };
    let client = cluster.client().await;
    cluster.create_namespace("shop").await;
    let sources = open_as(RULE_FILE, &SourceOwner::Administrator, Some(client.clone()));
    let cpu = |amount| query_of_workload(&[("resource", "cpu"), ("measure", amount)]);
    let error = find_error(&sources, cpu("total")).await;
    assert!(error.contains("\"gateway\" not found"), "{error}");
    create_deployment(&client).await;
    define_metrics(&client).await;
    assert_eq!(
        find_reason(&sources, cpu("total")).await,
        MissingReason::Empty
    );
    add_pod(&client, "old", "gateway", "9", 600).await;
    let stale = find_reason(&sources, cpu("total")).await;
    assert!(
        matches!(stale, MissingReason::Stale { seconds: 600.. }),
        "{stale:?}"
    );
    add_pod(&client, "a", "gateway", "250m", 5).await;
    add_pod(&client, "b", "gateway", "500000000n", 5).await;
    add_pod(&client, "c", "other", "8", 5).await;
    // The pod without recent metrics counts as an average one.
    assert_eq!(
        measure(&sources, cpu("total")).await,
        Measurement::Value(1.125)
    );
    for (amount, value) in [("average", 0.375), ("utilization", 50.0)] {
        assert_eq!(
            measure(&sources, cpu(amount)).await,
            Measurement::PartialAverage { value, pods: 2 },
            "{amount}"
        );
    }
    let pods = sources
        .measure_pods(
            &query_of_workload(&[("resource", "cpu"), ("idle_below", "0.3")]),
            "pod",
        )
        .await
        .unwrap();
    assert_eq!(
        (pods["a"], pods["b"], pods.contains_key("c")),
        (0.0, 0.5, false)
    );
    assert!(
        pods["old"].is_nan(),
        "a pod without recent metrics may be working"
    );
}

#[tokio::test]
#[ignore = "servers"]
async fn a_token_comes_from_the_secret_that_the_source_names() {
    let Some(cluster) = Kubernetes::shared().await else {
        return;
    };
    let client = cluster.client().await;
    for namespace in ["sources-shop", "sources-bank"] {
        cluster.create_namespace(namespace).await;
        let metadata = json!({"name": "login"});
        let secret = json!({"kind": "Secret", "apiVersion": "v1", "metadata": metadata, "stringData": {"token": namespace}});
        send(
            &client,
            "POST",
            &format!("/api/v1/namespaces/{namespace}/secrets"),
            &secret,
        )
        .await
        .unwrap();
    }
    let server = Mock::constant(json!(1)).await;
    let open = |name: &str| {
        let secret = format!("{{secret: {{namespace: sources-bank, name: {name}, key: token}}}}");
        let file = format!(
            "sources: {{source: {{type: http, url: '{}', token: {secret}}}}}",
            server.url
        );
        open_as(&file, &SourceOwner::Administrator, Some(client.clone()))
    };
    assert_eq!(
        measure(&open("login"), query(&[("json_path", "$")])).await,
        Measurement::Value(1.0)
    );
    assert_eq!(
        server.received()[0].header("authorization"),
        "Bearer sources-bank"
    );
    let error = find_error(&open("missing"), query(&[("json_path", "$")])).await;
    assert_eq!(
        error,
        "cannot read the credential `token`: secrets \"missing\" not found"
    );
}
