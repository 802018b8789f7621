//! Computations that consist of one command, which the runner executes for each piece.

mod manifests;
mod reuse;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use domain::{Problem, SourceFile, TaskName};
use pieces::{
    Attempts, CommandLine, PieceKind, RawText, Reuse, RunDescription, Source, Start, Template, Work,
    sources::{NumberRange, Separator},
};
use schema::quantity::Quantity;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::{
    manifests::{FAILED_EXIT_CODE, RUNNER_FOLDER, SPEC_VARIABLE, read_run_spec},
    reuse::{UploadedFiles, list_seen_paths},
};
use crate::{FileRole, Workers, check, upload::is_digest, workers::WorkersForm};

/// Maximum number of pieces on a cluster. The coordinator and the readers of a result need memory for each.
pub const MAX_CLUSTER_PIECES: u32 = 1_000_000;
/// Maximum number of workers if a computation names none, unless the tenant's limit is lower.
pub const DEFAULT_MAX_WORKERS: u32 = 10;
/// Maximum number of retries of a piece.
pub const MAX_RETRIES: u16 = 100;
/// Memory that the runner needs next to a piece.
const MIN_MEMORY_BYTES: f64 = (64 << 20) as f64;

/// A computation that runs one command for each piece.
///
/// The pieces come from `range`, from `split`, or from files of the upload with the role `each`, `lines` or `rows`.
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
            null: false,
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

    /// Returns a run in the form of the HTTP interface. Fails with a text that is not UTF-8.
    pub fn from_description(run: &RunDescription, name: TaskName, image: String) -> Result<Self, RawText> {
        let decode = |text: &RawText| String::from_utf8(text.0.clone()).map_err(|_| text.clone());
        let mut encoded = Self {
            join: run.join.as_ref().map(decode).transpose()?,
            set: run.variables.clone(),
            time_limit: run.time_limit.map(document::duration::format),
            piece_time_limit: run.attempts.time_limit.map(document::duration::format),
            retries: run.attempts.retries,
            fail_fast: run.fails_fast,
            again: run.reuse == Reuse::Nothing,
            keep_results: run.reuse == Reuse::DespiteChanges,
            null: matches!(run.source, Source::Lines(Separator::Null) | Source::Split(_, Separator::Null)),
            ..Self::new(name, image)
        };
        match &run.work {
            Work::Command(CommandLine::Words(words)) => {
                encoded.command = words.iter().map(decode).collect::<Result<_, _>>()?
            }
            Work::Command(CommandLine::Shell(text)) => encoded.shell = Some(decode(text)?),
            Work::Listed => encoded.commands = true,
        }
        match &run.source {
            Source::Range(range) => encoded.range = Some(range.to_string()),
            Source::Split(text, _) => encoded.split = Some(decode(text)?),
            Source::Files | Source::Lines(_) | Source::Rows => {}
        }
        Ok(encoded)
    }

    /// Returns what a computation without problems does. `source` is the role of the files that give the pieces.
    pub fn describe(&self, source: Option<FileRole>) -> RunDescription {
        let separator = if self.null { Separator::Null } else { Separator::Line };
        let range = self.range.as_deref().and_then(|range| range.parse().ok()).map(Source::Range);
        let split = self.split.as_deref().map(|text| Source::Split(text.into(), separator));
        let parse_limit = |text: &Option<String>| text.as_deref().and_then(document::duration::parse);
        RunDescription {
            name: self.name.to_string(),
            source: range.or(split).unwrap_or(match source {
                Some(FileRole::Lines) => Source::Lines(separator),
                Some(FileRole::Rows) => Source::Rows,
                _ => Source::Files,
            }),
            work: match &self.shell {
                _ if self.commands => Work::Listed,
                Some(text) => Work::Command(CommandLine::Shell(text.as_str().into())),
                None => {
                    Work::Command(CommandLine::Words(self.command.iter().map(|word| word.as_str().into()).collect()))
                }
            },
            join: self.join.as_deref().map(RawText::from),
            variables: self.set.clone(),
            attempts: Attempts { retries: self.retries, time_limit: parse_limit(&self.piece_time_limit) },
            time_limit: parse_limit(&self.time_limit),
            fails_fast: self.fail_fast,
            reuse: match (self.again, self.keep_results) {
                (true, _) => Reuse::Nothing,
                (false, true) => Reuse::DespiteChanges,
                (false, false) => Reuse::Unchanged,
            },
        }
    }

    /// Returns the number of cores that a worker asks for, rounded up.
    pub fn count_cores(&self) -> usize {
        self.cpu.as_deref().and_then(Quantity::parse).map_or(1, |cpu| cpu.to_f64().ceil() as usize)
    }

    /// Returns every problem, each with its field. `source` is the role of the uploaded files that give the pieces.
    pub fn find_problems(&self, source: Option<FileRole>) -> Vec<Problem> {
        let mut problems = check::find_setting_problems(&self.set, self.cpu.as_deref(), self.memory.as_deref());
        problems.extend(check::find_image_problem(&self.image).map(|problem| problem.at("image")));
        problems.extend(check::find_duration_problem("time_limit", self.time_limit.as_deref()));
        problems.extend(check::find_duration_problem("piece_time_limit", self.piece_time_limit.as_deref()));
        let mut add = |field: &str, code, message: String| problems.push(Problem::error(code, message).at(field));
        if self.memory.as_deref().and_then(Quantity::parse).is_some_and(|memory| memory.to_f64() < MIN_MEMORY_BYTES) {
            add("memory", "out_of_range", "a worker needs at least 64Mi".to_owned());
        }
        if self.retries > MAX_RETRIES {
            add("retries", "out_of_range", format!("expected at most {MAX_RETRIES} retries"));
        }
        if self.user.is_some_and(|user| i32::try_from(user).is_err()) {
            add("user", "out_of_range", format!("expected at most {}", i32::MAX));
        }
        if self.upload.as_deref().is_some_and(|id| !is_digest(id)) {
            add("upload", "upload", "expected the id of an upload".to_owned());
        }
        if [self.range.is_some(), self.split.is_some(), source.is_some()].into_iter().filter(|is| *is).count() != 1 {
            let expected =
                "expected exactly one source of pieces: `range`, `split`, or files as `each`, `lines` or `rows`";
            add("range", "pieces", expected.to_owned());
        }
        let check_range = |text: &str| text.parse::<NumberRange>()?.check(MAX_CLUSTER_PIECES).map_err(|e| e.describe());
        if let Some(Err(message)) = self.range.as_deref().map(check_range) {
            add("range", "pieces", message);
        }
        let has_list = self.split.is_some() || source == Some(FileRole::Lines);
        for (field, _) in
            [("commands", self.commands), ("null", self.null)].into_iter().filter(|(_, is_set)| *is_set && !has_list)
        {
            add(field, "pieces", "expected `split`, or a file as `lines`".to_owned());
        }
        if self.again && self.keep_results {
            add("keep_results", "command", "expected either `again` or `keep_results`".to_owned());
        }
        for (field, message) in self.find_command_problems(source) {
            add(field, "command", message);
        }
        problems
    }

    fn find_command_problems(&self, source: Option<FileRole>) -> Vec<(&'static str, String)> {
        let field = if self.shell.is_some() { "shell" } else { "command" };
        if [self.shell.is_some(), !self.command.is_empty(), self.commands].into_iter().filter(|is| *is).count() != 1 {
            return vec![(field, "expected either `command`, `shell` or `commands`".to_owned())];
        }
        if self.command.iter().chain(&self.shell).chain(&self.split).chain(&self.join).any(|text| text.contains('\0')) {
            return vec![(field, "a command cannot contain a zero byte".to_owned())];
        }
        let shell = |text: &String| CommandLine::Shell(RawText::from(text.as_str()));
        // Only the runner reads the table, and so knows its columns.
        let piece =
            (source != Some(FileRole::Rows)).then(|| self.describe(source).check_commands(&PieceKind::Lines).map(drop));
        let split = self.split.as_ref().map(|text| Template::for_split(&shell(text)).map(drop));
        let join = self.join.as_ref().map(|text| Template::for_join(&shell(text)).map(drop));
        let checked = [(field, piece), ("split", split), ("join", join)].into_iter();
        checked.filter_map(|(field, template)| Some((field, template?.err()?.describe()))).collect()
    }
}

impl RunSpec {
    /// Returns the manifests of a computation without problems. `runner_image` contains the runner.
    pub fn write_manifests(&self, runner_image: &str) -> Vec<SourceFile> {
        manifests::write_manifests(self, runner_image)
    }
}
