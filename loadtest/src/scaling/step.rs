//! Measures the time from a step in load until more replicas are requested: by Marea's autoscaler, and by a
//! `HorizontalPodAutoscaler` on the same metric.
//!
//! Prometheus scrapes the metric, and prometheus-adapter offers it to the API server. One rule reads it from Prometheus
//! too, at the default interval, which is that of the `HorizontalPodAutoscaler`. Another asks its server every second.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use axum::{Json, Router, routing::get};
use futures::future::try_join_all;
use k8s_openapi::api::{apps::v1::Deployment, autoscaling::v2::HorizontalPodAutoscaler};
use kube::{Api, api::PostParams};
use serde::Serialize;
use serde_json::{Value, json};
use testkit::until;
use tokio::{net::TcpListener, task::JoinHandle};

use super::{cluster::Cluster, rules::replace_rules};

/// Number of steps.
const STEPS: u32 = 12;
/// Load before a step.
const LOW_LOAD: u32 = 50;
/// Load after a step.
const HIGH_LOAD: u32 = 350;
/// Load that one replica carries.
const TARGET: u32 = 100;
/// Deployments that the fast rule, the default rule and the `HorizontalPodAutoscaler` scale.
const BY_RULE: &str = "step-by-rule";
const BY_DEFAULT_RULE: &str = "step-by-default-rule";
const BY_AUTOSCALER: &str = "step-by-hpa";
const DEPLOYMENTS: [&str; 3] = [BY_RULE, BY_DEFAULT_RULE, BY_AUTOSCALER];
/// Time by which each step begins later than the one before, so that steps fall into all phases of the intervals.
const OFFSET: Duration = Duration::from_millis(1_300);
/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Time limit for a decision: several scrapes, and two syncs.
const DECISION_TIMEOUT: Duration = Duration::from_secs(240);

/// Seconds from each step to the decisions.
#[derive(Debug, Default, Serialize)]
pub struct StepTimes {
    /// Of the rule that asks the server of the metric every second.
    pub rule: Vec<f64>,
    /// Of the rule that asks Prometheus at the default interval.
    pub default_rule: Vec<f64>,
    /// Of the `HorizontalPodAutoscaler`.
    pub autoscaler: Vec<f64>,
}

/// Server of the metric, which stops when this value is dropped.
struct MetricServer {
    address: String,
    load: Arc<AtomicU32>,
    serving: JoinHandle<()>,
}

impl Drop for MetricServer {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl MetricServer {
    async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let load = Arc::new(AtomicU32::new(LOW_LOAD));
        let direct = load.clone();
        let scraped = load.clone();

        let router = Router::new()
            .route(
                "/load",
                get(move || async move { Json(json!({"value": direct.load(Relaxed)})) }),
            )
            .route(
                "/metrics",
                get(move || async move {
                    // The adapter offers this series.
                    format!(
                        "marea:service_backlog:min{{service=\"step\"}} {}\n",
                        scraped.load(Relaxed)
                    )
                }),
            );

        let serving = tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                eprintln!("scaling: the metric: {error}");
            }
        });
        Ok(Self {
            address,
            load,
            serving,
        })
    }
}

