//! Forwards requests to cluster-applier, for example for plans, explanations of a task's health, logs and results.

use std::{sync::Arc, time::Duration};

use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, HeaderName, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use reqwest::RequestBuilder;
use serde::de::DeserializeOwned;
use task_model::TaskKey;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{HttpError, Secret, http::ERROR_CODES};

/// Time limit for a request, or for the first byte of a stream.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The same for the storage for tasks, whose lists of many thousand files take longer.
const STORAGE_TIMEOUT: Duration = Duration::from_secs(50);
/// Maximum size of an answer that is read whole.
const MAX_ANSWER_BYTES: usize = 16 << 20;
/// Maximum number of concurrent requests. They use the API server, which tasks need more.
const MAX_CALLS: usize = 16;
/// Maximum number of concurrent uploads and downloads. Has its own limit, because a download can take minutes and would
/// block other requests.
const MAX_DOWNLOADS: usize = 64;
/// Maximum number of logs that are followed at the same time. Has its own limit, because a log can be followed for days.
const MAX_FOLLOWED_LOGS: usize = 128;
/// Headers that are copied from the response.
const FORWARDED_HEADERS: [HeaderName; 4] = [
    header::CONTENT_TYPE,
    header::CONTENT_LENGTH,
    header::CONTENT_DISPOSITION,
    header::RETRY_AFTER,
];

/// Client for the internal routes of cluster-applier, with limits for concurrent requests.
#[derive(Clone)]
pub struct ApplierClient {
    http: reqwest::Client,
    url: String,
    token: Secret,
    calls: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
    followed_logs: Arc<Semaphore>,
}

impl ApplierClient {
    /// Creates a client for the routes at `url`, for example `http://cluster-applier:8083`.
    pub fn new(url: &str, token: &Secret) -> Self {
        crate::install_tls();
        // The services are in the same network; a configured proxy is for other servers.
        let http = reqwest::Client::builder()
            .no_proxy()
            .connect_timeout(Duration::from_secs(2))
            .build();
        let http = http.expect("a client without certificates of its own can always be built");

        let url = url.trim_end_matches('/').to_owned();
        let slots = |count| Arc::new(Semaphore::new(count));
        let calls = slots(MAX_CALLS);
        let downloads = slots(MAX_DOWNLOADS);
        let followed_logs = slots(MAX_FOLLOWED_LOGS);
        let token = token.list_entries().next().unwrap_or_default().into();

        Self {
            http,
            url,
            token,
            calls,
            downloads,
            followed_logs,
        }
    }

    /// Sends a POST with a JSON body, and returns the response unchanged. The time limit is 10 s.
    pub async fn post(
        &self,
        path: &str,
        body: &impl serde::Serialize,
    ) -> Result<Response, HttpError> {
        let slot = reserve_slot(&self.calls)?;
        let request = self
            .http
            .post(format!("{}{path}", self.url))
            .timeout(TIMEOUT)
            .json(body);
        self.forward_request(request, slot, TIMEOUT).await
    }

    /// Gets the logs of a task's pods, as a stream. TCP keep-alive detects a lost connection.
    pub async fn get_logs(
        &self,
        query: &[(&str, &str)],
        follow: bool,
    ) -> Result<Response, HttpError> {
        let slot = if follow {
            try_reserve(
                &self.followed_logs,
                "too many logs are being followed; try again later",
            )?
        } else {
            reserve_slot(&self.calls)?
        };
        let mut url = reqwest::Url::parse(&format!("{}/internal/logs", self.url))
            .map_err(|_| misconfigured())?;
        url.query_pairs_mut().extend_pairs(query);
        self.forward_request(self.http.get(url), slot, TIMEOUT)
            .await
    }

    /// Gets the result of a task, as a stream. The error is 404 `no-result` if there is none.
    pub async fn get_result(&self, task: &TaskKey) -> Result<Response, HttpError> {
        let slot = reserve_slot(&self.downloads)?;
        let url = format!("{}/tasks/{}/{}/result", self.url, task.tenant, task.id);
        self.forward_request(self.http.get(url), slot, TIMEOUT)
            .await
    }

