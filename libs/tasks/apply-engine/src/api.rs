//! Sends requests over `kube::Client` with retries, deadlines and a limit on concurrency. Keeps two things that
//! `kube::Api` drops: whether a write created (201) or changed (200) the object, and `Warning` headers.

mod call;
mod events;
mod identity;
mod refusal;
mod send_deadline;
mod slots;
#[cfg(test)]
mod tests;

use std::time::Duration;

use back_off::Backoff;
pub(crate) use call::{
    Accept, Call, Conflicts, WriteMode, all_namespaces_path, collection_path, object_path,
};
pub(crate) use events::WatchEvents;
use http::{Request, StatusCode};
use http_body_util::BodyExt as _;
use identity::Identity;
use kube::{Client, client::Body};
pub use refusal::{Refusal, RefusalCause};
pub use send_deadline::SendDeadline;
use serde_json::Value;
use slots::RequestSlots;
use task_model::TenantName;
use tokio::time::Instant;

/// Reason why a request got no usable response.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// Refused by the API server; a retry does not help.
    #[error("{0}")]
    Refused(Box<Refusal>),
    /// Unavailable until the deadline; a later retry may succeed.
    #[error("the API server did not accept the request in time: {0}")]
    Later(String),
    /// No response to a request that must not be sent twice. The request may have had an effect.
    #[error("the API server did not respond, and the request may have had an effect: {0}")]
    NoResponse(String),
    /// Invalid ServiceAccount of a tenant. Nothing is sent, because the process' own rights would be wider.
    #[error(
        "`{0}` is not a valid ServiceAccount name: ask an administrator to correct the tenant's ServiceAccount"
    )]
    Identity(String),
    /// The task's lease is about to end.
    #[error("the task's lease is about to end: no more requests are sent")]
    LeaseEnds,
}

impl Error {
    pub(crate) fn refusal(&self) -> Option<&Refusal> {
        match self {
            Self::Refused(refusal) => Some(refusal),
            _ => None,
        }
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.refusal().is_some_and(|r| r.code == 404)
    }
}

/// Limits on a process's requests to an API server.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum number of concurrent requests. Above 16, latency grows but throughput does not.
    pub in_flight: usize,
    /// Time-out of a request. A lease holder stops sending at least this long before the lease ends.
    pub request_timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            in_flight: 32,
            request_timeout: Duration::from_secs(10),
        }
    }
}

/// Pauses between two attempts.
const RETRY_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(50), Duration::from_secs(2)).with_jitter();
/// Part of the text of hyper's error when no connection could be opened.
const CONNECT_ERROR: &str = "client error (Connect)";

/// Response of the API server.
#[derive(Debug)]
pub(crate) struct ApiResponse {
    /// True if the write created the object (201).
    pub created: bool,
    /// True if an earlier attempt failed, but may have had the same effect.
    pub repeated: bool,
    pub warnings: Vec<String>,
    /// From the `Retry-After` header.
    retry_after: Option<Duration>,
    pub body: Value,
}

/// Sends requests. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Api {
    client: Client,
    slots: RequestSlots,
    limits: Limits,
    run_as: Identity,
    send_until: SendDeadline,
    deadline: Instant,
}

impl Api {
    pub(crate) fn new(client: Client, limits: Limits) -> Self {
        // Without a first value of 0, Prometheus would not see the first retry as an increase.
        metrics::counter!("marea_cluster_retries_total").increment(0);
        Self {
            client,
            slots: RequestSlots::new(limits.in_flight),
            limits,
            run_as: Identity::Process,
            send_until: SendDeadline::unlimited(),
            deadline: Instant::now(),
        }
    }

    /// Returns a copy for a session, with the same connection and limits. Retries end after `retry_time`.
    pub(crate) fn for_session(
        &self,
        run_as: Option<&str>,
        send_until: SendDeadline,
        retry_time: Duration,
    ) -> Self {
        let run_as = run_as.map_or(Identity::Process, Identity::from_account);
        Self {
            run_as,
            send_until,
            deadline: Instant::now() + retry_time,
            ..self.clone()
        }
    }

