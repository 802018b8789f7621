//! Progress and outcome of a run, as the command line, the HTTP API and the web page show it.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Extent, Origin, RawText, RunCost, RunningPiece, Start, Step,
    format::{format_bytes, format_count, format_number, format_seconds, format_time},
};

/// Why a run has ended that somebody has stopped.
pub const STOPPED: &str = "the run was stopped";

/// Stage of a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
#[cfg_attr(feature = "openapi", schema(as = RunPhase))]
pub enum Phase {
    /// The pieces are not listed yet.
    #[default]
    Starting,
    /// Pieces run.
    Running,
    /// The command of `--join` runs.
    Joining,
    /// Everything has succeeded.
    Done,
    /// Ended with a failure.
    Failed,
    /// Ended from outside before it was complete.
    Interrupted,
}

impl Phase {
    /// Returns true if nothing runs any more.
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Done | Self::Failed | Self::Interrupted)
    }

    /// Returns the name, as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Joining => "joining",
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Interrupted => "interrupted",
        }
    }
}

/// A piece, or the command of `--split` or `--join`, that has failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FailedPiece {
    /// Position in the list, from 0.
    pub index: u32,
    /// Value of the piece.
    pub label: String,
    /// Exit code, signal or another reason.
    pub reason: String,
    /// Number of attempts.
    pub attempts: u32,
    /// Last lines of standard error; if that is empty, of standard output.
    pub last_lines: Vec<String>,
}

impl FailedPiece {
    /// Returns true if another piece has failed with the same messages.
    pub fn is_like(&self, other: &Self) -> bool {
        (&self.reason, &self.last_lines) == (&other.reason, &other.last_lines)
    }
}

/// What commands that succeeded have written to standard error. It may be the only sign of a failure within a pipe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ErrorOutput {
    /// Number of such pieces.
    pub pieces: u32,
    /// True if the command of `--join` has written some.
    pub has_join: bool,
    /// Position of the piece that wrote `line`.
    pub index: u32,
    /// Value of that piece, or `--join`.
    pub label: String,
    /// The last line of the first such piece.
    pub line: String,
}

impl ErrorOutput {
    /// Returns who has written to standard error, and one line of it.
    pub fn describe(&self) -> String {
        let pieces = (self.pieces > 0).then(|| format_count(self.pieces, "successful piece"));
        let writers: Vec<String> = pieces
            .into_iter()
            .chain(self.has_join.then(|| "--join".to_owned()))
            .collect();
        let example = if self.line.is_empty() {
            String::new()
        } else {
            format!("; {}: {}", self.label, self.line)
        };
        format!("{} wrote to standard error{example}", writers.join(" and "))
    }
}

/// Commands that succeeded although a program within one of their pipes has ended with an error and a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PipeErrors {
    /// Number of such pieces; `--join` counts as one.
    pub pieces: u32,
    /// Position of the first.
    pub index: u32,
    /// Its value, or `--join`.
    pub label: String,
    /// Its program, exit code and message.
    pub error: String,
}

impl PipeErrors {
    /// Returns the warning.
    pub fn describe(&self) -> String {
        let Self { label, error, .. } = self;
        let step = if Step::from(self.index) == Step::Join {
            label.clone()
        } else {
            format!("the piece `{label}`")
        };
        let others = match self.pieces.saturating_sub(1) {
            0 => String::new(),
            others => format!(
                ", as do {} with such errors",
                format_count(others, "other piece")
            ),
        };
        format!(
            "warning: {step} counts as done{others}, although {error}; --pipefail makes that a failure"
        )
    }
}

/// File of the result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ResultFile {
    /// Path. Control characters and bytes that are not UTF-8 are escaped.
    pub path: String,
    /// Size.
    pub bytes: u64,
    /// Position of the piece that wrote it.
    pub index: u32,
    /// Where Marea keeps it. Not meant for clients.
    #[cfg_attr(feature = "openapi", schema(value_type = Object))]
    pub place: Extent,
}

/// Number of workers at one time.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct WorkerSample {
    /// Seconds since the start.
    pub seconds: f64,
    /// Number of workers from then on.
    pub workers: u32,
}