    /// Calls a route for the files of computations below `/internal`, and returns the response as a stream.
    pub async fn call_storage(
        &self,
        method: Method,
        path: &[&str],
        query: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Response, HttpError> {
        let slot = reserve_slot(&self.downloads)?;
        let mut url =
            reqwest::Url::parse(&format!("{}/internal", self.url)).map_err(|_| misconfigured())?;
        url.path_segments_mut()
            .map_err(|()| misconfigured())?
            .extend(path);
        url.query_pairs_mut().extend_pairs(query);

        self.forward_request(
            self.http.request(method, url).body(body),
            slot,
            STORAGE_TIMEOUT,
        )
        .await
    }

    async fn forward_request(
        &self,
        request: RequestBuilder,
        slot: OwnedSemaphorePermit,
        timeout: Duration,
    ) -> Result<Response, HttpError> {
        let sent =
            tokio::time::timeout(timeout, request.bearer_auth(self.token.expose()).send()).await;
        let answer = match sent {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) => return Err(unreachable(&error)),
            Err(_) => {
                return Err(HttpError::unavailable(format!(
                    "the cluster did not answer within {} s; try again",
                    timeout.as_secs()
                )));
            }
        };

        if answer.status() == StatusCode::UNAUTHORIZED {
            tracing::error!(
                "cluster-applier refuses the internal token; set the same `internal_token` for both services"
            );
            return Err(HttpError::unavailable(
                "the services have different internal tokens; an administrator must correct the setting",
            ));
        }

        let status = answer.status();
        let headers = FORWARDED_HEADERS
            .into_iter()
            .filter_map(|name| Some((name.clone(), answer.headers().get(name)?.clone())));
        let headers: HeaderMap = headers.collect();

        let mut bytes = answer.bytes_stream();
        // The stream holds the slot until the last byte.
        let body = futures::stream::poll_fn(move |cx| {
            let _held = &slot;
            futures::Stream::poll_next(std::pin::Pin::new(&mut bytes), cx)
        });
        Ok((status, headers, Body::from_stream(body)).into_response())
    }
}

/// Reads a response of cluster-applier as JSON, in which an empty body is `null`. Its refusal becomes the error.
pub async fn read_answer<T: DeserializeOwned>(answer: Response) -> Result<T, HttpError> {
    let unreadable =
        || HttpError::unavailable("the answer of cluster-applier cannot be read; try again");
    let status = answer.status();
    let body = axum::body::to_bytes(answer.into_body(), MAX_ANSWER_BYTES)
        .await
        .map_err(|_| unreadable())?;

    if status.is_success() {
        return serde_json::from_slice(if body.is_empty() { b"null" } else { &body })
            .map_err(|_| unreadable());
    }

    let problem: serde_json::Value = serde_json::from_slice(&body).map_err(|_| unreadable())?;
    let code = problem["type"]
        .as_str()
        .and_then(|kind| kind.rsplit(':').next());
    let known = ERROR_CODES
        .iter()
        .find(|known| Some(known.code) == code)
        .ok_or_else(unreadable)?;
    Err(HttpError::new(
        status,
        known.code,
        problem["detail"].as_str().unwrap_or_default(),
    ))
}

fn reserve_slot(slots: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, HttpError> {
    try_reserve(
        slots,
        "too many requests for plans, reasons, logs and results; try again",
    )
}

fn try_reserve(slots: &Arc<Semaphore>, detail: &str) -> Result<OwnedSemaphorePermit, HttpError> {
    let slot = slots.clone().try_acquire_owned();
    slot.map_err(|_| HttpError::new(StatusCode::TOO_MANY_REQUESTS, "rate-limited", detail))
}

fn unreachable(error: &reqwest::Error) -> HttpError {
    tracing::warn!(error = %error, "cluster-applier does not answer");
    HttpError::unavailable("cluster-applier does not answer; try again")
}

fn misconfigured() -> HttpError {
    HttpError::unavailable(
        "the setting `applier_url` is not a valid URL; an administrator must correct it",
    )
}
