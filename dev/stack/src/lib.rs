//! Runs `k8s/overlays/single` on loopback, without containers, for `make stack` and the benchmarks of scaling.
//!
//! Kubernetes' own controllers decide which pods exist. kwok simulates the nodes, and [`testkit::PodRunner`] runs a
//! process for each pod of a service. The stores, Prometheus and the proxy are processes outside the cluster.

mod accounts;
mod files;
mod front;
pub mod overlay;
mod pods;
mod prometheus;
mod stores;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};
use serde_json::Value;
use testkit::{Folder, Kubernetes, KubernetesOptions, Process, free_port};

pub use self::{
    front::Front,
    pods::{Pods, SERVICES},
    prometheus::{Prometheus, RULES},
    stores::Stores,
};

/// Choices in which `make stack` and the benchmarks differ.
pub struct StackOptions {
    /// Address of the proxy in front of all services.
    pub listen: SocketAddr,
    /// Folder with the programs of the services.
    pub programs: PathBuf,
    /// Interval of the HorizontalPodAutoscalers.
    pub autoscaler_period: Duration,
    /// Interval of Prometheus' scrapes and rules; `None` for that of the manifests.
    pub metrics_interval: Option<Duration>,
    /// Makes consumers scale on every message in their queues, so that a load that they keep up with shows scaling.
    pub scales_without_backlog: bool,
    /// Changes of the manifests, from the functions in [`overlay`].
    pub patches: Vec<Value>,
    /// Further objects.
    pub objects: Vec<Value>,
}

/// A running installation. Its fields are dropped in this order, so that clients end before their servers.
pub struct Stack {
    /// Proxy in front of all services.
    pub front: Front,
    /// Processes of the services.
    pub pods: Pods,
    _adapter: Process,
    /// Metrics.
    pub prometheus: Prometheus,
    /// Control plane.
    pub kubernetes: Kubernetes,
    /// Broker and stores.
    pub stores: Stores,
    folder: Folder,
}

impl Stack {
    /// Starts everything, and returns when each service answers through the proxy. Prints its progress.
    ///
    /// # Panics
    /// If a server does not start. The message has the last lines of its log.
    pub async fn start(options: StackOptions) -> Result<Self> {
        let own = Folder::new("stack");
        let folder = own.path();

        eprintln!("[stack] starting Kubernetes, RabbitMQ, Redis Cluster, MongoDB and S3");
        let plane = KubernetesOptions {
            autoscaler_period: options.autoscaler_period,
            ..KubernetesOptions::default()
        };
        let (kubernetes, stores) = tokio::join!(Kubernetes::start(plane), Stores::start());
        let kubernetes = kubernetes.context("Kubernetes is not installed")?;
        let stores = stores?;

        eprintln!("[stack] starting Prometheus and nginx");
        let pods = Pods::follow(&kubernetes, &options.programs, folder).await?;
        let prometheus = Prometheus::start(
            folder,
            stores.rabbit.metrics(0),
            options.metrics_interval,
            options.scales_without_backlog,
        )
        .await?;
        let front = Front::start(folder, options.listen, &pods, &kubernetes).await?;

        eprintln!("[stack] applying the manifests");
        let adapter_port = free_port();
        let addresses = overlay::Addresses {
            stores: &stores,
            front: &front,
            prometheus: &prometheus.url,
            adapter_port,
            pod_port: pods.port(),
        };
        overlay::apply(
            &kubernetes,
            folder,
            &addresses,
            &options.patches,
            &options.objects,
        )
        .await?;
        let adapter =
            prometheus::start_adapter(&kubernetes, folder, &prometheus.url, adapter_port)?;

        eprintln!("[stack] waiting for the services");
        pods.await_ready().await?;
        front.await_routes().await;

        Ok(Self {
            front,
            pods,
            _adapter: adapter,
            prometheus,
            kubernetes,
            stores,
            folder: own,
        })
    }

    /// Returns a folder that is removed with the stack.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns a kubeconfig of an administrator, whose default namespace is that of the services.
    pub fn kubeconfig(&self) -> Result<PathBuf> {
        accounts::set_namespace(&self.kubernetes.kubeconfig())
    }
}
