//! CPU and memory of a workload's pods, from Kubernetes' resource metrics (`metrics.k8s.io`).

mod objects;
mod pods;
#[cfg(test)]
mod tests;

use std::{collections::HashMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use jiff::Timestamp;
use scaling::{
    Measurement, MissingReason, Query, WorkloadKind, WorkloadRef,
    catalog::{Key, SourceType, ValueType},
};
use serde::de::DeserializeOwned;

use self::{
    objects::{List, PodMetrics, Resource, Workload},
    pods::Pod,
};
use super::{PodValues, Source, SourceError, SourceFactory, SourceSettings};
use crate::cluster_reader::{ClusterReader, ReadError};

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "kubernetes",
    setting_keys: &[Key::optional("max_age", ValueType::Duration)],
    query_keys: &[
        Key::required("resource", ValueType::OneOf(&["cpu", "memory"])),
        Key::optional(
            "measure",
            ValueType::OneOf(&["utilization", "average", "total"]),
        ),
        // Cores or bytes. A pod that uses less is idle. The limit is needed because even an idle process uses a little.
        Key::optional("idle_below", ValueType::Number),
    ],
    per_workload: true,
    exists_without_pods: false,
    has_pod_values: true,
};

/// The type with its constructor.
pub const FACTORY: SourceFactory = SourceFactory {
    source_type: TYPE,
    create,
};

/// Greatest age of a pod's metrics. The metrics server reads them every 15 to 60 s.
const DEFAULT_MAX_AGE: Duration = Duration::from_secs(120);
/// Paths below which the API server lists pods, and their metrics.
const CORE_API: &str = "api/v1";
const METRICS_API: &str = "apis/metrics.k8s.io/v1beta1";
/// Name in messages.
const API_SERVER: &str = "the API server";

struct KubernetesMetrics {
    cluster: ClusterReader,
    max_age: Duration,
}

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    let max_age = settings.duration("max_age", DEFAULT_MAX_AGE)?;
    Ok(Arc::new(KubernetesMetrics {
        cluster: settings.connections.cluster.clone(),
        max_age,
    }))
}

#[async_trait]
impl Source for KubernetesMetrics {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let selection = self.read_selection(query).await?;
        let (pods, metrics) = tokio::try_join!(
            self.list::<Pod>(CORE_API, &selection),
            self.list::<PodMetrics>(METRICS_API, &selection)
        )?;
        self.summarize(query, &pods, &metrics)
    }

    async fn measure_pods(
        &self,
        query: &Query,
        _pod_label: &str,
    ) -> Result<PodValues, SourceError> {
        let metrics: Vec<PodMetrics> = self
            .list(METRICS_API, &self.read_selection(query).await?)
            .await?;
        let resource = Resource::parse(query.setting("resource"));
        let idle_below = query.setting("idle_below").parse().unwrap_or(0.0);

        // The pods without recent metrics may be working.
        let mut work: PodValues = metrics
            .iter()
            .map(|pod| (pod.name().to_owned(), f64::NAN))
            .collect();

        for pod in self.select_recent(metrics.iter().collect())? {
            let used = pod.usage(resource)?;
            work.insert(
                pod.name().to_owned(),
                if used < idle_below { 0.0 } else { used },
            );
        }
        Ok(work)
    }
}

/// Namespace and label selector of a workload's pods.
struct Selection<'q> {
    namespace: &'q str,
    selector: String,
}

impl KubernetesMetrics {
    async fn read_selection<'q>(&self, query: &'q Query) -> Result<Selection<'q>, SourceError> {
        let Some(WorkloadRef {
            kind,
            namespace,
            name,
        }) = &query.workload
        else {
            return Err(SourceError::setting(
                "source",
                "needs a rule with a workload",
            ));
        };

        let resource = match kind {
            WorkloadKind::Deployment => "deployments",
            WorkloadKind::StatefulSet => "statefulsets",
        };
        let workload: Workload = self
            .cluster
            .read("apis/apps/v1", namespace, resource, name)
            .await
            .map_err(describe_error)?;

        Ok(Selection {
            namespace,
            selector: workload.selector()?,
        })
    }

    /// Lists the pods, or their metrics.
    async fn list<T: DeserializeOwned>(
        &self,
        api: &str,
        selection: &Selection<'_>,
    ) -> Result<Vec<T>, SourceError> {
        let list = self
            .cluster
            .list(api, selection.namespace, "pods", &selection.selector)
            .await;
        list.map(|list: List<T>| list.items).map_err(describe_error)
    }

    /// Computes the measure of a query from the pods that a HorizontalPodAutoscaler would count.
    fn summarize(
        &self,
        query: &Query,
        pods: &[Pod],
        metrics: &[PodMetrics],
    ) -> Result<Measurement, SourceError> {
        let resource = Resource::parse(query.setting("resource"));
        let measure = query.setting("measure");
        let running: HashMap<&str, &Pod> = pods
            .iter()
            .filter(|pod| pod.is_running())
            .map(|pod| (pod.name(), pod))
            .collect();
        if running.is_empty() {
            return Err(MissingReason::Empty.into());
        }

        let recent = self.select_recent(
            metrics
                .iter()
                .filter(|one| running.contains_key(one.name()))
                .collect(),
        )?;
        let mut counted: Vec<(&Pod, &PodMetrics)> = recent
            .into_iter()
            .map(|one| (running[one.name()], one))
            .collect();

        // A start takes much CPU, which is not load. A total keeps it, because it would lose the pod's load, too.
        if resource == Resource::Cpu && measure != "total" {
            let now = Timestamp::now();
            counted.retain(|(pod, metrics)| !pod.was_starting(metrics, now));
        }
        if counted.is_empty() {
            return Err(SourceError::NoData(
                "all pods with metrics are still starting".to_owned(),
            ));
        }

        let used = counted
            .iter()
            .map(|(_, metrics)| metrics.usage(resource))
            .sum::<Result<f64, _>>()?;
        let count = counted.len();
        let ready = running.values().filter(|pod| pod.is_ready()).count();
        let value = match measure {
            // A ready pod without recent metrics counts as an average one. A smaller total would look like less load.
            "total" => {
                return Ok(Measurement::of(
                    used / count as f64 * count.max(ready) as f64,
                ));
            }
            "average" => used / count as f64,
            _ => {
                100.0 * used
                    / counted
                        .iter()
                        .map(|(pod, _)| pod.request(resource))
                        .sum::<Result<f64, _>>()?
            }
        };

        Ok(match u32::try_from(count) {
            Ok(pods) if count < ready && value.is_finite() => {
                Measurement::PartialAverage { value, pods }
            }
            _ => Measurement::of(value),
        })
    }

    /// Returns the metrics that are recent; at least one.
    fn select_recent<'m>(
        &self,
        mut metrics: Vec<&'m PodMetrics>,
    ) -> Result<Vec<&'m PodMetrics>, SourceError> {
        let now = Timestamp::now();
        let youngest = metrics.iter().map(|pod| pod.age(now)).min();
        let youngest =
            youngest.ok_or_else(|| SourceError::NoData("no pod has metrics".to_owned()))?;
        if youngest > self.max_age {
            return Err(MissingReason::Stale {
                seconds: youngest.as_secs(),
            }
            .into());
        }
        metrics.retain(|pod| pod.age(now) <= self.max_age);
        Ok(metrics)
    }
}

fn describe_error(error: ReadError) -> SourceError {
    match error {
        ReadError::Refused(reason) => SourceError::refused(API_SERVER, &reason),
        ReadError::Unavailable(reason) => SourceError::Unreachable {
            address: API_SERVER.to_owned(),
            reason,
        },
    }
}
