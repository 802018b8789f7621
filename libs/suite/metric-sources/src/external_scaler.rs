//! KEDA's external scalers, so that existing ones can be used. The protocol is in `proto/externalscaler.proto`.

mod channel;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap},
    error::Error,
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use back_off::Backoff;
use parking_lot::Mutex;
use scaling::{
    Measurement, Query,
    catalog::{Key, SourceType, ValueType},
};
use serde_json::Value;
use tonic::{Code, Status};

use self::channel::Channels;
use super::{
    Source, SourceError, SourceFactory, SourceSettings,
    answer::single_value,
    http_source::{CA, TIMEOUT, URL},
    keda::{GetMetricsRequest, MetricSpec, MetricValue, ScaledObjectRef},
    settings::parse_json,
};

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "external_scaler",
    setting_keys: &[URL, CA, TIMEOUT],
    query_keys: &[
        // `value` is the metric, `active` 1 or 0. `replicas` is how many KEDA would choose: none while inactive,
        // otherwise the metric divided by the scaler's own target, and at least one.
        Key::optional(
            "measure",
            ValueType::OneOf(&["value", "replicas", "active"]),
        ),
        // Required if the scaler has several.
        Key::optional("metric_name", ValueType::Text),
        // Settings for the scaler, as in a trigger's `metadata`.
        Key::optional("metadata", ValueType::Map),
    ],
    per_workload: true,
    exists_without_pods: true,
    // The protocol has no pods.
    has_pod_values: false,
};

/// The type with its constructor.
pub const FACTORY: SourceFactory = SourceFactory {
    source_type: TYPE,
    create,
};

/// Pauses between attempts to follow a scaler's activity. Some scalers end the stream at once.
const FOLLOW_BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));

struct ExternalScaler {
    channels: Channels,
    /// Last known activity by query.
    activity: Mutex<HashMap<Query, bool>>,
}

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    Ok(Arc::new(ExternalScaler {
        channels: Channels::new(settings)?,
        activity: Mutex::default(),
    }))
}

#[async_trait]
impl Source for ExternalScaler {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let workload = self.describe_workload(query)?;
        match query.setting("measure") {
            "active" => Ok(Measurement::Value(f64::from(u8::from(
                self.is_active(query, &workload).await?,
            )))),
            "replicas" => self.measure_replicas(query, &workload).await,
            _ => match query.setting("metric_name") {
                "" => {
                    self.read_value(
                        &workload,
                        &self.find_metric(query, &workload).await?.metric_name,
                    )
                    .await
                }
                name => self.read_value(&workload, name).await,
            },
        }
    }

    /// Waits until the scaler reports that there is work again, or none any more.
    async fn wait_for_change(&self, query: &Query) {
        let mut backoff = FOLLOW_BACKOFF;
        loop {
            match self.follow_activity(query).await {
                Ok(true) => return,
                Err(status) if status.code() == Code::Unimplemented => {
                    return std::future::pending().await;
                }
                // The stream ended or broke.
                Ok(false) | Err(_) => tokio::time::sleep(backoff.next_pause()).await,
            }
        }
    }
}

impl ExternalScaler {
    async fn measure_replicas(
        &self,
        query: &Query,
        workload: &ScaledObjectRef,
    ) -> Result<Measurement, SourceError> {
        if !self.is_active(query, workload).await? {
            return Ok(Measurement::Value(0.0));
        }

        let metric = self.find_metric(query, workload).await?;
        let target = read_number(metric.target_size_float, metric.target_size);
        if target.is_nan() || target <= 0.0 {
            let reason = format!(
                "the target of `{}` is {target}; expected a positive number",
                metric.metric_name
            );
            return Err(SourceError::UnexpectedAnswer(reason));
        }

        Ok(
            match self.read_value(workload, &metric.metric_name).await? {
                Measurement::Value(value) => Measurement::of((value / target).max(1.0)),
                missing => missing,
            },
        )
    }

    async fn is_active(
        &self,
        query: &Query,
        workload: &ScaledObjectRef,
    ) -> Result<bool, SourceError> {
        let answer = self.channels.for_calls().is_active(workload.clone()).await;
        let active = answer
            .map_err(|status| self.describe_status(&status))?
            .into_inner()
            .result;
        self.remember_activity(query, active);
        Ok(active)
    }

