//! Reads the last 15 minutes from Prometheus.

use std::collections::BTreeMap;

use bootstrap::{ConnectError, Secret};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use serde::Deserialize;
use system_report::{HISTORY_LENGTH, HISTORY_STEP, Measure, Reading, parts::list_services};
use url::Url;

use super::queries::{MeasureQuery, list_queries};

/// Maximum number of concurrent queries. Prometheus runs 20 at a time, and the autoscalers need it too.
const MAX_CONCURRENT_QUERIES: usize = 4;

/// Reason why Prometheus gave no figures.
#[derive(Debug, thiserror::Error)]
pub enum PrometheusError {
    #[error("Prometheus at {0} does not answer")]
    Unreachable(String),
    #[error("Prometheus refused a query: {0}")]
    Refused(String),
    #[error(
        "the server in the setting `prometheus_url` answered with {0}, and not with figures of Prometheus"
    )]
    OtherServer(reqwest::StatusCode),
    #[error(
        "Prometheus scrapes none of Marea's services; check its job `marea`, and the network policies"
    )]
    NoTargets,
}

/// Client of a Prometheus server.
pub struct Prometheus {
    http: reqwest::Client,
    /// Address of range queries. May contain a login.
    url: Url,
}

#[derive(Deserialize)]
struct Answer {
    data: Option<Matrix>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Matrix {
    result: Vec<Series>,
}

#[derive(Deserialize)]
struct Series {
    metric: BTreeMap<String, String>,
    /// Times in seconds, and values as text.
    values: Vec<(f64, String)>,
}

impl Prometheus {
    /// Creates a client. Sends nothing yet.
    pub fn new(url: &Secret) -> Result<Self, ConnectError> {
        let url = Url::parse(&format!(
            "{}/api/v1/query_range",
            url.expose().trim_end_matches('/')
        ))
        .ok();
        let url =
            url.filter(|url| ["http", "https"].contains(&url.scheme()) && url.query().is_none());
        let expected =
            "the setting `prometheus_url`: expected an address such as http://prometheus:9090";
        let url = url.ok_or_else(|| ConnectError::Setting(expected.to_owned()))?;
        Ok(Self {
            http: crate::http::forward::client(),
            url,
        })
    }

    /// Returns one reading per step, oldest first. `end` is the time of the last, in seconds.
    pub async fn read_history(&self, end: i64) -> Result<Vec<Reading>, PrometheusError> {
        let start = end - HISTORY_LENGTH.as_secs().cast_signed();
        let times = (start..=end).step_by(HISTORY_STEP.as_secs() as usize);
        let mut readings: BTreeMap<i64, Reading> = times
            .filter_map(|second| {
                let at = Timestamp::from_second(second).ok()?;
                Some((second, Reading::new(at, HISTORY_STEP)))
            })
            .collect();

        let asking = stream::iter(list_queries()).map(|query| async move {
            let from = if query.measure.has_history() {
                start
            } else {
                end
            };
            self.query_range(&query.promql, from, end)
                .await
                .map(|series| (query, series))
        });
        let answers: Vec<_> = asking
            .buffer_unordered(MAX_CONCURRENT_QUERIES)
            .try_collect()
            .await?;

        for (query, series) in &answers {
            series
                .iter()
                .for_each(|series| add_series(&mut readings, query, series));
        }
        let mut readings: Vec<_> = readings.into_values().collect();
        readings.iter_mut().for_each(add_missing_replicas);

        let has_targets = readings.last().is_some_and(has_scraped_service);
        if has_targets {
            Ok(readings)
        } else {
            Err(PrometheusError::NoTargets)
        }
    }

    async fn query_range(
        &self,
        promql: &str,
        start: i64,
        end: i64,
    ) -> Result<Vec<Series>, PrometheusError> {
        let mut url = self.url.clone();
        let range = [
            ("start", start.to_string()),
            ("end", end.to_string()),
            ("step", HISTORY_STEP.as_secs().to_string()),
        ];
        url.query_pairs_mut()
            .append_pair("query", promql)
            .extend_pairs(range);

        let unreachable = |_| PrometheusError::Unreachable(self.url.origin().ascii_serialization());
        let response = self.http.get(url).send().await.map_err(unreachable)?;
        let status = response.status();
        match serde_json::from_slice(&response.bytes().await.map_err(unreachable)?) {
            Ok(Answer {
                error: Some(error), ..
            }) => Err(PrometheusError::Refused(error)),
            Ok(Answer {
                data: Some(matrix), ..
            }) => Ok(matrix.result),
            _ => Err(PrometheusError::OtherServer(status)),
        }
    }
}

fn add_series(readings: &mut BTreeMap<i64, Reading>, query: &MeasureQuery, series: &Series) {
    let Some(part) = query
        .part
        .or_else(|| series.metric.values().next().map(String::as_str))
    else {
        return;
    };
    for (second, value) in &series.values {
        if let (Some(reading), Ok(value)) = (readings.get_mut(&(*second as i64)), value.parse()) {
            reading.set(query.measure, part, value);
        }
    }
}

fn has_scraped_service(reading: &Reading) -> bool {
    list_services().any(|service| reading.get(Measure::Replicas, service) > Some(0.0))
}

/// A service without pods has no series. That means zero replicas if Prometheus sees other services.
fn add_missing_replicas(reading: &mut Reading) {
    if has_scraped_service(reading) {
        for service in list_services() {
            reading.set(
                Measure::Replicas,
                service,
                reading.get(Measure::Replicas, service).unwrap_or_default(),
            );
        }
    }
}