/// Repeats a step, and measures both autoscalers at the same time.
pub async fn measure(cluster: &Cluster) -> Result<StepTimes> {
    let server = MetricServer::start().await?;
    let client = cluster.stack.kubernetes.client().await;
    let job = format!(
        "  - job_name: step\n    honor_labels: true\n    static_configs: [{{targets: [\"{}\"]}}]\n",
        server.address
    );
    cluster.stack.prometheus.add_jobs(&job).await?;

    let deployments: Api<Deployment> = Api::namespaced(client.clone(), "marea");
    for name in DEPLOYMENTS {
        deployments
            .create(
                &PostParams::default(),
                &serde_json::from_value(deployment(name))?,
            )
            .await?;
    }

    let autoscalers: Api<HorizontalPodAutoscaler> = Api::namespaced(client, "marea");
    autoscalers
        .create(
            &PostParams::default(),
            &serde_json::from_value(autoscaler())?,
        )
        .await?;

    replace_rules(
        &cluster.stack.pods,
        &create_rules(&server.address, &cluster.stack.prometheus.url),
    )?;

    let mut times = StepTimes::default();
    // The first step only shows that both work.
    for step in 0..=STEPS {
        server.load.store(LOW_LOAD, Relaxed);
        until("one replica each", DECISION_TIMEOUT, || async {
            let replicas =
                try_join_all(DEPLOYMENTS.map(|name| read_replicas(&deployments, name))).await?;
            ensure!(replicas == [1; DEPLOYMENTS.len()], "{replicas:?} replicas");
            Ok(())
        })
        .await
        .map_err(anyhow::Error::msg)?;

        tokio::time::sleep(OFFSET * step).await;
        server.load.store(HIGH_LOAD, Relaxed);
        let began = Instant::now();
        let seconds =
            try_join_all(DEPLOYMENTS.map(|name| await_step(&deployments, name, began))).await?;
        eprintln!("scaling: step {step}: {seconds:.2?} s");

        if step > 0 {
            times.rule.push(seconds[0]);
            times.default_rule.push(seconds[1]);
            times.autoscaler.push(seconds[2]);
        }
    }

    replace_rules(&cluster.stack.pods, &json!({"rules": []}))?;
    cluster
        .kubectl(
            &[
                &["delete", "deployment,hpa", "--ignore-not-found"][..],
                &DEPLOYMENTS,
            ]
            .concat(),
        )
        .await?;
    Ok(times)
}

async fn read_replicas(deployments: &Api<Deployment>, name: &str) -> Result<i32> {
    Ok(deployments
        .get(name)
        .await?
        .spec
        .and_then(|spec| spec.replicas)
        .unwrap_or_default())
}

/// Returns the seconds until a Deployment should have more than one replica.
async fn await_step(deployments: &Api<Deployment>, name: &str, began: Instant) -> Result<f64> {
    while read_replicas(deployments, name).await? <= 1 {
        ensure!(
            began.elapsed() < DECISION_TIMEOUT,
            "{name} was not scaled in time"
        );
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    Ok(began.elapsed().as_secs_f64())
}

/// Returns a Deployment that the namespace admits. Its pods have no processes.
fn deployment(name: &str) -> Value {
    let security = json!({
        "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": true,
        "seccompProfile": {"type": "RuntimeDefault"},
    });
    let container =
        json!({"name": "main", "image": "registry.example/step:1", "securityContext": security});
    json!({"metadata": {"name": name}, "spec": {
        "replicas": 1, "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
    }})
}

fn autoscaler() -> Value {
    let metric =
        json!({"name": "marea_queue_depth", "selector": {"matchLabels": {"service": "step"}}});
    let target = json!({"type": "AverageValue", "averageValue": TARGET.to_string()});
    json!({"metadata": {"name": BY_AUTOSCALER}, "spec": {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": BY_AUTOSCALER},
        "minReplicas": 1, "maxReplicas": 10,
        "metrics": [{"type": "External", "external": {"metric": metric, "target": target}}],
        "behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}},
    }})
}

fn create_rules(address: &str, prometheus: &str) -> Value {
    let create_rule = |name: &str, source: &str, field: &str, value: &str| {
        let metric = json!({"strategy": "target", "source": source, field: value, "per_replica": true, "target": TARGET});
        json!({
            "name": name,
            "workload": {"kind": "Deployment", "namespace": "marea", "name": name},
            "replicas": {"min": 1, "max": 10},
            "scale_up": {"wait": "0s"},
            "scale_down": {"wait": "0s"},
            "metrics": [metric],
        })
    };

    let mut fast = create_rule(BY_RULE, "load", "json_path", "$.value");
    fast["check_every"] = "1s".into();
    let default = create_rule(
        BY_DEFAULT_RULE,
        "metrics",
        "query",
        "marea:service_backlog:min{service=\"step\"}",
    );

    let sources = json!({
        "load": {"type": "http", "url": format!("http://{address}/load")},
        "metrics": {"type": "prometheus", "url": prometheus},
    });
    json!({"sources": sources, "rules": [fast, default]})
}
