//! Requests of sources that answer over HTTP: login, headers, size limit and error texts.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use reqwest::{
    Method, RequestBuilder, Response, StatusCode,
    header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, HeaderMap, HeaderName, HeaderValue},
};
use scaling::catalog::{Key, ValueType};
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;

use super::{SourceError, SourceSettings, settings::MAX_TIMEOUT};
use crate::address_guard::AddressGuard;

/// Largest answer. A thousand pods with all their labels take half of it.
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// Places at which servers put their message in a refusal, the most specific first.
const MESSAGE_PATHS: [&str; 10] = [
    "/error/root_cause/0/reason",
    "/error/caused_by/reason",
    "/error/reason",
    "/error/message",
    "/errors/0/message",
    "/reason",
    "/message",
    "/detail",
    "/error",
    "",
];

/// Address of the server.
pub(super) const URL: Key = Key::required("url", ValueType::Url(&["http", "https"]));
/// User of basic authentication.
pub(super) const USERNAME: Key = Key::optional("username", ValueType::Text);
/// Password of basic authentication.
pub(super) const PASSWORD: Key = Key::optional("password", ValueType::Credential);
/// Bearer token.
pub(super) const TOKEN: Key = Key::optional("token", ValueType::Credential);
/// PEM certificates of the authorities that the source accepts instead of the system's.
pub(super) const CA: Key = Key::optional("ca", ValueType::Credential);
/// PEM certificate that the source presents to its server.
pub(super) const CLIENT_CERT: Key = Key::optional("client_cert", ValueType::Credential);
/// PEM key of [`CLIENT_CERT`], unless that contains it.
pub(super) const CLIENT_KEY: Key = Key::optional("client_key", ValueType::Credential);
/// Map of additional headers, for example the tenant of a shared server. They must not contain credentials.
pub(super) const HEADERS: Key = Key::optional("headers", ValueType::Headers);
/// Time limit of an answer.
pub(super) const TIMEOUT: Key = Key::optional("timeout", ValueType::DurationUpTo(MAX_TIMEOUT));

/// Server with its login.
pub(super) struct HttpSource {
    url: Url,
    guard: AddressGuard,
    headers: HeaderMap,
    settings: SourceSettings,
}

/// Successful answer.
pub(super) struct HttpAnswer(Vec<u8>);

impl HttpSource {
    pub(super) fn new(settings: SourceSettings) -> Result<Self, SourceError> {
        let headers = parse_headers(&settings)?;
        refuse_other_host(&settings, &headers)?;
        let url = settings.url("url")?;
        let guard = settings.choose_guard(&url);
        if guard == AddressGuard::TaskRabbitMq {
            refuse_guest(&settings, &headers)?;
        }
        Ok(Self {
            guard,
            url,
            headers,
            settings,
        })
    }

    pub(super) fn settings(&self) -> &SourceSettings {
        &self.settings
    }

    /// Returns host and port for messages.
    pub(super) fn address(&self) -> String {
        let port = self.url.port_or_known_default().unwrap_or_default();
        format!("{}:{port}", self.url.host_str().unwrap_or_default())
    }

    /// Builds a URL below the source's own one; the same URL without segments. Segments and values are escaped. A
    /// segment that could lead out of the source's URL is left out, because an administrator may share only a part of a
    /// server with tenants.
    pub(super) fn build_url(&self, segments: &[impl AsRef<str>], query: &[(&str, &str)]) -> Url {
        let mut url = self.url.clone();
        // The path can always be changed, because HTTP URLs have one.
        if !segments.is_empty()
            && let Ok(mut path) = url.path_segments_mut()
        {
            path.pop_if_empty().extend(
                segments
                    .iter()
                    .filter(|segment| !leads_out(segment.as_ref())),
            );
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }

    /// Sends a GET request.
    pub(super) async fn get(&self, url: Url) -> Result<HttpAnswer, SourceError> {
        self.send(Method::GET, url, None).await
    }

    /// Sends a POST request with a body of the given type.
    pub(super) async fn post(
        &self,
        url: Url,
        content_type: &str,
        body: String,
    ) -> Result<HttpAnswer, SourceError> {
        self.send(Method::POST, url, Some((content_type, body)))
            .await
    }

    /// Sends a request. Boxed, so that the compiler checks the large type of its future once, and not again in each
    /// source. This halves the build time of this crate.
    fn send<'a>(
        &'a self,
        method: Method,
        url: Url,
        body: Option<(&'a str, String)>,
    ) -> BoxFuture<'a, Result<HttpAnswer, SourceError>> {
        Box::pin(async move {
            let ca = self.settings.credential("ca").await?;
            let identity = self.settings.read_identity().await?;
            let client =
                self.settings
                    .connections
                    .http
                    .find(&url, &self.guard, ca.as_ref(), identity)?;

            let mut request = client
                .request(method, url)
                .headers(self.headers.clone())
                .header(ACCEPT, "application/json");
            if let Some((content_type, body)) = body {
                request = request.header(CONTENT_TYPE, content_type).body(body);
            }

            let sent = self.log_in(request).await?.send().await;
            let mut response = sent.map_err(|error| self.unreachable(error))?;
            let body = self.read_body(&mut response).await?;

            if response.status().is_success() {
                return Ok(HttpAnswer(body));
            }
            Err(SourceError::refused(
                &self.address(),
                &describe_refusal(response.status(), &body),
            ))
        })
    }

