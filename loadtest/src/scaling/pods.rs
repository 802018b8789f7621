//! Simulates a kubelet and an ingress. As the kubelet, runs a process for each pod of a service, with its own address
//! and the environment of the manifest, restarts it when it ends, and reports its readiness. As the ingress, routes
//! requests to ready pods.

mod kubelet;

use std::{
    path::Path,
    sync::{Arc, atomic::AtomicU16},
    time::Duration,
};

use anyhow::Result;
use testkit::{Gateway, Kubernetes, Process};
use tokio::task::JoinHandle;

use self::kubelet::{Images, Kubelet, PodProcess, SharedProcesses, ready_urls};
use super::prometheus::{create_kubeconfig, create_namespaced_kubeconfig};

/// Pause between two checks of the pods.
const CHECK_INTERVAL: Duration = Duration::from_millis(300);
/// Services whose replicas are recorded: all except `versions`, which no load affects.
pub const SERVICES: [&str; 8] =
    ["entrypoint", "ingest", "console", "yaml-manager", "cluster-applier", "status-worker", "tally", "autoscaler"];

/// Processes of all pods. They end when the last handle is dropped.
#[derive(Debug, Clone)]
pub struct Pods {
    running: SharedProcesses,
    images: Images,
    _following: Arc<FollowerTask>,
}

#[derive(Debug)]
struct FollowerTask(JoinHandle<()>);

impl Drop for FollowerTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Pods {
    /// Starts to run processes for the pods.
    pub async fn follow(kubernetes: &Kubernetes, folder: &Path, front: Arc<Gateway>) -> Result<Self> {
        let running = SharedProcesses::default();
        let images = Images::default();
        let kubelet = Kubelet {
            client: kubernetes.client().await,
            folder: folder.to_owned(),
            front,
            kubeconfigs: [
                ("cluster-applier", create_kubeconfig(kubernetes, "cluster-applier")),
                ("autoscaler", create_namespaced_kubeconfig(kubernetes, "autoscaler", folder)?),
                ("versions", create_kubeconfig(kubernetes, "versions")),
            ],
            running: Arc::clone(&running),
            images: Arc::clone(&images),
            used_addresses: AtomicU16::new(0),
        };
        let following = tokio::spawn(async move {
            loop {
                if let Err(error) = kubelet.sync_pods().await {
                    eprintln!("scaling: pods: {error:#}");
                }
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        });
        Ok(Self { running, images, _following: Arc::new(FollowerTask(following)) })
    }

    /// Sets the folder of the programs for an image tag. Other tags use the programs next to this one.
    pub fn provide(&self, tag: &str, folder: &Path) {
        self.images.lock().insert(tag.to_owned(), folder.to_owned());
    }

    /// Replaces a file from a ConfigMap in the running pods of a service, as a kubelet does within a minute.
    pub fn replace_mounted_file(&self, service: &str, path: &str, text: &str) -> Result<()> {
        self.processes_of(service).try_for_each(|pod| Ok(std::fs::write(pod.folder.join(path), text)?))
    }

    /// Returns the number of ready processes of a service.
    pub fn ready(&self, service: &str) -> usize {
        self.processes_of(service).filter(|pod| pod.ready).count()
    }

    /// Returns the addresses of a service's ready processes.
    pub fn urls(&self, service: &str) -> Vec<String> {
        ready_urls(&self.running, service)
    }

    /// Returns the name of each pod with the id of its process.
    pub fn pids(&self) -> Vec<(String, u32)> {
        let running = self.running.lock();
        running.iter().filter_map(|(name, pod)| Some((name.clone(), pod.process.pid()?))).collect()
    }

    /// Returns the current processes of a service.
    pub fn processes(&self, service: &str) -> Vec<Arc<Process>> {
        self.processes_of(service).map(|pod| pod.process).collect()
    }

    /// Checks that each service has a ready process.
    pub fn each_ready(&self) -> Result<(), String> {
        match SERVICES.into_iter().find(|service| self.ready(service) == 0) {
            None => Ok(()),
            Some(service) => {
                let tails: Vec<String> = self.processes_of(service).map(|pod| pod.process.tail()).collect();
                Err(format!("{service} is not ready: {}", tails.join("\n")))
            }
        }
    }

    fn processes_of(&self, service: &str) -> impl Iterator<Item = PodProcess> {
        let all: Vec<PodProcess> = self.running.lock().values().filter(|pod| pod.service == service).cloned().collect();
        all.into_iter()
    }
}
