//! Puts load on services, until their autoscalers have reacted and the new pods are ready.

mod load;

use std::{fmt::Write as _, time::Duration};

use anyhow::{Context, Result, ensure};
use serde::Serialize;

pub use load::{LOADS, Load};

use super::{cluster::Cluster, observe::Sample};

/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Time limit in seconds for the autoscaler's decision: scraping, rules, discovery of the metric by the adapter, and
/// two syncs.
const DECISION_TIMEOUT: f64 = 240.0;
/// Seconds to wait after a decision, because the next sync may request more pods.
const SETTLE_TIME: f64 = 20.0;
/// Time limit in seconds for processing a backlog.
const DRAIN_TIMEOUT: f64 = 180.0;

/// Effect of a load. Times are in seconds since the observer started.
#[derive(Debug, Serialize)]
pub struct ScalingResult {
    service: &'static str,
    load: String,
    began: f64,
    /// Time at which the rule in Prometheus exceeded the target for one pod.
    #[serde(rename = "told")]
    exceeded: f64,
    /// Time at which the autoscaler requested more pods.
    decided: f64,
    /// Time at which all requested pods were ready.
    served: f64,
    peak: i32,
    ended: f64,
    /// Time at which the backlog had been processed, if there was one.
    drained: Option<f64>,
    /// Time at which the autoscaler first requested fewer pods than the maximum.
    down: Option<f64>,
    /// Time at which it requested one pod again.
    one: Option<f64>,
}

impl ScalingResult {
    /// Finds the highest number of pods, which may have grown after the load ended, and the times of scaling down.
    pub fn find_scale_down(&mut self, samples: &[Sample]) {
        let service = self.service;
        let under_load = samples.iter().filter(|sample| sample.at > self.began);
        let peak = under_load
            .map(|sample| sample.desired(service))
            .max()
            .unwrap_or(self.peak);

        let last_at_peak = samples
            .iter()
            .rposition(|sample| sample.desired(service) == peak);
        let after_peak = last_at_peak.map_or(&[][..], |position| &samples[position..]);
        let step_down = after_peak
            .iter()
            .find(|sample| sample.desired(service) < peak);
        let one_pod = after_peak
            .iter()
            .find(|sample| sample.desired(service) == 1);

        self.peak = peak;
        self.down = step_down.map(|sample| sample.at);
        self.one = one_pod.map(|sample| sample.at);
    }
}

/// Puts load on services, and waits for the reaction of their autoscalers.
pub async fn scale_up(cluster: &Cluster, load: &'static Load) -> Result<Vec<ScalingResult>> {
    let observer = &cluster.observer;
    let began = observer.now();
    let mut watched = vec![];
    for service in load.services {
        watched.push(ServiceProgress::new(cluster, load, service).await?);
    }

    let running_load = load.start(cluster).await?;
    while !watched
        .iter()
        .all(|watched| watched.is_settled(observer.now()))
    {
        tokio::time::sleep(CHECK_INTERVAL).await;
        for watched in &mut watched {
            watched.update(cluster).await?;
        }

        let late: Vec<&ServiceProgress> = watched
            .iter()
            .filter(|watched| watched.served.is_none())
            .collect();
        ensure!(
            late.is_empty() || observer.now() < began + DECISION_TIMEOUT,
            "time limit reached: {late:?}"
        );
    }

    watched
        .iter_mut()
        .for_each(|watched| watched.peak = observer.desired(watched.service));
    drop(running_load);
    let ended = observer.now();

    let mut driven = vec![];
    for watched in watched {
        let drained = if load.is_backlog() {
            Some(wait_until_drained(cluster, &watched).await?)
        } else {
            None
        };
        driven.push(watched.into_result(ended, drained)?);
    }
    Ok(driven)
}

/// Progress of a service under load.
#[derive(Debug)]
struct ServiceProgress {
    service: &'static str,
    load: String,
    is_backlog: bool,
    query: String,
    target: f64,
    before: i32,
    began: Option<f64>,
    exceeded: Option<f64>,
    decided: Option<f64>,
    served: Option<f64>,
    peak: i32,
}

impl ServiceProgress {
    async fn new(cluster: &Cluster, load: &Load, service: &'static str) -> Result<Self> {
        let before = cluster.observer.desired(service).max(1);
        ensure!(
            before == 1,
            "{service} has {before} pods before its load; expected 1"
        );
        Ok(Self {
            service,
            load: load.to_string(),
            is_backlog: load.is_backlog(),
            query: load.query(service),
            target: cluster.observer.target(service).await?,
            before,
            began: None,
            exceeded: None,
            decided: None,
            served: None,
            peak: before,
        })
    }

    fn is_settled(&self, now: f64) -> bool {
        self.served.is_some() && self.decided.is_some_and(|at| now >= at + SETTLE_TIME)
    }

    async fn update(&mut self, cluster: &Cluster) -> Result<()> {
        let now = cluster.observer.now();
        let desired = cluster.observer.desired(self.service);

        // Requests count from the start; a backlog counts once it exceeds the target for one pod.
        if self.began.is_none()
            && (!self.is_backlog || cluster.depth(self.service).await? > self.target)
        {
            self.began = Some(now);
        }

        if self.exceeded.is_none()
            && cluster
                .stack
                .prometheus
                .value(&self.query)
                .await?
                .is_some_and(|v| v > self.target)
        {
            self.exceeded = Some(now);
        }

        if desired > self.before {
            self.decided = self.decided.or(Some(now));
            let whole = cluster.stack.pods.ready(self.service) >= usize::try_from(desired)?;
            self.served = if whole {
                self.served.or(Some(now))
            } else {
                None
            };
        }
        Ok(())
    }

    fn into_result(self, ended: f64, drained: Option<f64>) -> Result<ScalingResult> {
        let no_reaction = "the metric or the autoscaler did not react";
        Ok(ScalingResult {
            service: self.service,
            load: self.load,
            began: self.began.context("the load never exceeded the target")?,
            exceeded: self.exceeded.context(no_reaction)?,
            decided: self.decided.context(no_reaction)?,
            served: self.served.context(no_reaction)?,
            peak: self.peak,
            ended,
            drained,
            down: None,
            one: None,
        })
    }
}

async fn wait_until_drained(cluster: &Cluster, watched: &ServiceProgress) -> Result<f64> {
    let began = cluster.observer.now();
    loop {
        let now = cluster.observer.now();
        if cluster.depth(watched.service).await? == 0.0 {
            return Ok(now);
        }
        ensure!(
            now < began + DRAIN_TIMEOUT,
            "the backlog of {} was not processed in time",
            watched.service
        );
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Returns the table for the document.
pub fn markdown(driven: &[ScalingResult]) -> String {
    let mut text = String::from(
        "| service | load | rule over target | autoscaler decides | its pods are ready | pods | load ends → first step down | → one pod |\n\
         |---|---|---|---|---|---|---|---|\n",
    );

    for d in driven {
        let after = |at: f64| format!("{:.0} s", at - d.began);
        let end = d.drained.unwrap_or(d.ended);
        let later =
            |at: Option<f64>| at.map_or("–".to_owned(), |at| format!("{:.0} s", at - end));
        let _ = writeln!(
            text,
            "| {} | {} | {} | {} | {} | {} | {} | {} |",
            d.service,
            d.load,
            after(d.exceeded),
            after(d.decided),
            after(d.served),
            d.peak,
            later(d.down),
            later(d.one)
        );
    }

    text
}