/// Pieces that have succeeded on a larger worker than the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LargePieces {
    /// Memory of that worker, as a Kubernetes quantity.
    pub memory: String,
    /// Number of these pieces.
    pub pieces: u32,
    /// Value of one of them.
    pub label: String,
}

impl LargePieces {
    /// Returns for example `3 pieces (such as a.tif) needed a worker with 4Gi`.
    pub fn describe(&self) -> String {
        let example = if self.pieces > 1 { "such as " } else { "" };
        format!(
            "{} ({example}{}) needed a worker with {}",
            format_count(self.pieces, "piece"),
            self.label,
            self.memory
        )
    }
}

/// What is still stored of the last start that listed its pieces.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EarlierResult {
    /// Number of its pieces.
    pub total: u32,
    /// Pieces that have succeeded.
    pub done: u32,
    /// Number of its files.
    pub file_count: u64,
    /// Number of its folders that are empty or have permissions of their own.
    pub folder_count: u64,
}

/// Progress and outcome of the latest start of a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct RunStatus {
    /// Name of the run.
    pub name: String,
    /// Command of the pieces.
    pub command: String,
    /// Time of the start, in milliseconds since 1970.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub start: Start,
    /// Seconds from the start to the last report.
    pub seconds: f64,
    /// Stage.
    pub phase: Phase,
    /// Number of pieces.
    pub total: u32,
    /// Pieces that have succeeded, including the reused ones.
    pub done: u32,
    /// Pieces that have failed.
    pub failed: u32,
    /// Pieces whose result is from an earlier start.
    pub reused: u32,
    /// Number of pieces from the beginning of the list that have all ended.
    pub ended_in_order: u32,
    /// Position of the first piece whose output begins with a heading.
    pub heading_piece: Option<u32>,
    /// Up to 20 of the pieces that run, the oldest first.
    pub running: Vec<RunningPiece>,
    /// Pieces per second, lately.
    pub rate: Option<f64>,
    /// Estimated time until the last piece ends.
    pub seconds_left: Option<f64>,
    /// Number of workers over time.
    pub workers: Vec<WorkerSample>,
    /// CPU time of the commands that ran during this start.
    pub cpu_seconds: f64,
    /// Upper bound of the memory of the largest piece.
    pub memory_bytes: u64,
    /// One character per piece or group of pieces, in their order: `.` waiting, `+` partly done, `#` done, `!` failed.
    pub map: String,
    /// Remarks, such as why everything runs again.
    pub notes: Vec<String>,
    /// Why the run has failed or was interrupted.
    pub error: Option<String>,
    /// True if a local run has failed because the results of its successful commands are not current.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
    /// The first 20 failed pieces.
    pub failures: Vec<FailedPiece>,
    /// Standard error of the commands that have succeeded, if there is any.
    pub error_output: Option<ErrorOutput>,
    /// The first 20 files whose name another piece had taken.
    pub conflicts: Vec<String>,
    /// True if the result is that of `--join`.
    pub joined: bool,
    /// Size of the result's standard output.
    pub output_bytes: u64,
    /// Number of the result's files.
    pub file_count: u64,
    /// Number of its folders that are empty or have permissions of their own.
    pub folder_count: u64,
    /// The first 100 files of the result.
    pub files: Vec<ResultFile>,
    /// Size of everything that the pieces and `--join` wrote, with the earlier results that are kept.
    pub stored_bytes: u64,
    /// What the run, or a part of it, waits for on a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// Pieces that needed more memory than the first workers have.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub large_pieces: Vec<LargePieces>,
    /// The result that can be read as long as this start has not listed its pieces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier: Option<EarlierResult>,
    /// What the pods have reserved, when a run on a cluster has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost: Option<RunCost>,
    /// How the run was started. Locally, the commit is that of the latest start that has computed a result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// Times at which the oldest and the newest result were computed, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Vec<u64>>))]
    pub computed: Option<[u64; 2]>,
    /// Errors within the pipes of commands that have succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pipe_errors: Option<PipeErrors>,
    /// Up to 5 files that pieces on a cluster have left outside `{out}`, and that are not part of the result.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>))]
    pub stray_files: Vec<RawText>,
    /// Up to 200 paths below the working folder that the first pieces on a cluster have looked for in vain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>))]
    pub sought_files: Vec<RawText>,
}

