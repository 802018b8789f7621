//! Tests autoscaling on a [`stack::Stack`], with the targets and windows of the manifests.

pub mod boards;
mod cluster;
pub mod comparison;
pub mod drill;
mod drive;
mod observe;
mod plot;
mod rules;
mod scaler;
mod step;
pub mod study;

use std::{path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use serde::Serialize;
use testkit::until;

use cluster::Cluster;
use drive::{LOADS, ScalingResult};
use observe::Sample;
use scaler::Scaler;

/// Time without metrics: longer than the 2 minutes for which the last values are used, plus the 5 minutes before
/// scaling down.
const METRIC_GAP: f64 = 450.0;
/// Time limit for scaling down to one pod each: the window, and then one pod per minute.
const SCALE_DOWN_TIMEOUT: Duration = Duration::from_secs(1_200);
/// Services whose metric is removed: one of each kind.
const WITHOUT_METRIC: [&str; 2] = ["entrypoint", "yaml-manager"];

/// Results of a run.
#[derive(Debug, Serialize)]
pub struct Report {
    driven: Vec<ScalingResult>,
    vanished: Vec<GapResult>,
    samples: Vec<Sample>,
}

/// Service whose metric was removed while it had most replicas, after the end of its load.
#[derive(Debug, Serialize)]
struct GapResult {
    service: &'static str,
    replicas_before: i32,
    replicas_after: i32,
    seconds: f64,
    condition: String,
}

/// Scales every service, or only the given ones, up by load and down again. Removes the metrics of two of them in
/// between. Prints a table, and writes plots.
///
/// # Errors
/// Fails if a service does not scale as it should.
pub async fn measure(only: &[String]) -> Result<()> {
    let cluster = Box::pin(Cluster::start(Scaler::HorizontalPodAutoscalers)).await?;
    let mut driven = vec![];
    let mut gaps = vec![];
    let wanted_loads = LOADS.iter().filter(|load| {
        load.services
            .iter()
            .any(|service| only.is_empty() || only.iter().any(|name| name == service))
    });

    for load in wanted_loads {
        eprintln!("scaling: load on {}: {load}", load.services.join(", "));
        driven.extend(
            drive::scale_up(&cluster, load)
                .await
                .with_context(|| load.services.join(", "))?,
        );
        eprintln!("{}", drive::markdown(&driven));

        for service in load
            .services
            .iter()
            .filter(|service| WITHOUT_METRIC.contains(service))
        {
            gaps.push(MetricGap {
                service,
                replicas: cluster.observer.desired(service),
                since: cluster.observer.now(),
            });
            let without_metrics: Vec<&str> = gaps.iter().map(|gap| gap.service).collect();
            cluster
                .stack
                .prometheus
                .drop_metrics_of(&without_metrics)
                .await?;
        }
    }

    let vanished = measure_gaps(&cluster, &gaps).await?;
    eprintln!("scaling: {vanished:?}");

    until("one pod of each service", SCALE_DOWN_TIMEOUT, || async {
        cluster
            .observer
            .all_at_one()
            .then_some(())
            .ok_or("some services have more than one pod")
    })
    .await
    .map_err(anyhow::Error::msg)?;

    let samples = cluster.observer.samples();
    driven
        .iter_mut()
        .for_each(|result| result.find_scale_down(&samples));
    let report = Report {
        driven,
        vanished,
        samples,
    };
    if only.is_empty() {
        write("scaling.json", &serde_json::to_string(&report)?)?;
        plot::replicas("scaling.svg", &report.samples)?;
    }

    println!("{}", drive::markdown(&report.driven));
    for gap in &report.vanished {
        let GapResult {
            service,
            replicas_before,
            replicas_after,
            seconds,
            condition,
        } = gap;
        println!(
            "{service}: {replicas_before} replicas; after {seconds:.0} s without a metric: {replicas_after} \
             ({condition})"
        );
    }

    let keep_replicas = report
        .vanished
        .iter()
        .all(|gap| gap.replicas_after >= gap.replicas_before);
    ensure!(keep_replicas, "a missing metric was treated as zero");
    Ok(())
}

/// Service whose metric was removed at the end of its load.
struct MetricGap {
    service: &'static str,
    replicas: i32,
    since: f64,
}

/// Waits until nothing uses the old metrics any more, reads the replicas, and restores the metrics.
async fn measure_gaps(cluster: &Cluster, gaps: &[MetricGap]) -> Result<Vec<GapResult>> {
    let remaining = gaps
        .iter()
        .map(|gap| gap.since + METRIC_GAP - cluster.observer.now())
        .fold(0.0, f64::max);
    tokio::time::sleep(Duration::from_secs_f64(remaining)).await;

    let mut results = vec![];
    for gap in gaps {
        results.push(GapResult {
            service: gap.service,
            replicas_before: gap.replicas,
            replicas_after: cluster.observer.desired(gap.service),
            seconds: cluster.observer.now() - gap.since,
            condition: cluster.observer.condition(gap.service).await?,
        });
    }
    cluster.stack.prometheus.drop_metrics_of(&[]).await?;
    Ok(results)
}

/// Writes a plot or a table of results.
fn write(name: &str, content: &str) -> Result<()> {
    let path = folder()?.join(name);
    std::fs::write(&path, content).with_context(|| format!("cannot write {}", path.display()))
}

/// Returns the folder for results.
fn folder() -> Result<PathBuf> {
    let folder = testkit::workspace().join("target/scaling");
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}
