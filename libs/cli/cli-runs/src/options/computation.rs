//! Options of the commands for computations.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    sync::LazyLock,
    time::Duration,
};

use clap::{
    Args,
    builder::{
        OsStringValueParser, PathBufValueParser, PossibleValuesParser, TypedValueParser as _,
    },
};
use cli_base::{
    options::{OutputTarget, parse_encoding},
    time::parse_duration,
};
use encoding_rs::Encoding;
use pieces::{
    RawText, RunOptions,
    options::{CLUSTER, FAILURES, PIECES, RESULT, WORK},
    pattern::PathPattern,
    results::TableFormat,
};
use task_model::{RunName, TaskServer};

use super::RevisionOptions;

/// Heading in the help of `run`.
const PROGRAMS: &str = "With your own splitter, workers and joiner";

/// Options of `run`.
#[derive(Debug, Args)]
pub struct ComputationOptions {
    /// Name of the run; with the same name again, only the missing pieces run.
    pub name: RunName,
    /// Options of a plain command.
    #[command(flatten)]
    pub pieces: PieceOptions,
    /// Options that the HTTP interface has, too.
    #[command(flatten)]
    pub run: RunOptions,
    /// Run on the cluster, in this container image.
    ///
    /// For example python:3.15-slim.
    #[arg(long, value_name = "IMAGE", help_heading = WORK)]
    pub image: Option<String>,
    /// File or folder that all pieces read; if it changes, all run again. May be repeated. With --work: a file that
    /// all pods find in /input.
    #[arg(long, value_name = "PATH", help_heading = WORK)]
    pub input: Vec<PathBuf>,
    /// Time to wait. After that, the exit code is 3, and the server carries on [default: none; with --work, 15m].
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = CLUSTER)]
    pub timeout: Option<Duration>,
    /// Arguments of the workers, which take the pieces from the queue `work`. They are split like in a shell, but no
    /// shell runs; write a variable as $(NAME).
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, conflicts_with_all = PLAIN_ONLY.iter(), help_heading = PROGRAMS)]
    pub work: Option<String>,
    /// Another image for the splitter.
    #[arg(long, value_name = "IMAGE", help_heading = PROGRAMS)]
    pub split_image: Option<String>,
    /// Another image for the workers.
    #[arg(long, value_name = "IMAGE", conflicts_with_all = PLAIN_ONLY.iter(), help_heading = PROGRAMS)]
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
    /// Delete the task with its results after this time, for example 7d. A later run without this option ends the
    /// lifetime.
    #[arg(long, value_name = "TIME", value_parser = super::parse_lifetime, conflicts_with = "export", help_heading = CLUSTER)]
    pub delete_after: Option<String>,
}

impl ComputationOptions {
    /// Returns the options of the revision that runs the computation on a cluster.
    pub fn to_revision_options(&self) -> client::RevisionOptions {
        client::RevisionOptions {
            delete_after: self.delete_after.clone(),
            ..self.revision_options.clone().into()
        }
    }
}

/// Options that `-h` shows, in this order. Most runs need no others.
pub const COMMON_RUN_OPTIONS: [&str; 21] = [
    "name",
    "command",
    "each",
    "lines",
    "rows",
    "range",
    "grid",
    "chunks",
    "from",
    "split",
    "shell",
    "call",
    "persistent",
    "batch",
    "workers",
    "image",
    "dry_run",
    "save",
    "stream",
    "join",
    "help",
];

/// Options of a plain command that also go with `--work`.
const WORK_OPTIONS: [&str; 9] = [
    "split",
    "join",
    "workers",
    "set",
    "cpu",
    "memory",
    "gpu",
    "retries",
    "time_limit",
];

/// Options that only a plain command has.
static PLAIN_ONLY: LazyLock<Vec<clap::Id>> = LazyLock::new(|| {
    let parser = RunOptions::augment_args(PieceOptions::augment_args(clap::Command::new("run")));
    parser
        .get_arguments()
        .map(|option| option.get_id().clone())
        .filter(|id| !WORK_OPTIONS.contains(&id.as_str()))
        .collect()
});

