//! A Kubernetes node on which containers really run: kubelet, containerd, kube-proxy and DNS.
//!
//! The node and the test share a network that has no route out ([`in_own_network`]), so every server of this crate works
//! there as usual. It needs Linux and root, and changes no setting of the machine.

mod full_cluster;
mod images;
mod installation;
mod network;
mod registry;
mod second;
mod settings;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use k8s_openapi::api::core::v1::{Node as NodeObject, ServiceAccount};
use kube::Api;

pub(crate) use self::network::{NODE_ADDRESS, assert_own_network};
use self::settings::NodeSettings;
pub use self::{
    full_cluster::FullCluster,
    images::{BUSYBOX_IMAGE, PYTHON_IMAGE},
    installation::{InstallationOptions, NodeInstallation},
    network::{LOOPBACK_ADDRESS, in_own_network},
    registry::Registry,
    second::SecondNode,
};
use crate::{Folder, Kubernetes, Process, cache_folder, cgroups::Cgroups, programs, workspace};

/// A node is ready after 5 s on an idle machine, but tests share two cores.
const START_TIMEOUT: Duration = Duration::from_secs(180);

/// A node with the image [`BUSYBOX_IMAGE`]. It pulls images only from a [`Registry`].
#[derive(Debug)]
pub struct Node {
    // Drop order: the processes before their cgroups and their folder.
    process: Process,
    _cgroups: Cgroups,
    folder: Folder,
}

/// Process in a container.
#[derive(Debug, Clone)]
pub struct ContainerProcess {
    /// Id on the machine.
    pub pid: u32,
    /// Id of its parent.
    pub parent: u32,
    /// Arguments, separated by spaces.
    pub command: String,
}

impl ContainerProcess {
    /// Returns the name of its pod. `None` for the programs of the node, and for a process that has ended.
    pub fn read_pod_name(pid: u32) -> Option<String> {
        let variables = fs::read(format!("/proc/{pid}/environ")).ok()?;
        let name = variables
            .split(|byte| *byte == 0)
            .find_map(|variable| variable.strip_prefix(b"HOSTNAME="))?;
        String::from_utf8(name.to_vec()).ok()
    }
}

/// Returns the folder into which `servers/install.sh` unpacks the node's programs.
fn programs_folder() -> PathBuf {
    cache_folder().join("node")
}

