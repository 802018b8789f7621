//! Reads single objects from the cluster, for credentials and data sources. It writes nothing.

use http::Request;
use kube::Client;
use serde::de::DeserializeOwned;

/// Longest query string that selects objects. Longer ones exceed the API server's limit for a request line.
const MAX_QUERY_BYTES: usize = 4096;

/// Reason why an object cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// Trying again does not help, for example because the object does not exist.
    #[error("{0}")]
    Refused(String),
    /// The API server does not answer or is overloaded.
    #[error("{0}")]
    Unavailable(String),
}

/// Client that only reads. Cheap to clone.
#[derive(Clone)]
pub struct ClusterReader(Option<Client>);

impl ClusterReader {
    /// Creates a reader. Without a client, every read fails.
    pub fn new(client: Option<Client>) -> Self {
        Self(client)
    }

    /// Reads an object, for example `("api/v1", "shop", "secrets", "logs")`.
    pub async fn read<T: DeserializeOwned>(
        &self,
        api: &str,
        namespace: &str,
        resource: &str,
        name: &str,
    ) -> Result<T, ReadError> {
        check_name(namespace)?;
        check_name(name)?;
        self.request(format!("/{api}/namespaces/{namespace}/{resource}/{name}"))
            .await
    }

    /// Lists the objects that a label selector matches.
    pub async fn list<T: DeserializeOwned>(
        &self,
        api: &str,
        namespace: &str,
        resource: &str,
        selector: &str,
    ) -> Result<T, ReadError> {
        check_name(namespace)?;
        let query = url::form_urlencoded::Serializer::new(String::new())
            .append_pair("labelSelector", selector)
            .finish();
        if query.len() > MAX_QUERY_BYTES {
            return Err(ReadError::Refused(
                "the workload's label selector is too long".to_owned(),
            ));
        }
        self.request(format!("/{api}/namespaces/{namespace}/{resource}?{query}"))
            .await
    }

    async fn request<T: DeserializeOwned>(&self, path: String) -> Result<T, ReadError> {
        let Some(client) = &self.0 else {
            return Err(ReadError::Refused(
                "the autoscaler is not connected to a cluster".to_owned(),
            ));
        };
        let request = Request::get(path)
            .body(vec![])
            .map_err(|error| ReadError::Refused(error.to_string()))?;
        // `Client::request` logs an answer that it cannot parse, and the answer may be a Secret.
        let text = client.request_text(request).await.map_err(describe_error)?;
        // The parser's message may quote the answer.
        serde_json::from_str(&text)
            .map_err(|_| ReadError::Refused("the API server's answer has another form".to_owned()))
    }
}

/// Checks that a name is one segment of a path. Rule files may contain any text.
fn check_name(name: &str) -> Result<(), ReadError> {
    let has_valid_bytes = name
        .bytes()
        .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'-' | b'.'));
    let starts_well = name
        .bytes()
        .next()
        .is_some_and(|b| b.is_ascii_alphanumeric());
    if starts_well && has_valid_bytes {
        return Ok(());
    }
    Err(ReadError::Refused(format!(
        "`{name}` is not the name of an object"
    )))
}

fn describe_error(error: kube::Error) -> ReadError {
    match error {
        kube::Error::Api(status) if (400..500).contains(&status.code) && status.code != 429 => {
            ReadError::Refused(status.message)
        }
        kube::Error::Api(status) => ReadError::Unavailable(status.message),
        other => ReadError::Unavailable(format!("the API server does not answer: {other}")),
    }
}
