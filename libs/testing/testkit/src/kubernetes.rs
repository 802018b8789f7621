//! Kubernetes: etcd and the real API server, with controllers, scheduler and simulated nodes if wanted.

mod control_plane;
mod initial_objects;
pub(crate) mod pki;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use kube::Client;
use kube::config::{KubeConfigOptions, Kubeconfig};
use tokio::sync::OnceCell;

use self::control_plane::ControlPlane;
use self::pki::Pki;
use crate::{Folder, Process, programs, shared};

/// Group of administrators, who have all permissions.
const ADMINISTRATORS: &str = "system:masters";

/// The components that run in addition to the API server.
#[derive(Debug, Clone, Copy)]
pub struct KubernetesOptions {
    /// True to run the controller manager (garbage collector, HPA, …), the scheduler and kwok. Without them the API
    /// server starts in half the time, and objects do not change by themselves.
    pub controllers: bool,
    /// Number of simulated nodes; each has room for 1,000 pods.
    pub nodes: usize,
    /// Interval of the horizontal pod autoscaler.
    pub autoscaler_period: Duration,
    /// True if kwok completes the pods of Jobs after a second, and removes deleted pods at once. False if a
    /// [`PodRunner`](crate::PodRunner) ends the pods with their processes.
    pub ends_pods: bool,
    /// True if a [`Node`](crate::Node) joins the cluster. kwok does not run then, and pods reach the API server. Only
    /// within [`in_own_network`](crate::in_own_network).
    pub has_real_node: bool,
    /// True if a silent node counts as lost after the default time of Kubernetes.
    pub notices_lost_nodes: bool,
}

impl Default for KubernetesOptions {
    fn default() -> Self {
        // Short, because tests wait for it.
        Self {
            controllers: true,
            nodes: 3,
            autoscaler_period: Duration::from_secs(1),
            ends_pods: true,
            has_real_node: false,
            notices_lost_nodes: false,
        }
    }
}

impl KubernetesOptions {
    /// Runs the controllers, and no simulated node.
    pub fn for_real_node() -> Self {
        Self {
            nodes: 0,
            has_real_node: true,
            ..Self::default()
        }
    }

    /// Runs only etcd and the API server.
    pub fn api_server_only() -> Self {
        Self {
            controllers: false,
            nodes: 0,
            ..Self::default()
        }
    }
}

/// A Kubernetes cluster. Its containers run only on a [`Node`](crate::Node).
#[derive(Debug)]
pub struct Kubernetes {
    server: String,
    folder: PathBuf,
    pki: Pki,
    plane: Option<ControlPlane>,
    _own: Option<Folder>,
}

impl Kubernetes {
    /// Starts a cluster for one test. Returns `None`, and reports a skipped test, if its programs are not installed.
    ///
    /// # Panics
    /// If the cluster does not start.
    pub async fn start(options: KubernetesOptions) -> Option<Self> {
        let programs = control_plane::Programs::find(options.controllers)?;
        let own = Folder::new("kubernetes");
        let folder = own.path().to_owned();
        let pki = Pki::create(&folder);

        let (server, plane) = ControlPlane::start(programs, &folder, &pki, options).await;
        let mut cluster = Self {
            server,
            folder,
            pki,
            plane: None,
            _own: Some(own),
        };

        let admin = cluster.kubeconfig();
        plane.await_api_server(&cluster.client().await).await;
        cluster.plane = Some(plane.with_controllers(&admin, options));
        initial_objects::create_nodes(
            &cluster.client().await,
            options.nodes,
            cluster.kubelet_port(),
        )
        .await;

        // Written last: a folder with this file holds a complete cluster.
        std::fs::write(cluster.folder.join("server"), &cluster.server)
            .expect("a folder of our own is writable");
        Some(cluster)
    }

