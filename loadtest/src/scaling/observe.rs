//! Records every second how many pods the autoscalers request and how many are ready.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use k8s_openapi::api::{apps::v1::Deployment, autoscaling::v2::HorizontalPodAutoscaler};
use kube::{Api, Client, ResourceExt as _, api::ListParams};
use parking_lot::Mutex;
use serde::Serialize;
use stack::Pods;
use tokio::task::JoinHandle;

/// Services whose replicas are recorded: all except `versions`, which no load affects.
pub const SERVICES: [&str; 8] = [
    "entrypoint",
    "ingest",
    "console",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
    "tally",
    "autoscaler",
];
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// Pods of all services at one time.
#[derive(Debug, Clone, Serialize)]
pub struct Sample {
    /// Seconds since the observer started.
    pub at: f64,
    /// Replicas by service.
    pub services: BTreeMap<String, Replicas>,
}

/// Replicas of a service.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Replicas {
    /// Replicas that the autoscaler requests; without a `HorizontalPodAutoscaler`, those of the Deployment.
    pub desired: i32,
    /// Number of ready processes.
    pub ready: usize,
}

impl Sample {
    /// Returns the number of replicas that the autoscaler of a service requests.
    pub fn desired(&self, service: &str) -> i32 {
        self.services[service].desired
    }
}

/// Records samples until it is dropped.
pub struct Observer {
    began: Instant,
    samples: Arc<Mutex<Vec<Sample>>>,
    autoscalers: Api<HorizontalPodAutoscaler>,
    recording: JoinHandle<()>,
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.recording.abort();
    }
}

impl Observer {
    /// Starts to record.
    pub fn start(client: Client, pods: Pods) -> Self {
        let began = Instant::now();
        let samples = Arc::<Mutex<Vec<Sample>>>::default();
        let deployments: Api<Deployment> = Api::namespaced(client.clone(), "marea");
        let autoscalers: Api<HorizontalPodAutoscaler> = Api::namespaced(client, "marea");

        let into = Arc::clone(&samples);
        let from = autoscalers.clone();
        let recording = tokio::spawn(async move {
            loop {
                let parameters = ListParams::default();
                match tokio::try_join!(from.list(&parameters), deployments.list(&parameters)) {
                    Ok((autoscalers, deployments)) => {
                        let sample = sample(began, &autoscalers.items, &deployments.items, &pods);
                        into.lock().push(sample);
                    }
                    Err(error) => eprintln!("scaling: autoscalers: {error}"),
                }
                tokio::time::sleep(SAMPLE_INTERVAL).await;
            }
        });

        Self {
            began,
            samples,
            autoscalers,
            recording,
        }
    }

    /// Returns the seconds since the start.
    pub fn now(&self) -> f64 {
        self.began.elapsed().as_secs_f64()
    }

    /// Returns all samples so far.
    pub fn samples(&self) -> Vec<Sample> {
        self.samples.lock().clone()
    }

    /// Returns the number of replicas that the autoscaler of a service currently requests.
    pub fn desired(&self, service: &str) -> i32 {
        let Some(sample) = self.last() else { return 0 };
        sample
            .services
            .get(service)
            .map_or(0, |replicas| replicas.desired)
    }

    /// Returns true if each service has exactly one process.
    pub fn all_at_one(&self) -> bool {
        let Some(sample) = self.last() else {
            return false;
        };
        sample
            .services
            .values()
            .all(|replicas| replicas.desired == 1 && replicas.ready == 1)
    }

    /// Returns the condition `ScalingActive` of an autoscaler, with its reason.
    pub async fn condition(&self, service: &str) -> Result<String> {
        let status = self
            .autoscalers
            .get(service)
            .await?
            .status
            .context("an autoscaler without a status")?;
        let active = status
            .conditions
            .into_iter()
            .flatten()
            .find(|c| c.type_ == "ScalingActive");
        let active = active.context("an autoscaler without the condition `ScalingActive`")?;
        Ok(format!(
            "ScalingActive {}, {}",
            active.status,
            active.reason.unwrap_or_default()
        ))
    }

    /// Returns the target of an autoscaler's metric, per pod.
    pub async fn target(&self, service: &str) -> Result<f64> {
        let metrics = self
            .autoscalers
            .get(service)
            .await?
            .spec
            .and_then(|spec| spec.metrics)
            .unwrap_or_default();
        let metric = metrics
            .into_iter()
            .next()
            .context("an autoscaler without a metric")?;

        let external = metric.external.map(|metric| metric.target);
        let pods = metric.pods.map(|metric| metric.target);
        let target = external.or(pods);
        parse_amount(
            &target
                .and_then(|target| target.average_value)
                .context("an autoscaler without a target")?
                .0,
        )
    }

    fn last(&self) -> Option<Sample> {
        self.samples.lock().last().cloned()
    }
}

/// Parses the target of an autoscaler, for example `100` or `4k`.
pub fn parse_amount(text: &str) -> Result<f64> {
    let (number, unit) = match text.strip_suffix('k') {
        Some(number) => (number, 1e3),
        None => (text, 1.0),
    };
    Ok(number.parse::<f64>()? * unit)
}

fn sample(
    began: Instant,
    autoscalers: &[HorizontalPodAutoscaler],
    deployments: &[Deployment],
    pods: &Pods,
) -> Sample {
    let services = SERVICES.map(|service| {
        let ready = pods.ready(service);
        let autoscaler = autoscalers
            .iter()
            .find(|autoscaler| autoscaler.name_any() == service);
        let status = autoscaler.and_then(|autoscaler| autoscaler.status.as_ref());
        // An autoscaler that never had a metric reports 0, and does not change the replicas.
        let wanted = status.map(|status| {
            status
                .desired_replicas
                .max(status.current_replicas.unwrap_or(0).min(1))
        });

        let deployment = deployments
            .iter()
            .find(|deployment| deployment.name_any() == service);
        let own = deployment.and_then(|deployment| deployment.spec.as_ref()?.replicas);
        let desired = wanted.or(own).unwrap_or_default();
        (service.to_owned(), Replicas { desired, ready })
    });

    Sample {
        at: began.elapsed().as_secs_f64(),
        services: services.into(),
    }
}
