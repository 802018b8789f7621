//! Environments of the settings, and connections to their clusters.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail};
use http::Uri;
use kube::Client;
use tokio::time::timeout;
use tower::BoxError;
use version_board::Name;

use crate::Config;

#[cfg(test)]
mod tests;

/// Value that stands for all namespaces.
const ALL_NAMESPACES: &str = "*";
/// Time in which an API server must begin its response. kube has no limit, so a server that accepts connections and
/// never responds would look healthy.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Part of an environment in a single cluster. Most environments have one part. Those in several clusters have several,
/// which have the same name and follow each other.
#[derive(Clone)]
pub struct EnvironmentPart {
    /// Name of the environment.
    pub name: Name,
    /// Access to its cluster. `None` if only reports are shown.
    pub cluster: Option<ClusterAccess>,
    /// Namespaces that belong to the environment. All if empty.
    pub namespaces: Vec<String>,
}

/// Source of the client for a cluster.
#[derive(Clone)]
pub enum ClusterAccess {
    /// A client that exists already.
    Client(Client),
    /// A kubeconfig, or the pod's own ServiceAccount.
    Kubeconfig(apply_engine::Source),
    /// URL of an API server.
    Url {
        /// The URL.
        url: Uri,
        /// Folder with the files `token` and `ca.crt`.
        credentials: Option<PathBuf>,
    },
}

impl EnvironmentPart {
    /// Lists the parts of all environments in the order of the settings. Ignores repeated names.
    ///
    /// # Errors
    /// If a name or URL is invalid, or a setting names an unknown environment.
    pub fn list(config: &Config) -> anyhow::Result<Vec<Self>> {
        let maps = [
            ("environment_clusters", &config.environment_clusters),
            ("environment_namespaces", &config.environment_namespaces),
            ("environment_credentials", &config.environment_credentials),
        ];
        for (setting, map) in maps {
            if let Some(unknown) = map.keys().find(|name| !config.environments.contains(name)) {
                bail!("the setting `{setting}` names `{unknown}`, which is not in `environments`");
            }
        }

        let mut parts = Vec::<Self>::new();
        for text in &config.environments {
            let name = text
                .parse::<Name>()
                .with_context(|| format!("`{text}` in the setting `environments`"))?;
            if parts.iter().all(|part| part.name != name) {
                parts.extend(Self::list_parts(name, text, config)?);
            }
        }
        Ok(parts)
    }

    /// Lists the parts of an environment. `text` is its name as the settings spell it.
    fn list_parts(name: Name, text: &str, config: &Config) -> anyhow::Result<Vec<Self>> {
        let namespaces = config.environment_namespaces.get(text);
        let cluster = config.find_cluster(text)?;

        let listed = namespaces
            .filter(|list| *list != ALL_NAMESPACES)
            .map(String::as_str)
            .unwrap_or_default();
        let (own, further): (Vec<_>, Vec<_>) = parse_namespaces(listed)?
            .into_iter()
            .partition(|(_, context)| context.is_none());

        let further_parts = further.iter().map(|(namespace, context)| Self {
            name: name.clone(),
            cluster: Some(config.kubeconfig_access(*context)),
            namespaces: vec![(*namespace).to_owned()],
        });
        let mut parts: Vec<_> = further_parts.collect();

        // Without any namespace, the part would have all of them.
        if parts.is_empty() || !own.is_empty() {
            let namespaces = own
                .into_iter()
                .map(|(namespace, _)| namespace.to_owned())
                .collect();
            parts.insert(
                0,
                Self {
                    name,
                    cluster,
                    namespaces,
                },
            );
        }
        Ok(parts)
    }
}

/// Splits `shop+marea@management` into namespaces, each with the context of its cluster if it names one.
fn parse_namespaces(text: &str) -> anyhow::Result<Vec<(&str, Option<&str>)>> {
    let names = text
        .split('+')
        .map(str::trim)
        .filter(|name| !name.is_empty());
    let namespaces: Vec<_> = names
        .map(|name| match name.split_once('@') {
            Some((name, context)) => (name, Some(context)),
            None => (name, None),
        })
        .collect();

    // The board identifies the workloads of an environment by namespace and name, not by cluster.
    let mut known = BTreeSet::new();
    if let Some((name, _)) = namespaces
        .iter()
        .find(|(name, _)| *name == ALL_NAMESPACES || !known.insert(*name))
    {
        bail!(
            "`{text}` in the setting `environment_namespaces`: `{name}` cannot be repeated or combined with others"
        );
    }
    Ok(namespaces)
}

impl Config {
    /// Returns the access to the cluster of an environment. `None` if neither a cluster nor namespaces are set.
    fn find_cluster(&self, environment: &str) -> anyhow::Result<Option<ClusterAccess>> {
        let credentials = self
            .environment_credentials
            .get(environment)
            .map(PathBuf::from);

        Ok(match self.environment_clusters.get(environment) {
            Some(url) if url.contains("://") => {
                let url = url
                    .parse::<Uri>()
                    .with_context(|| format!("`{url}` in the setting `environment_clusters`"))?;
                Some(ClusterAccess::Url { url, credentials })
            }
            _ if credentials.is_some() => {
                bail!(
                    "the setting `environment_credentials` needs the URL of `{environment}` in `environment_clusters`"
                )
            }
            Some(context) => Some(self.kubeconfig_access(Some(context))),
            None => self
                .environment_namespaces
                .get(environment)
                .map(|_| self.kubeconfig_access(None)),
        })
    }

    fn kubeconfig_access(&self, context: Option<&str>) -> ClusterAccess {
        let path = Some(&self.kubeconfig)
            .filter(|path| !path.is_empty())
            .map(PathBuf::from);
        ClusterAccess::Kubeconfig(match (path, context) {
            (None, None) => apply_engine::Source::Infer,
            (path, context) => apply_engine::Source::Kubeconfig {
                path,
                context: context.map(str::to_owned),
            },
        })
    }
}

impl ClusterAccess {
    /// Creates a client. Sends nothing to the API server.
    ///
    /// # Errors
    /// If the kubeconfig or the credentials are invalid.
    pub async fn connect(&self) -> anyhow::Result<Client> {
        Ok(limit_response_time(match self {
            Self::Client(client) => client.clone(),
            Self::Kubeconfig(source) => apply_engine::connect(source).await?.client,
            Self::Url { url, credentials } => connect_url(url.clone(), credentials.as_deref())?,
        }))
    }
}

/// Wraps a client so that its requests fail after [`RESPONSE_TIMEOUT`]. A response that has begun may take any time.
fn limit_response_time(client: Client) -> Client {
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |request| {
        let client = client.clone();
        async move { Ok::<_, BoxError>(timeout(RESPONSE_TIMEOUT, client.send(request)).await??) }
    });
    Client::new(service, namespace)
}

fn connect_url(url: Uri, credentials: Option<&Path>) -> anyhow::Result<Client> {
    let mut config = kube::Config::new(url);
    // The watches retry by themselves.
    config.default_retry = false;
    if let Some(folder) = credentials {
        // kube reads both files again when they change.
        config.auth_info.token_file = Some(folder.join("token").display().to_string());
        config.root_cert_file = Some(folder.join("ca.crt")).filter(|path| path.exists());
    }
    Ok(Client::try_from(config)?)
}
