//! Requests to RabbitMQ's management API.

use std::{io, time::Duration};

use http::StatusCode;
use reqwest::{Client, RequestBuilder, Response, redirect::Policy};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use task_model::TaskServer;
use tls::CertificateFiles;
use url::Url;

use crate::{
    Error,
    settings::{SettingsError, find_certificate_files, host_of},
};

const SETTING: &str = "task_rabbitmq_admin";
/// Time limit for a connection within a region.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for a request. Deleting a virtual host with many queues takes seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Management {
    /// Base URL with the administrator's login.
    url: Url,
    certificates: CertificateFiles,
    http: Client,
}

/// Body of an error.
#[derive(Deserialize)]
struct Refusal {
    reason: String,
}

impl Management {
    pub fn new(mut url: Url) -> Result<Self, SettingsError> {
        let certificates = find_certificate_files(SETTING, &url);
        url.set_query(None);
        let http = create_client(&certificates)
            .map_err(|error| SettingsError::new(SETTING, error.to_string()))?;
        Ok(Self {
            url,
            certificates,
            http,
        })
    }

    pub async fn put(&self, path: &str, body: &Value) -> Result<(), Error> {
        let response = self
            .send(self.http.put(self.resource(path)).json(body))
            .await?;
        self.check_written(path, response).await
    }

    /// Creates a virtual host, unless it exists.
    pub async fn put_vhost(&self, name: &str) -> Result<(), Error> {
        let path = format!("vhosts/{name}");
        let response = self
            .send(self.http.put(self.resource(&path)).json(&json!({})))
            .await?;
        let status = response.status();
        if status != StatusCode::BAD_REQUEST {
            return self.check_written(&path, response).await;
        }

        // RabbitMQ has no code for its limit, only this status and a text.
        match response.json::<Refusal>().await {
            Ok(Refusal { reason }) if reason.contains("limit") => Err(Error::TooManyVhosts(reason)),
            Ok(Refusal { reason }) => Err(self.fail(format_args!("status {status}: {reason}"))),
            Err(_) => Err(self.fail(format_args!("status {status}"))),
        }
    }

    /// Returns false if the server refuses the content, for example because its version does not know a setting.
    pub async fn put_if_valid(&self, path: &str, body: &Value) -> Result<bool, Error> {
        let response = self
            .send(self.http.put(self.resource(path)).json(body))
            .await?;
        if response.status() == StatusCode::BAD_REQUEST {
            return Ok(false);
        }
        self.check_written(path, response).await.map(|()| true)
    }

    /// Returns `None` if the object does not exist.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Error> {
        let response = self.send(self.http.get(self.resource(path))).await?;
        match self.check_response(response).await? {
            Some(response) => response
                .json()
                .await
                .map(Some)
                .map_err(|error| self.fail_request(&error)),
            None => Ok(None),
        }
    }

    /// Succeeds if the object does not exist.
    pub async fn delete(&self, path: &str) -> Result<(), Error> {
        let response = self.send(self.http.delete(self.resource(path))).await?;
        self.check_response(response).await.map(drop)
    }

    pub fn url_without_login(&self) -> String {
        let base = format!(
            "{}://{}{}",
            self.url.scheme(),
            host_of(&self.url),
            self.url.path()
        );
        base.trim_end_matches('/').to_owned()
    }

    fn resource(&self, path: &str) -> String {
        format!("{}/api/{path}", self.url.as_str().trim_end_matches('/'))
    }

    /// Returns responses with any status.
    async fn send(&self, request: RequestBuilder) -> Result<Response, Error> {
        // A new client reads the files again, so renewed certificates need no restart.
        let http = if self.certificates.is_empty() {
            self.http.clone()
        } else {
            create_client(&self.certificates).map_err(|error| self.fail(error))?
        };
        let request = request.build().map_err(|error| self.fail_request(&error))?;
        http.execute(request)
            .await
            .map_err(|error| self.fail_request(&error))
    }

    async fn check_written(&self, path: &str, response: Response) -> Result<(), Error> {
        match self.check_response(response).await? {
            Some(_) => Ok(()),
            None => Err(self.fail(format_args!("{path} does not exist"))),
        }
    }

    /// Returns `None` for status 404.
    async fn check_response(&self, response: Response) -> Result<Option<Response>, Error> {
        match response.status() {
            StatusCode::NOT_FOUND => Ok(None),
            status if status.is_success() => Ok(Some(response)),
            status => {
                let refusal = response.json::<Refusal>().await;
                let reason = refusal
                    .map(|refusal| format!(": {}", refusal.reason.trim()))
                    .unwrap_or_default();
                Err(self.fail(format_args!("status {status}{reason}")))
            }
        }
    }

    fn fail(&self, reason: impl std::fmt::Display) -> Error {
        Error::failed(
            TaskServer::Rabbitmq,
            format_args!("{}: {reason}", host_of(&self.url)),
        )
    }

    fn fail_request(&self, error: &reqwest::Error) -> Error {
        Error::from_http(TaskServer::Rabbitmq, &host_of(&self.url), error)
    }
}

fn create_client(certificates: &CertificateFiles) -> io::Result<Client> {
    tls::install_tls();
    let mut client = Client::builder()
        .no_proxy()
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(REQUEST_TIMEOUT);
    if !certificates.is_empty() {
        client = client.tls_backend_preconfigured(certificates.read()?.create_config()?);
    }
    // A redirect would repeat the login elsewhere.
    client
        .redirect(Policy::none())
        .build()
        .map_err(io::Error::other)
}