    /// Lets the requests take turns with those of other tenants.
    pub(crate) fn for_tenant(self, tenant: &TenantName) -> Self {
        Self {
            slots: self.slots.for_tenant(tenant),
            ..self
        }
    }

    /// Returns the client, which sends as the process itself.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    pub(crate) fn request_timeout(&self) -> Duration {
        self.limits.request_timeout
    }

    /// Returns the time until which requests may be sent.
    pub(crate) fn send_deadline(&self) -> &SendDeadline {
        &self.send_until
    }

    /// Returns a copy that sends as the process itself. An invalid identity stays invalid.
    pub(crate) fn as_process(&self) -> Self {
        match &self.run_as {
            Identity::Invalid(_) => self.clone(),
            _ => Self {
                run_as: Identity::Process,
                ..self.clone()
            },
        }
    }

    /// Sends a request until it gets a response or a final refusal, or the deadline passes.
    pub(crate) async fn send(&self, call: &Call) -> Result<ApiResponse, Error> {
        let mut repeated = false;
        for attempt in 0.. {
            match self.send_once(call).await {
                Ok(mut response) => {
                    response.repeated = repeated;
                    return Ok(response);
                }
                Err(AttemptFailure::Final(error)) => return Err(error),
                Err(AttemptFailure::Temporary(failure))
                    if failure.maybe_applied && call.is_at_most_once() =>
                {
                    return Err(Error::NoResponse(failure.text));
                }
                Err(AttemptFailure::Temporary(failure)) => {
                    repeated |= failure.maybe_applied;
                    self.pause_before_retry(attempt, failure).await?;
                }
            }
        }

        unreachable!("the loop ends by return only")
    }

    /// Waits before the next attempt. Fails if the deadline would pass first.
    async fn pause_before_retry(
        &self,
        attempt: u32,
        failure: TemporaryFailure,
    ) -> Result<(), Error> {
        let wait = failure
            .wait
            .unwrap_or_else(|| RETRY_BACKOFF.pause_after(attempt));
        if Instant::now() + wait >= self.deadline {
            return Err(Error::Later(failure.text));
        }
        metrics::counter!("marea_cluster_retries_total").increment(1);
        tokio::time::sleep(wait).await;
        Ok(())
    }

    /// Waits after a race between two writes. The caller then reads the object again.
    pub(crate) async fn pause_after_race(
        &self,
        attempt: u32,
        refusal: &Refusal,
    ) -> Result<(), Error> {
        self.pause_before_retry(
            attempt,
            TemporaryFailure {
                maybe_applied: false,
                wait: None,
                text: refusal.to_string(),
            },
        )
        .await
    }

    /// Waits before the caller checks again. If the deadline would pass first, the error contains the `reason` for the
    /// wait.
    pub(crate) async fn pause_for(&self, attempt: u32, reason: &str) -> Result<(), Error> {
        self.pause_before_retry(
            attempt,
            TemporaryFailure {
                maybe_applied: false,
                wait: None,
                text: reason.to_owned(),
            },
        )
        .await
    }

    /// Sends a request once.
    async fn send_once(&self, call: &Call) -> Result<ApiResponse, AttemptFailure> {
        let _slot = self.slots.acquire().await;
        if self.send_until.has_passed() {
            return Err(AttemptFailure::Final(Error::LeaseEnds));
        }

        let started = Instant::now();
        let request = self.build_request(call).map_err(AttemptFailure::Final)?;
        let sent =
            tokio::time::timeout(self.limits.request_timeout, self.receive_response(request)).await;
        metrics::histogram!("marea_cluster_request_duration_seconds", "verb" => call.verb())
            .record(started.elapsed().as_secs_f64());

        let received = sent.unwrap_or_else(|_| Err("no response within the time-out".to_owned()));
        let (status, response) = received.map_err(|text| {
            let maybe_applied = !text.contains(CONNECT_ERROR);
            AttemptFailure::Temporary(TemporaryFailure {
                maybe_applied,
                wait: None,
                text,
            })
        })?;

        if status.is_success() {
            return Ok(response);
        }
        let refusal = Refusal::from_status(status.as_u16(), &response.body)
            .with_retry_after(response.retry_after);
        if !refusal.is_temporary() {
            return Err(AttemptFailure::Final(Error::Refused(Box::new(refusal))));
        }

        Err(AttemptFailure::Temporary(TemporaryFailure {
            maybe_applied: status.is_server_error() && !refusal.is_webhook_failure(),
            wait: refusal.requested_pause(),
            text: refusal.to_string(),
        }))
    }

    async fn receive_response(
        &self,
        request: Request<Body>,
    ) -> Result<(StatusCode, ApiResponse), String> {
        let response = self.client.send(request).await.map_err(|e| e.to_string())?;
        let status = response.status();
        let warnings = response.headers().get_all(http::header::WARNING).iter();
        let warnings = warnings
            .filter_map(|w| w.to_str().ok())
            .map(call::warning_text)
            .collect();
        let retry_after = retry_after(&response);

        let body = response
            .into_body()
            .collect()
            .await
            .map_err(|e| e.to_string())?
            .to_bytes();
        let body: Value = serde_json::from_slice(&body).unwrap_or_else(|_| {
            Value::String(String::from_utf8_lossy(&body).chars().take(500).collect())
        });
        if status.is_success() && !body.is_object() {
            return Err(
                "the response is not a Kubernetes object; it may be the page of a proxy".to_owned(),
            );
        }

        Ok((
            status,
            ApiResponse {
                created: status == StatusCode::CREATED,
                repeated: false,
                warnings,
                retry_after,
                body,
            },
        ))
    }

    /// Opens a response whose body arrives over time: a watch or logs.
    pub(crate) async fn open_stream(&self, call: &Call) -> Result<Body, Error> {
        let request = self.build_request(call)?;
        open_stream(&self.client, request, self.limits.request_timeout).await
    }

    pub(crate) fn build_request(&self, call: &Call) -> Result<Request<Body>, Error> {
        let mut request = call.to_request();
        match &self.run_as {
            Identity::Process => {}
            Identity::Account(user) => drop(
                request
                    .headers_mut()
                    .insert("impersonate-user", user.clone()),
            ),
            Identity::Invalid(user) => return Err(Error::Identity(user.clone())),
        }
        Ok(request)
    }
}

