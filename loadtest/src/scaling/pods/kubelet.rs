//! Keeps one process for each pod.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::PathBuf,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Error, Result};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container, Pod};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ListParams, Patch, PatchParams},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use testkit::{ContainerFiles, Gateway, Process, http};

use super::super::prometheus::TARGETS;
use crate::up::binary;

/// Time limit of a readiness probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Paths and their services. The first matching path applies.
const ROUTES: [(&str, &str); 13] = [
    ("/yaml", "entrypoint"),
    ("/swj", "entrypoint"),
    ("/result", "entrypoint"),
    ("/tenants", "entrypoint"),
    ("/tokens", "entrypoint"),
    ("/dead-letters", "entrypoint"),
    ("/status", "status-worker"),
    ("/votes", "ingest"),
    ("/scores", "ingest"),
    ("/contests", "tally"),
    ("/scaling", "autoscaler"),
    ("/versions", "versions"),
    ("/", "console"),
];

/// Process of a pod.
#[derive(Debug, Clone)]
pub struct PodProcess {
    pub service: String,
    pub url: String,
    pub process: Arc<Process>,
    /// Folder with the files of the pod.
    pub folder: PathBuf,
    pub ready: bool,
    pub pre_stop: Duration,
    pub grace: Duration,
}

/// Processes by the name of their pod.
pub type SharedProcesses = Arc<Mutex<BTreeMap<String, PodProcess>>>;

/// Folder of the programs for each image tag.
pub type Images = Arc<Mutex<BTreeMap<String, PathBuf>>>;