impl RunStatus {
    /// Returns the time of the start.
    pub fn started(&self) -> Timestamp {
        Timestamp::from_millisecond(self.start as i64).unwrap_or_default()
    }

    /// Returns the number of pieces that have neither succeeded nor failed.
    pub fn count_unfinished(&self) -> u32 {
        self.total
            .saturating_sub(self.done.saturating_add(self.failed))
    }

    /// Returns true if the result has files or folders to save.
    pub fn has_files(&self) -> bool {
        self.file_count > 0 || self.folder_count > 0
    }

    /// Returns what a later start finds of this one, or of one before it.
    pub fn to_earlier(&self) -> Option<EarlierResult> {
        let Self {
            total,
            done,
            file_count,
            folder_count,
            earlier,
            ..
        } = *self;
        (total > 0)
            .then_some(EarlierResult {
                total,
                done,
                file_count,
                folder_count,
            })
            .or(earlier)
    }

    /// Returns the status of a start that has reused everything of this complete one.
    #[must_use]
    pub fn into_repeated(self) -> Self {
        let unused = Self::default();
        Self {
            reused: self.done,
            seconds: unused.seconds,
            cpu_seconds: unused.cpu_seconds,
            rate: unused.rate,
            workers: unused.workers,
            notes: unused.notes,
            ..self
        }
    }

    /// Returns why the run has failed, with its first failed piece, in one line.
    pub fn summarize_failure(&self) -> String {
        let error = self
            .error
            .iter()
            .flat_map(|error| error.lines())
            .next()
            .unwrap_or_default();
        let Some(failed) = self.failures.first() else {
            return error.to_owned();
        };

        let line = failed
            .last_lines
            .last()
            .filter(|line| !failed.reason.contains(line.trim()));
        let line = line
            .map(|line| format!(": {}", line.trim()))
            .unwrap_or_default();

        if error.contains(&failed.reason) {
            format!("{error}{line}")
        } else {
            format!("{error}; {}: {}{line}", failed.label, failed.reason)
        }
    }

    /// Ends a run that has not ended by itself.
    pub fn end(&mut self, phase: Phase, error: impl Into<String>) {
        if !self.phase.has_ended() {
            self.phase = phase;
            self.error = Some(error.into());
            self.seconds_left = None;
            self.running.clear();
            self.waiting = None;
        }
    }

    /// Returns the counts: `197 of 200 pieces done, 3 failed, 50 reused`.
    pub fn describe_counts(&self) -> String {
        let done = format!(
            "{} of {} done",
            format_number(self.done),
            format_count(self.total, "piece")
        );
        let failed = if self.failed > 0 {
            format!(", {} failed", format_number(self.failed))
        } else {
            String::new()
        };
        format!("{done}{failed}, {} reused", format_number(self.reused))
    }

    /// Returns the warning about the files that pieces have left outside `{out}`.
    pub fn describe_stray_files(&self) -> Option<String> {
        let first = self.stray_files.first()?;
        let names: Vec<String> = self.stray_files.iter().map(RawText::to_string).collect();
        let pattern = match (first.as_path().iter().count(), first.as_path().extension()) {
            (1, Some(extension)) => RawText([b"*.", extension.as_encoded_bytes()].concat()),
            _ => RawText::from(first.as_path().iter().next().unwrap_or_default().to_owned()),
        };
        Some(format!(
            "warning: files outside {{out}} end with their pod, and are not part of the result: {}; add --collect {}, or \
             write them to {{out}}",
            names.join(", "),
            pattern.quote()
        ))
    }

    /// Returns when the results were computed.
    pub fn describe_computed(&self) -> Option<String> {
        let [first, last] = self.computed?.map(format_time);
        Some(if first == last {
            format!("{first} UTC")
        } else {
            format!("{first} to {last} UTC")
        })
    }

    /// Returns duration, CPU time and memory.
    pub fn describe_usage(&self) -> String {
        let times = format!(
            "{}, CPU time {}",
            format_seconds(self.seconds),
            format_seconds(self.cpu_seconds)
        );
        match self.memory_bytes {
            0 => times,
            bytes => format!(
                "{times}, largest piece at most {}",
                format_bytes(bytes.next_multiple_of(1 << 20))
            ),
        }
    }
}
