//! Watches all topics from outside the group: their lag, their ids, and whether Kafka answers.

use std::{
    collections::BTreeMap,
    future,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{Json, extract::State};
use bootstrap::{ConnectError, HttpError, Readiness};
use metrics::gauge;
use parking_lot::Mutex;
use rdkafka::{consumer::Consumer as _, error::RDKafkaErrorCode};
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::{
    consumer::{Consumer, create_observer},
    survey::{Survey, survey_topic},
};
use crate::route::TopicRoute;

/// Time between two surveys.
const SURVEY_INTERVAL: Duration = Duration::from_secs(5);
/// Time for the callbacks after a survey. `poll` does not say whether further ones are waiting.
const CALLBACK_TIME: Duration = Duration::from_millis(10);

/// Result of a topic's last survey.
#[derive(Debug, Clone)]
enum TopicState {
    Surveyed(Arc<Survey>),
    /// Kafka answers, but does not have this topic.
    Missing,
    Failed(String),
}

/// Latest states of the topics.
pub(super) struct Monitor {
    pub observer: Arc<Consumer>,
    /// Held for a whole round of surveys, so that no result replaces a newer one.
    turn: Mutex<()>,
    states: Mutex<BTreeMap<String, TopicState>>,
}

impl Monitor {
    pub fn new(
        options: &BTreeMap<String, String>,
        routes: &[TopicRoute],
    ) -> Result<Self, ConnectError> {
        let unknown = TopicState::Failed("Kafka has not answered yet".to_owned());
        let states = routes
            .iter()
            .map(|route| (route.topic.clone(), unknown.clone()))
            .collect();
        Ok(Self {
            observer: Arc::new(create_observer(options)?),
            turn: Mutex::default(),
            states: Mutex::new(states),
        })
    }

    /// Surveys the topics regularly, until `shutdown`. Blocks.
    pub fn run(&self, shutdown: &CancellationToken) {
        while !shutdown.is_cancelled() {
            self.survey_topics();
            Handle::current()
                .block_on(shutdown.run_until_cancelled(tokio::time::sleep(SURVEY_INTERVAL)));
        }
    }

    /// Returns the last survey of a topic, if it has succeeded.
    pub fn find_survey(&self, topic: &str) -> Option<Arc<Survey>> {
        match self.states.lock().get(topic) {
            Some(TopicState::Surveyed(survey)) => Some(survey.clone()),
            _ => None,
        }
    }

    /// Makes readiness depend on Kafka. A missing topic is only a detail, because the others are read meanwhile.
    pub fn add_checks(self: &Arc<Self>, readiness: &Readiness) {
        let monitor = self.clone();
        readiness.add_check("kafka", move || {
            let failure = monitor
                .states
                .lock()
                .values()
                .find_map(|state| match state {
                    TopicState::Failed(reason) => Some(reason.clone()),
                    _ => None,
                });
            future::ready(failure.map_or(Ok(()), Err))
        });

        let monitor = self.clone();
        readiness.add_details("topics", move || {
            let states = monitor.states.lock();
            let missing = states
                .iter()
                .filter(|(_, state)| matches!(state, TopicState::Missing));
            missing
                .map(|(topic, _)| (topic.clone(), "Kafka has no such topic".to_owned()))
                .collect()
        });
    }

    /// Asks Kafka about every topic, and returns the new states. Blocks.
    fn survey_topics(&self) -> BTreeMap<String, TopicState> {
        let _turn = self.turn.lock();
        let mut states = self.states.lock().clone();

        for (topic, state) in &mut states {
            let survey = survey_topic(&self.observer, topic);
            serve_callbacks(&self.observer);
            let connection_error = self.observer.context().take_last_error();

            *state = match survey {
                Ok(survey) => TopicState::Surveyed(Arc::new(survey)),
                Err(error)
                    if error.rdkafka_error_code()
                        == Some(RDKafkaErrorCode::UnknownTopicOrPartition) =>
                {
                    TopicState::Missing
                }
                Err(error) => TopicState::Failed(
                    connection_error.unwrap_or_else(|| format!("{topic}: {error}")),
                ),
            };
            set_gauges(topic, state);
        }

        self.states.lock().clone_from(&states);
        states
    }
}

#[expect(clippy::cast_precision_loss, reason = "far below 2^53")]
fn set_gauges(topic: &str, state: &TopicState) {
    let (lag, is_missing) = match state {
        TopicState::Surveyed(survey) => (survey.sum_lag(), false),
        TopicState::Missing => (0, true),
        TopicState::Failed(_) => return,
    };

    gauge!("kafka_bridge_lag_records", "topic" => topic.to_owned()).set(lag as f64);
    gauge!("kafka_bridge_waiting", "topic" => topic.to_owned(), "reason" => "missing")
        .set(u8::from(is_missing));
}

/// Runs the callbacks of the errors that have queued up.
fn serve_callbacks(consumer: &Consumer) {
    let deadline = Instant::now() + CALLBACK_TIME;
    while let Some(left) = deadline.checked_duration_since(Instant::now()) {
        consumer.poll(left);
    }
}

/// Answers `GET /lag` with the lag of the whole group. Asks Kafka now, so that 0 covers every record written before.
pub(super) async fn report_lag(
    State(monitor): State<Arc<Monitor>>,
) -> Result<Json<Value>, HttpError> {
    let states = tokio::task::spawn_blocking(move || monitor.survey_topics()).await;
    let states = states.map_err(|_| HttpError::unavailable("the bridge is stopping"))?;

    let mut lags = BTreeMap::new();
    for (topic, state) in states {
        match state {
            TopicState::Surveyed(survey) => lags.insert(topic, survey.sum_lag()),
            TopicState::Missing => {
                return Err(HttpError::unavailable(format!(
                    "Kafka has no topic `{topic}`"
                )));
            }
            TopicState::Failed(reason) => {
                return Err(HttpError::unavailable(format!(
                    "the lag is unknown: {reason}"
                )));
            }
        };
    }
    Ok(Json(
        json!({ "lag": lags.values().sum::<u64>(), "topics": lags }),
    ))
}
