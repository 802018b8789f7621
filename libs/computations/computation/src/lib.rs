//! Computations on a cluster, which run as one task. A [`CommandRun`] is one command that the runner executes for each
//! piece. A [`Computation`] brings its own splitter, workers and joiner.
//!
//! [`write_manifests`] checks a [`Computation`] and returns its manifests as files, which a person can edit and apply.
//! [`read_manifests`] reads it back. The crate does no I/O: `marea run` and `entrypoint` run the same code.

mod check;
mod command_run;
mod manifest_files;
mod manifest_reader;
mod needs;
mod part;
mod pod;
mod scaling_rule;
#[cfg(test)]
mod tests;
mod upload;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use task_model::{ObjectStatus, Problem, SourceFile, TaskName, TaskServer};

pub use check::{MAX_INPUT_BYTES, find_variable_problem};
pub use command_run::{
    CommandRun, DEFAULT_MAX_WORKERS, INDEX_VARIABLE, Installation, MAX_CLUSTER_PIECES, MAX_RETRIES,
    PROGRAM_FOLDER, PieceFiles, PiecePath, PiecePathFinder, QUEUE_VARIABLE, RUN_FAILED,
    RUN_STOPPED, RUNNER_FOLDER, RunSpec, SECRET_PREFIX, SIZE_VARIABLE, SPEC_VARIABLE, SecretValues,
    UploadedFiles, find_run_spec, is_repetition, list_memories, list_seen_paths, looks_secret,
    read_pod_spec, read_run_spec,
};
pub use manifest_reader::{is_computation, read_manifests};
pub use part::{Part, PartContainer, join_arguments, split_arguments};
pub use pieces::options::{InvalidWorkers, Workers};
pub use scaling_rule::{IDLE_QUEUE, QUEUE, name_demand_queue, name_work_queue};
pub use upload::{
    FileRole, FileUpload, MAX_PARENT_STEPS, MAX_UPLOAD_FILES, PART_BYTES, UploadFile, UploadState,
    digest_bytes, is_digest,
};
pub use warnings::{SERVER_VARIABLES, find_argument_warnings, find_setting_warnings};

use manifest_files::ManifestWriter;
use manifest_reader::read_last_start;

/// Failed attempts that a Job repeats by default.
pub const DEFAULT_RETRIES: u16 = 3;
/// Servers that a computation asks for by default, even if the installation lacks them.
const DEFAULT_NEEDS: [TaskServer; 2] = [TaskServer::Rabbitmq, TaskServer::Storage];

/// A computation that is split into pieces of work.
///
/// The splitter puts one message per piece into the queue `work`, the workers handle the pieces, and the joiner stores
/// the result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Computation {
    /// Name of the task. The names of its objects begin with it.
    #[cfg_attr(feature = "openapi", schema(value_type = String, pattern = "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$", example = "pi"))]
    pub name: TaskName,
    /// Container image of the parts that do not name their own.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "openapi", schema(example = "ghcr.io/marea/swj:0.1.0"))]
    pub image: String,
    /// Splitter, which runs first.
    pub split: Part,
    /// Workers.
    pub work: Part,
    /// Joiner, which starts when the splitter has ended.
    pub join: Part,
    /// Number of workers while there is work.
    #[cfg_attr(feature = "openapi", schema(value_type = pieces::options::WorkersForm))]
    pub workers: Workers,
    /// Environment variables of all parts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// CPU for each pod, as a Kubernetes quantity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(example = "500m"))]
    pub cpu: Option<String>,
    /// Memory for each pod, as a Kubernetes quantity. A pod that uses more is stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(example = "2Gi"))]
    pub memory: Option<String>,
    /// NVIDIA GPUs for each worker.
    #[serde(default)]
    pub gpu: u16,
    /// Time after which the splitter or the joiner fails, for example `2h`. The joiner also waits for the workers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(example = "2h"))]
    pub time_limit: Option<String>,
    /// Number of times that a failed splitter or joiner starts again.
    #[serde(default = "default_retries")]
    pub retries: u16,
    /// Servers that Marea provides for the computation. By default all servers for tasks that the installation has, and
    /// in any case RabbitMQ and object storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<BTreeSet<TaskServer>>,
    /// True if the input files may be executed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub executable_inputs: bool,
    /// Files that all parts find in the folder `/input`. They are sent next to the JSON.
    #[serde(skip)]
    pub inputs: Vec<InputFile>,
}

