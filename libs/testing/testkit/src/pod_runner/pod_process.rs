//! Starts, probes and stops the process of one pod.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::Duration,
};

use k8s_openapi::{
    api::core::v1::{Container, Pod},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::{Client, ResourceExt as _};
use tokio::time::Instant;

use super::containers::{ContainerFiles, expand};
use crate::{Process, http};

/// Time limit of a readiness probe. Short, because the other pods wait meanwhile.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// Grace period of pods that name none, in seconds.
const DEFAULT_GRACE: i64 = 30;

/// The process of a pod.
#[derive(Debug, Clone)]
pub struct PodProcess {
    /// Name of the pod.
    pub name: String,
    /// Labels that the pod had at its start.
    pub labels: Arc<BTreeMap<String, String>>,
    /// Address that the process gets as `status.podIP`.
    pub address: Ipv4Addr,
    /// Working folder, which contains the mounted folders.
    pub folder: PathBuf,
    /// The process, to kill or pause it.
    pub process: Arc<Process>,
    pub(super) variables: Arc<BTreeMap<String, String>>,
    pub(super) stage: PodStage,
    pub(super) restarts: u32,
    /// URL of the readiness probe.
    probe: Option<String>,
    pre_stop: Duration,
    pub(super) grace: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PodStage {
    /// The readiness probe has not passed yet.
    Starting,
    /// The probe has passed once. It is not repeated, so a process that a test pauses keeps its traffic.
    Ready,
    /// The pod was deleted at this time, and its `preStop` sleep runs.
    Deleted(Instant),
    /// The pod was deleted at this time, and the process has got SIGTERM.
    Terminating(Instant),
    /// The process has ended, and does not start again.
    Ended,
}

impl PodProcess {
    /// Starts the first container of a pod, in a new folder in `parent`. `program` is the entry point of its image.
    pub(super) async fn start(
        client: &Client,
        pod: &Pod,
        program: &Path,
        address: Ipv4Addr,
        parent: &Path,
    ) -> Result<Self, String> {
        let name = pod.name_any();
        let container = first_container(pod).ok_or("no container")?;
        let folder = parent.join(&name);
        std::fs::create_dir_all(&folder).map_err(|e| e.to_string())?;

        let files = ContainerFiles {
            pod,
            container,
            folder: &folder,
        };
        files.write(client).await?;
        let variables = files.read_variables(client, address).await?;

        let mut words = container.command.clone().unwrap_or_default();
        if words.is_empty() {
            if !program.is_file() {
                return Err(format!("{} does not exist", program.display()));
            }
            words.push(program.display().to_string());
        }
        words.extend(container.args.iter().flatten().cloned());

        let mut command = Command::new(&words[0]);
        command.args(
            words[1..]
                .iter()
                .map(|word| files.replace_mount(&expand(word.clone(), &variables))),
        );
        // A container does not inherit the variables of the machine; PATH stands for the image's own.
        command
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        let variables: BTreeMap<String, String> = variables.into_iter().collect();
        command
            .env("HOSTNAME", &name)
            .envs(&variables)
            .current_dir(&folder);

        let grace = pod
            .spec
            .as_ref()
            .and_then(|spec| spec.termination_grace_period_seconds);
        Ok(Self {
            process: Arc::new(Process::start(&name, command, &log_path(parent, &name))),
            name,
            labels: Arc::new(pod.labels().clone()),
            address,
            folder,
            variables: Arc::new(variables),
            stage: PodStage::Starting,
            restarts: 0,
            probe: find_probe(container, address),
            pre_stop: find_pre_stop(container).unwrap_or_default(),
            grace: to_duration(grace.unwrap_or(DEFAULT_GRACE)),
        })
    }

    /// Returns true if a Service would send requests to the pod.
    pub fn is_ready(&self) -> bool {
        self.stage == PodStage::Ready
    }

    /// Returns true if the pod was deleted, and its process has yet to end.
    pub fn is_stopping(&self) -> bool {
        matches!(self.stage, PodStage::Deleted(_) | PodStage::Terminating(_))
    }

    /// Returns true if the readiness probe passes, or if there is none.
    pub(super) async fn passes_probe(&self) -> bool {
        let Some(url) = &self.probe else { return true };
        let answer = http().get(url).timeout(PROBE_TIMEOUT).send().await;
        answer.is_ok_and(|answer| answer.status().is_success())
    }

    /// Takes the next step for a deleted pod: SIGTERM after the `preStop` sleep, and SIGKILL after the grace period.
    pub(super) fn continue_stop(&mut self) {
        match self.stage {
            _ if self.process.has_ended() => self.stage = PodStage::Ended,
            PodStage::Starting | PodStage::Ready => self.stage = PodStage::Deleted(Instant::now()),
            PodStage::Deleted(since) if since.elapsed() >= self.pre_stop => {
                self.process.terminate();
                self.stage = PodStage::Terminating(since);
            }
            PodStage::Terminating(since) if since.elapsed() >= self.grace => {
                eprintln!("pods: {} did not stop within its grace period", self.name);
                self.process.kill();
            }
            _ => {}
        }
    }
}

pub(super) fn log_path(folder: &Path, pod: &str) -> PathBuf {
    folder.join(format!("{pod}.log"))
}

pub(super) fn first_container(pod: &Pod) -> Option<&Container> {
    pod.spec.as_ref()?.containers.first()
}

pub(super) fn to_duration(seconds: i64) -> Duration {
    Duration::from_secs(seconds.max(0).cast_unsigned())
}

fn find_probe(container: &Container, address: Ipv4Addr) -> Option<String> {
    let request = container.readiness_probe.as_ref()?.http_get.as_ref()?;
    let port = match &request.port {
        IntOrString::Int(number) => *number,
        IntOrString::String(name) => {
            container
                .ports
                .iter()
                .flatten()
                .find(|port| port.name.as_ref() == Some(name))?
                .container_port
        }
    };
    Some(format!(
        "http://{address}:{port}{}",
        request.path.as_deref().unwrap_or("/")
    ))
}

fn find_pre_stop(container: &Container) -> Option<Duration> {
    let sleep = container
        .lifecycle
        .as_ref()?
        .pre_stop
        .as_ref()?
        .sleep
        .as_ref()?;
    Some(to_duration(sleep.seconds))
}