/// Runs a command to its end.
pub(crate) fn run_command(command: &mut Command) -> String {
    let output = command
        .output()
        .unwrap_or_else(|e| panic!("cannot start {command:?}: {e}"));
    assert!(
        output.status.success(),
        "{command:?} failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Panics if containerd cannot keep its own overlays in this folder. The node would get ready, but start no pod.
fn assert_no_overlay(folder: &Path) {
    let kind = run_command(
        Command::new("stat")
            .args(["--file-system", "--format=%T"])
            .arg(folder),
    );
    assert!(
        kind.trim() != "overlayfs",
        "{} is on overlayfs; set TMPDIR to a folder on a volume",
        folder.display()
    );
}

impl Node {
    /// Starts the only node of a cluster with [`KubernetesOptions::for_real_node`](crate::KubernetesOptions), within
    /// [`in_own_network`]. Returns `None`, and reports a skipped test, if its programs are not installed.
    ///
    /// # Panics
    /// If the node does not start.
    pub async fn start(cluster: &Kubernetes) -> Option<Self> {
        Self::start_with(cluster, &NodeSettings::default(), None).await
    }

    /// Starts a node in the test's network, or in the namespace at the path `network`.
    async fn start_with(
        cluster: &Kubernetes,
        settings: &NodeSettings,
        network: Option<&str>,
    ) -> Option<Self> {
        assert_own_network();
        if !programs_folder().join("whole").exists() {
            programs::report_skipped(
                "not installed: kubelet, containerd (run libs/testing/testkit/servers/install.sh)",
            );
            return None;
        }

        let folder = Folder::new("node");
        assert_no_overlay(folder.path());
        let cgroups = Cgroups::create();
        let kubeconfig =
            fs::read_to_string(cluster.kubeconfig()).expect("the cluster has written it");
        let kubeconfig = folder.write("kubeconfig", &kubeconfig.replace("127.0.0.1", NODE_ADDRESS));
        settings::write_settings(&folder, cgroups.name(), &kubeconfig, settings);

        let mut command = Command::new(if network.is_some() {
            "nsenter"
        } else {
            "unshare"
        });
        command.args(
            network
                .into_iter()
                .flat_map(|path| [format!("--net={path}"), "unshare".to_owned()]),
        );
        command.args([
            "--mount",
            "--pid",
            "--uts",
            "--ipc",
            "--fork",
            "--mount-proc",
            "--kill-child",
        ]);
        command
            .arg(workspace().join("libs/testing/testkit/servers/node.sh"))
            .arg(settings.address)
            .arg(kubeconfig);
        command.args([settings.name, settings.disk]);
        command
            .current_dir(folder.path())
            .env("PATH", list_program_folders());

        let process = Process::start("node", command, &folder.path().join("kubelet.log"));
        let client = cluster.client().await;

        let is_ready = || async {
            Api::<ServiceAccount>::default_namespaced(client.clone())
                .get("default")
                .await
                .map_err(|e| e.to_string())?;
            let node = Api::<NodeObject>::all(client.clone())
                .get(settings.name)
                .await
                .map_err(|e| e.to_string())?;
            let taints = node.spec.and_then(|spec| spec.taints).unwrap_or_default();
            let conditions = node
                .status
                .and_then(|status| status.conditions)
                .unwrap_or_default();
            let is_ready = conditions
                .iter()
                .any(|condition| condition.type_ == "Ready" && condition.status == "True");
            if is_ready && taints.is_empty() {
                Ok(())
            } else {
                Err(format!("{conditions:?} {taints:?}"))
            }
        };
        process.await_ready(START_TIMEOUT, is_ready).await;

        let node = Self {
            process,
            _cgroups: cgroups,
            folder,
        };
        node.load_busybox();
        Some(node)
    }

    /// Returns the id of the first process of the node's namespaces.
    fn find_first_process(&self) -> u32 {
        let unshare = self.process.pid().expect("the node runs");
        let first = list_processes().find(|process| process.parent == unshare);
        first
            .unwrap_or_else(|| panic!("the node has ended\n{}", self.process.tail()))
            .pid
    }

    /// Returns the processes of this node, including those in its containers, whose command contains a text.
    pub fn find_processes(&self, text: &str) -> Vec<ContainerProcess> {
        let mut others: Vec<ContainerProcess> = list_processes().collect();
        let mut parents = vec![self.find_first_process()];
        let mut found = vec![];
        while let Some(parent) = parents.pop() {
            for child in others.extract_if(.., |other| other.parent == parent) {
                parents.push(child.pid);
                found.extend(Some(child).filter(|child| child.command.contains(text)));
            }
        }
        found
    }

    /// Returns a command that runs in the mount and PID namespaces of the node, so it ends with the node.
    fn enter(&self) -> Command {
        let mut command = Command::new("nsenter");
        command.env("PATH", list_program_folders());
        command.args([
            "--mount",
            "--pid",
            "--target",
            &self.find_first_process().to_string(),
        ]);
        command
    }

    /// Kills a process from [`Node::find_processes`], as the kernel does for lack of memory.
    pub fn kill_process(&self, pid: u32) {
        let pid = i32::try_from(pid)
            .ok()
            .and_then(rustix::process::Pid::from_raw)
            .expect("a positive i32");
        // An error means that it has just ended.
        let _ = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
    }

    /// Refuses the connections of pods to [`LOOPBACK_ADDRESS`], or allows them again, like a network policy.
    pub fn refuse_connections(&self, refuses: bool) {
        network::refuse_connections(refuses);
    }

    /// Returns the last lines of the kubelet's log.
    pub fn tail(&self) -> String {
        self.process.tail()
    }
}

fn list_program_folders() -> std::ffi::OsString {
    let own = ["conda/bin", "debian/usr/bin"].map(|folder| programs_folder().join(folder));
    std::env::join_paths(
        own.into_iter()
            .chain(["/usr/sbin", "/usr/bin", "/sbin", "/bin"].map(PathBuf::from)),
    )
    .expect("no colons")
}

fn list_processes() -> impl Iterator<Item = ContainerProcess> {
    fs::read_dir("/proc")
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| read_process(&entry.path()))
}

fn read_process(folder: &Path) -> Option<ContainerProcess> {
    let pid = folder.file_name()?.to_str()?.parse().ok()?;
    let status = fs::read_to_string(folder.join("status")).ok()?;
    let parent = status
        .lines()
        .find_map(|line| line.strip_prefix("PPid:"))?
        .trim()
        .parse()
        .ok()?;
    let command =
        String::from_utf8_lossy(&fs::read(folder.join("cmdline")).ok()?).replace('\0', " ");
    Some(ContainerProcess {
        pid,
        parent,
        command,
    })
}
