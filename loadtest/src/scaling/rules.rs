//! Scaling rules for Marea's autoscaler.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use stack::Pods;
use testkit::workspace;

use super::observe::parse_amount;

/// Path of the rule file in the autoscaler's pods.
const RULE_FILE: &str = "etc/marea/scaling/rules.yaml";
/// Minimum number of replicas in the overlay.
const MIN_REPLICAS: u32 = 1;
/// Maximum number of replicas in the overlay.
const MAX_REPLICAS: u32 = 5;

/// Replaces the rule file. The autoscaler reads it within seconds.
pub fn replace_rules(pods: &Pods, rules: &Value) -> Result<()> {
    // JSON is YAML.
    pods.replace_mounted_file("autoscaler", RULE_FILE, &rules.to_string())
}

/// Returns one rule per `HorizontalPodAutoscaler` of the manifests, with the same metrics, targets and limits.
pub fn mirror_autoscalers(prometheus: &str) -> Result<Value> {
    let text = std::fs::read_to_string(workspace().join("k8s/base/autoscalers.yaml"))?;
    let rules = text
        .split("\n---\n")
        .map(|document| mirror_autoscaler(&serde_saphyr::from_str(document)?));
    let rules: Vec<Value> = rules.collect::<Result<_>>()?;
    Ok(json!({"sources": {"metrics": {"type": "prometheus", "url": prometheus}}, "rules": rules}))
}

fn mirror_autoscaler(autoscaler: &Value) -> Result<Value> {
    let name = autoscaler["metadata"]["name"]
        .as_str()
        .context("an autoscaler without a name")?;
    let metrics = autoscaler["spec"]["metrics"]
        .as_array()
        .context("an autoscaler without metrics")?;
    let metrics: Vec<Value> = metrics
        .iter()
        .map(|metric| mirror_metric(name, metric))
        .collect::<Result<_>>()?;

    Ok(json!({
        "name": name,
        "workload": {"kind": "Deployment", "namespace": "marea", "name": name},
        "replicas": {"min": MIN_REPLICAS, "max": MAX_REPLICAS},
        "check_every": "5s",
        "metrics": metrics,
    }))
}

fn mirror_metric(name: &str, metric: &Value) -> Result<Value> {
    let (query, target) = match metric["type"].as_str() {
        Some("Pods") => (
            format!("sum(marea:pod_http_requests:rate1m{{service=\"{name}\"}})"),
            &metric["pods"]["target"],
        ),
        _ => (
            format!("marea:service_backlog:min{{service=\"{name}\"}}"),
            &metric["external"]["target"],
        ),
    };
    let target = parse_amount(
        target["averageValue"]
            .as_str()
            .context("an autoscaler without a target")?,
    )?;
    Ok(
        json!({"strategy": "target", "source": "metrics", "query": query, "per_replica": true, "target": target}),
    )
}
