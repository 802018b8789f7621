//! Sends requests with a signature (AWS SigV4).

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use object_store::{
    aws::{AwsAuthorizer, AwsCredentialProvider},
    client::HttpRequestBody,
};
use reqwest::{Client, Response, redirect::Policy};

use super::{failed, login::AccessKey};
use crate::{Error, settings::SettingsError};

/// Time limit for a connection within a region.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for a response and for each part of its body. Deleting a thousand files takes the longest.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// HTTP client that signs every request.
pub(super) struct SignedClient {
    http: Client,
    credentials: AwsCredentialProvider,
}

impl SignedClient {
    pub fn new(credentials: AwsCredentialProvider) -> Result<Self, SettingsError> {
        tls::install_tls();
        let client = Client::builder()
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(READ_TIMEOUT);
        // The signature is valid only for the original address.
        let http = client.redirect(Policy::none()).build();
        let http = http.map_err(|error| SettingsError::new("task_storage", error.to_string()))?;
        Ok(Self { http, credentials })
    }

    /// Returns a client that signs with another key, and shares the connections.
    pub fn with_key(&self, key: &AccessKey) -> Self {
        Self {
            http: self.http.clone(),
            credentials: key.to_credentials(),
        }
    }

    /// Sends a request to a service (`s3` or `iam`) of a region. Returns responses with any status.
    pub async fn send(
        &self,
        service: &str,
        region: &str,
        request: Request<Bytes>,
    ) -> Result<Response, Error> {
        let credential = self.credentials.get_credential().await;
        let credential = credential
            .map_err(|error| failed(format_args!("cannot assume Marea's role: {error}")))?;

        let (parts, body) = request.into_parts();
        let mut signed = Request::from_parts(parts, HttpRequestBody::from(body.clone()));
        AwsAuthorizer::new(&credential, service, region)
            .try_authorize(&mut signed, None)
            .map_err(failed)?;

        let (parts, _) = signed.into_parts();
        let host = parts
            .uri
            .authority()
            .map(ToString::to_string)
            .unwrap_or_default();
        let fail = |error: reqwest::Error| {
            Error::from_http(task_model::TaskServer::Storage, &host, &error)
        };
        let request = reqwest::Request::try_from(Request::from_parts(parts, body)).map_err(fail)?;
        self.http.execute(request).await.map_err(fail)
    }
}
