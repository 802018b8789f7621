//! Computations that consist of one command, which the runner executes for each piece.

mod description;
mod manifests;
mod placement;
mod problems;
mod resources;
mod reuse;
mod secrets;
#[cfg(test)]
mod tests;
mod waiting;
mod waste;

use std::collections::{BTreeMap, BTreeSet};

use domain::{
    SourceFile, TaskId, TaskName,
    access::DefaultRequests,
    api::{PodLimits, Priority},
};
use pieces::Start;
use schema::quantity::Quantity;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::{
    manifests::{
        PROGRAM_FOLDER, QUEUE_VARIABLE, RUNNER_FOLDER, SIZE_VARIABLE, SPEC_VARIABLE, find_run_spec, is_repetition,
        read_pod_spec, read_run_spec,
    },
    resources::list_memories,
    reuse::{UploadedFiles, list_seen_paths},
    secrets::{INDEX_VARIABLE, SECRET_PREFIX, SecretValues, looks_secret},
};
use crate::{Workers, workers::WorkersForm};

/// Maximum number of pieces on a cluster. The coordinator and the readers of a result need memory for each.
pub const MAX_CLUSTER_PIECES: u32 = 1_000_000;
/// Maximum number of workers if a computation names none, unless the tenant's limit is lower.
pub const DEFAULT_MAX_WORKERS: u32 = 10;
/// Maximum number of retries of a piece.
pub const MAX_RETRIES: u16 = 100;

/// Code of the problem with which a revision ends if its run has failed.
pub const RUN_FAILED: &str = "run_failed";
/// The same if somebody has stopped the run.
pub const RUN_STOPPED: &str = "stopped";

/// A computation that runs one command for each piece.
///
/// The pieces come from `range`, `split`, `from`, `each` or `grid`, or from files of the upload with the role `each`, `lines`,
/// `rows` or `chunks`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CommandRun {
    /// Name of the task. The names of its objects begin with it.
    #[schema(value_type = String, pattern = "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$", example = "primes")]
    pub name: TaskName,
    /// Container image in which the commands run. Its entry point is not used.
    #[schema(example = "python:3.14-slim")]
    pub image: String,
    /// Program and arguments, with placeholders such as `{}` and `{out}`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// Text for a shell, instead of `command`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shell: Option<String>,
    /// True if each piece is a whole command for a shell, instead of `command`. Needs `split`, or a file as `lines`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub commands: bool,
    /// Function of Python that is called for each piece, instead of `command`. Its file must be among the inputs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "embed.py:embed")]
    pub call: Option<String>,
    /// True if the command starts once per worker, and answers one line per piece with one line.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
    /// Maximum number of pieces that one command gets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<u32>,
    /// True if zero bytes end the items of `split` or `lines`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub null: bool,
    /// One piece per number, both ends included.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "0..99")]
    pub range: Option<String>,
    /// Shell command that prints one line per piece.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<String>,
    /// Values with whose combinations each piece runs, each as `NAME=VALUES`. Alone, one piece per combination.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(example = json!(["rate=0.1,0.01", "depth=1..4"]))]
    pub grid: Vec<String>,
    /// Name of a complete computation of this tenant. One piece per piece of that one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Folder or pattern in a bucket. One piece per object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "s3://photos/2026")]
    pub each: Option<String>,
    /// Folder in a bucket that gets the files of the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "s3://photos/small")]
    pub save: Option<String>,
    /// True if `save` may replace objects that this computation did not write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overwrite: bool,
    /// Address of the store with these buckets, unless a variable names it; by default AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3_endpoint: Option<String>,
    /// The same for its region; by default `us-east-1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3_region: Option<String>,
    /// Size of a chunk in bytes; by default 4 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chunk_size: Option<u64>,
    /// Number of lines that stay together in a chunk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chunk_group: Option<u32>,
    /// True if each chunk begins with the first line of the file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub heading: bool,
    /// True if the first line of each output is a heading, which the result has only once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub output_heading: bool,
    /// Shell command that gets the output of all pieces, and their files in `{results}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<String>,
    /// Id of the complete upload with the computation's files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
    /// Number of workers while there is work; by default 1 to 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<WorkersForm>)]
    pub workers: Option<Workers>,
    /// Environment variables of the commands.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// Names of further variables, whose values are in the part `secrets`. Without that, the task keeps its values.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub secret: BTreeSet<String>,
    /// Name of a Secret in the tenant's namespace with the login for the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_secret: Option<String>,
    /// Volumes of the tenant for the workers, each as `CLAIM:PATH` or `CLAIM:PATH:ro`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(example = json!(["datasets:/data:ro"]))]
    pub mount: Vec<String>,
    /// Labels that the nodes of the workers must have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node: BTreeMap<String, String>,
    /// True if the workers prefer spot nodes, and false if they never use them. By default, the installation decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spot: Option<bool>,
    /// Order among the tenant's tasks, where Kueue shares the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<Priority>,
    /// Disk space for each worker, as a Kubernetes quantity. A piece that uses more fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "20Gi")]
    pub disk: Option<String>,
    /// CPU for each worker, as a Kubernetes quantity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "500m")]
    pub cpu: Option<String>,
    /// Memory for each worker, as a Kubernetes quantity. A piece that uses more fails. With a range such as `1Gi..8Gi`, it
    /// runs again with twice as much.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "2Gi")]
    pub memory: Option<String>,
    /// NVIDIA GPUs for each worker.
    #[serde(default)]
    pub gpu: u16,
    /// Id of the user that runs the commands; by default 1000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<u32>,
    /// Time after which the computation fails, for example `2h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "2h")]
    pub time_limit: Option<String>,
    /// Time after which an attempt of a piece fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "10m")]
    pub piece_time_limit: Option<String>,
    /// Number of times that a failed piece runs again.
    #[serde(default)]
    pub retries: u16,
    /// Limit of the starts of all workers, retries included.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "5/s")]
    pub rate: Option<String>,
    /// Exit codes of a successful piece; by default 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<u32>)]
    pub ok_exit: Vec<u8>,
    /// True if the first failed piece ends the computation.
    #[serde(default)]
    pub fail_fast: bool,
    /// True if no result of an earlier revision is reused.
    #[serde(default)]
    pub again: bool,
    /// True if earlier results count although the command, the image or a file of all pieces has changed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_results: bool,
}

