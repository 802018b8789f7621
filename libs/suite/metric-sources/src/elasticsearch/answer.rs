//! Answers to searches.

use serde::Deserialize;
use serde_json::Value;

use super::request::{MAX_PODS, Search};
use crate::{PodValues, SourceError, answer::add_up_pods};

#[derive(Deserialize)]
pub(super) struct SearchAnswer {
    #[serde(default)]
    timed_out: bool,
    #[serde(default, rename = "_shards")]
    shards: Shards,
    /// Present in a search across clusters.
    #[serde(default, rename = "_clusters")]
    clusters: Value,
    hits: Hits,
    #[serde(default)]
    aggregations: Value,
}

#[derive(Default, Deserialize)]
struct Shards {
    /// Includes the shards that the server skipped because they have no documents in the window.
    total: Option<u32>,
    #[serde(default)]
    failed: u32,
    #[serde(default)]
    failures: Value,
}

#[derive(Deserialize)]
struct Hits {
    total: Total,
}

#[derive(Deserialize)]
struct Total {
    value: u64,
}

impl SearchAnswer {
    /// Refuses an answer that lacks the documents of some shards or clusters.
    pub(super) fn check_complete(self) -> Result<Self, SourceError> {
        let reason = if self.shards.failed > 0 {
            let message = self
                .shards
                .failures
                .pointer("/0/reason/reason")
                .and_then(Value::as_str);
            format!(
                "{} shards failed{}",
                self.shards.failed,
                message.map_or(String::new(), |text| format!(": {text}"))
            )
        } else if ["skipped", "partial", "failed"]
            .into_iter()
            .any(|state| self.clusters[state].as_u64().unwrap_or_default() > 0)
        {
            "a cluster was skipped or did not answer in full".to_owned()
        } else if self.timed_out {
            "the search timed out".to_owned()
        } else {
            return Ok(self);
        };

        Err(SourceError::incomplete(&reason))
    }

    /// Returns true if the search found no index to read.
    pub(super) fn has_no_index(&self) -> bool {
        self.shards.total == Some(0)
    }

    /// Returns the number of documents that match.
    pub(super) fn documents(&self) -> u64 {
        self.hits.total.value
    }

    /// Returns the answers of all aggregations.
    pub(super) fn aggregations(&self) -> &Value {
        &self.aggregations
    }

    /// Returns the values per pod. `field` holds the pod's name.
    pub(super) fn read_pods(
        &self,
        search: &Search<'_>,
        field: &str,
    ) -> Result<PodValues, SourceError> {
        let pods = &self.aggregations["pods"];
        if pods["sum_other_doc_count"]
            .as_u64()
            .is_some_and(|others| others > 0)
        {
            return Err(SourceError::UnexpectedAnswer(format!(
                "more than {MAX_PODS} pods"
            )));
        }

        let buckets = pods["buckets"]
            .as_array()
            .map(Vec::as_slice)
            .unwrap_or_default();
        // The server accepts an unknown field. With `when_empty`, all working pods would then look idle.
        if buckets.is_empty() && self.documents() > 0 {
            return Err(SourceError::UnexpectedAnswer(format!(
                "no document has the field `{field}`; check `pod_label`"
            )));
        }

        let mut values = Vec::new();
        for bucket in buckets {
            let pod = bucket["key"].as_str().ok_or_else(|| {
                SourceError::UnexpectedAnswer(
                    "a pod's name is not text; choose a keyword field".to_owned(),
                )
            })?;
            let documents = bucket["doc_count"].as_u64().unwrap_or_default();
            let value = search
                .read_value(documents, find_aggregation(bucket))
                .unwrap_or(f64::NAN);
            values.push((pod.to_owned(), value));
        }
        Ok(add_up_pods(values))
    }
}

/// Returns the answer of the measure's aggregation. Returns `None` if no document has the field, because `sum` and
/// `cardinality` answer 0 then.
pub(super) fn find_aggregation(aggregations: &Value) -> Option<&Value> {
    if aggregations["counted"]["value"].as_u64() == Some(0) {
        return None;
    }
    aggregations.get("value")
}
