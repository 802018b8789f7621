//! Connects to a cluster. The clients do not retry, because [`api`](crate::api) does.

mod proxy;
mod renewal;

use std::{
    env,
    path::{Path, PathBuf},
    time::Duration,
};

use http::Uri;
use hyper_util::client::proxy::matcher::Intercept;
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig, KubeconfigError},
};

/// Origin of the connection settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Source {
    /// Current context of the kubeconfig. Without a kubeconfig, the pod's own ServiceAccount.
    #[default]
    Infer,
    /// A kubeconfig: the given file, otherwise `KUBECONFIG`, otherwise `~/.kube/config`.
    Kubeconfig {
        /// Path of the file.
        path: Option<PathBuf>,
        /// Name of the context. `None` for the current context.
        context: Option<String>,
    },
}

/// Client and its target, which a person can check before anything is written.
#[derive(Clone)]
pub struct Connection {
    /// Client that has not sent anything yet.
    pub client: Client,
    /// URL of the API server.
    pub server: String,
    /// Default namespace of the context.
    pub namespace: String,
}

/// Reason why there is no client.
#[derive(Debug, thiserror::Error)]
#[error("cannot connect to a cluster: {0}")]
pub struct Error(String);

/// Time-out for opening a TCP connection, which takes milliseconds within a cluster. Short, so that an unreachable
/// server does not use up the time of a lease.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Builds a client. Sends nothing to the API server; runs the kubeconfig's exec plugin, if there is one.
///
/// Proxies work as with kubectl: the cluster's `proxy-url`, else `HTTPS_PROXY` and `NO_PROXY`. Credentials of exec
/// plugins are renewed before they expire and after the API server refused them.
///
/// # Errors
/// If the kubeconfig, the pod's credentials or the proxy's URL are invalid.
pub async fn connect(source: &Source) -> Result<Connection, Error> {
    let settings = load_settings(source).await?;
    let server = settings.config.cluster_url.to_string();
    let namespace = settings.config.default_namespace.clone();
    let uses_plugin = settings.config.auth_info.exec.is_some();
    let client = settings.build_client().await?;
    let client = if uses_plugin {
        renewal::renewing_client(source.clone(), client)
    } else {
        client
    };
    Ok(Connection {
        client,
        server,
        namespace,
    })
}

/// Settings of a cluster, and the proxy in front of it.
struct ClusterSettings {
    config: Config,
    proxy: Option<Intercept>,
}

impl ClusterSettings {
    fn new(mut config: Config, proxy_url: Option<&str>) -> Result<Self, Error> {
        // kube retries 429, 503 and 504 fifteen times, without regard to deadlines.
        config.default_retry = false;
        config.connect_timeout = Some(CONNECT_TIMEOUT);
        // kube compares NO_PROXY with the proxy's address instead of the cluster's, so the proxy is chosen here.
        config.proxy_url = None;
        let proxy = proxy::choose_proxy(&config.cluster_url, proxy_url, |name| {
            std::env::var(name).ok()
        })
        .map_err(Error)?;
        Ok(Self { config, proxy })
    }

    async fn build_client(self) -> Result<Client, Error> {
        // kube runs an exec plugin here and waits for the result.
        let building = tokio::task::spawn_blocking(move || {
            proxy::build_client(self.config, self.proxy.as_ref())
        });
        building
            .await
            .map_err(|e| Error(e.to_string()))?
            .map_err(|e| Error(e.to_string()))
    }
}