    /// Adds the login, of which a source needs at most one.
    async fn log_in(&self, request: RequestBuilder) -> Result<RequestBuilder, SourceError> {
        if let Some(token) = self.settings.credential("token").await? {
            return match self.settings.text("token_header") {
                Some(name) => Ok(request.header(name, sensitive_value("token", token.expose())?)),
                None => Ok(request.header(
                    AUTHORIZATION,
                    sensitive_value("token", &format!("Bearer {}", token.expose()))?,
                )),
            };
        }
        if let Some(key) = self.settings.credential("api_key").await? {
            let value = sensitive_value("api_key", &format!("ApiKey {}", key.expose()))?;
            return Ok(request.header(AUTHORIZATION, value));
        }
        let password = self.settings.credential("password").await?;
        let Some(username) = self.settings.text("username") else {
            return Ok(request);
        };
        Ok(request.basic_auth(username, password.as_ref().map(bootstrap::Secret::expose)))
    }

    async fn read_body(&self, response: &mut Response) -> Result<Vec<u8>, SourceError> {
        let mut body = Vec::new();
        while let Some(chunk) = response
            .chunk()
            .await
            .map_err(|error| self.unreachable(error))?
        {
            if body.len() + chunk.len() > MAX_ANSWER_BYTES {
                return Err(SourceError::TooLarge(MAX_ANSWER_BYTES));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }

    fn unreachable(&self, error: reqwest::Error) -> SourceError {
        SourceError::unreachable(&self.address(), &error.without_url())
    }
}

impl HttpAnswer {
    /// Parses the answer as JSON.
    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, SourceError> {
        serde_json::from_slice(&self.0)
            .map_err(|error| SourceError::UnexpectedAnswer(error.to_string()))
    }
}

/// Returns true if a segment contains a `..` that a server may follow. Some servers first decode escaped slashes, accept
/// backslashes, or ignore what follows a semicolon.
fn leads_out(segment: &str) -> bool {
    // `Url` drops these characters.
    let segment = segment.replace(['\t', '\n', '\r'], "");
    segment.split(['/', '\\', ';']).any(|part| part == "..")
}

/// Returns a header value that HTTP clients do not print.
fn sensitive_value(key: &str, text: &str) -> Result<HeaderValue, SourceError> {
    let mut value = HeaderValue::from_bytes(text.as_bytes())
        .map_err(|_| SourceError::setting(key, "contains characters that a header cannot hold"))?;
    value.set_sensitive(true);
    Ok(value)
}

fn parse_headers(settings: &SourceSettings) -> Result<HeaderMap, SourceError> {
    let headers: BTreeMap<String, String> = settings.json("headers")?;
    headers
        .iter()
        .map(|(name, value)| {
            let header = HeaderName::try_from(name)
                .ok()
                .zip(HeaderValue::from_bytes(value.as_bytes()).ok());
            header.ok_or_else(|| {
                SourceError::setting("headers", format!("`{name}` is not a valid header"))
            })
        })
        .collect()
}

/// Refuses another `Host` from a tenant. A gateway that serves several hosts would forward the request to a server that
/// the guard has not checked.
fn refuse_other_host(settings: &SourceSettings, headers: &HeaderMap) -> Result<(), SourceError> {
    if *settings.guard() == AddressGuard::AllowAll {
        return Ok(());
    }
    let has_token_in_host = settings
        .text("token_header")
        .is_some_and(|name| name.eq_ignore_ascii_case(HOST.as_str()));
    if headers.contains_key(HOST) || has_token_in_host {
        return Err(SourceError::setting(
            "headers",
            "sources of tenants cannot set `Host`",
        ));
    }
    Ok(())
}

/// Refuses RabbitMQ's default administrator to a tenant. The broker accepts its well-known password from its own
/// computer, on which this service may run. A header could carry the same login.
fn refuse_guest(settings: &SourceSettings, headers: &HeaderMap) -> Result<(), SourceError> {
    let user = settings
        .text("username")
        .and_then(|name| name.split(':').next());
    if user == Some("guest")
        || headers.contains_key(AUTHORIZATION)
        || settings.text("token_header").is_some()
    {
        return Err(SourceError::setting(
            "username",
            "sources of tenants cannot log in to the RabbitMQ for tasks as `guest` or with a header; \
             use the task's own user",
        ));
    }
    Ok(())
}

/// Returns the status with the server's own text.
fn describe_refusal(status: StatusCode, body: &[u8]) -> String {
    if status.is_redirection() {
        return format!("{status}; redirects are not followed, so enter the final URL");
    }
    match find_message(body).filter(|text| !text.is_empty()) {
        Some(text) => format!("{status}: {text}"),
        None => status.to_string(),
    }
}

/// Returns the message in the body of a refusal. The error page of a proxy only repeats the status.
fn find_message(body: &[u8]) -> Option<String> {
    let Ok(json) = serde_json::from_slice::<Value>(body) else {
        let text = std::str::from_utf8(body).ok()?.trim();
        return (!text.starts_with('<')).then(|| text.to_owned());
    };
    MESSAGE_PATHS
        .iter()
        .find_map(|path| json.pointer(path)?.as_str())
        .map(str::to_owned)
}