    /// Returns the cluster that all tests of a binary, or of the whole run, share. Use your own namespace.
    pub async fn shared() -> Option<&'static Self> {
        static SHARED: OnceCell<Option<Kubernetes>> = OnceCell::const_new();
        SHARED.get_or_init(shared_once).await.as_ref()
    }

    /// Returns the API server's URL.
    pub fn server(&self) -> &str {
        &self.server
    }

    /// Returns the folder with which other processes find this cluster ([`shared::KUBERNETES`]).
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns a kubeconfig of an administrator.
    pub fn kubeconfig(&self) -> PathBuf {
        self.kubeconfig_as("admin", &[ADMINISTRATORS])
    }

    /// Returns a kubeconfig of a user with a client certificate. RBAC decides the permissions of the user and the
    /// groups. A user `system:serviceaccount:<namespace>:<name>` is a ServiceAccount.
    pub fn kubeconfig_as(&self, user: &str, groups: &[&str]) -> PathBuf {
        self.pki.kubeconfig(&self.server, user, groups)
    }

    /// Returns a `kubectl` command of the cluster's version for an administrator. Returns `None`, and reports a skipped
    /// test, if it is not installed.
    pub fn kubectl(&self) -> Option<Command> {
        let [program] = programs::find_programs(["kubectl"])?;
        let mut command = Command::new(program);
        command.env("KUBECONFIG", self.kubeconfig());
        Some(command)
    }

    /// Returns a client of an administrator. It never retries, and works only in the test's runtime.
    pub async fn client(&self) -> Client {
        create_client(&self.kubeconfig()).await
    }

    /// Returns a client of a user, as [`Kubernetes::kubeconfig_as`].
    pub async fn client_as(&self, user: &str, groups: &[&str]) -> Client {
        create_client(&self.kubeconfig_as(user, groups)).await
    }

    /// Creates a namespace that is ready for pods.
    ///
    /// # Panics
    /// If the namespace exists or cannot be created.
    pub async fn create_namespace(&self, name: &str) {
        initial_objects::create_namespace(&self.client().await, name).await;
    }

    /// Returns the API server's process, to kill, pause or restart it.
    ///
    /// # Panics
    /// If the cluster comes from the environment, because other tests use it.
    pub fn api_server(&self) -> &Process {
        &self.own_plane().api_server
    }

    /// Returns the port on 127.0.0.1 at which the API server expects the kubelets of the simulated nodes. Nothing
    /// listens there, unless the caller does.
    ///
    /// # Panics
    /// If the cluster comes from the environment.
    pub fn kubelet_port(&self) -> u16 {
        self.own_plane().kubelet_port
    }

    /// Waits for the API server after a restart.
    ///
    /// # Panics
    /// If it does not respond in time.
    pub async fn await_ready(&self) {
        self.own_plane()
            .await_api_server(&self.client().await)
            .await;
    }

    fn own_plane(&self) -> &ControlPlane {
        let plane = self.plane.as_ref();
        plane.expect("a cluster from the environment is for sharing; use Kubernetes::start to kill its parts")
    }
}

async fn shared_once() -> Option<Kubernetes> {
    let Some([folder]) =
        shared::read_list(shared::KUBERNETES).and_then(|list| <[String; 1]>::try_from(list).ok())
    else {
        return Kubernetes::start(KubernetesOptions::default()).await;
    };
    let folder = PathBuf::from(folder);
    let server = std::fs::read_to_string(folder.join("server"));
    let server =
        server.unwrap_or_else(|e| panic!("{} names no running cluster: {e}", shared::KUBERNETES));
    Some(Kubernetes {
        server,
        pki: Pki::open(&folder),
        folder,
        plane: None,
        _own: None,
    })
}

async fn create_client(kubeconfig: &Path) -> Client {
    tls::install_tls();
    let file = Kubeconfig::read_from(kubeconfig).expect("our own kubeconfig is readable");
    let config = kube::Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
    let mut config = config.expect("our own kubeconfig is valid");
    config.default_retry = false;
    config.connect_timeout = Some(Duration::from_secs(5));
    Client::try_from(config).expect("certificates that openssl wrote can be read")
}
