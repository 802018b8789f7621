//! Options of the commands for computations.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{
    Args,
    builder::{PathBufValueParser, PossibleValuesParser, TypedValueParser as _},
};
use cli_base::{
    options::{OutputTarget, parse_encoding},
    time::parse_duration,
};
use computation::Workers;
use domain::api::Priority;
use domain::{RunName, TaskServer};
use encoding_rs::Encoding;
use pieces::{
    PythonFunction, Rate,
    results::TableFormat,
    sources::{GridAxis, NumberRange},
};

use super::RevisionOptions;

/// Headings of the help of `run`.
const PIECES: &str = "Pieces (choose one; --grid also goes with another)";
const WORK: &str = "Work";
const RESULT: &str = "Result";
const FAILURES: &str = "Failures and reuse";
const CLUSTER: &str = "On a cluster";
const PROGRAMS: &str = "With your own splitter, workers and joiner";

/// Options of `run`.
#[derive(Debug, Args)]
pub struct ComputationOptions {
    /// Name of the run; with the same name again, only the missing pieces run.
    pub name: RunName,
    /// Options of a plain command.
    #[command(flatten)]
    pub pieces: PieceOptions,
    /// Each line that this shell command prints.
    ///
    /// With --work: arguments of the splitter.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true, help_heading = PIECES)]
    pub split: Option<String>,
    /// Shell command that combines the outputs of all pieces.
    ///
    /// It reads them on standard input, finds the files in {results}, and prints the result or writes it to {out}. With
    /// --work: arguments of the joiner.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true, help_heading = RESULT)]
    pub join: Option<String>,
    /// Number of pieces that run at the same time.
    ///
    /// For example 5 or 3..15; also -j. Each finds its number in MAREA_WORKER [default: what fits the cores, --cpu,
    /// --memory and --gpu; 1..10 on a cluster].
    #[arg(long, short_alias = 'j', alias = "jobs", value_name = "N|MIN..MAX", help_heading = WORK)]
    pub workers: Option<Workers>,
    /// Run on the cluster, in this container image.
    ///
    /// For example python:3.14-slim.
    #[arg(long, value_name = "IMAGE", help_heading = WORK)]
    pub image: Option<String>,
    /// Environment variable of the commands; may be repeated. A new value repeats all pieces.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable, help_heading = WORK)]
    pub set: Vec<(String, String)>,
    /// File or folder that all pieces read; if it changes, all run again. May be repeated. With --work: a file that
    /// all pods find in /input.
    #[arg(long, value_name = "PATH", help_heading = WORK)]
    pub input: Vec<PathBuf>,
    /// CPU for each worker, for example 2 or 500m. On this computer, it only lowers the default number of workers.
    #[arg(long, value_name = "AMOUNT", help_heading = WORK)]
    pub cpu: Option<String>,
    /// Memory for each worker, for example 4Gi. With a range such as 1Gi..8Gi, a piece that runs out of memory runs
    /// again with twice as much. On this computer, it only lowers the default number of workers.
    #[arg(long, value_name = "AMOUNT|MIN..MAX", help_heading = WORK)]
    pub memory: Option<String>,
    /// NVIDIA GPUs for each worker. On this computer, each finds its own in CUDA_VISIBLE_DEVICES.
    #[arg(long, value_name = "N", default_value_t = 0, help_heading = WORK)]
    pub gpu: u16,
    /// Number of times that a failed piece runs again, after growing pauses [default: 0]. With --work: the same for the
    /// splitter and the joiner [default: 3].
    #[arg(long, value_name = "N", help_heading = FAILURES)]
    pub retries: Option<u16>,
    /// Time after which the run fails, for example 2h. With --work: the same for the splitter and for the joiner, which
    /// also waits for the workers.
    #[arg(long, value_name = "TIME", help_heading = FAILURES)]
    pub time_limit: Option<String>,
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

/// Options that `-h` shows. Most runs need no others.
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

/// Options that only a plain command has.
const PLAIN_ONLY: [&str; 39] = [
    "priority",
    "secret",
    "requirements",
    "pull_secret",
    "mount",
    "disk",
    "node",
    "spot",
    "no_spot",
    "call",
    "persistent",
    "batch",
    "grid",
    "chunks",
    "chunk_size",
    "chunk_group",
    "heading",
    "output_heading",
    "from",
    "stream",
    "rate",
    "ok_exit",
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
    /// Each row of a CSV table; {COLUMN} is a cell.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub rows: Option<PathBuf>,
    /// Each whole number, both ends included.
    ///
    /// 001..100 keeps the zeros.
    #[arg(long, value_name = "A..B", allow_hyphen_values = true, help_heading = PIECES)]
    pub range: Option<NumberRange>,
    /// Each combination of values; {NAME} is one of them.
    ///
    /// Repeat it for each name. VALUES is a list of texts and ranges, such as adam,sgd or 1..4 or 0..1..0.25. With another
    /// source, each of its pieces runs with each combination.
    #[arg(long, value_name = "NAME=VALUES", help_heading = PIECES)]
    pub grid: Vec<GridAxis>,
    /// Each part of a large text, on standard input.
    ///
    /// The file, or stdin for `-`, may be compressed with gzip or zstd. It is cut at line ends, but never within a quoted
    /// cell.
    #[arg(long, value_name = "FILE", help_heading = PIECES)]
    pub chunks: Option<PathBuf>,
    /// Each piece of an earlier run, with its output and files.
    ///
    /// The output comes on standard input, {} is a folder with the files, and the columns carry over.
    #[arg(long, value_name = "RUN", help_heading = PIECES)]
    pub from: Option<RunName>,
    /// Largest size of a chunk, for example 500K or 64M [default: 4M].
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "chunks", help_heading = PIECES)]
    pub chunk_size: Option<u64>,
    /// Keep groups of this many lines in one chunk, for example 4 for FASTQ.
    #[arg(long, value_name = "N", requires = "chunks", help_heading = PIECES)]
    pub chunk_group: Option<u32>,
    /// Begin each chunk with the first line of the file. Where outputs repeat that line, the result has it once.
    #[arg(long, requires = "chunks", help_heading = PIECES)]
    pub heading: bool,
    /// Zero bytes end the lines of --lines or --split, as from `find -print0`.
    #[arg(long, short = '0', conflicts_with_all = ["each", "rows", "range", "chunks", "from", "encoding"], help_heading = PIECES)]
    pub null: bool,
    /// Encoding of --lines or --rows, for example windows-1252 [default: from the byte-order mark, or UTF-8].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding, help_heading = PIECES)]
    pub encoding: Option<&'static Encoding>,
    /// The command as text for a shell, for pipes.
    ///
    /// bash runs it if it has the syntax of bash. Placeholders need no quotes.
    #[arg(long, value_name = "TEXT", conflicts_with = "command", help_heading = WORK)]
    pub shell: Option<OsString>,
    /// Call a Python function; its file loads once per worker.
    ///
    /// It gets the value, or the columns as keyword arguments, converted by its annotations; a parameter `out` gets the
    /// folder for its files. A returned text is printed as a line, and anything else as a line of JSON.
    #[arg(long, value_name = "FILE:FUNCTION", conflicts_with_all = ["command", "shell", "persistent", "batch", "ok_exit"], help_heading = WORK)]
    pub call: Option<PythonFunction>,
    /// Start the command once per worker: a line in, a line out.
    ///
    /// It reads one line per piece, a row as a JSON object, and prints and flushes one line, the output of that piece.
    #[arg(long, conflicts_with_all = ["batch", "ok_exit"], help_heading = WORK)]
    pub persistent: bool,
    /// Give one command up to N pieces.
    ///
    /// {} becomes several arguments. A failed batch is halved until the bad pieces are known.
    #[arg(long, value_name = "N", help_heading = WORK)]
    pub batch: Option<u32>,
    /// Run each line of --lines or --split as a whole command for a shell.
    #[arg(long, help_heading = WORK, conflicts_with_all = [
        "command", "shell", "call", "persistent", "batch", "each", "rows", "range", "grid", "chunks", "from",
    ])]
    pub commands: bool,
    /// Pass this variable of your environment as a secret; may be repeated. It is masked in logs, and a new value repeats
    /// nothing.
    #[arg(long, value_name = "NAME", help_heading = WORK)]
    pub secret: Vec<String>,
    /// Install these Python packages for the commands, with uv [default: those in the inline metadata of the script].
    #[arg(long, value_name = "FILE", help_heading = WORK)]
    pub requirements: Option<PathBuf>,
    /// Limit the starts of all workers, retries included, for example 5/s or 100/min.
    #[arg(long, value_name = "N/UNIT", help_heading = WORK)]
    pub rate: Option<Rate>,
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
    /// Take the first line of each output for a heading, which the result has only once.
    #[arg(long, help_heading = RESULT)]
    pub output_heading: bool,
    /// Exit codes of a successful piece, for example 0,1 for grep [default: 0].
    #[arg(long, value_name = "CODES", value_delimiter = ',', help_heading = FAILURES)]
    pub ok_exit: Vec<u8>,
    /// Stop at the first failed piece.
    #[arg(long, help_heading = FAILURES)]
    pub fail_fast: bool,
    /// Time after which an attempt of a piece fails, for example 10m.
    #[arg(long, value_name = "TIME", help_heading = FAILURES)]
    pub piece_time_limit: Option<String>,
    /// Run all pieces, also those that have a result.
    #[arg(long, help_heading = FAILURES)]
    pub again: bool,
    /// Keep the earlier results although the command or a file of all pieces has changed, such as a comment in a script.
    /// They also count at later starts.
    #[arg(long, conflicts_with = "again", help_heading = FAILURES)]
    pub keep_results: bool,
    /// Return when the task is accepted, without waiting.
    #[arg(long, help_heading = CLUSTER)]
    pub detach: bool,
    /// Id of the user that runs the commands [default: 1000].
    #[arg(long, value_name = "ID", help_heading = CLUSTER)]
    pub user: Option<u32>,
    /// Kubernetes Secret of the tenant with the login for a private image.
    #[arg(long, value_name = "NAME", help_heading = CLUSTER)]
    pub pull_secret: Option<String>,
    /// Mount a PersistentVolumeClaim of the tenant, for example datasets:/data; may be repeated.
    #[arg(long, value_name = "CLAIM:PATH[:ro]", help_heading = CLUSTER)]
    pub mount: Vec<String>,
    /// Disk space for each worker, for example 20Gi. A piece that uses more fails.
    #[arg(long, value_name = "AMOUNT", help_heading = CLUSTER)]
    pub disk: Option<String>,
    /// Use only nodes with this label; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_label, help_heading = CLUSTER)]
    pub node: Vec<(String, String)>,
    /// Prefer spot nodes for the workers [default: the operator's choice].
    #[arg(long, overrides_with = "no_spot", help_heading = CLUSTER)]
    pub spot: bool,
    /// Keep the workers off spot nodes.
    #[arg(long, overrides_with = "spot", help_heading = CLUSTER)]
    pub no_spot: bool,
    /// Order among the runs of your tenant, on a cluster with fair shares [default: normal].
    #[arg(long, value_name = "low|normal|high", value_parser = parse_priority, help_heading = CLUSTER)]
    pub priority: Option<Priority>,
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
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn parse_label(text: &str) -> Result<(String, String), String> {
    parse_variable(text).map_err(|_| "expected KEY=VALUE".to_owned())
}

/// Reads a number of bytes with an optional binary unit: `500K`, `64M`, `1GiB`.
fn parse_size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit = unit.to_ascii_lowercase();
    let unit = unit.strip_suffix('b').unwrap_or(&unit);
    let power = ["", "k", "m", "g"].iter().position(|known| *known == unit.strip_suffix('i').unwrap_or(unit));
    let number = number.trim().parse::<f64>().ok().filter(|number| *number > 0.0);
    let bytes = number.zip(power).map(|(number, power)| (number * (1u64 << (10 * power)) as f64) as u64);
    bytes.ok_or_else(|| "expected a size such as 500K, 64M or 1G".to_owned())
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

fn parse_priority(name: &str) -> Result<Priority, &'static str> {
    Priority::parse(name).ok_or("expected low, normal or high")
}