async fn load_settings(source: &Source) -> Result<ClusterSettings, Error> {
    match source {
        Source::Kubeconfig { path, context } => {
            check_kubeconfigs(path.as_deref())?;
            let file = match path {
                None => Kubeconfig::read(),
                Some(path) => Kubeconfig::read_from(path),
            };

            let context = read_context(file, context.clone())
                .await
                .map_err(|e| Error(explain(&e, path.as_deref())))?;
            ClusterSettings::new(context.config, context.proxy_url.as_deref())
        }
        Source::Infer => {
            check_kubeconfigs(None)?;
            match read_context(Kubeconfig::read(), None).await {
                Ok(context) => {
                    let mut settings =
                        ClusterSettings::new(context.config, context.proxy_url.as_deref())?;
                    settings.config.apply_debug_overrides();
                    Ok(settings)
                }
                Err(no_kubeconfig) => in_cluster().map_err(|Error(no_pod)| {
                    Error(format!(
                        "{}; and this process does not run in a pod: {no_pod}",
                        explain(&no_kubeconfig, None)
                    ))
                }),
            }
        }
    }
}

/// Returns the files that kube reads.
fn list_kubeconfigs(path: Option<&Path>) -> Vec<PathBuf> {
    match (
        path,
        env::var_os("KUBECONFIG").filter(|list| !list.is_empty()),
    ) {
        (Some(path), _) => vec![path.to_owned()],
        (None, Some(list)) => env::split_paths(&list).collect(),
        (None, None) => env::var_os("HOME")
            .iter()
            .map(|home| Path::new(home).join(".kube/config"))
            .collect(),
    }
}

/// Refuses a kubeconfig whose anchors and aliases would fill the memory. kube reports all other faults.
fn check_kubeconfigs(path: Option<&Path>) -> Result<(), Error> {
    // A pipe can be read only once.
    for path in list_kubeconfigs(path).iter().filter(|path| path.is_file()) {
        if let Ok(bytes) = std::fs::read(path)
            && let Ok(text) = document::decode(&bytes)
            && let Err(problem) = document::check_copies(&text)
        {
            return Err(Error(format!(
                "{}:{}: {}",
                path.display(),
                problem.line,
                problem.message
            )));
        }
    }
    Ok(())
}

/// Returns the text of an error, with an invisible character in the kubeconfig that may cause it.
fn explain(error: &KubeconfigError, path: Option<&Path>) -> String {
    let cause = list_kubeconfigs(path).iter().find_map(|path| {
        let bytes = std::fs::read(path).ok()?;
        let stray = document::find_stray_character(&document::decode(&bytes).ok()?)?;
        Some(format!(
            "; line {} of {} has {}",
            stray.line,
            path.display(),
            stray.description
        ))
    });
    format!("{error}{}", cause.unwrap_or_default())
}

fn in_cluster() -> Result<ClusterSettings, Error> {
    ClusterSettings::new(Config::incluster().map_err(|e| Error(e.to_string()))?, None)
}

/// Context of a kubeconfig.
struct KubeconfigContext {
    config: Config,
    /// The `proxy-url` of its cluster, not checked yet.
    proxy_url: Option<String>,
}

async fn read_context(
    file: Result<Kubeconfig, KubeconfigError>,
    context: Option<String>,
) -> Result<KubeconfigContext, KubeconfigError> {
    let file = file?;
    let proxy_url = proxy_url(&file, context.as_deref());
    let options = KubeConfigOptions {
        context,
        ..KubeConfigOptions::default()
    };
    let config = Config::from_custom_kubeconfig(file, &options).await?;
    Ok(KubeconfigContext { config, proxy_url })
}

/// Returns the `proxy-url` of a context's cluster.
fn proxy_url(file: &Kubeconfig, context: Option<&str>) -> Option<String> {
    let context = context.or(file.current_context.as_deref())?;
    let context = file
        .contexts
        .iter()
        .find(|named| named.name == context)?
        .context
        .as_ref()?;
    let cluster = file
        .clusters
        .iter()
        .find(|named| named.name == context.cluster)?
        .cluster
        .as_ref()?;
    cluster.proxy_url.clone().filter(|url| !url.is_empty())
}

/// Returns the port of a URL, or the default port of its scheme.
fn port(uri: &Uri) -> u16 {
    uri.port_u16()
        .unwrap_or(if uri.scheme_str() == Some("http") {
            80
        } else {
            443
        })
}
