//! Connections that all sources share.

use std::sync::Arc;

use bootstrap::Secret;
use url::Url;

use super::http_client::HttpClients;
use crate::cluster_reader::ClusterReader;

/// HTTP connections and access to the cluster. They outlive a change of the rules. Cheap to clone.
#[derive(Clone)]
pub struct Connections {
    pub(super) http: HttpClients,
    pub(super) cluster: ClusterReader,
    /// Namespace of this service, where Secrets of administrators are by default.
    pub(super) own_namespace: Arc<str>,
    /// Hosts with private addresses that sources of tenants may use.
    pub(super) tenant_hosts: Arc<[String]>,
    /// Management API of the RabbitMQ for tasks, if sources of tenants may use it at any address.
    task_rabbitmq: Option<Arc<str>>,
}

impl Connections {
    /// Creates the connections. Without a client for the cluster, Secrets and resource metrics cannot be read.
    pub fn new(cluster: Option<kube::Client>, own_namespace: &str) -> Self {
        Self {
            http: HttpClients::default(),
            cluster: ClusterReader::new(cluster),
            own_namespace: own_namespace.into(),
            tenant_hosts: Arc::default(),
            task_rabbitmq: None,
        }
    }

    /// Lets sources of tenants use these hosts, even if their addresses are private.
    #[must_use]
    pub fn allow_tenant_hosts(self, hosts: &[String]) -> Self {
        Self {
            tenant_hosts: hosts.into(),
            ..self
        }
    }

    /// Lets sources of tenants use exactly this URL, even if its address is private or on this computer. Its login is
    /// not part of the comparison, because tenants have their own. An empty one allows nothing.
    #[must_use]
    pub fn allow_task_rabbitmq(self, management: &Secret) -> Self {
        let without_login = Url::parse(management.expose()).ok().and_then(|mut url| {
            url.set_username("").ok()?;
            url.set_password(None).ok()?;
            url.set_query(None);
            Some(trim_url(&url).into())
        });
        Self {
            task_rabbitmq: without_login,
            ..self
        }
    }

    /// Returns true for the URL in [`Self::allow_task_rabbitmq`].
    pub(super) fn is_task_rabbitmq(&self, url: &Url) -> bool {
        self.task_rabbitmq.as_deref() == Some(trim_url(url))
    }
}

fn trim_url(url: &Url) -> &str {
    url.as_str().trim_end_matches('/')
}
