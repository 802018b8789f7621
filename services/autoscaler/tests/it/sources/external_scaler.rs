//! KEDA's external scalers, with a scaler that speaks the published protocol.

use std::{pin::Pin, sync::Arc, time::Duration};

use futures::{Stream, stream};
use metric_sources::keda::{
    GetMetricSpecResponse, GetMetricsRequest, GetMetricsResponse, IsActiveResponse, MetricSpec,
    MetricValue, ScaledObjectRef,
    external_scaler_server::{ExternalScaler, ExternalScalerServer},
};
use scaling::{Measurement, MissingReason};
use tokio::{sync::watch, time::timeout};
use tonic::{Request, Response, Status, service::Routes};

use super::{find_error, find_reason, measure, mock::serve, open, query_of_workload};

/// Scaler whose numbers a test sets.
#[derive(Clone)]
struct Scaler {
    active: Arc<watch::Sender<bool>>,
    target: MetricSpec,
    values: Vec<MetricValue>,
}

fn value(integer: i64, float: f64) -> MetricValue {
    MetricValue {
        metric_name: "queue".to_owned(),
        metric_value: integer,
        metric_value_float: float,
    }
}

impl Scaler {
    fn new(values: Vec<MetricValue>) -> Self {
        let target = MetricSpec {
            metric_name: "queue".to_owned(),
            target_size: 5,
            target_size_float: 0.0,
        };
        Self {
            active: Arc::new(watch::Sender::new(true)),
            target,
            values,
        }
    }

    /// Serves the scaler and returns its URL.
    async fn start(&self) -> String {
        serve(Routes::new(ExternalScalerServer::new(self.clone())).into_axum_router()).await
    }
}

#[tonic::async_trait]
impl ExternalScaler for Scaler {
    type StreamIsActiveStream =
        Pin<Box<dyn Stream<Item = Result<IsActiveResponse, Status>> + Send>>;

    async fn is_active(
        &self,
        request: Request<ScaledObjectRef>,
    ) -> Result<Response<IsActiveResponse>, Status> {
        let workload = request.into_inner();
        if workload
            .scaler_metadata
            .get("threshold")
            .map(String::as_str)
            != Some("7")
        {
            return Err(Status::invalid_argument(
                "expected the threshold of the rule",
            ));
        }
        assert_eq!(
            (workload.namespace.as_str(), workload.name.as_str()),
            ("shop", "gateway")
        );
        Ok(Response::new(IsActiveResponse {
            result: *self.active.borrow(),
        }))
    }

    async fn stream_is_active(
        &self,
        _request: Request<ScaledObjectRef>,
    ) -> Result<Response<Self::StreamIsActiveStream>, Status> {
        let mut receiver = self.active.subscribe();
        receiver.mark_changed();
        let states = stream::unfold(receiver, |mut receiver| async move {
            receiver.changed().await.ok()?;
            let result = *receiver.borrow_and_update();
            Some((Ok::<_, Status>(IsActiveResponse { result }), receiver))
        });
        Ok(Response::new(Box::pin(states)))
    }

    async fn get_metric_spec(
        &self,
        _request: Request<ScaledObjectRef>,
    ) -> Result<Response<GetMetricSpecResponse>, Status> {
        Ok(Response::new(GetMetricSpecResponse {
            metric_specs: vec![self.target.clone()],
        }))
    }

    async fn get_metrics(
        &self,
        request: Request<GetMetricsRequest>,
    ) -> Result<Response<GetMetricsResponse>, Status> {
        assert_eq!(request.into_inner().metric_name, "queue");
        Ok(Response::new(GetMetricsResponse {
            metric_values: self.values.clone(),
        }))
    }
}

/// Starts a scaler that always reports this number, and returns its URL.
pub async fn start_scaler(number: i64) -> String {
    Scaler::new(vec![value(number, 0.0)]).start().await
}

fn rule_file(url: &str) -> String {
    format!("sources: {{source: {{type: external_scaler, url: '{url}'}}}}")
}

/// Returns a query with the metadata that the scaler expects.
pub fn scaler_query(amount: &str) -> scaling::Query {
    query_of_workload(&[("measure", amount), ("metadata", r#"{"threshold": 7}"#)])
}

#[tokio::test]
async fn integers_and_floats_are_measured_and_divided_by_the_scalers_target() {
    for (values, amount, expected) in [
        (value(12, 0.0), "value", 12.0),
        (value(12, 12.5), "value", 12.5),
        (value(12, 12.5), "replicas", 2.5),
        (value(0, 0.0), "replicas", 1.0),
        (value(12, 0.0), "active", 1.0),
    ] {
        let sources = open(&rule_file(&Scaler::new(vec![values]).start().await));
        assert_eq!(
            measure(&sources, scaler_query(amount)).await,
            Measurement::Value(expected),
            "{amount}"
        );
    }
}

#[tokio::test]
async fn an_inactive_scaler_asks_for_no_replicas() {
    let scaler = Scaler::new(vec![value(12, 0.0)]);
    scaler.active.send_replace(false);
    let sources = open(&rule_file(&scaler.start().await));
    assert_eq!(
        measure(&sources, scaler_query("replicas")).await,
        Measurement::Value(0.0)
    );
    assert_eq!(
        measure(&sources, scaler_query("active")).await,
        Measurement::Value(0.0)
    );
}

#[tokio::test]
async fn no_value_several_values_nan_and_refusals_are_missing() {
    for (values, reason) in [
        (vec![], MissingReason::Empty),
        (vec![value(1, f64::NAN)], MissingReason::NotANumber),
        (
            vec![value(1, 0.0), value(2, 0.0)],
            MissingReason::ManySeries { count: 2 },
        ),
    ] {
        let sources = open(&rule_file(&Scaler::new(values).start().await));
        assert_eq!(find_reason(&sources, scaler_query("value")).await, reason);
    }
    let sources = open(&rule_file(&Scaler::new(vec![]).start().await));
    let error = find_error(&sources, query_of_workload(&[("measure", "active")])).await;
    assert!(
        error.ends_with("answered: InvalidArgument: expected the threshold of the rule"),
        "{error}"
    );
}

#[tokio::test]
async fn a_change_of_activity_is_reported_at_once() {
    let scaler = Scaler::new(vec![value(12, 0.0)]);
    let sources = open(&rule_file(&scaler.start().await));
    let query = scaler_query("replicas");
    assert_eq!(
        measure(&sources, query.clone()).await,
        Measurement::Value(2.4)
    );
    let unchanged = timeout(Duration::from_millis(200), sources.wait_for_change(&query)).await;
    assert!(
        unchanged.is_err(),
        "the stream repeats the known state first"
    );
    let change = async {
        tokio::task::yield_now().await;
        scaler.active.send_replace(false);
    };
    let reported = async { tokio::join!(sources.wait_for_change(&query), change) };
    testkit::await_within(
        "the report of the change",
        Duration::from_secs(10),
        reported,
    )
    .await;
}
