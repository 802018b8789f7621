//! Settings of a source, as its type reads them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bootstrap::Secret;
use futures::future::BoxFuture;
use scaling::{Query, SourceDefinition};
use serde::de::DeserializeOwned;
use url::Url;

use super::{Connections, SourceError};
use crate::{
    address_guard::AddressGuard,
    credentials::{Credentials, SourceOwner},
};

/// Time limit of an answer, unless the source sets another one.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest time limit of an answer. A decision waits for all answers.
pub(super) const MAX_TIMEOUT: Duration = Duration::from_secs(60);

/// Settings, credentials and connections of one source.
#[derive(Clone)]
pub struct SourceSettings {
    values: BTreeMap<String, String>,
    credentials: Arc<Credentials>,
    guard: AddressGuard,
    pub(super) connections: Connections,
}

impl SourceSettings {
    pub(super) fn new(
        definition: SourceDefinition,
        owner: SourceOwner,
        connections: &Connections,
    ) -> Self {
        let guard = match &owner {
            SourceOwner::Administrator => AddressGuard::AllowAll,
            SourceOwner::Tenant { .. } => {
                AddressGuard::PublicOnly(connections.tenant_hosts.clone())
            }
        };

        let namespace = connections.own_namespace.clone();
        let cluster = connections.cluster.clone();
        let username = definition
            .settings
            .get("username")
            .map_or("", String::as_str);
        let credentials = Credentials::new(definition.credentials, owner, namespace, cluster)
            .with_username(username);
        let credentials = Arc::new(credentials);

        Self {
            values: definition.settings,
            credentials,
            guard,
            connections: connections.clone(),
        }
    }

    /// Returns the settings with another value of a text.
    pub(super) fn with_text(&self, key: &str, value: &str) -> Self {
        let mut changed = self.clone();
        changed.values.insert(key.to_owned(), value.to_owned());
        changed
    }

    /// Returns a setting; `None` if it is absent.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// Returns a URL. If its host is a name, a tenant may still be forbidden to connect to it: only `HttpSource` and
    /// `open_socket` check the addresses of names.
    ///
    /// # Errors
    /// If it is absent or invalid, or its host is an address that a tenant may not use.
    pub fn url(&self, key: &str) -> Result<Url, SourceError> {
        let text = self
            .text(key)
            .ok_or_else(|| SourceError::setting(key, "is required"))?;
        let url = Url::parse(text).map_err(|error| SourceError::setting(key, error.to_string()))?;
        self.choose_guard(&url).check_url(&url)?;
        Ok(url)
    }

    /// Returns a length of time; `default` if it is absent.
    ///
    /// # Errors
    /// If it is not a length of time.
    pub fn duration(&self, key: &str, default: Duration) -> Result<Duration, SourceError> {
        self.text(key)
            .map_or(Ok(default), |text| parse_duration(key, text))
    }

    /// Returns a value that is kept as JSON; the type's default if it is absent.
    ///
    /// # Errors
    /// If it has another form.
    pub fn json<T: DeserializeOwned + Default>(&self, key: &str) -> Result<T, SourceError> {
        parse_json(&self.values, key)
    }

    /// Returns the time limit of an answer: the setting `timeout`, if the type has it.
    pub fn timeout(&self) -> Duration {
        self.duration("timeout", DEFAULT_TIMEOUT)
            .unwrap_or(DEFAULT_TIMEOUT)
            .min(MAX_TIMEOUT)
    }

    /// Returns a credential; `None` if it is absent. Read it for every use, because it may be replaced.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn credential<'a>(
        &'a self,
        key: &'a str,
    ) -> BoxFuture<'a, Result<Option<Secret>, SourceError>> {
        // Boxed to shorten the build, like `HttpSource::send`.
        Box::pin(async move { Ok(self.credentials.read(key).await?) })
    }

    /// Returns the client certificate, followed by its key, in PEM format; `None` if the source has neither.
    pub(super) async fn read_identity(&self) -> Result<Option<String>, SourceError> {
        let parts = [
            self.credential("client_cert").await?,
            self.credential("client_key").await?,
        ];
        let parts: Vec<&str> = parts.iter().flatten().map(Secret::expose).collect();
        Ok((!parts.is_empty()).then(|| parts.join("\n")))
    }

    /// Returns the addresses that the source may connect to.
    pub(super) fn guard(&self) -> &AddressGuard {
        &self.guard
    }

    /// Returns the addresses that HTTP requests to this URL, or below it, may connect to.
    pub(super) fn choose_guard(&self, url: &Url) -> AddressGuard {
        if self.guard != AddressGuard::AllowAll && self.connections.is_task_rabbitmq(url) {
            return AddressGuard::TaskRabbitMq;
        }
        self.guard.clone()
    }

    pub(super) fn credentials(&self) -> &Arc<Credentials> {
        &self.credentials
    }
}

/// Returns a length of time from a query; `default` if it is absent.
pub(super) fn query_duration(
    query: &Query,
    key: &str,
    default: Duration,
) -> Result<Duration, SourceError> {
    query
        .settings
        .get(key)
        .map_or(Ok(default), |text| parse_duration(key, text))
}

/// Parses a value that is kept as JSON; the type's default if it is absent.
pub(super) fn parse_json<T: DeserializeOwned + Default>(
    values: &BTreeMap<String, String>,
    key: &str,
) -> Result<T, SourceError> {
    let Some(text) = values.get(key) else {
        return Ok(T::default());
    };
    serde_json::from_str(text).map_err(|error| SourceError::setting(key, error.to_string()))
}

fn parse_duration(key: &str, text: &str) -> Result<Duration, SourceError> {
    document::duration::parse_positive(text)
        .ok_or_else(|| SourceError::setting(key, "expected a length of time such as `30s`"))
}
