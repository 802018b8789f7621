//! Computations that consist of one command, which the runner executes for each piece.

mod description;
mod manifests;
mod problems;
mod reuse;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use domain::{SourceFile, TaskId, TaskName};
use pieces::Start;
use schema::quantity::Quantity;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::{
    manifests::{FAILED_EXIT_CODE, RUNNER_FOLDER, SPEC_VARIABLE, read_run_spec},
    reuse::{UploadedFiles, list_seen_paths},
};
use crate::{Workers, workers::WorkersForm};

/// Maximum number of pieces on a cluster. The coordinator and the readers of a result need memory for each.
pub const MAX_CLUSTER_PIECES: u32 = 1_000_000;
/// Maximum number of workers if a computation names none, unless the tenant's limit is lower.
pub const DEFAULT_MAX_WORKERS: u32 = 10;
/// Maximum number of retries of a piece.
pub const MAX_RETRIES: u16 = 100;

/// A computation that runs one command for each piece.
///
/// The pieces come from `range`, `split`, `from` or `grid`, or from files of the upload with the role `each`, `lines`,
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
    /// CPU for each worker, as a Kubernetes quantity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "500m")]
    pub cpu: Option<String>,
    /// Memory for each worker, as a Kubernetes quantity. A piece that uses more fails.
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

    /// Returns the number of cores that a worker asks for, rounded up.
    pub fn count_cores(&self) -> usize {
        self.cpu.as_deref().and_then(Quantity::parse).map_or(1, |cpu| cpu.to_f64().ceil() as usize)
    }
}

impl RunSpec {
    /// Returns the manifests of a computation without problems. `runner_image` contains the runner.
    pub fn write_manifests(&self, runner_image: &str) -> Vec<SourceFile> {
        manifests::write_manifests(self, runner_image)
    }
}