/// Runs the processes of the pods.
pub struct Kubelet {
    pub client: Client,
    pub folder: PathBuf,
    pub front: Arc<Gateway>,
    /// Kubeconfigs of the services that in a cluster use the tokens of their pods.
    pub kubeconfigs: [(&'static str, PathBuf); 3],
    pub running: SharedProcesses,
    pub images: Images,
    /// Number of addresses used so far. Addresses are not reused, because the old process may still be stopping.
    pub used_addresses: AtomicU16,
}

impl Kubelet {
    /// Starts, stops and probes processes, so that they match the pods.
    pub async fn sync_pods(&self) -> Result<()> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), "marea");
        let listed = pods.list(&ListParams::default().labels("app.kubernetes.io/part-of=marea")).await?;
        let wanted: BTreeMap<String, Pod> =
            listed.items.into_iter().filter(is_running).map(|p| (p.name_any(), p)).collect();
        let known: Vec<String> = self.running.lock().keys().cloned().collect();
        for name in known.iter().filter(|name| !wanted.contains_key(*name)) {
            self.stop(name);
        }
        for (name, pod) in wanted.iter().filter(|(name, _)| !known.contains(name)) {
            // A pod that cannot start must not keep the others from being routed.
            match self.start(name, pod).await {
                Ok(started) => drop(self.running.lock().insert(name.clone(), started)),
                Err(error) => eprintln!("scaling: cannot start {name}: {error:#}"),
            }
        }
        self.restart_ended();
        self.probe().await;
        let routes = ROUTES.map(|(prefix, service)| (prefix, ready_urls(&self.running, service)));
        self.front.set_routes(&routes);
        self.write_targets()?;
        self.update_readiness(&pods, &wanted).await
    }

    /// Restarts processes that ended by themselves.
    fn restart_ended(&self) {
        let mut running = self.running.lock();
        for (name, pod) in running.iter_mut().filter(|(_, pod)| pod.process.has_ended()) {
            eprintln!("scaling: {name} ended; restarting it\n{}", pod.process.tail());
            pod.ready = false;
            pod.process.restart();
        }
    }

    /// Updates the readiness of each pod, because kwok reports every running pod as ready.
    async fn update_readiness(&self, pods: &Api<Pod>, wanted: &BTreeMap<String, Pod>) -> Result<()> {
        for (name, pod) in wanted {
            let ready = self.running.lock().get(name).is_some_and(|running| running.ready);
            if ready == is_ready(pod) {
                continue;
            }
            let status = if ready { "True" } else { "False" };
            let now = Timestamp::now();
            let conditions = ["ContainersReady", "Ready"]
                .map(|kind| json!({"type": kind, "status": status, "lastTransitionTime": now}));
            let patch = Patch::Strategic(json!({"status": {"conditions": conditions}}));
            match pods.patch_status(name, &PatchParams::default(), &patch).await {
                Err(kube::Error::Api(status)) if status.is_not_found() => {}
                result => drop(result?),
            }
        }
        Ok(())
    }

    /// Lists the pods for Prometheus, with the labels of its Kubernetes discovery. Replaced by renaming, because
    /// Prometheus reads the file whenever it changes.
    fn write_targets(&self) -> Result<()> {
        let target = |(name, pod): (&String, &PodProcess)| {
            json!({"targets": [pod.url.trim_start_matches("http://")], "labels": {
                "__meta_kubernetes_namespace": "marea",
                "__meta_kubernetes_pod_name": name,
                "__meta_kubernetes_pod_phase": "Running",
                "__meta_kubernetes_pod_container_port_name": "http",
                "__meta_kubernetes_pod_container_name": "service",
                "__meta_kubernetes_pod_label_app_kubernetes_io_name": pod.service,
            }})
        };
        let targets: Vec<Value> = self.running.lock().iter().map(target).collect();
        let path = self.folder.join(TARGETS);
        let text = Value::from(targets).to_string();
        if std::fs::read_to_string(&path).is_ok_and(|known| known == text) {
            return Ok(());
        }
        std::fs::write(path.with_extension("new"), &text)?;
        Ok(std::fs::rename(path.with_extension("new"), path)?)
    }

    async fn start(&self, name: &str, pod: &Pod) -> Result<PodProcess> {
        let spec = pod.spec.as_ref().context("a pod without a spec")?;
        let container = service_of(pod).context("a pod without the container `service`")?;
        let service = pod.labels().get("app.kubernetes.io/name").context("a pod without the label `name`")?.clone();
        let ip = self.next_address();
        let port = container.ports.iter().flatten().next().context("a container without a port")?.container_port;
        let folder = self.folder.join(name);
        std::fs::create_dir_all(&folder)?;
        let image = container.image.as_deref().unwrap_or_default();
        let tag = image.rsplit_once(':').map_or("", |(_, tag)| tag);
        let provided = self.images.lock().get(tag).map(|folder| folder.join(&service));
        let mut command = Command::new(provided.map_or_else(|| binary(&service), Ok)?);
        for (variable, _) in std::env::vars_os().filter(|(v, _)| v.to_string_lossy().starts_with("MAREA_")) {
            command.env_remove(variable);
        }
        let files = ContainerFiles { pod, container, folder: &folder };
        files.write(&self.client).await.map_err(Error::msg)?;
        let environment = files.read_variables(&self.client, ip).await.map_err(Error::msg)?;
        command.current_dir(&folder).envs(environment).env("MAREA_LISTEN", format!("{ip}:{port}"));
        // All pods share this machine's ports.
        command.env_remove("OPTIONAL_MAREA_DIRECT_LISTEN");
        if let Some((_, kubeconfig)) = self.kubeconfigs.iter().find(|(owner, _)| *owner == service) {
            command.env("MAREA_KUBECONFIG", kubeconfig);
        }
        let process = Arc::new(Process::start(name, command, &folder.join("log")));
        let pre_stop = pre_stop(container);
        let grace = Duration::from_secs(spec.termination_grace_period_seconds.unwrap_or(30).max(0).cast_unsigned());
        Ok(PodProcess { service, url: format!("http://{ip}:{port}"), process, folder, ready: false, pre_stop, grace })
    }

    /// Returns a loopback address. Each run of this program uses a different range.
    fn next_address(&self) -> Ipv4Addr {
        let [high, low] = (self.used_addresses.fetch_add(1, Ordering::Relaxed) + 1).to_be_bytes();
        let own = 128 + std::process::id() % 100;
        Ipv4Addr::new(127, own as u8, high, low)
    }

    /// Removes the pod from the routes at once, and stops its process like a kubelet does.
    fn stop(&self, name: &str) {
        let Some(pod) = self.running.lock().remove(name) else { return };
        tokio::spawn(async move {
            tokio::time::sleep(pod.pre_stop).await;
            pod.process.terminate();
            if pod.process.await_end(pod.grace.saturating_sub(pod.pre_stop)).await.is_err() {
                eprintln!("scaling: a process of {} did not stop within its grace period", pod.service);
            }
        });
    }

    async fn probe(&self) {
        let all: Vec<(String, PodProcess)> = self.running.lock().iter().map(|(n, p)| (n.clone(), p.clone())).collect();
        // Ready pods are not checked again, because processes that the benchmark pauses should stay in the routes.
        let waiting = all.into_iter().filter(|(_, pod)| !pod.ready);
        let probes = waiting.map(|(name, pod)| async move {
            let asked = http().get(format!("{}/readyz", pod.url)).timeout(PROBE_TIMEOUT).send().await;
            asked.is_ok_and(|answer| answer.status().is_success()).then_some(name)
        });
        for name in futures::future::join_all(probes).await.into_iter().flatten() {
            if let Some(pod) = self.running.lock().get_mut(&name) {
                pod.ready = true;
            }
        }
    }
}

/// Returns the addresses of a service's ready processes.
pub fn ready_urls(running: &SharedProcesses, service: &str) -> Vec<String> {
    let running = running.lock();
    running.values().filter(|pod| pod.ready && pod.service == service).map(|pod| pod.url.clone()).collect()
}

fn is_running(pod: &Pod) -> bool {
    let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
    pod.metadata.deletion_timestamp.is_none() && phase == Some("Running") && service_of(pod).is_some()
}

fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn service_of(pod: &Pod) -> Option<&Container> {
    pod.spec.as_ref()?.containers.iter().find(|container| container.name == "service")
}

fn pre_stop(container: &Container) -> Duration {
    let pre_stop = container.lifecycle.as_ref().and_then(|lifecycle| lifecycle.pre_stop.as_ref());
    let sleep = pre_stop.and_then(|handler| handler.sleep.as_ref());
    Duration::from_secs(sleep.map_or(0, |sleep| sleep.seconds.max(0).cast_unsigned()))
}
