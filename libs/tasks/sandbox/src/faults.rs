//! Injects faults of an API server, as a tower layer over the sandbox or a real client. The same seed repeats the same
//! faults.

use std::{
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use kube::client::Body;
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use tower::BoxError;

use crate::failure::Failure;

/// Probability of each fault per request, from 0 to 1.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// Seed of the random numbers.
    pub seed: u64,
    /// 429 with `Retry-After: 1`; the request has no effect.
    pub too_many_requests: f64,
    /// 500; the request has no effect.
    pub internal_error: f64,
    /// No response for `hang`, then a time-out; the request has no effect.
    pub time_out: f64,
    /// The connection breaks before the request arrives.
    pub reset_before: f64,
    /// The connection breaks after the request took effect.
    pub reset_after: f64,
    /// Time until a request with `time_out` fails.
    pub hang: Duration,
    /// Largest additional delay of any request.
    pub latency: Duration,
}

/// Layer that injects faults into a service.
#[derive(Clone)]
pub struct FaultLayer(Arc<FaultPicker>);

struct FaultPicker {
    faults: Mutex<Faults>,
    random: Mutex<SmallRng>,
}

/// Fault chosen for one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    None,
    TooMany,
    Internal,
    TimeOut,
    ResetBefore,
    ResetAfter,
}

impl FaultLayer {
    /// Creates a layer with these faults.
    pub fn new(faults: Faults) -> Self {
        let random = Mutex::new(SmallRng::seed_from_u64(faults.seed));
        Self(Arc::new(FaultPicker {
            faults: Mutex::new(faults),
            random,
        }))
    }

    /// Replaces the faults from now on; the default has none.
    pub fn set_faults(&self, faults: Faults) {
        *self.0.faults.lock() = faults;
    }
}

impl<S> tower::Layer<S> for FaultLayer {
    type Service = FaultyService<S>;

    fn layer(&self, inner: S) -> FaultyService<S> {
        FaultyService {
            inner,
            picker: self.0.clone(),
        }
    }
}

/// A service with faults.
#[derive(Clone)]
pub struct FaultyService<S> {
    inner: S,
    picker: Arc<FaultPicker>,
}

impl FaultPicker {
    fn pick_fault(&self) -> (Fault, Faults, Duration) {
        let faults = self.faults.lock().clone();
        let mut random = self.random.lock();
        let probabilities = [
            (Fault::TooMany, faults.too_many_requests),
            (Fault::Internal, faults.internal_error),
            (Fault::TimeOut, faults.time_out),
            (Fault::ResetBefore, faults.reset_before),
            (Fault::ResetAfter, faults.reset_after),
        ];

        let mut left: f64 = random.random();
        let fault = probabilities.into_iter().find(|(_, probability)| {
            left -= probability;
            left < 0.0
        });

        let latency = faults.latency.mul_f64(random.random());
        (
            fault.map_or(Fault::None, |(fault, _)| fault),
            faults,
            latency,
        )
    }
}

type ResponseBody = UnsyncBoxBody<bytes::Bytes, BoxError>;

fn refusal_response(failure: &Failure) -> Response<ResponseBody> {
    let body = Full::from(failure.to_status().to_string())
        .map_err(|never| match never {})
        .boxed_unsync();
    let mut response = Response::new(body);
    *response.status_mut() = StatusCode::from_u16(failure.code).expect("codes are written here");
    response.headers_mut().insert(
        header::CONTENT_TYPE,
        header::HeaderValue::from_static("application/json"),
    );
    response
        .headers_mut()
        .insert(header::RETRY_AFTER, header::HeaderValue::from_static("1"));
    response
}

fn connection_error(kind: std::io::ErrorKind, message: &str) -> BoxError {
    Box::new(std::io::Error::new(
        kind,
        format!("{message} (simulated fault)"),
    ))
}

impl<S, B> tower::Service<Request<Body>> for FaultyService<S>
where
    S: tower::Service<Request<Body>, Response = Response<B>> + Clone + Send + 'static,
    S::Error: Into<BoxError>,
    S::Future: Send,
    B: http_body::Body<Data = bytes::Bytes> + Send + 'static,
    B::Error: Into<BoxError>,
{
    type Response = Response<ResponseBody>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.inner.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        // Only the instance that `poll_ready` reported ready may be called.
        let ready = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, ready);
        let (fault, faults, latency) = self.picker.pick_fault();

        Box::pin(async move {
            tokio::time::sleep(latency).await;
            let failure = |code, reason, text: &str| Failure {
                code,
                reason,
                ..Failure::internal(text)
            };

            match fault {
                Fault::TooMany => Ok(refusal_response(&failure(
                    429,
                    "TooManyRequests",
                    "too many requests (simulated fault)",
                ))),
                Fault::Internal => Ok(refusal_response(&failure(
                    500,
                    "InternalError",
                    "internal error (simulated fault)",
                ))),
                Fault::ResetBefore => Err(connection_error(
                    std::io::ErrorKind::ConnectionReset,
                    "connection reset before the request",
                )),
                Fault::TimeOut => {
                    tokio::time::sleep(faults.hang).await;
                    Err(connection_error(
                        std::io::ErrorKind::TimedOut,
                        "no answer in time",
                    ))
                }
                Fault::None | Fault::ResetAfter => {
                    let response = inner.call(request).await.map_err(Into::into)?;
                    if fault == Fault::ResetAfter {
                        return Err(connection_error(
                            std::io::ErrorKind::ConnectionReset,
                            "connection reset after the request",
                        ));
                    }
                    Ok(response.map(|body| body.map_err(Into::into).boxed_unsync()))
                }
            }
        })
    }
}