/// Sends a request whose response body arrives over time. `timeout` limits the time until the response begins.
pub(crate) async fn open_stream(
    client: &Client,
    request: Request<Body>,
    timeout: Duration,
) -> Result<Body, Error> {
    let sent = tokio::time::timeout(timeout, client.send(request)).await;
    let response = sent
        .map_err(|_| "no response within the time-out".to_owned())
        .and_then(|r| r.map_err(|e| e.to_string()));
    let response = response.map_err(Error::Later)?;
    if response.status().is_success() {
        return Ok(response.into_body());
    }

    let status = response.status().as_u16();
    let retry_after = retry_after(&response);
    let body = response
        .into_body()
        .collect()
        .await
        .map_err(|e| Error::Later(e.to_string()))?
        .to_bytes();
    let body = serde_json::from_slice(&body).unwrap_or_default();
    Err(Error::Refused(Box::new(
        Refusal::from_status(status, &body).with_retry_after(retry_after),
    )))
}

fn retry_after(response: &http::Response<Body>) -> Option<Duration> {
    let header = response
        .headers()
        .get(http::header::RETRY_AFTER)?
        .to_str()
        .ok()?;
    document::duration::parse_retry_after(header, jiff::Timestamp::now())
}

/// Failure of one attempt to send a request.
enum AttemptFailure {
    /// Another attempt would not help.
    Final(Error),
    /// Another attempt may succeed.
    Temporary(TemporaryFailure),
}

/// Failed attempt that may be repeated.
struct TemporaryFailure {
    /// True if the attempt may have had an effect.
    maybe_applied: bool,
    /// Pause that the API server asked for.
    wait: Option<Duration>,
    text: String,
}
