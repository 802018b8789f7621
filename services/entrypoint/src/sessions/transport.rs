//! Sends the requests of the OpenID Connect library.

use std::{io, time::Duration};

use futures::future::BoxFuture;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use reqwest::redirect::Policy;

/// Time limit of a request.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// HTTP client that follows no redirects, because requests contain secrets.
pub struct Transport(reqwest::Result<reqwest::Client>);

impl Transport {
    pub fn new() -> Self {
        bootstrap::install_tls();
        Self(
            reqwest::Client::builder()
                .redirect(Policy::none())
                .timeout(TIMEOUT)
                .build(),
        )
    }

    async fn send_request(&self, request: HttpRequest) -> io::Result<HttpResponse> {
        let client = self
            .0
            .as_ref()
            .map_err(|error| io::Error::other(error.to_string()))?;
        let request = request.try_into().map_err(io::Error::other)?;
        let mut answer = client.execute(request).await.map_err(io::Error::other)?;

        // The library would take the error in its body for a refusal of the person.
        if answer.status().is_server_error() || answer.status().as_u16() == 429 {
            return Err(io::Error::other(format!("status {}", answer.status())));
        }

        let mut response = HttpResponse::default();
        (*response.status_mut(), *response.headers_mut()) =
            (answer.status(), answer.headers().clone());
        while let Some(chunk) = answer.chunk().await.map_err(io::Error::other)? {
            response.body_mut().extend_from_slice(&chunk);
            if response.body().len() > MAX_RESPONSE_BYTES {
                return Err(io::Error::other("the response is larger than 1 MiB"));
            }
        }

        Ok(response)
    }
}

impl<'c> AsyncHttpClient<'c> for Transport {
    type Error = io::Error;
    type Future = BoxFuture<'c, io::Result<HttpResponse>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(self.send_request(request))
    }
}