/// Options of `run` for a plain command that concern this computer: its files, their encodings and the terminal.
#[derive(Debug, Args)]
pub struct PieceOptions {
    /// Program and arguments; {} is the piece, and {out} a folder for its files.
    ///
    /// No shell runs. {name} is the file name of the piece, {stem} that name without the extension, {index} its number
    /// from 0, and {COLUMN} a cell of its row or a value of --grid. {.}, {/}, {//} and {/.} are as in GNU parallel.
    /// Without a placeholder, the piece is appended. For the text {name} itself, write {{name}}.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
    /// Each file in these folders, files or patterns.
    ///
    /// In sorted order, with subfolders. Put quotes around a pattern such as 'data/**/*.csv'. With s3://BUCKET/PREFIX, each
    /// object there; {} is a copy of it.
    #[arg(long, value_name = "PATH", num_args = 1.., help_heading = PIECES)]
    pub each: Vec<PathBuf>,
    /// Each line of a file, or of stdin for `-`.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub lines: Option<PathBuf>,
    /// Each row of a CSV table or of JSON Lines; {COLUMN} is a cell.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub rows: Option<PathBuf>,
    /// Each part of a large text, on standard input.
    ///
    /// The file, or stdin for `-`, may be compressed with gzip or zstd. It is cut at line ends, but never within a quoted
    /// cell, or a record of FASTA or FASTQ.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub chunks: Option<PathBuf>,
    /// Encoding of --lines or --rows, for example windows-1252 [default: from the byte-order mark, or UTF-8].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding, help_heading = PIECES)]
    pub encoding: Option<&'static Encoding>,
    /// The command as text for a shell, for pipes.
    ///
    /// bash runs it if it has the syntax of bash. Placeholders need no quotes.
    #[arg(long, value_name = "TEXT", conflicts_with = "command", help_heading = WORK)]
    pub shell: Option<OsString>,
    /// Install these Python packages for the commands, with uv [default: those in the inline metadata of the script].
    #[arg(long, value_name = "FILE", help_heading = WORK)]
    pub requirements: Option<PathBuf>,
    /// Folder that `marea.Pool` has filled for the workers on a cluster.
    #[arg(long, value_name = "DIR", hide = true, requires = "image")]
    pub attach: Option<PathBuf>,
    /// Print the commands, say which would run and why.
    #[arg(long, help_heading = WORK)]
    pub dry_run: bool,
    /// Where the files of the result go.
    #[command(flatten, next_help_heading = RESULT)]
    pub saving: SaveOptions,
    /// Print the outputs in order as they finish.
    ///
    /// On this computer, pieces also start while --lines - is still reading.
    #[arg(long, conflicts_with_all = ["join", "detach"], help_heading = RESULT)]
    pub stream: bool,
    /// Do not run pieces again when these files or variables change; may be repeated.
    ///
    /// A pattern without a slash, such as '*.log', matches a name in any folder. A folder includes everything in it. A
    /// variable is given by its name, or by a pattern such as 'CI_*'. Only on this computer.
    #[arg(long, value_name = "PATTERN", value_parser = OsStringValueParser::new().try_map(parse_ignored), help_heading = FAILURES)]
    pub ignore: Vec<RawText>,
    /// Return when the task is accepted, without waiting.
    #[arg(long, help_heading = CLUSTER)]
    pub detach: bool,
    /// Prefer spot nodes for the workers [default: the operator's choice].
    #[arg(long, overrides_with = "no_spot", help_heading = CLUSTER)]
    pub spot: bool,
    /// Keep the workers off spot nodes.
    #[arg(long, overrides_with = "spot", help_heading = CLUSTER)]
    pub no_spot: bool,
}

/// Checks a pattern of `--ignore`. A shell leaves `~` in quotes as it is.
fn parse_ignored(text: OsString) -> Result<RawText, &'static str> {
    let below_home = Path::new(&text)
        .strip_prefix("~")
        .ok()
        .zip(std::env::home_dir());
    let text = below_home.map_or_else(
        || RawText::from(text.clone()),
        |(rest, home)| home.join(rest).as_path().into(),
    );
    PathPattern::parse(&text.0, true)
        .map(|_| text)
        .ok_or("expected a name, a folder or a pattern, such as '*.log'")
}

/// Options of `explain`.
#[derive(Debug, Args)]
pub struct ExplainOptions {
    /// Name of a run in this folder.
    pub name: String,
    /// The piece: its value, its index from 0 such as '#3', or `join`.
    #[arg(
        long,
        value_name = "PIECE",
        default_value = "#0",
        allow_hyphen_values = true
    )]
    pub piece: String,
    /// Accepted as by the other commands; only runs on this computer are observed.
    #[arg(long, hide = true)]
    pub local: bool,
}

/// Options for saving the files of a result.
#[derive(Debug, Args)]
pub struct SaveOptions {
    /// Write the files of the result into this folder, or to s3://BUCKET/PREFIX.
    #[arg(long, value_name = "DIR")]
    pub save: Option<PathBuf>,
    /// Let --save replace files that this run did not write.
    #[arg(long, requires = "save")]
    pub overwrite: bool,
    /// Remove the unchanged files that this run has saved there before and no longer makes.
    #[arg(long, requires = "save")]
    pub prune_saved: bool,
}

/// Options of `clean`.
#[derive(Debug, Args)]
pub struct CleanOptions {
    /// Free the space, instead of only listing it.
    #[arg(long, short)]
    pub yes: bool,
    /// Accepted as by the other commands; only runs on this computer are cleaned.
    #[arg(long, hide = true)]
    pub local: bool,
}

/// Options of `stop`.
#[derive(Debug, Args)]
pub struct StopOptions {
    /// Name or id of the task, or name of a run in this folder.
    pub task: String,
    /// Stop a run on this computer, without asking a server.
    #[arg(long)]
    pub local: bool,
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
    /// Print a table with one row per piece: its values, state, exit code, seconds, memory and output. An output that
    /// is a JSON object becomes columns.
    #[arg(long, value_name = "FORMAT", value_parser = PossibleValuesParser::new(["csv", "jsonl"]).map(|name| {
        if name == "csv" { TableFormat::Csv } else { TableFormat::Jsonl }
    }))]
    pub table: Option<TableFormat>,
    /// Use a run on this computer, without asking a server.
    #[arg(long)]
    pub local: bool,
}
