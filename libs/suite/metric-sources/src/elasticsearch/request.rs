//! Search requests.

use std::time::Duration;

use scaling::{MissingReason, Query};
use serde_json::{Value, json};

use crate::{SourceError, answer::parse_number, settings::query_duration};

/// Accepted values of `measure`.
pub(super) const MEASURES: &[&str] = &[
    "count",
    "count_per_second",
    "sum",
    "avg",
    "min",
    "max",
    "cardinality",
    "p50",
    "p90",
    "p95",
    "p99",
];
/// Those that measure a field. The others count documents.
pub(super) const MEASURES_OF_FIELDS: &[&str] = &[
    "sum",
    "avg",
    "min",
    "max",
    "cardinality",
    "p50",
    "p90",
    "p95",
    "p99",
];
/// Window of a query that names none.
const DEFAULT_WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of pods in an answer. Elasticsearch returns at most 65,536 buckets.
pub(super) const MAX_PODS: usize = 10_000;

/// Question about the documents of a time window.
pub(super) struct Search<'a> {
    query: &'a str,
    measure: &'a str,
    field: &'a str,
    window: Duration,
    time_field: &'a str,
}

impl<'a> Search<'a> {
    pub(super) fn new(query: &'a Query, time_field: &'a str) -> Result<Self, SourceError> {
        let measure = Some(query.setting("measure"))
            .filter(|measure| !measure.is_empty())
            .unwrap_or("count");
        let field = query.setting("field");
        if !measure.starts_with("count") && field.is_empty() {
            return Err(SourceError::setting(
                "field",
                format!("is required for `measure: {measure}`"),
            ));
        }
        let window = query_duration(query, "window", DEFAULT_WINDOW)?;
        Ok(Self {
            query: query.setting("query"),
            measure,
            field,
            window,
            time_field,
        })
    }

    /// Returns the request for one value.
    pub(super) fn body(&self) -> Value {
        let mut body =
            json!({"size": 0, "track_total_hits": true, "query": self.filter(self.query)});
        if let Some(aggregations) = self.aggregations() {
            body["aggs"] = aggregations;
        }
        body
    }

    /// Returns the request for one value per pod. `field` holds the pod's name and must be a keyword.
    pub(super) fn body_per_pod(&self, field: &str) -> Value {
        let mut pods = json!({"terms": {"field": field, "size": MAX_PODS}});
        if let Some(aggregations) = self.aggregations() {
            pods["aggs"] = aggregations;
        }
        json!({"size": 0, "track_total_hits": true, "query": self.filter(self.query), "aggs": {"pods": pods}})
    }

    /// Returns the request that finds any document of the window.
    pub(super) fn body_of_window(&self) -> Value {
        json!({"size": 0, "track_total_hits": 1, "terminate_after": 1, "query": self.filter("")})
    }

    /// Returns true if the value of no documents is zero. An average, for example, does not exist then.
    pub(super) fn is_zero_without_documents(&self) -> bool {
        matches!(
            self.measure,
            "count" | "count_per_second" | "sum" | "cardinality"
        )
    }

    /// Returns the value from the number of documents and the aggregation's answer.
    pub(super) fn read_value(
        &self,
        documents: u64,
        aggregation: Option<&Value>,
    ) -> Result<f64, SourceError> {
        match self.measure {
            "count" => Ok(documents as f64),
            "count_per_second" => Ok(documents as f64 / self.window.as_secs_f64()),
            _ => {
                let aggregation = aggregation.ok_or(SourceError::Missing(MissingReason::Empty))?;
                // Percentiles are listed by number, and there is only one.
                let percentile = aggregation["values"]
                    .as_object()
                    .and_then(|values| values.values().next());
                parse_number(percentile.unwrap_or(&aggregation["value"]))
            }
        }
    }

    /// Returns the aggregation of the measure, and the number of values that it is based on.
    fn aggregations(&self) -> Option<Value> {
        let value = self.aggregation()?;
        Some(json!({"value": value, "counted": {"value_count": {"field": self.field}}}))
    }

    fn aggregation(&self) -> Option<Value> {
        let field = self.field;
        match self.measure.strip_prefix('p').map(str::parse::<u8>) {
            Some(Ok(percent)) => {
                Some(json!({"percentiles": {"field": field, "percents": [percent]}}))
            }
            _ if self.measure.starts_with("count") => None,
            _ => Some(json!({self.measure: {"field": field}})),
        }
    }

    /// Returns a filter for the window. `query` has Lucene's syntax, like the search field of Kibana.
    fn filter(&self, query: &str) -> Value {
        let start = format!("now-{}s", self.window.as_secs());
        let mut filters = vec![json!({"range": {self.time_field: {"gte": start, "lte": "now"}}})];
        if !query.is_empty() {
            filters.push(json!({"query_string": {"query": query}}));
        }
        json!({"bool": {"filter": filters}})
    }
}
