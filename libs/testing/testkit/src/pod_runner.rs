//! Runs the programs of pods as processes, in place of a kubelet.

mod containers;
mod kubelet;
mod pod_process;
mod pod_status;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use tokio::task::JoinHandle;

use self::kubelet::Kubelet;
pub use self::pod_process::PodProcess;
use crate::Kubernetes;

/// Runs a process for the first container of each pod in a namespace, until dropped. The process gets the container's
/// arguments, variables and mounted ConfigMaps, and a loopback address of its own. The runner follows `restartPolicy`,
/// an HTTP readiness probe, a `preStop` sleep and the grace period.
///
/// Pods whose image has no program stay simulated. Jobs need a cluster with
/// [`KubernetesOptions::ends_pods`](crate::KubernetesOptions::ends_pods) set to false.
pub struct PodRunner {
    kubelet: Arc<Kubelet>,
    following: JoinHandle<()>,
}

impl PodRunner {
    /// Starts to run the pods of a namespace. `programs` contains the program of each image.
    pub async fn start(
        cluster: &Kubernetes,
        namespace: &str,
        programs: &[(&str, PathBuf)],
    ) -> Self {
        let kubelet = Arc::new(Kubelet::new(cluster.client().await, namespace));
        for (image, program) in programs {
            kubelet.add_image(image, program);
        }

        let following = tokio::spawn(Arc::clone(&kubelet).run());
        Self { kubelet, following }
    }

    /// Sets the program of another image.
    pub fn add_image(&self, image: &str, program: &Path) {
        self.kubelet.add_image(image, program);
    }

    /// Returns the pods that have a process, including deleted ones that still stop.
    pub fn pods(&self) -> Vec<PodProcess> {
        self.kubelet.list_processes()
    }

    /// Returns the names of the pods whose process runs.
    pub fn running(&self) -> Vec<String> {
        self.pods()
            .into_iter()
            .filter(|pod| !pod.process.has_ended())
            .map(|pod| pod.name)
            .collect()
    }

    /// Returns the variables of a pod whose name begins with `prefix`; `None` if there is none.
    pub fn variables(&self, prefix: &str) -> Option<BTreeMap<String, String>> {
        let pod = self
            .pods()
            .into_iter()
            .find(|pod| pod.name.starts_with(prefix))?;
        Some(BTreeMap::clone(&pod.variables))
    }

    /// Kills all processes, and returns when they have ended. Their pods stay in the cluster as they are.
    pub async fn stop(mut self) {
        self.following.abort();
        // Always fails, because the task was aborted. Afterwards, only `self` holds the processes.
        let _ = (&mut self.following).await;
    }

    /// Kills the process of a pod by SIGKILL. Does nothing if it has ended.
    pub fn kill(&self, name: &str) {
        if let Some(pod) = self.pods().iter().find(|pod| pod.name == name) {
            pod.process.kill();
        }
    }

    /// Returns the folder with a file `<pod>.log` for each pod that has run.
    pub fn log_folder(&self) -> &Path {
        self.kubelet.folder()
    }

    /// Returns the log of a pod, also after its end; empty if it never ran.
    pub fn log(&self, pod: &str) -> String {
        let log = std::fs::read(pod_process::log_path(self.log_folder(), pod)).unwrap_or_default();
        String::from_utf8_lossy(&log).into_owned()
    }

    /// Returns the last lines of the logs of all current pods, to show when a test fails.
    pub fn tails(&self) -> String {
        self.pods()
            .iter()
            .map(|pod| pod.process.tail())
            .collect::<Vec<_>>()
            .join("\n")
    }
}

impl Drop for PodRunner {
    fn drop(&mut self) {
        self.following.abort();
    }
}
