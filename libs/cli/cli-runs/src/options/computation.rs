//! Options of the commands for computations.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{
    Args,
    builder::{PathBufValueParser, TypedValueParser as _},
};
use cli_base::{
    options::{OutputTarget, parse_encoding},
    time::parse_duration,
};
use computation::Workers;
use domain::{TaskName, TaskServer};
use encoding_rs::Encoding;
use pieces::sources::NumberRange;

use super::RevisionOptions;

/// Headings of the help of `run`.
const PIECES: &str = "Pieces (choose one)";
const CLUSTER: &str = "On a cluster";
const PROGRAMS: &str = "With your own splitter, workers and joiner";

/// Options of `run`.
#[derive(Debug, Args)]
pub struct ComputationOptions {
    /// Name of the run, or of the task; with the same name again, only what is missing runs.
    pub name: TaskName,
    /// Options of a plain command.
    #[command(flatten)]
    pub pieces: PieceOptions,
    /// One piece per line that this shell command prints. With --work: arguments of the splitter.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true, help_heading = PIECES)]
    pub split: Option<String>,
    /// Shell command that reads the output of all pieces, finds their files in {results}, and prints the result or
    /// writes it to {out}. With --work: arguments of the joiner.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true)]
    pub join: Option<String>,
    /// Number of pieces that run at the same time, for example 5 or 3..15 [default: the number of cores; 1..10 on a
    /// cluster].
    #[arg(long, short_alias = 'j', alias = "jobs", value_name = "N|MIN..MAX")]
    pub workers: Option<Workers>,
    /// Environment variable of the commands; may be repeated. A new value repeats all pieces.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    pub set: Vec<(String, String)>,
    /// File or folder that all pieces read; if it changes, all run again. May be repeated. With --work: a file that
    /// all pods find in /input.
    #[arg(long, value_name = "PATH")]
    pub input: Vec<PathBuf>,
    /// Number of times that a failed piece runs again [default: 0]. With --work: the same for the splitter and the
    /// joiner [default: 3].
    #[arg(long, value_name = "N")]
    pub retries: Option<u16>,
    /// Time after which the run fails, for example 2h. With --work: the same for the splitter and for the joiner, which
    /// also waits for the workers.
    #[arg(long, value_name = "TIME")]
    pub time_limit: Option<String>,
    /// Run on the cluster, in this container image, for example python:3.14-slim.
    #[arg(long, value_name = "IMAGE", help_heading = CLUSTER)]
    pub image: Option<String>,
    /// CPU for each pod, for example 2 or 500m.
    #[arg(long, value_name = "AMOUNT", help_heading = CLUSTER)]
    pub cpu: Option<String>,
    /// Memory for each pod, for example 4Gi.
    #[arg(long, value_name = "AMOUNT", help_heading = CLUSTER)]
    pub memory: Option<String>,
    /// NVIDIA GPUs for each worker.
    #[arg(long, value_name = "N", default_value_t = 0, help_heading = CLUSTER)]
    pub gpu: u16,
    /// Time to wait. After that, the exit code is 3, and the server carries on [default: none; with --work, 15m].
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = CLUSTER)]
    pub timeout: Option<Duration>,
    /// Arguments of the workers, which take the pieces from the queue `work`. They are split like in a shell, but no
    /// shell runs; write a variable as $(NAME).
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, conflicts_with_all = PLAIN_ONLY, help_heading = PROGRAMS)]
    pub work: Option<String>,
    /// Another image for the splitter.
    #[arg(long, value_name = "IMAGE", help_heading = PROGRAMS)]
    pub split_image: Option<String>,
    /// Another image for the workers.
    #[arg(long, value_name = "IMAGE", conflicts_with_all = PLAIN_ONLY, help_heading = PROGRAMS)]
    pub work_image: Option<String>,
    /// Another image for the joiner.
    #[arg(long, value_name = "IMAGE", help_heading = PROGRAMS)]
    pub join_image: Option<String>,
    /// Servers that Marea provides, separated by commas: rabbitmq, redis, storage [default: all that are set up for
    /// tasks].
    #[arg(long, value_name = "SERVERS", value_delimiter = ',', help_heading = PROGRAMS)]
    pub needs: Vec<TaskServer>,
    /// Write the manifests into this folder, to continue by hand, and run nothing.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["wait", "RevisionOptions"], help_heading = PROGRAMS)]
    pub export: Option<PathBuf>,
    /// Wait until the computation has finished, and report each step. A plain command waits anyway.
    #[arg(long, short, conflicts_with = "detach", help_heading = PROGRAMS)]
    pub wait: bool,
    /// Options of the revision.
    #[command(flatten, next_help_heading = CLUSTER)]
    pub revision_options: RevisionOptions,
}

