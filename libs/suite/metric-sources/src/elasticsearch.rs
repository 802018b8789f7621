//! Counts and aggregations of Elasticsearch or OpenSearch over a time window.

mod answer;
mod request;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use scaling::{
    Measurement, MissingReason, Query,
    catalog::{Key, SourceType, ValueType},
};
use serde_json::Value;

use self::{
    answer::{SearchAnswer, find_aggregation},
    request::Search,
};
use super::{
    PodValues, Source, SourceError, SourceFactory, SourceSettings,
    http_source::{CA, HEADERS, HttpSource, PASSWORD, TIMEOUT, TOKEN, URL, USERNAME},
};

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "elasticsearch",
    setting_keys: &[
        URL,
        USERNAME,
        PASSWORD,
        TOKEN,
        Key::optional("api_key", ValueType::Credential),
        CA,
        HEADERS,
        TIMEOUT,
        Key::optional("time_field", ValueType::Text),
    ],
    query_keys: &[
        Key::required("index", ValueType::Text),
        Key::optional("query", ValueType::Text),
        Key::optional("measure", ValueType::OneOf(request::MEASURES)),
        Key::required_for(
            "field",
            ValueType::Text,
            "measure",
            request::MEASURES_OF_FIELDS,
        ),
        Key::optional("window", ValueType::Duration),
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

/// Field with a document's time, unless the source names another one.
const DEFAULT_TIME_FIELD: &str = "@timestamp";

struct Elasticsearch {
    http: HttpSource,
    time_field: String,
}

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    let time_field = settings
        .text("time_field")
        .unwrap_or(DEFAULT_TIME_FIELD)
        .to_owned();
    Ok(Arc::new(Elasticsearch {
        http: HttpSource::new(settings)?,
        time_field,
    }))
}

#[async_trait]
impl Source for Elasticsearch {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let search = Search::new(query, &self.time_field)?;
        let answer = self.search(query, search.body()).await?;
        if answer.documents() == 0 {
            return self.explain_zero(query, &search).await;
        }
        Ok(Measurement::of(search.read_value(
            answer.documents(),
            find_aggregation(answer.aggregations()),
        )?))
    }

    async fn measure_pods(&self, query: &Query, pod_label: &str) -> Result<PodValues, SourceError> {
        let search = Search::new(query, &self.time_field)?;
        self.search(query, search.body_per_pod(pod_label))
            .await?
            .read_pods(&search, pod_label)
    }
}

impl Elasticsearch {
    /// Decides about an answer without documents. It is zero only if the index receives other documents: otherwise the
    /// shipment of logs may have failed.
    async fn explain_zero(
        &self,
        query: &Query,
        search: &Search<'_>,
    ) -> Result<Measurement, SourceError> {
        if !search.is_zero_without_documents()
            || self
                .search(query, search.body_of_window())
                .await?
                .documents()
                == 0
        {
            return Ok(Measurement::Missing(MissingReason::Empty));
        }
        Ok(Measurement::Value(0.0))
    }

    async fn search(&self, query: &Query, body: Value) -> Result<SearchAnswer, SourceError> {
        let index = query.setting("index");
        // A shard that fails would lower the value without notice.
        let url = self.http.build_url(
            &[index, "_search"],
            &[("allow_partial_search_results", "false")],
        );

        let answer: SearchAnswer = self
            .http
            .post(url, "application/json", body.to_string())
            .await?
            .json()?;
        let answer = answer.check_complete()?;

        // The server refuses an unknown name, but not a pattern without matches. `when_empty` must not turn a
        // misspelled pattern into a number.
        if answer.has_no_index() {
            return Err(SourceError::NoData(format!(
                "no open index matches `{index}`"
            )));
        }
        Ok(answer)
    }
}
