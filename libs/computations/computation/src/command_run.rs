//! Computations that consist of one command, which the runner executes for each piece.

mod description;
mod fields;
mod manifests;
#[cfg(feature = "openapi")]
mod openapi;
mod piece_files;
mod placement;
mod problems;
mod resources;
mod reuse;
mod secrets;
#[cfg(test)]
mod tests;
mod waiting;
mod waste;

use pieces::{RunOptions, Start};
use schema::quantity::Quantity;
use serde::{Deserialize, Serialize};
use task_model::{SourceFile, TaskId, TaskName, access::DefaultRequests, api::PodLimits};

pub use self::{
    manifests::{
        PROGRAM_FOLDER, QUEUE_VARIABLE, RUNNER_FOLDER, SIZE_VARIABLE, SPEC_VARIABLE, find_run_spec,
        is_repetition, read_pod_spec, read_run_spec,
    },
    piece_files::{PieceFiles, PiecePath, PiecePathFinder, list_seen_paths},
    resources::list_memories,
    reuse::UploadedFiles,
    secrets::{INDEX_VARIABLE, SECRET_PREFIX, SecretValues, looks_secret},
};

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
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CommandRun {
    /// Name of the task. The names of its objects begin with it.
    pub name: TaskName,
    /// Container image in which the commands run. Its entry point is not used.
    pub image: String,
    /// All other fields.
    #[serde(flatten)]
    pub options: RunOptions,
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
    /// Returns the digest in the name of the image. Without one, only a node knows which image the name stands for.
    pub fn find_digest(&self) -> Option<&str> {
        Some(self.image.split_once('@')?.1)
    }

    /// Returns true if each worker asks the registry for the image. Kubernetes would use a node's older copy of a tag.
    /// Nobody pushes a name of their own without a slash or below `localhost/`, but nodes may have loaded it.
    pub fn asks_registry(&self) -> bool {
        self.find_digest().is_none()
            && self.image.contains('/')
            && !self.image.starts_with("localhost/")
    }

    /// Returns true if a start has the result of the last one whenever their fields and files are equal.
    pub fn is_repeatable(&self) -> bool {
        let has_other_input = self.options.split.is_some()
            || self.options.from.is_some()
            || self.options.each.is_some();
        !(has_other_input
            || self.find_digest().is_none()
            || self.options.again
            || self.options.save.is_some()
            || !self.options.mount.is_empty())
    }

    /// Returns true if two computations differ at most in how they were started.
    pub fn is_like(&self, other: &Self) -> bool {
        let options = RunOptions {
            origin: other.options.origin.clone(),
            ..self.options.clone()
        };
        self.name == other.name && self.image == other.image && options == other.options
    }

    /// Returns the number of cores that a worker asks for, rounded up.
    pub fn count_cores(&self) -> usize {
        self.options
            .cpu
            .as_deref()
            .and_then(Quantity::parse)
            .map_or(1, |cpu| cpu.to_f64().ceil() as usize)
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
            Some(larger) => self
                .larger_memories
                .get(usize::from(larger))
                .map(String::as_str),
            None => self.run.options.memory.as_deref()?.split("..").next(),
        }
    }
}
