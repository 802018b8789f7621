//! Numbers in the JSON of any HTTP endpoint.

mod select;
#[cfg(test)]
mod tests;

use std::{borrow::Cow, sync::Arc, time::Duration};

use async_trait::async_trait;
use percent_encoding::percent_decode_str;
use scaling::{
    Measurement, Query,
    catalog::{Key, SourceType, ValueType},
};
use serde_json::Value;
use url::form_urlencoded;

use super::{
    PodValues, Source, SourceError, SourceFactory, SourceSettings,
    answer::{parse_number, single_value},
    http_source::{CA, HEADERS, HttpSource, PASSWORD, TIMEOUT, TOKEN, URL, USERNAME},
    settings::query_duration,
};

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "http",
    setting_keys: &[
        URL,
        USERNAME,
        PASSWORD,
        TOKEN,
        // Header for the token, instead of `Authorization: Bearer`.
        Key::optional("token_header", ValueType::Text),
        CA,
        HEADERS,
        TIMEOUT,
    ],
    query_keys: &[
        // Path and parameters below the source's URL.
        Key::optional("path", ValueType::Text),
        Key::required("json_path", ValueType::CheckedText(select::check_path)),
        // Where the answer contains the time of the number.
        Key::optional("time_path", ValueType::CheckedText(select::check_path)),
        Key::optional("max_age", ValueType::Duration),
    ],
    per_workload: false,
    exists_without_pods: true,
    has_pod_values: true,
};

/// The type with its constructor.
pub const FACTORY: SourceFactory = SourceFactory {
    source_type: TYPE,
    create,
};

/// Greatest age of a number whose time is known.
const DEFAULT_MAX_AGE: Duration = Duration::from_secs(120);

struct HttpJson(HttpSource);

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    Ok(Arc::new(HttpJson(HttpSource::new(settings)?)))
}

#[async_trait]
impl Source for HttpJson {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let answer = self.ask(query).await?;
        let found = select::find_values(&answer, "json_path", query.setting("json_path"))?;
        let numbers = found
            .into_iter()
            .map(parse_number)
            .collect::<Result<Vec<f64>, _>>()?;
        let Measurement::Value(value) = single_value(&numbers) else {
            return Ok(single_value(&numbers));
        };
        let age = select::find_age(&answer, query.setting("time_path"))?;
        Ok(Measurement::of_sample(
            value,
            age,
            query_duration(query, "max_age", DEFAULT_MAX_AGE)?,
        ))
    }

    /// Accepts an object with a number per pod, or objects with the pod's name in `pod_label` and the number in
    /// `value`.
    async fn measure_pods(&self, query: &Query, pod_label: &str) -> Result<PodValues, SourceError> {
        let answer = self.ask(query).await?;
        select::read_pods(
            &select::find_values(&answer, "json_path", query.setting("json_path"))?,
            pod_label,
        )
    }
}

impl HttpJson {
    async fn ask(&self, query: &Query) -> Result<Value, SourceError> {
        let (path, parameters) = query
            .setting("path")
            .split_once('?')
            .unwrap_or((query.setting("path"), ""));
        let mut url = self.0.build_url(&split_path(path), &[]);
        if !parameters.is_empty() {
            url.query_pairs_mut()
                .extend_pairs(form_urlencoded::parse(parameters.as_bytes()));
        }
        self.0.get(url).await?.json()
    }
}

/// Returns the segments of a path without their escapes. After a slash at the end of the path, the last one is empty.
fn split_path(path: &str) -> Vec<Cow<'_, str>> {
    let segments = path.split('/').filter(|segment| !segment.is_empty());
    let mut segments: Vec<_> = segments
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy())
        .collect();
    if !segments.is_empty() && path.ends_with('/') {
        segments.push(Cow::Borrowed(""));
    }
    segments
}
