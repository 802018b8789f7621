//! Instant queries to Prometheus and servers with the same interface, for example Thanos, Mimir and VictoriaMetrics.

mod promql;
mod selectors;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use jiff::Timestamp;
use scaling::{
    Measurement, MissingReason, Query,
    catalog::{Key, SourceType, ValueType},
};
use serde::Deserialize;
use url::form_urlencoded;

use super::{
    PodValues, Source, SourceError, SourceFactory, SourceSettings,
    answer::add_up_pods,
    http_source::{CA, HEADERS, HttpSource, PASSWORD, TIMEOUT, TOKEN, URL, USERNAME},
};

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "prometheus",
    setting_keys: &[
        URL,
        USERNAME,
        PASSWORD,
        TOKEN,
        CA,
        HEADERS,
        TIMEOUT,
        Key::optional("max_age", ValueType::Duration),
    ],
    query_keys: &[Key::required(
        "query",
        ValueType::CheckedText(promql::check_query),
    )],
    per_workload: false,
    exists_without_pods: true,
    has_pod_values: true,
};

/// The type with its constructor.
pub const FACTORY: SourceFactory = SourceFactory {
    source_type: TYPE,
    create,
};

/// Greatest age of a sample. Prometheus itself returns samples of up to 5 minutes, which hides an outage for too long.
const DEFAULT_MAX_AGE: Duration = Duration::from_secs(120);

/// Parameters of Thanos and VictoriaMetrics. While one of their stores is down, a sum over the others is too low.
const REFUSE_PARTIAL_ANSWERS: [(&str, &str); 2] = [
    ("partial_response", "false"),
    ("deny_partial_response", "1"),
];
/// Parameters with which Prometheus and VictoriaMetrics ignore old samples.
const LIMIT_AGE: [&str; 2] = ["lookback_delta", "max_lookback"];
/// Start of the warnings that are advice about a query. Later versions of Prometheus list them apart.
const ADVICE: &str = "PromQL info";
/// Time for which a target that cannot be scraped is known as the origin of its series.
const OUTAGE_RANGE: &str = "1d";

struct Prometheus {
    http: HttpSource,
    max_age: Duration,
    /// True once the server has refused parameters that it does not know, as Google's managed Prometheus does.
    is_strict: AtomicBool,
}

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    let max_age = settings.duration("max_age", DEFAULT_MAX_AGE)?;
    Ok(Arc::new(Prometheus {
        http: HttpSource::new(settings)?,
        max_age,
        is_strict: AtomicBool::new(false),
    }))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    data: Option<Data>,
    error: Option<String>,
    warnings: Option<Vec<String>>,
    /// Mark of VictoriaMetrics.
    #[serde(default)]
    is_partial: bool,
}

impl Response {
    /// Returns the data if they are complete. Servers report a store that did not answer as a warning.
    fn into_data(self) -> Result<Data, SourceError> {
        if let Some(error) = self.error.filter(|error| !error.is_empty()) {
            return Err(SourceError::UnexpectedAnswer(error));
        }
        if let Some(warning) = self
            .warnings
            .iter()
            .flatten()
            .find(|warning| !warning.starts_with(ADVICE))
        {
            return Err(SourceError::incomplete(warning));
        }
        if self.is_partial {
            return Err(SourceError::incomplete("a storage node did not answer"));
        }
        self.data
            .ok_or_else(|| SourceError::UnexpectedAnswer("it has no `data`".to_owned()))
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Data {
    result_type: String,
    result: serde_json::Value,
}

/// One series of a vector.
#[derive(Debug, Deserialize)]
struct Series {
    #[serde(default)]
    metric: BTreeMap<String, String>,
    value: Sample,
}

/// Time of the evaluation in seconds, and the value as text.
#[derive(Debug, Deserialize)]
struct Sample(f64, String);

#[async_trait]
impl Source for Prometheus {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        match self.ask_recent(query.setting("query")).await?.as_slice() {
            [only] => Ok(Measurement::of_sample(
                only.value.number()?,
                only.value.age(),
                self.max_age,
            )),
            several => Ok(Measurement::Missing(MissingReason::ManySeries {
                count: several.len(),
            })),
        }
    }

    async fn measure_pods(&self, query: &Query, pod_label: &str) -> Result<PodValues, SourceError> {
        let series = self.ask_recent(query.setting("query")).await?;
        let values = series.into_iter().map(|mut series| {
            let pod = series.metric.remove(pod_label);
            let pod = pod.ok_or_else(|| {
                SourceError::UnexpectedAnswer(format!("a series has no label `{pod_label}`"))
            })?;
            Ok((pod, series.value.number()?))
        });
        let mut pods = add_up_pods(values.collect::<Result<Vec<_>, SourceError>>()?);

        if let Some(lost) = self.write_outage_query(query.setting("query")).await? {
            // A pod whose target is down has no value, but may be working.
            for pod in self
                .ask(&lost, None)
                .await?
                .iter()
                .filter_map(|series| series.metric.get(pod_label))
            {
                pods.entry(pod.clone()).or_insert(f64::NAN);
            }
        }

        Ok(pods)
    }
}

impl Prometheus {
    /// Returns at least one series.
    ///
    /// An empty answer may only lack recent samples, or the series of a target that is down. Both mean an outage, which
    /// `when_empty` must not turn into a number.
    async fn ask_recent(&self, query: &str) -> Result<Vec<Series>, SourceError> {
        let series = self.ask(query, Some(self.max_age)).await?;
        if !series.is_empty() {
            // `… or vector(0)` turns an empty answer into a series without labels.
            let is_default = query.contains("vector(")
                && series.iter().all(|one| {
                    one.metric.is_empty() && one.value.number().is_ok_and(|value| value == 0.0)
                });
            if is_default {
                self.check_targets(query).await?;
            }
            return Ok(series);
        }

        // The line breaks end a comment in the query.
        let newest = self
            .ask(&format!("max(timestamp(\n{query}\n))"), None)
            .await?;
        let Some(newest) = newest.first() else {
            self.check_targets(query).await?;
            return Err(MissingReason::Empty.into());
        };

        // For a computed value this is the time of the evaluation, so the age is at least the limit.
        let age = Duration::try_from_secs_f64(newest.value.0 - newest.value.number()?)
            .unwrap_or_default();
        Err(MissingReason::Stale {
            seconds: age.max(self.max_age).as_secs(),
        }
        .into())
    }

