//! Figures of an installation on a cluster: measurements from Prometheus, and targets from the API server.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bootstrap::{ConnectError, Secret};
use flow::{HISTORY_STEP, Installation, api::Flow, build_report};
use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use jiff::Timestamp;
use parking_lot::Mutex;
use schema::autoscalers::AutoscalerKind;
use tokio::time::timeout;

use super::{FlowSource, prometheus::Prometheus, service_scaling::describe_scaling};
use crate::workloads::Workloads;

#[cfg(test)]
mod tests;

/// Time limit for Prometheus and for the API server. Shorter than a step, so that measurements do not overlap.
const TIMEOUT: Duration = Duration::from_secs(4);
/// Problem of an installation without the setting.
const NO_PROMETHEUS: &str =
    "no Prometheus is configured; set `prometheus_url` (`MAREA_PROMETHEUS_URL`) for the service autoscaler";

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
}

impl ClusterFlow {
    /// Creates the source. `url` may be empty.
    pub fn new(url: &Secret, workloads: Workloads, namespace: &str) -> Result<Self, ConnectError> {
        let prometheus = (!url.is_empty()).then(|| Prometheus::new(url)).transpose()?;
        let servers = Arc::new(Servers { prometheus, workloads, namespace: namespace.to_owned() });
        Ok(Self { servers, last: Mutex::default() })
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
        let measurement = async move { Arc::new(servers.measure(end).await) }.boxed().shared();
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
}

impl Servers {
    async fn measure(&self, end: i64) -> Flow {
        let readings = async {
            let prometheus = self.prometheus.as_ref().ok_or(NO_PROMETHEUS)?;
            let late = |_| format!("Prometheus did not answer within {} s", TIMEOUT.as_secs());
            timeout(TIMEOUT, prometheus.read_history(end)).await.map_err(late)?.map_err(|error| error.to_string())
        };
        let kind = AutoscalerKind::HORIZONTAL_POD_AUTOSCALER;
        let autoscalers = timeout(TIMEOUT, self.workloads.list_autoscaler_objects(kind, &self.namespace));
        let (readings, autoscalers): (Result<_, String>, _) = tokio::join!(readings, autoscalers);
        let scaling = autoscalers.ok().and_then(Result::ok).map(|all| describe_scaling(&all)).unwrap_or_default();
        let installation = Installation { scaling, ..Installation::default() };
        match readings {
            Ok(readings) => build_report(&readings, installation),
            Err(problem) => build_report(&[], Installation { problem: Some(problem), ..installation }),
        }
    }
}
