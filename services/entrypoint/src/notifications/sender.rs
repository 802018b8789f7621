//! Posts events over HTTP. No result or log contains more of an address than its host, or any part of a response body.

use std::{
    collections::HashMap,
    error::Error as _,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bootstrap::http::is_loopback;
use document::duration::parse_retry_after;
use jiff::Timestamp;
use parking_lot::Mutex;
use reqwest::{
    Client, Response, StatusCode, Url,
    header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER},
    redirect::Policy,
};
use task_model::{
    api::{DeliveryAttempt, Receiver},
    event::{Event, EventType},
};
use task_records::{ReceiverSecret, Records};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{
    formats::{sign_body, write_body},
    hosts::HostPattern,
};

/// Time in which a receiver has to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest pause that a receiver can ask for. Events are dropped after that time anyway.
const MAX_PAUSE: Duration = Duration::from_hours(24);
/// Maximum number of requests to one receiver per process, so that a silent one cannot occupy the whole consumer.
const MAX_REQUESTS_PER_RECEIVER: u32 = 4;
/// Time for which a result that equals the stored one is not stored again. Google allows one write per second and object.
const SAME_RESULT_TIME: Duration = Duration::from_secs(10);

/// Posts events to the allowed hosts.
pub struct Sender {
    records: Records,
    hosts: Vec<HostPattern>,
    remote_client: OnceLock<Result<Client, String>>,
    /// Client for this machine, which uses no proxy.
    local_client: OnceLock<Result<Client, String>>,
    /// Limits of the receivers with running requests, by id.
    limits: Mutex<HashMap<String, Arc<Semaphore>>>,
    /// Times at which this process has last stored an unchanged result, by the receiver's id.
    repeats: Mutex<HashMap<String, Instant>>,
}

impl Sender {
    pub fn new(records: &Records, hosts: &[HostPattern]) -> Self {
        Self {
            records: records.clone(),
            hosts: hosts.to_vec(),
            remote_client: OnceLock::new(),
            local_client: OnceLock::new(),
            limits: Mutex::default(),
            repeats: Mutex::default(),
        }
    }

    /// Returns the reason if an address may not be called.
    pub(super) fn find_refusal(&self, url: &Url) -> Option<String> {
        let host = url.host_str().unwrap_or_default();
        let port = url
            .port()
            .map(|port| format!(":{port}"))
            .unwrap_or_default();
        (!self.hosts.iter().any(|pattern| pattern.allows(url)))
            .then(|| format!("the setting `notify_hosts` does not list {host}{port}; ask an administrator to add it"))
    }

    /// Makes one attempt, and stores its result. Returns `None` if the receiver has too many running requests, or has
    /// asked for a pause. A receiver that is gone gets no request, and keeps its last result. A test is always sent.
    pub(super) async fn post_event(
        &self,
        receiver: &Receiver,
        event: &Event,
        is_late: bool,
    ) -> Result<Option<DeliveryAttempt>, blobs::Error> {
        let last = self
            .records
            .receivers()
            .read_last_attempt(&event.tenant, &receiver.id)
            .await?;
        match &last {
            _ if event.kind == EventType::ReceiverTested => {}
            Some(DeliveryAttempt { gone: true, .. }) => return Ok(last),
            Some(DeliveryAttempt {
                paused_until: Some(end),
                ..
            }) if Timestamp::now() < *end => return Ok(None),
            _ => {}
        }

        let is_failing = last.as_ref().is_some_and(|last| last.problem.is_some());
        let Some(_turn) = self.take_turn(&receiver.id, is_failing) else {
            return Ok(None);
        };
        let response = match self
            .records
            .receivers()
            .read_receiver_secret(&event.tenant, &receiver.id)
            .await?
        {
            Some(secret) => self.send_request(receiver, &secret, event, is_late).await,
            None => Err(
                "its address cannot be decrypted; restore `secrets_key`, or add the receiver again"
                    .to_owned(),
            ),
        };

        let mut attempt = match response {
            Ok(response) => judge_response(response.status(), response.headers(), Timestamp::now()),
            Err(problem) => DeliveryAttempt {
                time: Timestamp::now(),
                problem: Some(problem),
                paused_until: None,
                gone: false,
            },
        };
        attempt.gone |= attempt.problem.is_some() && last.as_ref().is_some_and(|last| last.gone);

        let outcome = if attempt.problem.is_none() {
            "delivered"
        } else {
            "failed"
        };
        metrics::counter!("entrypoint_notifications_total", "outcome" => outcome).increment(1);

        if let Some(last) = last
            && last.problem == attempt.problem
            && attempt.paused_until.is_none()
            && (attempt.time < last.time + SAME_RESULT_TIME || !self.begin_repeat(&receiver.id))
        {
            return Ok(Some(attempt));
        }

        // The event must not be sent again only because this fails.
        if let Err(error) = self
            .records
            .receivers()
            .put_last_attempt(&event.tenant, &receiver.id, &attempt)
            .await
        {
            tracing::warn!(%error, receiver = receiver.id, "result of a notification not stored");
        }
        Ok(Some(attempt))
    }

