//! All sources that the rules define, by name.

use std::{collections::HashMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use jiff::Timestamp;
use scaling::{Measurement, MissingReason, Query, SourceDefinition, WorkPerPod};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

use super::{
    Connections, PodValues, Source, SourceError, SourceFactory, SourceSettings, error::shorten,
    referenced_source::ReferencedSource,
};
use crate::{
    credentials::{Credentials, SourceOwner, URL_KEY},
    query_cache::QueryCache,
};

/// Maximum number of concurrent queries to a source. By default, Prometheus runs only 20 at a time, for all of its
/// clients.
const MAX_CONCURRENT_QUERIES: usize = 16;
/// Histogram of seconds by `source_type` and `outcome` (`value`, `missing`, `error`).
const QUERY_SECONDS: &str = "autoscaler_source_query_seconds";

/// Sources by name. Created again with every change of the rules.
pub struct Sources {
    sources: HashMap<String, OpenSource>,
    cache: QueryCache,
}

struct OpenSource {
    type_name: &'static str,
    source: Arc<dyn Source>,
    credentials: Arc<Credentials>,
    timeout: Duration,
    permits: Semaphore,
}

/// Source whose settings are invalid. It answers every query with the reason.
struct InvalidSource(SourceError);

#[async_trait]
impl Source for InvalidSource {
    async fn measure(&self, _query: &Query) -> Result<Measurement, SourceError> {
        Err(self.0.clone())
    }

    async fn measure_pods(
        &self,
        _query: &Query,
        _pod_label: &str,
    ) -> Result<PodValues, SourceError> {
        Err(self.0.clone())
    }
}

impl Sources {
    /// Creates sources without connecting to them. `factories` are those of the known types, usually
    /// [`BUILT_IN`](super::BUILT_IN).
    pub fn new(
        factories: &[SourceFactory],
        definitions: impl IntoIterator<Item = (SourceDefinition, SourceOwner)>,
        connections: &Connections,
    ) -> Self {
        let sources = definitions
            .into_iter()
            .map(|(definition, owner)| {
                (
                    definition.name.clone(),
                    OpenSource::new(factories, definition, owner, connections),
                )
            })
            .collect();
        Self {
            sources,
            cache: QueryCache::default(),
        }
    }

    /// Returns the answer to a query. All rules that are due together pass the same time, so that equal queries are
    /// asked once. An error is [`Measurement::Missing`].
    pub async fn measure(&self, query: &Arc<Query>, due: Timestamp) -> Measurement {
        self.cache.measure(query, due, || self.ask(query)).await
    }

    /// Returns the work per pod, which is not cached: it is needed just before a step down. `pod_label` names the label
    /// or field of the answer that holds the pod's name.
    pub async fn measure_pods(&self, query: &Query, pod_label: &str) -> WorkPerPod {
        let source = self.find(query)?;
        match source
            .run(source.source.measure_pods(query, pod_label), |_| "value")
            .await
        {
            // The rule decides whether pods without a value are idle.
            Err(MissingReason::Empty) => Ok(PodValues::new()),
            answer => answer,
        }
    }

    /// Returns false if no pod is working on what the query is about. Pods without a value are idle then.
    pub async fn has_work_in_progress(&self, query: &Query) -> bool {
        let Ok(source) = self.find(query) else {
            return true;
        };
        source
            .run(source.source.has_work_in_progress(query), |_| "value")
            .await
            .unwrap_or(true)
    }

    /// Returns the time after which the source shows work that a pod begins now.
    ///
    /// # Errors
    /// If the source cannot be asked.
    pub async fn find_work_delay(&self, query: &Query) -> Result<Duration, MissingReason> {
        let source = self.find(query)?;
        source
            .run(source.source.find_work_delay(query), |_| "value")
            .await
    }

    /// Waits until the source itself reports that the answer has changed. Most sources never do.
    pub async fn wait_for_change(&self, query: &Query) {
        match self.find(query) {
            Ok(source) => source.source.wait_for_change(query).await,
            Err(_) => std::future::pending().await,
        }
    }

    async fn ask(&self, query: &Query) -> Measurement {
        let answer = match self.find(query) {
            Ok(source) => source.run(source.source.measure(query), name_outcome).await,
            Err(reason) => Err(reason),
        };
        answer.unwrap_or_else(Measurement::Missing)
    }

    fn find(&self, query: &Query) -> Result<&OpenSource, MissingReason> {
        self.sources
            .get(&query.source)
            .ok_or_else(|| SourceError::UnknownSource(query.source.clone()).into())
    }
}

/// Returns the label under which the metrics count a measurement.
fn name_outcome(measurement: &Measurement) -> &'static str {
    match measurement {
        Measurement::Value(_) | Measurement::PartialAverage { .. } => "value",
        Measurement::Missing(_) => "missing",
    }
}

impl OpenSource {
    fn new(
        factories: &[SourceFactory],
        definition: SourceDefinition,
        owner: SourceOwner,
        connections: &Connections,
    ) -> Self {
        let factory = factories
            .iter()
            .find(|factory| factory.source_type.name == definition.source_type);
        let type_name = definition.source_type;
        let settings = SourceSettings::new(definition, owner, connections);
        let credentials = settings.credentials().clone();
        let timeout = settings.timeout();

        let created: Result<Arc<dyn Source>, _> = match factory {
            Some(factory) if credentials.contains(URL_KEY) => {
                Ok(Arc::new(ReferencedSource::new(*factory, settings)))
            }
            Some(factory) => (factory.create)(settings),
            None => Err(SourceError::setting(
                "type",
                format!("`{type_name}` is unknown"),
            )),
        };
        let source = created.unwrap_or_else(|error| Arc::new(InvalidSource(error)));

        Self {
            type_name,
            source,
            credentials,
            timeout,
            permits: Semaphore::new(MAX_CONCURRENT_QUERIES),
        }
    }

    /// Asks the source within its limits. The time limit includes the wait for a permit, so that a source that does not
    /// answer delays no decision further.
    async fn run<T>(
        &self,
        work: impl Future<Output = Result<T, SourceError>>,
        outcome: impl FnOnce(&T) -> &'static str,
    ) -> Result<T, MissingReason> {
        let began = Instant::now();
        let limited = timeout(self.timeout, async {
            let _permit = self
                .permits
                .acquire()
                .await
                .expect("the semaphore is never closed");
            work.await
        });
        let answer = limited
            .await
            .unwrap_or(Err(SourceError::Timeout(self.timeout)));

        let outcome = match &answer {
            Ok(answer) => outcome(answer),
            Err(SourceError::Missing(_)) => "missing",
            Err(_) => "error",
        };
        metrics::histogram!(QUERY_SECONDS, "source_type" => self.type_name, "outcome" => outcome)
            .record(began.elapsed());

        answer.map_err(|error| self.clean_up(error.into()))
    }

    /// Masks credentials, then shortens the text: a cut credential could not be recognized.
    fn clean_up(&self, reason: MissingReason) -> MissingReason {
        match reason {
            MissingReason::Error(text) => {
                MissingReason::Error(shorten(&self.credentials.mask(&text)))
            }
            other => other,
        }
    }
}
