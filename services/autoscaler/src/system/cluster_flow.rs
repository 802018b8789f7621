//! Figures of an installation on a cluster: from Prometheus, and targets that it lacks from the API server.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use bootstrap::{ConnectError, Secret};
use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use jiff::Timestamp;
use parking_lot::Mutex;
use schema::autoscalers::AutoscalerKind;
use system_report::{
    HISTORY_STEP, Installation, Reading,
    api::{BallotFlow, Flow, ServiceScaling},
    build_report,
};
use tokio::time::{Instant, timeout};

use super::{
    FlowSource,
    prometheus::Prometheus,
    service_scaling::{describe_scaling, read_scaling},
};
use crate::workloads::Workloads;

#[cfg(test)]
mod tests;

/// Time limit for Prometheus. With the next one, no longer than a step, so that measurements do not overlap.
const PROMETHEUS_TIMEOUT: Duration = Duration::from_secs(4);
/// Time limit for the API server.
const CLUSTER_TIMEOUT: Duration = Duration::from_secs(1);
/// Problem of an installation without the setting.
const NO_PROMETHEUS: &str = "no Prometheus is configured; set `prometheus_url` (`MAREA_PROMETHEUS_URL`) for the service autoscaler";

/// A measurement that runs or has ended.
type SharedFlow = Shared<BoxFuture<'static, Arc<Flow>>>;

/// Measures at most once per [`HISTORY_STEP`], and only when somebody asks.
pub struct ClusterFlow {
    servers: Arc<Servers>,
    /// Last measurement, with its time in seconds.
    last: Mutex<Option<(i64, SharedFlow)>>,
}

struct Servers {
    prometheus: Option<Prometheus>,
    workloads: Workloads,
    /// Namespace of Marea's services.
    namespace: String,
    /// Figures about ballots from the last measurement that has ended, with the time of its end.
    ballots: Mutex<Option<(Instant, BallotFlow)>>,
}

impl ClusterFlow {
    /// Creates the source. `url` may be empty.
    pub fn new(url: &Secret, workloads: Workloads, namespace: &str) -> Result<Self, ConnectError> {
        let prometheus = (!url.is_empty())
            .then(|| Prometheus::new(url))
            .transpose()?;
        let servers = Arc::new(Servers {
            prometheus,
            workloads,
            namespace: namespace.to_owned(),
            ballots: Mutex::default(),
        });
        Ok(Self {
            servers,
            last: Mutex::default(),
        })
    }

    /// Returns the measurement of the current step, and starts it if it is the first.
    fn share_measurement(&self) -> SharedFlow {
        // Whole steps give every replica the same points, and keep those of a chart in place.
        let now = Timestamp::now().as_second();
        let end = now - now % HISTORY_STEP.as_secs().cast_signed();
        let mut last = self.last.lock();
        if let Some((_, measurement)) = last.as_ref().filter(|(at, _)| *at == end) {
            return measurement.clone();
        }
        let servers = self.servers.clone();
        let measurement = async move { Arc::new(servers.measure(end).await) }
            .boxed()
            .shared();
        // Continues if the first viewer leaves.
        tokio::spawn(measurement.clone());
        *last = Some((end, measurement.clone()));
        measurement
    }
}

#[async_trait]
impl FlowSource for ClusterFlow {
    async fn read_flow(&self) -> Arc<Flow> {
        self.share_measurement().await
    }

    /// Does not wait for a measurement if the previous one is recent, because live standings wait for this answer.
    async fn read_ballots(&self) -> BallotFlow {
        let measurement = self.share_measurement();
        let recent = self
            .servers
            .ballots
            .lock()
            .filter(|(at, _)| at.elapsed() < 2 * HISTORY_STEP);
        match recent {
            Some((_, ballots)) => ballots,
            None => measurement.await.ballots,
        }
    }
}

impl Servers {
    async fn measure(&self, end: i64) -> Flow {
        let (readings, problem) = match self.read_history(end).await {
            Ok(readings) => (readings, None),
            Err(problem) => (vec![], Some(problem)),
        };
        let scaling = match readings.last().and_then(read_scaling) {
            Some(scaling) => scaling,
            None => self.list_autoscalers().await.unwrap_or_default(),
        };
        let flow = build_report(
            &readings,
            Installation {
                problem,
                scaling,
                ..Installation::default()
            },
        );
        *self.ballots.lock() = Some((Instant::now(), flow.ballots));
        flow
    }

    async fn read_history(&self, end: i64) -> Result<Vec<Reading>, String> {
        let prometheus = self.prometheus.as_ref().ok_or(NO_PROMETHEUS)?;
        timeout(PROMETHEUS_TIMEOUT, prometheus.read_history(end))
            .await
            .map_err(|_| {
                format!(
                    "Prometheus did not answer within {} s",
                    PROMETHEUS_TIMEOUT.as_secs()
                )
            })?
            .map_err(|error| error.to_string())
    }

    async fn list_autoscalers(&self) -> Option<BTreeMap<&'static str, ServiceScaling>> {
        let listing = self
            .workloads
            .list_autoscaler_objects(AutoscalerKind::HORIZONTAL_POD_AUTOSCALER, &self.namespace);
        Some(describe_scaling(
            &timeout(CLUSTER_TIMEOUT, listing).await.ok()?.ok()?,
        ))
    }
}
