//! Runs every query of the dashboards and rules on a Prometheus that scrapes the services under load. Then causes
//! faults, and waits until their alerts fire and end.
//!
//! The tests of `promtool` use invented series, so they miss a renamed metric or label that empties a panel or silences
//! an alert. Queries that filter (`> 0.9`, `unless`, `absent`) return nothing while all is well, so only their series
//! must exist.

mod exporters;
mod faults;
mod queries;

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::Upload;
use serde_json::{Value, json};
use task_model::SourceFile;
use testkit::http;

use self::{exporters::Exporters, queries::Query};
use super::{cluster::Cluster, rules, scaler::Scaler, study::run_locust};

/// Number of simulated users.
const SIMULATED_USERS: u32 = 40;
/// Maximum duration of their work, longer than all checks.
const SECONDS: u32 = 2_400;
/// Pause between two checks: the interval of the rules.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Time limit for a query to have data: the first tasks, a sweep, and two scrapes for a rate.
const DATA_TIMEOUT: Duration = Duration::from_secs(300);
/// A task of the tenant with resources that cost money.
const PAID_TASK: &str = r"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: rented}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rented}
spec:
  selector: {matchLabels: {app: rented}}
  template:
    metadata: {labels: {app: rented}}
    spec:
      containers:
        - name: main
          image: registry.example/rented:1
          resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 100m, memory: 64Mi}}
";

/// Runs all queries, then causes faults. Prints the number of queries and the alerts.
///
/// # Errors
/// Fails if a query has no data, or if an alert does not fire or end.
pub async fn measure(think: &str) -> Result<()> {
    let queries = queries::read_queries()?;
    let cluster = Box::pin(Cluster::start(Scaler::HorizontalPodAutoscalers)).await?;
    let _exporters = Exporters::start(&cluster).await?;

    let files = vec![SourceFile {
        name: "rented.yaml".into(),
        content: PAID_TASK.into(),
    }];
    cluster
        .client
        .submit_task(&Upload {
            files,
            ..Upload::default()
        })
        .await
        .context("the task of the tenant")?;
    rules::replace_rules(
        &cluster.stack.pods,
        &scaling_rules(&cluster.stack.prometheus.url),
    )?;

    let work = async {
        wait_for_data(&cluster, &queries).await?;
        faults::cause_faults(&cluster).await
    };
    let results = tokio::select! {
        statistics = run_locust(&cluster, SIMULATED_USERS, SECONDS, think) => bail!("the load ended too early: {}", statistics?.len()),
        never = send_other_ballots(&cluster) => return never,
        results = work => results?,
    };

    println!(
        "{} queries of boards and rules have data; {}",
        queries.len(),
        results.join("; ")
    );
    Ok(())
}

/// Returns a rule that soon scales the paid task, because the dashboard of the autoscaler shows steps.
fn scaling_rules(prometheus: &str) -> Value {
    let metric = json!({
        "strategy": "target", "source": "metrics", "query": "sum(marea:pod_http_requests:rate1m)", "per_replica": true,
        "target": 1,
    });
    let rule = json!({
        "name": "rented",
        "workload": {"kind": "Deployment", "namespace": "demo", "name": "rented"},
        "replicas": {"min": 1, "max": 2},
        "metrics": [metric],
    });
    json!({"sources": {"metrics": {"type": "prometheus", "url": prometheus}}, "rules": [rule]})
}

/// Repeats each query until it has data.
async fn wait_for_data(cluster: &Cluster, queries: &[Query]) -> Result<()> {
    cluster.admin.rebuild("bands").await.context("a rebuild")?;

    let mut open: Vec<&Query> = queries.iter().collect();
    let began = tokio::time::Instant::now();
    while !open.is_empty() && began.elapsed() < DATA_TIMEOUT {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let mut still = vec![];
        for query in open {
            if !query.has_data(&cluster.stack.prometheus).await? {
                still.push(query);
            }
        }
        open = still;

        eprintln!(
            "boards: after {:.0} s, {} of {} queries have no data",
            began.elapsed().as_secs_f64(),
            open.len(),
            queries.len()
        );
    }

    let named: Vec<String> = open.iter().map(|query| query.to_string()).collect();
    ensure!(
        open.is_empty(),
        "queries without data:\n{}",
        named.join("\n")
    );
    Ok(())
}

/// Sends scores and invalid ballots forever, because the simulated users only send votes.
async fn send_other_ballots(cluster: &Cluster) -> Result<()> {
    let score = r#"{"student":"Ana","age":20,"faculty":"engineering","discipline":"boxing"}"#;
    loop {
        for (path, ballot) in [
            ("scores", score),
            ("votes", r#"{"name":"Malacates","rank":9}"#),
        ] {
            let url = format!("{}/{path}", cluster.stack.front.url);
            let request = http()
                .post(url)
                .header("content-type", "application/json")
                .bearer_auth(&cluster.token);
            // The result does not matter, because some requests coincide with a fault.
            drop(request.body(ballot).send().await);
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}
