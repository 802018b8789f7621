//! Reads credentials of data sources from environment variables, files and Secrets. They never appear in logs, errors
//! or answers.

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use bootstrap::Secret;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use scaling::CredentialRef;
use serde::Deserialize;
use tokio::time::{Instant, timeout};
use url::Url;

use crate::cluster_reader::{ClusterReader, ReadError};

/// Key of a source's URL, which is masked in all its parts.
pub const URL_KEY: &str = "url";
/// Time after which a credential is read again, so that a replaced one is used soon.
const MAX_AGE: Duration = Duration::from_secs(30);
/// Time limit for reading a Secret. Part of the time that a source has for its answer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Reason why a credential cannot be read. Never contains the value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the credential `{key}`: {reason}")]
pub struct CredentialError {
    /// Key in the rule file.
    pub key: String,
    /// Reason, for example of the API server.
    pub reason: String,
}

/// Party that defined a source. It decides where credentials may come from and which addresses are allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceOwner {
    /// An administrator, who may use everything that this service can read.
    Administrator,
    /// A tenant, who may only use Secrets of its own namespace.
    Tenant {
        /// Namespace of the tenant.
        namespace: String,
    },
}

/// Credentials of one source.
pub struct Credentials {
    references: BTreeMap<String, CredentialRef>,
    owner: SourceOwner,
    own_namespace: Arc<str>,
    cluster: ClusterReader,
    /// User of basic authentication; may be empty.
    username: String,
    known: Mutex<BTreeMap<String, Known>>,
    /// Locked while a credential is read, so that concurrent queries read it once.
    reading: tokio::sync::Mutex<()>,
}

/// Last result of reading a credential.
struct Known {
    read_at: Instant,
    result: Result<Secret, String>,
    /// Value before the last change. Requests with it may still be running.
    replaced: Option<Secret>,
}

#[derive(Deserialize)]
struct SecretObject {
    #[serde(default)]
    data: BTreeMap<String, String>,
}

impl Credentials {
    /// Creates the credentials without reading them. `own_namespace` is the one of this service: Secrets of
    /// administrators are there by default.
    pub fn new(
        references: BTreeMap<String, CredentialRef>,
        owner: SourceOwner,
        own_namespace: Arc<str>,
        cluster: ClusterReader,
    ) -> Self {
        Self {
            references,
            owner,
            own_namespace,
            cluster,
            username: String::new(),
            known: Mutex::default(),
            reading: tokio::sync::Mutex::default(),
        }
    }

    /// Sets the user of basic authentication. Its header contains user and password in base64, which is masked, too.
    #[must_use]
    pub fn with_username(self, username: &str) -> Self {
        Self {
            username: username.to_owned(),
            ..self
        }
    }

    /// Returns true if the source has a credential with this key in the rule file.
    pub fn contains(&self, key: &str) -> bool {
        self.references.contains_key(key)
    }

    /// Returns a credential by its key in the rule file; `None` if the source has none.
    pub async fn read(&self, key: &str) -> Result<Option<Secret>, CredentialError> {
        let Some(reference) = self.references.get(key) else {
            return Ok(None);
        };
        match self.find_or_read(key, reference).await {
            Ok(value) => Ok(Some(value)),
            Err(reason) => Err(CredentialError {
                key: key.to_owned(),
                reason,
            }),
        }
    }

    /// Returns a credential, or the reason why it cannot be read. Reads it again after [`MAX_AGE`].
    async fn find_or_read(&self, key: &str, reference: &CredentialRef) -> Result<Secret, String> {
        if let Some(recent) = self.find_recent(key) {
            return recent;
        }
        let _reading = self.reading.lock().await;
        // Another query may have read it in the meantime.
        if let Some(recent) = self.find_recent(key) {
            return recent;
        }
        let result = match self.load(reference).await {
            Ok(value) if value.is_empty() => Err("it is empty".to_owned()),
            Ok(value) => Ok(Secret::from(value)),
            Err(ReadError::Refused(reason)) => Err(reason),
            // An outage of the API server must not stop a source that works.
            Err(ReadError::Unavailable(reason)) => self.find_last_value(key).ok_or(reason),
        };
        self.remember(key, &result);
        result
    }

    fn remember(&self, key: &str, result: &Result<Secret, String>) {
        let mut all_known = self.known.lock();
        let replaced = match all_known.remove(key) {
            Some(Known {
                result: Ok(value), ..
            }) if result.as_ref() != Ok(&value) => Some(value),
            Some(before) => before.replaced,
            None => None,
        };
        all_known.insert(
            key.to_owned(),
            Known {
                read_at: Instant::now(),
                result: result.clone(),
                replaced,
            },
        );
    }