    /// Returns the metric that the query names, or the only one.
    async fn find_metric(
        &self,
        query: &Query,
        workload: &ScaledObjectRef,
    ) -> Result<MetricSpec, SourceError> {
        let answer = self
            .channels
            .for_calls()
            .get_metric_spec(workload.clone())
            .await;
        let metrics = answer
            .map_err(|status| self.describe_status(&status))?
            .into_inner()
            .metric_specs;
        choose_metric(metrics, query.setting("metric_name"))
    }

    async fn read_value(
        &self,
        workload: &ScaledObjectRef,
        metric: &str,
    ) -> Result<Measurement, SourceError> {
        let request = GetMetricsRequest {
            scaled_object_ref: Some(workload.clone()),
            metric_name: metric.to_owned(),
        };
        let answer = self.channels.for_calls().get_metrics(request).await;
        let values = answer
            .map_err(|status| self.describe_status(&status))?
            .into_inner()
            .metric_values;
        Ok(choose_value(&values, metric))
    }

    /// Returns true as soon as the activity differs from the last known one, and false at the end of the stream.
    async fn follow_activity(&self, query: &Query) -> Result<bool, Status> {
        let workload = self
            .describe_workload(query)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let mut states = self
            .channels
            .for_streams()
            .stream_is_active(workload)
            .await?
            .into_inner();
        while let Some(state) = states.message().await? {
            if self.remember_activity(query, state.result) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns true if the activity differs from the last known one.
    fn remember_activity(&self, query: &Query, active: bool) -> bool {
        self.activity
            .lock()
            .insert(query.clone(), active)
            .is_some_and(|known| known != active)
    }

    fn describe_workload(&self, query: &Query) -> Result<ScaledObjectRef, SourceError> {
        let metadata: BTreeMap<String, Value> = parse_json(&query.settings, "metadata")?;
        // KEDA sends the scaler's own address, too.
        let address = (
            "scalerAddress".to_owned(),
            self.channels.address().to_owned(),
        );
        let metadata = metadata.into_iter().map(|(key, value)| match value {
            Value::String(text) => (key, text),
            other => (key, other.to_string()),
        });
        let scaler_metadata = std::iter::once(address).chain(metadata).collect();

        let workload = query.workload.as_ref();
        let workload = workload
            .ok_or_else(|| SourceError::setting("source", "needs a rule with a workload"))?;
        Ok(ScaledObjectRef {
            name: workload.name.clone(),
            namespace: workload.namespace.clone(),
            scaler_metadata,
        })
    }

    fn describe_status(&self, status: &Status) -> SourceError {
        match status.source() {
            Some(cause) => SourceError::unreachable(self.channels.address(), cause),
            None => SourceError::refused(
                self.channels.address(),
                &format!("{:?}: {}", status.code(), status.message()),
            ),
        }
    }
}

fn choose_metric(mut metrics: Vec<MetricSpec>, name: &str) -> Result<MetricSpec, SourceError> {
    let names = metrics
        .iter()
        .map(|metric| metric.metric_name.as_str())
        .collect::<Vec<_>>()
        .join("`, `");
    let several = metrics.len() > 1;
    metrics.retain(|metric| name.is_empty() || metric.metric_name == name);
    match metrics.pop() {
        Some(metric) if !several || !name.is_empty() => Ok(metric),
        _ => Err(SourceError::setting(
            "metric_name",
            format!("expected one of the scaler's metrics: `{names}`"),
        )),
    }
}

/// Returns the only value, or the only one with the metric's name. Some scalers answer with other names.
fn choose_value(values: &[MetricValue], metric: &str) -> Measurement {
    let numbers: Vec<_> = values
        .iter()
        .filter(|value| values.len() == 1 || value.metric_name == metric)
        .map(|value| read_number(value.metric_value_float, value.metric_value))
        .collect();
    single_value(&numbers)
}

/// Returns the number of a pair of fields, of which older scalers set only the integer.
fn read_number(float: f64, integer: i64) -> f64 {
    if float == 0.0 { integer as f64 } else { float }
}