/// Options that only a plain command has.
const PLAIN_ONLY: [&str; 17] = [
    "command",
    "commands",
    "null",
    "keep_results",
    "shell",
    "each",
    "lines",
    "rows",
    "range",
    "encoding",
    "dry_run",
    "fail_fast",
    "piece_time_limit",
    "again",
    "save",
    "user",
    "detach",
];

/// Options of `run` for a plain command.
#[derive(Debug, Args)]
pub struct PieceOptions {
    /// Program and arguments, run without a shell. {} is the piece, {name} its file name, {stem} that name without the
    /// extension, {index} its position from 0, {COLUMN} a cell of its row, and {out} an empty folder for its files.
    /// {.}, {/}, {//} and {/.} are as in GNU parallel. Without a placeholder, the piece is appended. For the text {name} itself, write {{name}}.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
    /// The command as text for a shell, for pipes; bash runs it if it has the syntax of bash. Placeholders need no quotes.
    #[arg(long, value_name = "TEXT", conflicts_with = "command")]
    pub shell: Option<OsString>,
    /// Run each line of --lines or --split as a whole command for a shell.
    #[arg(long, conflicts_with_all = ["command", "shell", "each", "rows", "range"])]
    pub commands: bool,
    /// Zero bytes end the lines of --lines or --split, as from `find -print0`.
    #[arg(long, short = '0', conflicts_with_all = ["each", "rows", "range", "encoding"])]
    pub null: bool,
    /// One piece per file, in sorted order: files, folders with their subfolders, or patterns such as 'data/**/*.csv'.
    #[arg(long, value_name = "PATH", num_args = 1.., help_heading = PIECES)]
    pub each: Vec<PathBuf>,
    /// One piece per line of a file, or of stdin for `-`.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub lines: Option<PathBuf>,
    /// One piece per row of a CSV table with a heading.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub rows: Option<PathBuf>,
    /// One piece per whole number, both ends included; 001..100 keeps the zeros.
    #[arg(long, value_name = "A..B", allow_hyphen_values = true, help_heading = PIECES)]
    pub range: Option<NumberRange>,
    /// Where the files of the result go.
    #[command(flatten)]
    pub saving: SaveOptions,
    /// Print the commands, say which would run and why, and run no piece.
    #[arg(long)]
    pub dry_run: bool,
    /// Run all pieces, also those that have a result.
    #[arg(long)]
    pub again: bool,
    /// Keep the earlier results although the command or a file of all pieces has changed, such as a comment in a script.
    /// They also count at later starts.
    #[arg(long, conflicts_with = "again")]
    pub keep_results: bool,
    /// Stop at the first failed piece.
    #[arg(long)]
    pub fail_fast: bool,
    /// Time after which an attempt of a piece fails, for example 10m.
    #[arg(long, value_name = "TIME")]
    pub piece_time_limit: Option<String>,
    /// Encoding of --lines or --rows, for example windows-1252 [default: from the byte-order mark, or UTF-8].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Return when the task is accepted, without waiting.
    #[arg(long, help_heading = CLUSTER)]
    pub detach: bool,
    /// Id of the user that runs the commands [default: 1000].
    #[arg(long, value_name = "ID", help_heading = CLUSTER)]
    pub user: Option<u32>,
}

/// Options for saving the files of a result.
#[derive(Debug, Args)]
pub struct SaveOptions {
    /// Write the files of the result into this folder.
    #[arg(long, value_name = "DIR")]
    pub save: Option<PathBuf>,
    /// Let --save replace files that this run did not write.
    #[arg(long, requires = "save")]
    pub overwrite: bool,
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Options of `result`.
#[derive(Debug, Args)]
pub struct ResultOptions {
    /// Name or id of the task, or name of a run in this folder.
    pub task: String,
    /// File to write, also if it exists; `-` for stdout [default: text to the terminal, other results to a new file].
    // Takes the place of the global option, so the types of both must be the same.
    #[arg(long, short, value_name = "FILE", value_parser = PathBufValueParser::new().map(OutputTarget::File))]
    pub output: Option<OutputTarget>,
    /// Where the files of the result go.
    #[command(flatten)]
    pub saving: SaveOptions,
    /// Use a run on this computer, without asking a server.
    #[arg(long)]
    pub local: bool,
}