    /// Replaces every known credential in a text. Servers may repeat what they received.
    pub fn mask(&self, text: &str) -> String {
        let mut hidden = Vec::new();
        for (key, known) in &*self.known.lock() {
            for value in known
                .result
                .iter()
                .chain(&known.replaced)
                .map(Secret::expose)
            {
                hidden.extend([
                    BASE64_STANDARD.encode(format!("{}:{value}", self.username)),
                    value.to_owned(),
                ]);
                if key == URL_KEY {
                    hidden.extend(list_url_parts(value));
                }
            }
        }

        // A credential may be part of another one, or of its encoded form.
        hidden.sort_by_key(|value| std::cmp::Reverse(value.len()));
        hidden
            .iter()
            .fold(text.to_owned(), |text, value| text.replace(value, "***"))
    }

    /// Returns the last result of reading a credential, unless it is too old.
    fn find_recent(&self, key: &str) -> Option<Result<Secret, String>> {
        let all_known = self.known.lock();
        let known = all_known.get(key)?;
        (known.read_at.elapsed() < MAX_AGE).then(|| known.result.clone())
    }

    fn find_last_value(&self, key: &str) -> Option<Secret> {
        self.known
            .lock()
            .get(key)
            .and_then(|known| known.result.clone().ok())
    }

    async fn load(&self, reference: &CredentialRef) -> Result<String, ReadError> {
        let text = match (reference, &self.owner) {
            (
                CredentialRef::Secret {
                    namespace,
                    name,
                    key,
                },
                _,
            ) => {
                self.load_secret(self.choose_namespace(namespace.as_deref())?, name, key)
                    .await?
            }
            (_, SourceOwner::Tenant { .. }) => {
                return Err(ReadError::Refused(
                    "tenants can only use Secrets".to_owned(),
                ));
            }
            (CredentialRef::Env(name), _) => std::env::var(name).map_err(|_| {
                ReadError::Refused(format!("the environment variable `{name}` is not set"))
            })?,
            (CredentialRef::File(path), _) => tokio::fs::read_to_string(path)
                .await
                .map_err(|error| ReadError::Refused(format!("the file `{path}`: {error}")))?,
        };

        // Editors and `echo` end a file with a line break.
        Ok(text.trim_end_matches(['\r', '\n']).to_owned())
    }

    async fn load_secret(
        &self,
        namespace: &str,
        name: &str,
        key: &str,
    ) -> Result<String, ReadError> {
        let reading = timeout(
            READ_TIMEOUT,
            self.cluster
                .read::<SecretObject>("api/v1", namespace, "secrets", name),
        );
        let secret = reading.await.map_err(|_| {
            ReadError::Unavailable(format!(
                "the API server does not answer within {READ_TIMEOUT:?}"
            ))
        })??;

        let refused =
            |reason| ReadError::Refused(format!("the Secret `{namespace}/{name}` {reason}"));
        let encoded = secret
            .data
            .get(key)
            .ok_or_else(|| refused(format!("has no key `{key}`")))?;
        let bytes = BASE64_STANDARD
            .decode(encoded)
            .map_err(|_| refused("is not valid base64".to_owned()))?;
        String::from_utf8(bytes)
            .map_err(|_| refused(format!("has a value that is not UTF-8 in `{key}`")))
    }

    /// Returns the namespace of a Secret, if the owner may use it.
    fn choose_namespace<'a>(&'a self, named: Option<&'a str>) -> Result<&'a str, ReadError> {
        match &self.owner {
            SourceOwner::Administrator => Ok(named.unwrap_or(&self.own_namespace)),
            SourceOwner::Tenant { namespace } if named.is_none_or(|named| named == namespace) => {
                Ok(namespace)
            }
            SourceOwner::Tenant { namespace } => Err(ReadError::Refused(format!(
                "tenants can only use Secrets of their own namespace, `{namespace}`"
            ))),
        }
    }
}

/// Returns the parts of a URL that may appear in errors: user, hosts with and without their port, path and parameters.
fn list_url_parts(text: &str) -> Vec<String> {
    let Ok(url) = Url::parse(text) else {
        return vec![];
    };

    let host = url.host_str().unwrap_or_default();
    let address = url
        .port_or_known_default()
        .map(|port| format!("{host}:{port}"));
    let mut parts = vec![
        host.trim_matches(['[', ']']).to_owned(),
        url.path().trim_end_matches('/').to_owned(),
    ];
    parts.extend(address);
    parts.push(
        percent_decode_str(url.username())
            .decode_utf8_lossy()
            .into_owned(),
    );

    for (_, value) in url.query_pairs() {
        // A parameter can name another server.
        parts.extend(value.rsplit_once(':').map(|(host, _)| host.to_owned()));
        parts.push(value.into_owned());
    }

    parts.retain(|part| !part.is_empty());
    parts
}