/// A file that is passed to all parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InputFile {
    /// Name in the folder `/input`.
    pub name: String,
    /// Content.
    pub content: Vec<u8>,
}

/// Decides whether the splitter and the joiner run again, and what the splitter waits for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobStart {
    /// Value of the variable `MAREA_START` in both Jobs. A new text makes them run again, even if the id of the run is
    /// that of an earlier one.
    pub text: Option<String>,
    /// True if the splitter waits until new workers have replaced those of the last run, which could take new pieces.
    /// Only possible if an earlier splitter has completed: it created the queue, without which some workers do not
    /// start.
    pub after_workers: bool,
}

fn default_retries() -> u16 {
    DEFAULT_RETRIES
}

impl Computation {
    /// Returns the servers that the manifests ask for.
    pub(crate) fn list_needs(&self) -> BTreeSet<TaskServer> {
        self.needs.clone().unwrap_or_else(|| DEFAULT_NEEDS.into())
    }
}

/// Returns the manifests of a computation, which pass all checks of `manifests`.
///
/// # Errors
/// Returns every problem of the computation. Each names the field.
pub fn write_manifests(computation: &Computation) -> Result<Vec<SourceFile>, Vec<Problem>> {
    write_run(computation, |_| JobStart::default())
}

/// Returns the manifests for the next run of a task. Nothing runs again if `last`, the manifests of the last successful
/// run, has the same programs, settings and input files.
///
/// Otherwise `start` makes the splitter and the joiner run again. Its text must differ from that of earlier runs,
/// because Marea never repeats a Job, even if another one has run since.
///
/// # Errors
/// Returns every problem of the computation. Each names the field.
pub fn write_next_run(
    computation: &Computation,
    last: &[SourceFile],
    start: JobStart,
) -> Result<Vec<SourceFile>, Vec<Problem>> {
    let last = read_last_start(last);
    write_run(computation, |run| match last {
        Some((last_run, last_start)) if last_run == run => last_start,
        // If the last splitter had to wait, an earlier one has completed.
        Some((_, last_start)) => JobStart {
            after_workers: start.after_workers || last_start.after_workers,
            ..start
        },
        None => start,
    })
}

/// Writes the manifests. `choose_start` receives the id of the run.
fn write_run(
    computation: &Computation,
    choose_start: impl FnOnce(&str) -> JobStart,
) -> Result<Vec<SourceFile>, Vec<Problem>> {
    let mut problems = check::find_problems(computation);
    let parts = part::read_parts(computation, &mut problems);
    match parts {
        Some(parts) if problems.is_empty() => {
            Ok(ManifestWriter::new(computation, &parts, choose_start).write_files())
        }
        _ => Err(problems),
    }
}

/// Returns a problem if the tenant cannot have that many workers.
pub fn check_worker_limit(workers: Workers, max_replicas: u32) -> Option<Problem> {
    let max = workers.max();
    let message =
        format!("{max} workers are more than the tenant's limit of {max_replicas}; ask for fewer");
    (max > max_replicas).then(|| Problem::error("out_of_range", message).at("workers"))
}

/// Returns true if the splitter of the task `name` is among the objects and has completed.
pub fn has_split(name: &TaskName, objects: &[ObjectStatus]) -> bool {
    let splitter = format!("Job/{name}-splitter");
    objects
        .iter()
        .any(|status| status.reason == "Complete" && status.object.to_string() == splitter)
}
