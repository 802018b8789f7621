//! Settings of the servers for tasks.

use std::collections::BTreeMap;

use tls::CertificateFiles;
use url::Url;

/// Minimum length of [`Settings::secret`]. Every task knows its own passwords, and could guess a short secret from
/// them.
pub(crate) const MIN_SECRET_LENGTH: usize = 32;

/// Servers for tasks. Tasks cannot ask for missing ones.
#[derive(Clone, Default)]
pub struct Settings {
    /// RabbitMQ.
    pub rabbitmq: Option<RabbitMqSettings>,
    /// Redis or Valkey, version 7 or later.
    pub redis: Option<RedisSettings>,
    /// Object storage with the interface of S3.
    pub storage: Option<StorageSettings>,
    /// Random text from which passwords are derived, the same in every replica. Required with RabbitMQ and Redis.
    pub secret: String,
    /// Index of Python packages for computations.
    pub python_index: Option<String>,
}

/// RabbitMQ for tasks.
#[derive(Clone)]
pub struct RabbitMqSettings {
    /// Address for pods: `amqp://host:5672`, or `amqps` for TLS.
    pub address: String,
    /// Management API with the login of an administrator: `http://user:password@host:15672`.
    pub management: String,
}

/// Redis for tasks.
#[derive(Clone)]
pub struct RedisSettings {
    /// Address for pods: `redis-cluster://host:6379`, or `redis` for a single server, or `rediss…` for TLS.
    pub address: String,
    /// The same servers with the login of an administrator: `redis-cluster://user:password@host:6379?node=host:6379`.
    pub admin: String,
}

/// Object storage for tasks.
#[derive(Clone, Default)]
pub struct StorageSettings {
    /// Folder of all tasks: `s3://bucket/prefix`.
    pub url: String,
    /// Options with the names of `object_store`: `aws_region`, `aws_endpoint`, and a key or a role. Others are ignored.
    pub options: BTreeMap<String, String>,
    /// URL of an AWS-compatible IAM API. Without one, all tasks share the key in `options`.
    pub iam: Option<String>,
    /// ARN of the permissions boundary for the users of tasks.
    pub iam_boundary: Option<String>,
    /// True if several tenants may get the key in `options`, because they trust each other.
    pub is_shared: bool,
}

/// Error in the settings. Does not contain their values, which may be secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the setting `{setting}` is not valid: {reason}")]
pub struct SettingsError {
    setting: &'static str,
    reason: String,
}

impl SettingsError {
    pub(crate) fn new(setting: &'static str, reason: impl Into<String>) -> Self {
        Self {
            setting,
            reason: reason.into(),
        }
    }
}

/// Parses a URL with a host and one of the schemes.
pub(crate) fn parse_url(
    setting: &'static str,
    text: &str,
    schemes: &[&str],
) -> Result<Url, SettingsError> {
    let url = Url::parse(text).map_err(|error| SettingsError::new(setting, error.to_string()))?;
    if !schemes.contains(&url.scheme()) {
        return Err(SettingsError::new(
            setting,
            format!(
                "expected a URL that begins with {}://",
                schemes.join(":// or ")
            ),
        ));
    }
    if url.host_str().is_none_or(str::is_empty) {
        return Err(SettingsError::new(setting, "it has no host"));
    }
    Ok(url)
}

/// Returns the files with certificates that a URL names; none, with a warning, if it has no TLS.
pub(crate) fn find_certificate_files(setting: &'static str, url: &Url) -> CertificateFiles {
    let files = CertificateFiles::from_query(url.query_pairs());
    if files.is_empty()
        || matches!(
            url.scheme(),
            "amqps" | "https" | "rediss" | "rediss-cluster"
        )
    {
        return files;
    }
    tracing::warn!(setting, "{}", CertificateFiles::UNUSED);
    CertificateFiles::default()
}

/// Returns `host:port`, without the login.
pub(crate) fn host_of(url: &Url) -> String {
    url[url::Position::BeforeHost..url::Position::AfterPort].to_owned()
}
