//! HTTP client for servers on loopback.

use std::time::Duration;

use serde_json::Value;

/// Creates a client that ignores proxies, and installs ring as the TLS provider. The client trusts no certificates,
/// because reading those of the system takes longer than most requests.
///
/// # Panics
/// Never, because a client needs no files of the system.
pub fn http() -> reqwest::Client {
    client_builder()
        .build()
        .expect("a plain client needs nothing from its surroundings")
}

/// Returns the settings of [`http`], for a client that needs further ones.
pub(crate) fn client_builder() -> reqwest::ClientBuilder {
    tls::install_tls();
    reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .timeout(Duration::from_secs(60))
}

/// Sends a request, and returns its answer as JSON; `null` if it is empty. A status other than 2xx is an error.
pub(crate) async fn fetch_json(request: reqwest::RequestBuilder) -> Result<Value, String> {
    let response = request.send().await.map_err(|error| error.to_string())?;
    let status = response.status();
    let text = response.text().await.map_err(|error| error.to_string())?;
    if !status.is_success() {
        return Err(format!("{status}: {text}"));
    }
    if text.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))
}