    /// Returns false if a concurrent request already stores the same result again.
    fn begin_repeat(&self, receiver: &str) -> bool {
        let mut repeats = self.repeats.lock();
        repeats.retain(|_, at| at.elapsed() < SAME_RESULT_TIME);
        if repeats.contains_key(receiver) {
            return false;
        }

        repeats.insert(receiver.to_owned(), Instant::now());
        true
    }

    /// A failing receiver gets one request at a time.
    fn take_turn(&self, receiver: &str, is_failing: bool) -> Option<OwnedSemaphorePermit> {
        let mut limits = self.limits.lock();
        limits.retain(|_, limit| Arc::strong_count(limit) > 1);
        limits
            .entry(receiver.to_owned())
            .or_insert_with(|| Arc::new(Semaphore::new(MAX_REQUESTS_PER_RECEIVER as usize)))
            .clone()
            .try_acquire_many_owned(if is_failing {
                MAX_REQUESTS_PER_RECEIVER
            } else {
                1
            })
            .ok()
    }

    async fn send_request(
        &self,
        receiver: &Receiver,
        secret: &ReceiverSecret,
        event: &Event,
        is_late: bool,
    ) -> Result<Response, String> {
        let (Ok(url), Ok(key)) = (Url::parse(&secret.url), BASE64_STANDARD.decode(&secret.key))
        else {
            return Err("its record is damaged; add the receiver again".to_owned());
        };

        // The setting may have changed since the receiver was added.
        self.find_refusal(&url).map_or(Ok(()), Err)?;

        let (media_type, body) = write_body(receiver, event, is_late);
        let second = Timestamp::now().as_second();
        let request = self
            .provide_client(&url)?
            .post(url)
            .header(CONTENT_TYPE, media_type)
            .header("webhook-id", &event.id)
            .header("webhook-timestamp", second)
            .header(
                "webhook-signature",
                sign_body(&key, &event.id, second, &body),
            );
        request.body(body).send().await.map_err(describe_failure)
    }

    fn provide_client(&self, url: &Url) -> Result<Client, String> {
        let is_local = url.host_str().is_some_and(is_loopback);
        let client = if is_local {
            &self.local_client
        } else {
            &self.remote_client
        };
        client.get_or_init(|| build_client(is_local)).clone()
    }
}

fn build_client(is_local: bool) -> Result<Client, String> {
    tls::install_tls();

    let mut builder = Client::builder()
        .user_agent(concat!("marea/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::none())
        .timeout(ANSWER_TIMEOUT);
    if is_local {
        builder = builder.no_proxy();
    }
    builder.build().map_err(describe_failure)
}

pub(super) fn judge_response(
    status: StatusCode,
    headers: &HeaderMap,
    time: Timestamp,
) -> DeliveryAttempt {
    let problem = match status {
        _ if status.is_success() => {
            return DeliveryAttempt {
                time,
                problem: None,
                paused_until: None,
                gone: false,
            };
        }
        _ if status.is_redirection() => {
            format!("it answered {status}, and redirects are not followed")
        }
        StatusCode::GONE => {
            format!("it answered {status}, and gets no events until `marea notify test` succeeds")
        }
        _ => format!("it answered {status}"),
    };

    let pause = headers
        .get(RETRY_AFTER)
        .and_then(|header| parse_retry_after(header.to_str().ok()?, time));
    let paused_until = pause.map(|pause| time + pause.min(MAX_PAUSE));
    DeliveryAttempt {
        time,
        problem: Some(problem),
        paused_until,
        gone: status == StatusCode::GONE,
    }
}

fn describe_failure(error: reqwest::Error) -> String {
    if error.is_timeout() {
        return format!("it did not answer within {} s", ANSWER_TIMEOUT.as_secs());
    }

    let error = error.without_url();
    let cause = std::iter::successors(error.source(), |cause| (*cause).source()).last();
    format!(
        "it cannot be reached: {}",
        cause.map_or_else(|| error.to_string(), ToString::to_string)
    )
}