    /// Fails if a series of the query comes from a target that is down.
    async fn check_targets(&self, query: &str) -> Result<(), SourceError> {
        let Some(lost) = self.write_outage_query(query).await? else {
            return Ok(());
        };
        let found = self.ask(&format!("topk(1, {lost})"), None).await?;
        let Some(series) = found.first() else {
            return Ok(());
        };
        let [instance, job] =
            ["instance", "job"].map(|label| series.metric.get(label).map_or("", String::as_str));
        Err(SourceError::NoData(format!(
            "the target `{instance}` of the job `{job}` cannot be scraped"
        )))
    }

    /// Returns a query for the series that `query` lacks because their targets are down; `None` if no target is.
    ///
    /// Prometheus ends a series at the first failed scrape, just as if its pod were gone. Only `up` shows the
    /// difference. It is asked first, because the long range is costly.
    async fn write_outage_query(&self, query: &str) -> Result<Option<String>, SourceError> {
        let selectors = selectors::find_selectors(query);
        if selectors.is_empty() || self.ask("count(up == 0)", None).await?.is_empty() {
            return Ok(None);
        }
        let earlier: Vec<String> = selectors
            .iter()
            .map(|one| format!("last_over_time({one}[{OUTAGE_RANGE}])"))
            .collect();
        Ok(Some(format!(
            "({}) and on (job, instance) up == 0",
            earlier.join(" or ")
        )))
    }

    /// Asks an instant query. Samples older than `max_age` are ignored by VictoriaMetrics and since Prometheus 2.44;
    /// other servers use their own limit.
    async fn ask(
        &self,
        query: &str,
        max_age: Option<Duration>,
    ) -> Result<Vec<Series>, SourceError> {
        if !self.is_strict.load(Ordering::Relaxed) {
            let age = max_age.map(|age| format!("{}s", age.as_secs()));
            let mut parameters: Vec<(&str, &str)> = REFUSE_PARTIAL_ANSWERS.to_vec();
            if let Some(age) = &age {
                parameters.extend(LIMIT_AGE.map(|name| (name, age.as_str())));
            }
            match self.send(query, &parameters).await {
                Err(SourceError::Refused { reason, .. }) if names_unknown_parameter(&reason) => {}
                answer => return answer,
            }
        }

        let series = self.send(query, &[]).await?;
        // Only a success shows that the parameters were the cause, because a refusal may quote the query.
        self.is_strict.store(true, Ordering::Relaxed);
        Ok(series)
    }

    async fn send(
        &self,
        query: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Vec<Series>, SourceError> {
        let form = encode_form(query, self.http.settings().timeout(), parameters);
        let url = self.http.build_url(&["api", "v1", "query"], &[]);
        let answer = self
            .http
            .post(url, "application/x-www-form-urlencoded", form)
            .await?;
        parse_series(answer.json::<Response>()?.into_data()?)
    }
}

/// Returns true if a refusal is the one with which Google's servers answer a parameter that they do not know.
fn names_unknown_parameter(reason: &str) -> bool {
    let mut names = REFUSE_PARTIAL_ANSWERS
        .into_iter()
        .map(|(name, _)| name)
        .chain(LIMIT_AGE);
    reason.starts_with("400")
        && names.any(|name| reason.contains(&format!("Unknown name \"{name}\"")))
}

fn encode_form(query: &str, timeout: Duration, parameters: &[(&str, &str)]) -> String {
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.append_pair("query", query);
    form.append_pair("timeout", &format!("{}s", timeout.as_secs()));
    form.extend_pairs(parameters);
    form.finish()
}

fn parse_series(data: Data) -> Result<Vec<Series>, SourceError> {
    let unexpected = |error: serde_json::Error| SourceError::UnexpectedAnswer(error.to_string());
    match data.result_type.as_str() {
        "vector" => serde_json::from_value(data.result).map_err(unexpected),
        "scalar" => {
            let value = serde_json::from_value(data.result).map_err(unexpected)?;
            Ok(vec![Series {
                metric: BTreeMap::new(),
                value,
            }])
        }
        other => Err(SourceError::setting(
            "query",
            format!("returns a {other}; expected an instant vector or a scalar"),
        )),
    }
}

impl Sample {
    fn number(&self) -> Result<f64, SourceError> {
        self.1
            .parse()
            .map_err(|_| SourceError::UnexpectedAnswer(format!("`{}` is not a number", self.1)))
    }

    /// Returns the age of the answer, which may come from a cache.
    fn age(&self) -> Duration {
        Duration::try_from_secs_f64(now_in_seconds() - self.0).unwrap_or_default()
    }
}

fn now_in_seconds() -> f64 {
    Timestamp::now().as_duration().as_secs_f64()
}
