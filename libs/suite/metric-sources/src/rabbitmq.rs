//! Queues of RabbitMQ, through its management API.

mod pods;
mod queues;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use scaling::{
    Measurement, MissingReason, Query,
    catalog::{Key, SourceType, ValueType},
};
use serde::Deserialize;
use tokio::{sync::Mutex, time::Instant};

use self::queues::{MEASURES, Queue, QueueProperty, select_queues};
use super::{
    PodValues, Source, SourceError, SourceFactory, SourceSettings,
    http_source::{
        CA, CLIENT_CERT, CLIENT_KEY, HEADERS, HttpSource, PASSWORD, TIMEOUT, URL, USERNAME,
    },
};

/// Value of `pods` for pods that say themselves when they are idle, with a binding to the queue.
const IDLE_BINDINGS: &str = "idle_bindings";

/// Type for rule files.
pub const TYPE: SourceType = SourceType {
    name: "rabbitmq",
    setting_keys: &[
        URL,
        USERNAME,
        PASSWORD,
        CA,
        CLIENT_CERT,
        CLIENT_KEY,
        HEADERS,
        TIMEOUT,
    ],
    query_keys: &[
        Key::required("queue", ValueType::Text),
        Key::optional("vhost", ValueType::Text),
        Key::optional("measure", ValueType::OneOf(MEASURES)),
        Key::optional("pods", ValueType::OneOf(&["held_messages", IDLE_BINDINGS])),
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

/// Time for which a list of queues answers further queries. Those of one round arrive within milliseconds, and a broker
/// with a thousand queues should list them once.
const LIST_REUSE: Duration = Duration::from_millis(500);
/// Time until the statistics of channels and the totals of quorum queues show a message. By default, the broker updates
/// them every 5 s.
const STATISTICS_DELAY: Duration = Duration::from_secs(6);

struct RabbitMq {
    http: HttpSource,
    /// Last lists of queues. Locked while a list is read.
    lists: Mutex<BTreeMap<ListKey, QueueList>>,
}

/// Identifies a list of queues.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ListKey {
    vhost: String,
    with_rates: bool,
}

/// Queues as the broker listed them.
struct QueueList {
    read_at: Instant,
    queues: Arc<[Queue]>,
}

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    Ok(Arc::new(RabbitMq {
        http: HttpSource::new(settings)?,
        lists: Mutex::default(),
    }))
}

#[async_trait]
impl Source for RabbitMq {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let pattern = query.setting("queue");
        let property = QueueProperty::parse(query.setting("measure"));
        let queues = self.list_queues(vhost(query), property.is_rate()).await?;
        let matching = select_queues(&queues, pattern, property.is_rate())?;
        if matching.is_empty() {
            return Ok(Measurement::Missing(MissingReason::Empty));
        }
        if property.is_rate() && !matching.iter().any(|queue| queue.has_rates()) {
            return self.explain_missing_rates().await;
        }
        let numbers = matching
            .iter()
            .map(|queue| property.read(queue))
            .collect::<Result<Vec<f64>, _>>()?;
        Ok(Measurement::of(numbers.iter().sum()))
    }

    /// Returns the number of messages that each pod holds, in any queue of the vhost. `pod_label` is the client
    /// property of its connections that holds the pod's name, for example `connection_name`.
    async fn measure_pods(&self, query: &Query, pod_label: &str) -> Result<PodValues, SourceError> {
        if reads_bindings(query) {
            return pods::list_idle_pods(&self.http, vhost(query), query.setting("queue")).await;
        }
        let has_work = self.has_work_in_progress(query).await.unwrap_or(true);
        pods::count_held_messages(&self.http, vhost(query), pod_label, has_work).await
    }

    /// Returns false if all delivered messages of the queues are acknowledged. This needs neither names of connections
    /// nor statistics.
    async fn has_work_in_progress(&self, query: &Query) -> Result<bool, SourceError> {
        if reads_bindings(query) {
            return Ok(true);
        }
        let queues = self.list_queues(vhost(query), false).await?;
        let matching = select_queues(&queues, query.setting("queue"), false)?;
        let held = matching
            .into_iter()
            .map(Queue::may_have_held_messages)
            .collect::<Result<Vec<bool>, _>>()?;
        Ok(held.contains(&true))
    }

    /// Only bindings, and classic queues without unacknowledged messages, show at once that pods are idle.
    async fn find_work_delay(&self, query: &Query) -> Result<Duration, SourceError> {
        if reads_bindings(query) {
            return Ok(Duration::ZERO);
        }
        let queues = self.list_queues(vhost(query), false).await?;
        let matching = select_queues(&queues, query.setting("queue"), false);
        let is_current = matching.is_ok_and(|matching| {
            !matching
                .into_iter()
                .any(|queue| queue.reports_late() || queue.may_have_held_messages().unwrap_or(true))
        });
        Ok(if is_current {
            Duration::ZERO
        } else {
            STATISTICS_DELAY
        })
    }
}

impl RabbitMq {
    async fn list_queues(
        &self,
        vhost: &str,
        with_rates: bool,
    ) -> Result<Arc<[Queue]>, SourceError> {
        let key = ListKey {
            vhost: vhost.to_owned(),
            with_rates,
        };
        let mut lists = self.lists.lock().await;
        if let Some(list) = lists.get(&key)
            && list.read_at.elapsed() < LIST_REUSE
        {
            return Ok(list.queues.clone());
        }

        let url = self
            .http
            .build_url(&["api", "queues", vhost], queues::parameters(with_rates));
        let queues: Arc<[Queue]> = queues::parse_list(&self.http.get(url).await?)?.into();
        lists.insert(
            key,
            QueueList {
                read_at: Instant::now(),
                queues: queues.clone(),
            },
        );
        Ok(queues)
    }

    /// Decides about queues without rates: the broker collects none, or they have not had a message yet.
    async fn explain_missing_rates(&self) -> Result<Measurement, SourceError> {
        #[derive(Deserialize)]
        struct Overview {
            #[serde(default)]
            disable_stats: bool,
        }
        let url = self
            .http
            .build_url(&["api", "overview"], &[("columns", "disable_stats")]);
        if self.http.get(url).await?.json::<Overview>()?.disable_stats {
            let reason = "the broker collects no rates; its settings disable statistics";
            return Err(SourceError::refused(&self.http.address(), reason));
        }
        Ok(Measurement::Missing(MissingReason::Empty))
    }
}

fn reads_bindings(query: &Query) -> bool {
    query
        .settings
        .get("pods")
        .is_some_and(|pods| pods == IDLE_BINDINGS)
}

fn vhost(query: &Query) -> &str {
    query.settings.get("vhost").map_or("/", String::as_str)
}
