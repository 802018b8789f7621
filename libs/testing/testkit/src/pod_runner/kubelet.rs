//! Watches the pods of a namespace, and keeps one process for each.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use futures::{TryStreamExt as _, future::join_all};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client, ResourceExt as _,
    api::{DeleteParams, ListParams, Patch, PatchParams, WatchEvent, WatchParams},
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    pod_process::{PodProcess, PodStage, first_container, to_duration},
    pod_status,
};
use crate::Folder;

/// Pause between two checks of the processes. A program that ended starts again after this time; a real kubelet waits
/// longer each time.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Pause after the API server has not answered.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Exit code that a kubelet reports for a killed process.
const KILLED: i32 = 137;
/// Address of the first pod. Addresses are not reused, because an old process may still be stopping.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 1);

pub(super) struct Kubelet {
    client: Client,
    api: Api<Pod>,
    /// Program of each image, which replaces its entry point.
    programs: Mutex<BTreeMap<String, PathBuf>>,
    /// Processes by the uid of their pod.
    processes: Mutex<BTreeMap<String, PodProcess>>,
    /// Last failure of each pod, by its name, so that it is printed once.
    failures: Mutex<BTreeMap<String, String>>,
    next_address: AtomicU32,
    /// Logs, and one folder per pod.
    folder: Folder,
}

impl Kubelet {
    pub fn new(client: Client, namespace: &str) -> Self {
        Self {
            api: Api::namespaced(client.clone(), namespace),
            client,
            programs: Mutex::default(),
            processes: Mutex::default(),
            failures: Mutex::default(),
            next_address: AtomicU32::new(FIRST_ADDRESS.to_bits()),
            folder: Folder::new("pods"),
        }
    }

    pub fn add_image(&self, image: &str, program: &Path) {
        lock(&self.programs).insert(image.to_owned(), program.to_owned());
    }

