//! The processes of the services, and the files from which Prometheus and CoreDNS learn their addresses.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::Duration,
};

use anyhow::{Result, bail, ensure};
use serde_json::{Value, json};
use testkit::{Kubernetes, PodProcess, PodRunner, Process, free_port};
use tokio::time::{Instant, sleep};

use crate::{accounts::NAMESPACE, files::update_file};

/// All services.
pub const SERVICES: [&str; 9] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
    "ingest",
    "tally",
    "console",
    "autoscaler",
    "versions",
];
/// File that lists the pods for Prometheus.
pub const TARGETS: &str = "targets.json";
/// File that lists the ready pods for CoreDNS.
pub const HOSTS: &str = "hosts";

/// Tag of the overlay's images.
const OWN_TAG: &str = "dev";
/// Pause between two looks at the pods.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Time limit for every service to have a ready process. They need seconds on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// Processes of all pods. They end when the last clone is dropped.
#[derive(Clone)]
pub struct Pods {
    runner: Arc<PodRunner>,
    port: u16,
}

impl Pods {
    /// Starts to run processes for the pods, and to list them in `folder`.
    pub(crate) async fn follow(
        kubernetes: &Kubernetes,
        programs: &Path,
        folder: &Path,
    ) -> Result<Self> {
        for service in SERVICES {
            ensure!(
                programs.join(service).is_file(),
                "{service} is not built in {}",
                programs.display()
            );
        }

        let runner = Arc::new(PodRunner::start(kubernetes, NAMESPACE, &[]).await);
        let pods = Self {
            runner,
            port: free_port(),
        };
        pods.provide(OWN_TAG, programs);

        write_lists(&[], pods.port, folder)?;
        tokio::spawn(keep_lists_current(
            Arc::downgrade(&pods.runner),
            pods.port,
            folder.to_owned(),
        ));
        Ok(pods)
    }

    /// Returns the port on which each pod listens, at its own address. Another program of this machine may have taken
    /// the ports of the manifests for all addresses.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Waits until each service has a ready process.
    pub(crate) async fn await_ready(&self) -> Result<()> {
        let began = Instant::now();
        while let Some(service) = SERVICES
            .into_iter()
            .find(|service| self.ready(service) == 0)
        {
            if began.elapsed() > START_TIMEOUT {
                let tails: Vec<String> = self
                    .processes(service)
                    .iter()
                    .map(|process| process.tail())
                    .collect();
                bail!(
                    "{service} is not ready after {START_TIMEOUT:?}\n{}",
                    tails.join("\n")
                );
            }
            sleep(CHECK_INTERVAL).await;
        }

        Ok(())
    }

    /// Sets the folder of the programs for an image tag.
    pub fn provide(&self, tag: &str, folder: &Path) {
        for service in SERVICES {
            self.runner
                .add_image(&format!("marea/{service}:{tag}"), &folder.join(service));
        }
    }

    /// Returns the folder with a file `<pod>.log` for each pod that has run.
    pub fn log_folder(&self) -> &Path {
        self.runner.log_folder()
    }

    /// Replaces a file from a ConfigMap in the running pods of a service, as a kubelet does within a minute.
    pub fn replace_mounted_file(&self, service: &str, path: &str, text: &str) -> Result<()> {
        self.pods_of(service)
            .try_for_each(|pod| update_file(&pod.folder.join(path), text))
    }

    /// Returns the number of ready processes of a service.
    pub fn ready(&self, service: &str) -> usize {
        self.pods_of(service).filter(PodProcess::is_ready).count()
    }

    /// Returns the addresses of a service's ready processes.
    pub fn urls(&self, service: &str) -> Vec<String> {
        let ready = self.pods_of(service).filter(PodProcess::is_ready);
        ready
            .map(|pod| format!("http://{}:{}", pod.address, self.port))
            .collect()
    }

    /// Returns the name of each pod with the id of its process.
    pub fn pids(&self) -> Vec<(String, u32)> {
        self.runner
            .pods()
            .into_iter()
            .filter_map(|pod| Some((pod.name, pod.process.pid()?)))
            .collect()
    }

    /// Returns the current processes of a service.
    pub fn processes(&self, service: &str) -> Vec<Arc<Process>> {
        self.pods_of(service).map(|pod| pod.process).collect()
    }

    fn pods_of(&self, service: &str) -> impl Iterator<Item = PodProcess> {
        self.runner
            .pods()
            .into_iter()
            .filter(move |pod| service_of(pod) == service && !pod.is_stopping())
    }
}

async fn keep_lists_current(runner: Weak<PodRunner>, port: u16, folder: PathBuf) {
    loop {
        sleep(CHECK_INTERVAL).await;

        let Some(runner) = runner.upgrade() else {
            return;
        };
        if let Err(error) = write_lists(&runner.pods(), port, &folder) {
            eprintln!(
                "[stack] cannot list the pods in {}: {error}",
                folder.display()
            );
        }
    }
}

fn write_lists(pods: &[PodProcess], port: u16, folder: &Path) -> Result<()> {
    let ready = pods.iter().filter(|pod| pod.is_ready());
    let hosts: String = ready
        .map(|pod| format!("{} {}\n", pod.address, service_of(pod)))
        .collect();
    update_file(&folder.join(HOSTS), &hosts)?;

    let targets: Value = pods
        .iter()
        .filter(|pod| !pod.is_stopping())
        .map(|pod| describe_target(pod, port))
        .collect();
    update_file(&folder.join(TARGETS), &targets.to_string())
}

/// Describes a pod with the labels of Prometheus' discovery for Kubernetes.
fn describe_target(pod: &PodProcess, port: u16) -> Value {
    json!({"targets": [format!("{}:{port}", pod.address)], "labels": {
        "__meta_kubernetes_namespace": NAMESPACE,
        "__meta_kubernetes_pod_name": pod.name,
        "__meta_kubernetes_pod_phase": "Running",
        "__meta_kubernetes_pod_container_port_name": "http",
        "__meta_kubernetes_pod_container_name": "service",
        "__meta_kubernetes_pod_label_app_kubernetes_io_name": service_of(pod),
    }})
}

fn service_of(pod: &PodProcess) -> &str {
    pod.labels
        .get("app.kubernetes.io/name")
        .map_or("", String::as_str)
}
