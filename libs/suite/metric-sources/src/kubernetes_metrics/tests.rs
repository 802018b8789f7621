use serde_json::{Value, json};

use super::*;

fn ago(seconds: i64) -> Timestamp {
    Timestamp::from_second(Timestamp::now().as_second() - seconds).expect("a time")
}

/// Returns a running pod that requests one core. It started, and its readiness changed, some seconds ago.
fn pod(name: &str, started: i64, ready: &str, changed: i64) -> Value {
    let readiness = json!({"type": "Ready", "status": ready, "lastTransitionTime": ago(changed)});
    json!({
        "metadata": {"name": name},
        "spec": {"containers": [{"name": "app", "resources": {"requests": {"cpu": "1"}}}]},
        "status": {"phase": "Running", "startTime": ago(started), "conditions": [readiness]},
    })
}

fn old_pod(name: &str) -> Value {
    pod(name, 3_600, "True", 3_590)
}

fn metrics(name: &str, amount: &str, age: i64) -> PodMetrics {
    let containers = json!([{"name": "app", "usage": {"cpu": amount, "memory": amount}}]);
    let metrics = json!({"metadata": {"name": name}, "timestamp": ago(age), "window": "30.5s", "containers": containers});
    serde_json::from_value(metrics).expect("metrics")
}

fn summarize(
    resource: &str,
    measure: &str,
    pods: &[Value],
    metrics: &[PodMetrics],
) -> Result<Measurement, SourceError> {
    let settings = [("resource", resource), ("measure", measure)]
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
    let query = Query {
        source: "cluster".to_owned(),
        settings: settings.into(),
        workload: None,
    };
    let pods: Vec<Pod> = serde_json::from_value(json!(pods)).expect("pods");
    KubernetesMetrics {
        cluster: ClusterReader::new(None),
        max_age: DEFAULT_MAX_AGE,
    }
    .summarize(&query, &pods, metrics)
}

#[test]
fn a_selector_has_labels_and_expressions() {
    let selector = json!({
        "matchLabels": {"app": "gateway"},
        "matchExpressions": [{"key": "tier", "operator": "In", "values": ["a", "b"]}, {"key": "canary", "operator": "DoesNotExist"}],
    });
    let workload: Workload =
        serde_json::from_value(json!({"spec": {"selector": selector}})).unwrap();
    assert_eq!(
        workload.selector().unwrap(),
        "app=gateway,tier in (a,b),!canary"
    );
}

#[test]
fn requests_are_those_of_each_pod_with_its_sidecars() {
    let (mut with_sidecar, mut as_a_whole) = (old_pod("a"), old_pod("b"));
    with_sidecar["spec"]["initContainers"] = json!([
        {"name": "migrate", "resources": {"requests": {"cpu": "8"}}},
        {"name": "proxy", "restartPolicy": "Always", "resources": {"requests": {"cpu": "500m"}}},
    ]);
    as_a_whole["spec"]["resources"] = json!({"requests": {"cpu": "2500m"}});
    let (pods, used) = (
        [with_sidecar, as_a_whole],
        [metrics("a", "1500m", 5), metrics("b", "500m", 5)],
    );
    assert_eq!(
        summarize("cpu", "", &pods, &used),
        Ok(Measurement::Value(50.0))
    );
    let error = summarize("memory", "", &pods, &used)
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("the container `app` requests no memory"),
        "{error}"
    );
}

#[test]
fn starting_and_ending_pods_are_not_part_of_a_cpu_average() {
    let mut ending = old_pod("b");
    ending["metadata"]["deletionTimestamp"] = json!(ago(1));
    let used = [metrics("a", "1", 5), metrics("b", "3", 5)];
    for (other, expected) in [
        (ending, Measurement::Value(1.0)),
        (pod("b", 60, "False", 60), Measurement::Value(1.0)),
        (pod("b", 3_600, "False", 3_600), Measurement::Value(1.0)),
        (
            pod("b", 60, "True", 20),
            Measurement::PartialAverage {
                value: 1.0,
                pods: 1,
            },
        ),
        (pod("b", 60, "True", 50), Measurement::Value(2.0)),
        (pod("b", 3_600, "False", 20), Measurement::Value(2.0)),
    ] {
        assert_eq!(
            summarize("cpu", "average", &[old_pod("a"), other.clone()], &used),
            Ok(expected),
            "{other}"
        );
    }
    let pods = [old_pod("a"), pod("b", 60, "False", 60)];
    assert_eq!(
        summarize("memory", "average", &pods, &used),
        Ok(Measurement::Value(2.0))
    );
}

#[test]
fn old_metrics_are_left_out_and_only_a_workload_without_pods_has_an_empty_answer() {
    let pods = [old_pod("a"), old_pod("b")];
    let used = [metrics("a", "1", 10), metrics("b", "3", 600)];
    assert_eq!(
        summarize("cpu", "total", &pods, &used),
        Ok(Measurement::Value(2.0))
    );
    let stale = summarize("cpu", "total", &pods, &used[1..]).unwrap_err();
    assert!(
        matches!(
            stale,
            SourceError::Missing(MissingReason::Stale { seconds: 600.. })
        ),
        "{stale}"
    );
    assert!(matches!(
        summarize("cpu", "total", &pods, &[]),
        Err(SourceError::NoData(_))
    ));
    assert_eq!(
        summarize("cpu", "total", &[], &used),
        Err(MissingReason::Empty.into())
    );
}