    pub fn list_processes(&self) -> Vec<PodProcess> {
        lock(&self.processes)
            .values()
            .filter(|pod| pod.stage != PodStage::Ended)
            .cloned()
            .collect()
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Runs until it is aborted.
    pub async fn run(self: Arc<Self>) {
        loop {
            if let Err(error) = self.follow_pods().await {
                eprintln!("pods: {error}");
                sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// Lists and watches the pods, and syncs their processes, until the API server ends the watch.
    async fn follow_pods(&self) -> kube::Result<()> {
        let listed = self.api.list(&ListParams::default()).await?;
        let version = listed.metadata.resource_version.unwrap_or_default();
        let mut pods: BTreeMap<String, Pod> = listed
            .items
            .into_iter()
            .map(|pod| (uid(&pod), pod))
            .collect();
        let mut events = pin!(self.api.watch(&WatchParams::default(), &version).await?);

        loop {
            self.sync_pods(&pods).await;

            let next_check = Instant::now() + CHECK_INTERVAL;
            while let Ok(event) = timeout_at(next_check, events.try_next()).await {
                match event? {
                    Some(WatchEvent::Added(pod) | WatchEvent::Modified(pod)) => {
                        drop(pods.insert(uid(&pod), pod))
                    }
                    Some(WatchEvent::Deleted(pod)) => drop(pods.remove(&uid(&pod))),
                    Some(WatchEvent::Bookmark(_)) => {}
                    Some(WatchEvent::Error(_)) | None => return Ok(()),
                }
            }
        }
    }

    async fn sync_pods(&self, pods: &BTreeMap<String, Pod>) {
        // kwok removes a deleted pod without waiting for its process.
        lock(&self.processes).retain(|uid, known| {
            if pods.contains_key(uid) {
                return true;
            }
            known.continue_stop();
            known.stage != PodStage::Ended
        });

        let results = join_all(pods.values().map(|pod| self.sync_pod(pod))).await;
        for (pod, result) in pods.values().zip(results) {
            let Err(error) = result else { continue };
            if lock(&self.failures)
                .insert(pod.name_any(), error.clone())
                .as_ref()
                != Some(&error)
            {
                eprintln!("pods: {}: {error}", pod.name_any());
            }
        }
    }

    async fn sync_pod(&self, pod: &Pod) -> Result<(), String> {
        let is_deleted = pod.metadata.deletion_timestamp.is_some();
        let known = lock(&self.processes).get(&uid(pod)).cloned();
        let Some(mut known) = known else {
            return if is_deleted {
                self.remove_pod(pod).await
            } else {
                self.start_process(pod).await
            };
        };

        let result = match known.process.exit_code() {
            _ if is_deleted => self.stop_process(pod, &mut known).await,
            _ if known.stage == PodStage::Ended => Ok(()),
            Some(code) => {
                self.handle_end(pod, &mut known, code.unwrap_or(KILLED))
                    .await
            }
            None => self.update_readiness(pod, &mut known).await,
        };
        lock(&self.processes).insert(uid(pod), known);
        result
    }

    /// Starts a process once kwok reports the pod as running, if its image has a program.
    async fn start_process(&self, pod: &Pod) -> Result<(), String> {
        if pod
            .status
            .as_ref()
            .and_then(|status| status.phase.as_deref())
            != Some("Running")
        {
            return Ok(());
        }
        let image = first_container(pod)
            .and_then(|container| container.image.as_deref())
            .unwrap_or_default();
        let Some(program) = lock(&self.programs).get(image).cloned() else {
            return Ok(());
        };

        let address = Ipv4Addr::from_bits(self.next_address.fetch_add(1, Ordering::Relaxed));
        let started =
            PodProcess::start(&self.client, pod, &program, address, self.folder()).await?;
        lock(&self.processes).insert(uid(pod), started);
        Ok(())
    }

    async fn update_readiness(&self, pod: &Pod, known: &mut PodProcess) -> Result<(), String> {
        if known.stage == PodStage::Starting && known.passes_probe().await {
            known.stage = PodStage::Ready;
        }

        if let Some(status) = pod_status::correct_readiness(pod, known.is_ready()) {
            self.write_status(pod, status).await?;
        }
        Ok(())
    }

    /// Reports the end of a process, and restarts it if the pod asks for that.
    async fn handle_end(
        &self,
        pod: &Pod,
        known: &mut PodProcess,
        exit_code: i32,
    ) -> Result<(), String> {
        // Before the restart: if the status is not written, the next check repeats both.
        if !self
            .write_status(
                pod,
                pod_status::describe_end(pod, exit_code, known.restarts),
            )
            .await?
        {
            return Ok(());
        }

        if pod_status::needs_restart(pod, exit_code) {
            known.process.restart();
            known.restarts += 1;
            known.stage = PodStage::Starting;
        } else {
            // Ends its children, too.
            known.process.kill();
            known.stage = PodStage::Ended;
        }
        Ok(())
    }

    async fn stop_process(&self, pod: &Pod, known: &mut PodProcess) -> Result<(), String> {
        // Zero comes from kwok, which removes the pod that way.
        if let Some(seconds @ 1..) = pod.metadata.deletion_grace_period_seconds {
            known.grace = to_duration(seconds);
        }

        known.continue_stop();
        if known.stage == PodStage::Ended {
            self.remove_pod(pod).await
        } else {
            Ok(())
        }
    }

    /// Returns false if the pod has changed or is gone; the watch then brings that change.
    async fn write_status(&self, pod: &Pod, status: Value) -> Result<bool, String> {
        let patch =
            json!({"metadata": {"resourceVersion": pod.resource_version()}, "status": status});
        match self
            .api
            .patch_status(
                &pod.name_any(),
                &PatchParams::default(),
                &Patch::Strategic(patch),
            )
            .await
        {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => {
                Ok(false)
            }
            Err(error) => Err(error.to_string()),
        }
    }

    /// Removes a deleted pod that has no process from the API server.
    async fn remove_pod(&self, pod: &Pod) -> Result<(), String> {
        match self
            .api
            .delete(&pod.name_any(), &DeleteParams::default().grace_period(0))
            .await
        {
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
            result => result.map(drop).map_err(|e| e.to_string()),
        }
    }
}

fn uid(pod: &Pod) -> String {
    pod.uid().unwrap_or_default()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
