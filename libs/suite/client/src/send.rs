//! Sends requests: adds the token, retries, and translates error responses.

use std::{sync::atomic::Ordering, time::Duration};

use back_off::Backoff;
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url, header};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::{Client, Error, Refusal, SIMULATED_HEADER, error::root_cause};

/// Longest pause between retries.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(3);
/// Pauses between retries, unless the server asks for another pause.
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), MAX_RETRY_PAUSE);
/// Maximum number of bytes that are read of an error response, which may be a page of another server.
const MAX_ERROR_BYTES: usize = 1 << 20;

impl Client {
    /// Sends a request that is safe to repeat; `complete` adds headers and body. Reading the response's body is not
    /// retried: [`Client::send_and_read`] does that.
    pub(crate) async fn send(
        &self,
        method: &Method,
        url: &Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Error> {
        self.retry_transient(|| {
            self.send_once(
                complete(self.http.request(method.clone(), url.clone())),
                method,
                url,
            )
        })
        .await
    }

    /// As [`Client::send`], but reads the whole body and also retries when the connection is lost while reading.
    async fn send_and_read(
        &self,
        method: &Method,
        url: &Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Vec<u8>, Error> {
        self.retry_transient(|| async {
            let response = self
                .send_once(
                    complete(self.http.request(method.clone(), url.clone())),
                    method,
                    url,
                )
                .await?;

            response
                .bytes()
                .await
                .map(Vec::from)
                .map_err(|e| self.unreachable(&e))
        })
        .await
    }

    /// Retries after transient failures, until the client's retry time is over.
    async fn retry_transient<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let until = Instant::now() + self.retry_time;
        let mut backoff = RETRY_BACKOFF;
        loop {
            let error = match attempt().await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let pause = backoff.next_pause();
            let wait = retry_after(&error).unwrap_or(pause).min(MAX_RETRY_PAUSE);
            if !error.is_retried_by_client() || Instant::now() + wait > until {
                return Err(error);
            }
            tokio::time::sleep(wait).await;
        }
    }

    async fn send_once(
        &self,
        mut request: RequestBuilder,
        method: &Method,
        url: &Url,
    ) -> Result<Response, Error> {
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        if self.is_command_line {
            request = request.header(
                header::USER_AGENT,
                concat!("marea/", env!("CARGO_PKG_VERSION")),
            );
        }

        let response = request.send().await.map_err(|e| self.unreachable(&e))?;
        if response.headers().contains_key(SIMULATED_HEADER) {
            self.is_simulated.store(true, Ordering::Relaxed);
        }

        let is_older = self.is_command_line && may_be_from_older_server(&response);
        let older_server = || Error::OlderServer {
            server: self.server(),
        };
        match response.status() {
            // A write that has succeeded is not reported as a failure.
            status if status.is_success() && is_older && method.is_safe() => Err(older_server()),
            status if status.is_success() => Ok(response),
            status => match read_refusal(status, url, response).await {
                // A gateway may send errors of its own.
                error if is_older && error.is_from_marea() && !error.is_temporary() => {
                    Err(older_server())
                }
                error => Err(error),
            },
        }
    }

    /// Sends a request and parses the JSON response.
    pub(crate) async fn request_json<T: DeserializeOwned>(
        &self,
        method: Method,
        url: Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<T, Error> {
        let body = self.send_and_read(&method, &url, complete).await?;
        serde_json::from_slice(&body).map_err(|e| Error::Unexpected {
            path: url.path().to_owned(),
            reason: e.to_string(),
        })
    }

    /// Gets and parses JSON.
    pub(crate) async fn get_json<T: DeserializeOwned>(&self, url: Url) -> Result<T, Error> {
        self.request_json(Method::GET, url, |request| {
            request.header(header::ACCEPT, "application/json")
        })
        .await
    }

    /// Gets text of a media type.
    pub(crate) async fn get_text(&self, url: Url, accept: &'static str) -> Result<String, Error> {
        let body = self
            .send_and_read(&Method::GET, &url, |r| r.header(header::ACCEPT, accept))
            .await?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// Returns the error for a response that did not start in time.
    pub(crate) fn no_answer(&self) -> Error {
        Error::Unreachable {
            server: self.server(),
            reason: "no response in time".to_owned(),
        }
    }

    pub(crate) fn unreachable(&self, error: &reqwest::Error) -> Error {
        let server = self.server();
        let mut reason = root_cause(error);
        // The URL may contain the name of a voter, and reasons are logged.
        if let Some(url) = error.url() {
            reason = reason.replace(url.as_str(), &server);
        }
        // rustls reports this for a response that is not TLS.
        if server.starts_with("https://") && reason.contains("InvalidContentType") {
            reason.push_str("; the server may expect http://");
        }
        Error::Unreachable { server, reason }
    }
}

/// Returns true if a response looks like Marea's, which forbids sniffing, but does not name a version.
fn may_be_from_older_server(response: &Response) -> bool {
    let headers = response.headers();
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().ends_with(b"json"));
    is_json
        && headers.contains_key(header::X_CONTENT_TYPE_OPTIONS)
        && !headers.contains_key("x-marea-server")
}

fn retry_after(error: &Error) -> Option<Duration> {
    match error {
        Error::Refused(refusal) => refusal.retry_after,
        _ => None,
    }
}

#[derive(serde::Deserialize)]
#[cfg(feature = "platform")]
struct BallotErrors {
    errors: Vec<crate::Rejected>,
}

/// Reads the body of an error response, up to about [`MAX_ERROR_BYTES`] or the loss of the connection.
async fn read_error_body(mut response: Response) -> Vec<u8> {
    let mut body = Vec::new();
    while body.len() < MAX_ERROR_BYTES
        && let Ok(Some(part)) = response.chunk().await
    {
        body.extend_from_slice(&part);
    }
    body
}

/// Translates an error response: problem+json, or any text of a proxy.
async fn read_refusal(status: StatusCode, url: &Url, response: Response) -> Error {
    let seconds = response
        .headers()
        .get(header::RETRY_AFTER)
        .and_then(|v| v.to_str().ok()?.parse().ok());
    let body = read_error_body(response).await;
    let mut refusal = Refusal {
        body: serde_json::from_slice(&body).unwrap_or_default(),
        ..Refusal::default()
    };

    // Errors about ballots have another form: each names its ballot.
    #[cfg(feature = "platform")]
    if let Ok(BallotErrors { errors }) = serde_json::from_slice(&body) {
        (refusal.body.errors, refusal.rejected) = (vec![], errors);
    }

    if refusal.body.title.is_empty() && refusal.body.detail.is_empty() {
        refusal.body.detail = format!("the server returned {status} for {}", url.path());
    }
    refusal.body.status = status.as_u16();
    refusal.retry_after = seconds.map(Duration::from_secs);
    Error::Refused(Box::new(refusal))
}