/// Everything that the runner needs to know about one start of a computation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSpec {
    /// The computation, with its upload and its workers.
    pub run: CommandRun,
    /// Identifies this start. It grows with each revision.
    pub start: Start,
    /// Space that the tenant has left for the outputs.
    pub max_bytes: u64,
    /// Task of the computation that `from` names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_task: Option<TaskId>,
    /// Memory of each further size of workers, for pieces that need more than the first has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub larger_memories: Vec<String>,
    /// True if the upload has requirements, so that the workers need uv.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_packages: bool,
}

/// What the manifests of a computation depend on besides its spec.
#[derive(Debug, Clone, Default)]
pub struct Installation {
    /// Image with the runner.
    pub runner_image: String,
    /// True if workers prefer spot nodes unless their computation says otherwise.
    pub prefers_spot: bool,
    /// Limits of the tenant's namespace.
    pub limits: PodLimits,
    /// Requests of the tenant's containers that name none.
    pub default_requests: DefaultRequests,
}

impl CommandRun {
    /// Creates a computation without a command and without pieces.
    pub fn new(name: TaskName, image: String) -> Self {
        Self {
            name,
            image,
            command: vec![],
            shell: None,
            commands: false,
            call: None,
            persistent: false,
            batch: None,
            null: false,
            grid: vec![],
            from: None,
            each: None,
            save: None,
            overwrite: false,
            s3_endpoint: None,
            s3_region: None,
            chunk_size: None,
            chunk_group: None,
            heading: false,
            output_heading: false,
            rate: None,
            ok_exit: vec![],
            range: None,
            split: None,
            join: None,
            upload: None,
            workers: None,
            set: BTreeMap::new(),
            secret: BTreeSet::new(),
            pull_secret: None,
            mount: vec![],
            node: BTreeMap::new(),
            spot: None,
            priority: None,
            disk: None,
            cpu: None,
            memory: None,
            gpu: 0,
            user: None,
            time_limit: None,
            piece_time_limit: None,
            retries: 0,
            fail_fast: false,
            again: false,
            keep_results: false,
        }
    }

    /// Returns true if a start has the result of the last one whenever their fields and files are equal.
    pub fn is_repeatable(&self) -> bool {
        let has_other_input = self.split.is_some() || self.from.is_some() || self.each.is_some();
        !(has_other_input || self.again || self.save.is_some() || !self.mount.is_empty())
    }

    /// Returns the number of cores that a worker asks for, rounded up.
    pub fn count_cores(&self) -> usize {
        self.cpu.as_deref().and_then(Quantity::parse).map_or(1, |cpu| cpu.to_f64().ceil() as usize)
    }
}

impl RunSpec {
    /// Returns the manifests of a computation without problems.
    pub fn write_manifests(&self, installation: &Installation) -> Vec<SourceFile> {
        manifests::write_manifests(self, installation)
    }

    /// Returns the number of sizes of workers.
    pub fn count_sizes(&self) -> u8 {
        self.larger_memories.len() as u8 + 1
    }

    /// Returns the memory that the workers of a size ask for, if they name it.
    pub fn find_memory(&self, size: u8) -> Option<&str> {
        match size.checked_sub(1) {
            Some(larger) => self.larger_memories.get(usize::from(larger)).map(String::as_str),
            None => self.run.memory.as_deref()?.split("..").next(),
        }
    }
}
