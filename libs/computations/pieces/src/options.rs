//! The options of a run, each declared once for the command line, the HTTP interface and the runner.
//!
//! A field `ok_exit` is the option `--ok-exit` and the JSON field `ok_exit`. Its comment describes both, unless `help`
//! words it for the command line. The command line fills the fields marked `skip` from arguments of its own.
//!
//! Stored hashes of requests depend on the fields and their order. So keep the
//! order, and give a new field `skip_serializing_if`.

mod json;
mod parsed;
mod workers;

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use task_model::{RunName, api::Priority};

pub use self::{
    parsed::Parsed,
    workers::{InvalidWorkers, Workers, WorkersForm},
};
use crate::{
    Attempts, ExitCodes, Origin, PythonFunction, Rate, Reuse,
    pattern::CollectPattern,
    sources::{ChunkRules, DEFAULT_CHUNK_BYTES, GridAxis, NumberRange, Separator},
    stored::is_default,
};

/// Heading in the help: the sources of pieces.
pub const PIECES: &str = "Pieces (choose one; --grid also goes with another)";
/// Heading in the help: the command and its resources.
pub const WORK: &str = "Work";
/// Heading in the help: the outputs.
pub const RESULT: &str = "Result";
/// Heading in the help: retries, limits and earlier results.
pub const FAILURES: &str = "Failures and reuse";
/// Heading in the help: options that a local run ignores, with a warning.
pub const CLUSTER: &str = "On a cluster";

/// Options of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RunOptions {
    /// Program and arguments, with placeholders such as `{}` and `{out}`.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub command: Vec<String>,
    /// Text for a shell, instead of `command`.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub shell: Option<String>,
    /// True if each piece is a whole command for a shell, instead of `command`. Needs `split`, or a file as `lines`.
    #[arg(long, help_heading = WORK, conflicts_with_all = [
        "command", "shell", "call", "persistent", "batch", "each", "rows", "range", "grid", "chunks", "from", "once",
    ])]
    #[arg(help = "Run each line of --lines or --split as a whole command for a shell")]
    #[serde(default, skip_serializing_if = "is_default")]
    pub commands: bool,
    /// Call a Python function; its file loads once per worker.
    ///
    /// It gets the value, or the columns as keyword arguments, converted by its annotations; a parameter `out` gets the
    /// folder for its files. A returned text is printed as a line, and anything else as a line of JSON.
    #[arg(long, value_name = "FILE:FUNCTION", conflicts_with_all = ["command", "shell", "persistent", "ok_exit"], help_heading = WORK)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "embed.py:embed"))]
    pub call: Option<Parsed<PythonFunction>>,
    /// Start the command once per worker: a line in, a line out.
    ///
    /// It reads one line per piece, a row as a JSON object, and prints and flushes one line, the output of that piece.
    #[arg(long, conflicts_with_all = ["batch", "ok_exit"], help_heading = WORK)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub persistent: bool,
    /// Give one command, or one call, up to N pieces.
    ///
    /// {} becomes several arguments; a function gets a list and returns one. A failed batch is halved until the bad pieces
    /// are known.
    #[arg(long, value_name = "N", help_heading = WORK)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub batch: Option<u32>,
    /// Run N calls at once in each process: async functions on one loop, others in threads.
    #[arg(long, value_name = "N", help_heading = WORK)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub concurrency: Option<u32>,
    /// True if zero bytes end the items of `split` or `lines`.
    #[arg(long, short = '0', conflicts_with_all = ["each", "rows", "range", "chunks", "from", "encoding"], help_heading = PIECES)]
    #[arg(help = "Zero bytes end the lines of --lines or --split, as from `find -print0`")]
    #[serde(default, skip_serializing_if = "is_default")]
    pub null: bool,
    /// Each whole number, both ends included.
    ///
    /// 001..100 keeps the zeros.
    #[arg(long, value_name = "A..B", allow_hyphen_values = true, help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "0..99"))]
    pub range: Option<Parsed<NumberRange>>,
    /// Shell command that prints one line per piece.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true, help_heading = PIECES)]
    #[arg(help = "Each line that this shell command prints")]
    #[arg(long_help = "Each line that this shell command prints.\n\n\
        With --work: arguments of the splitter.")]
    #[serde(default, skip_serializing_if = "is_default")]
    pub split: Option<String>,
    /// Each combination of values; {NAME} is one of them.
    ///
    /// Repeat it for each name. VALUES is a list of texts and ranges, such as adam,sgd or 1..4 or 0..1..0.25. With another
    /// source, each of its pieces runs with each combination.
    #[arg(long, value_name = "NAME=VALUES", help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>, example = json!(["rate=0.1,0.01", "depth=1..4"])))]
    pub grid: Vec<Parsed<GridAxis>>,
    /// Each piece of an earlier run, with its output and files.
    ///
    /// The output comes on standard input, {} is a folder with the files, and the columns carry over.
    #[arg(long, value_name = "RUN", help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub from: Option<Parsed<RunName>>,
    /// Make one piece per value of this column of the earlier run; may be repeated.
    ///
    /// The piece gets the outputs and the files of all earlier pieces with that value.
    #[arg(long, value_name = "COLUMN", help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub group_by: Vec<String>,
    /// Run the command once, without a list of inputs.
    #[arg(long, help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub once: bool,
    /// Folder or pattern in a bucket. One piece per object.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "s3://photos/2026"))]
    pub each: Option<String>,
    /// Folder in a bucket that gets the files of the result.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "s3://photos/small"))]
    pub save: Option<String>,
    /// True if `save` may replace objects that this computation did not write.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub overwrite: bool,
    /// Address of the store with these buckets, unless a variable names it; by default AWS.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub s3_endpoint: Option<String>,
    /// The same for its region; by default `us-east-1`.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub s3_region: Option<String>,
    /// Size of a chunk in bytes; by default 4 MiB.
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "chunks", help_heading = PIECES)]
    #[arg(help = "Largest size of a chunk, for example 500K or 64M [default: 4M]")]
    #[serde(default, skip_serializing_if = "is_default")]
    pub chunk_size: Option<u64>,
    /// Keep groups of this many lines in one chunk [default: a line, a row, or a record of FASTA or FASTQ].
    #[arg(long, value_name = "N", requires = "chunks", help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub chunk_group: Option<u32>,
    /// Begin each chunk with the header row of the file and the comments above it. Where outputs repeat that row, the
    /// result has it once.
    #[arg(long, requires = "chunks", help_heading = PIECES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub heading: bool,
    /// Take the first line of each output, with any comments above it, for a header row that the result has only once.
    #[arg(long, help_heading = RESULT)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub output_heading: bool,
    /// Shell command that gets the output of all pieces, and their files in `{results}`.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true, help_heading = RESULT)]
    #[arg(help = "Shell command that combines the outputs of all pieces")]
    #[arg(
        long_help = "Shell command that combines the outputs of all pieces.\n\n\
        It reads them on standard input, finds the files in {results}, and prints the result or writes \
        it to {out}. With --work: arguments of the joiner."
    )]
    #[serde(default, skip_serializing_if = "is_default")]
    pub join: Option<String>,
    /// Id of the complete upload with the computation's files.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub upload: Option<String>,
    /// Number of workers while there is work; by default 1 to 10.
    #[arg(long, short_alias = 'j', alias = "jobs", value_name = "N|MIN..MAX", help_heading = WORK)]
    #[arg(help = "Number of pieces that run at the same time")]
    #[arg(long_help = "Number of pieces that run at the same time.\n\n\
        For example 5 or 3..15; also -j. Each finds its number in MAREA_WORKER [default: what fits the \
        cores, --cpu, --memory and --gpu; 1..10 on a cluster].")]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<WorkersForm>))]
    pub workers: Option<Workers>,
    /// Environment variables of the commands.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable, help_heading = WORK)]
    #[arg(
        help = "Environment variable of the commands; may be repeated. A new value repeats all pieces"
    )]
    #[serde(default, with = "json::map", skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = BTreeMap<String, String>))]
    pub set: Vec<(String, String)>,
    /// Names of further variables, whose values are in the part `secrets`. Without that, the task keeps its values.
    #[arg(long, value_name = "NAME", help_heading = WORK)]
    #[arg(
        help = "Pass this variable of your environment as a secret; may be repeated. It is masked in logs. \
        Results are reused even if its value changes"
    )]
    #[serde(default, with = "json::set", skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = std::collections::BTreeSet<String>))]
    pub secret: Vec<String>,
    /// Kubernetes Secret of the tenant with the login for a private image.
    #[arg(long, value_name = "NAME", help_heading = CLUSTER)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub pull_secret: Option<String>,
    /// Volumes of the tenant for the workers, each as `CLAIM:PATH` or `CLAIM:PATH:ro`.
    #[arg(long, value_name = "CLAIM:PATH[:ro]", help_heading = CLUSTER)]
    #[arg(
        help = "Mount a PersistentVolumeClaim of the tenant, for example datasets:/data; may be repeated"
    )]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = json!(["datasets:/data:ro"])))]
    pub mount: Vec<String>,
    /// Labels that the nodes of the workers must have.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_label, help_heading = CLUSTER)]
    #[arg(help = "Use only nodes with this label; may be repeated")]
    #[serde(default, with = "json::map", skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = BTreeMap<String, String>))]
    pub node: Vec<(String, String)>,
    /// True if the workers prefer spot nodes, and false if they never use them. By default, the installation decides.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub spot: Option<bool>,
    /// Order among the runs of your tenant, on a cluster with fair shares [default: normal].
    #[arg(long, value_name = "low|normal|high", value_parser = parse_priority, help_heading = CLUSTER)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub priority: Option<Priority>,
    /// Disk space for each worker, for example 20Gi. A piece that uses more fails.
    #[arg(long, value_name = "AMOUNT", help_heading = CLUSTER)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "20Gi"))]
    pub disk: Option<String>,
    /// CPU for each worker, as a Kubernetes quantity.
    #[arg(long, value_name = "AMOUNT", help_heading = WORK)]
    #[arg(
        help = "CPU for each worker, for example 2 or 500m. On this computer, it only lowers the default number \
        of workers"
    )]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "500m"))]
    pub cpu: Option<String>,
    /// Memory for each worker, as a Kubernetes quantity. A piece that uses more fails. With a range such as `1Gi..8Gi`, it
    /// runs again with twice as much.
    #[arg(long, value_name = "AMOUNT|MIN..MAX", help_heading = WORK)]
    #[arg(
        help = "Memory for each worker, for example 4Gi. With a range such as 1Gi..8Gi, a piece that runs out of \
        memory runs again with twice as much. On this computer, it only lowers the default number of \
        workers"
    )]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "2Gi"))]
    pub memory: Option<String>,
    /// NVIDIA GPUs for each worker.
    #[arg(long, value_name = "N", default_value_t = 0, help_heading = WORK)]
    #[arg(
        help = "NVIDIA GPUs for each worker. On this computer, each finds its own in CUDA_VISIBLE_DEVICES"
    )]
    #[serde(default)]
    pub gpu: u16,
    /// Id of the user that runs the commands [default: 1000].
    #[arg(long, value_name = "ID", help_heading = CLUSTER)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub user: Option<u32>,
    /// Time after which the computation fails, for example `2h`.
    #[arg(long, value_name = "TIME", help_heading = FAILURES)]
    #[arg(
        help = "Time after which the run fails, for example 2h. With --work: the same for the splitter and for \
        the joiner, which also waits for the workers"
    )]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "2h"))]
    pub time_limit: Option<String>,
    /// Time after which an attempt of a piece fails, for example 10m.
    #[arg(long, value_name = "TIME", help_heading = FAILURES)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(example = "10m"))]
    pub piece_time_limit: Option<String>,
    /// Number of times that a failed piece runs again.
    #[arg(long, value_name = "N", help_heading = FAILURES)]
    #[arg(
        help = "Number of times that a failed piece runs again, after growing pauses [default: 0]. With --work: \
        the same for the splitter and the joiner [default: 3]"
    )]
    #[serde(default, with = "json::number")]
    #[cfg_attr(feature = "openapi", schema(value_type = u16))]
    pub retries: Option<u16>,
    /// Limit the starts of all workers, retries included, for example 5/s or 100/min.
    #[arg(long, value_name = "N/UNIT", help_heading = WORK)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "5/s"))]
    pub rate: Option<Parsed<Rate>>,
    /// Exit codes of a successful piece; by default 0.
    #[arg(long, value_name = "CODES", value_delimiter = ',', help_heading = FAILURES)]
    #[arg(help = "Exit codes of a successful piece, for example 0,1 for grep [default: 0]")]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<u32>))]
    pub ok_exit: Vec<u8>,
    /// Stop at the first failed piece.
    #[arg(long, help_heading = FAILURES)]
    #[serde(default)]
    pub fail_fast: bool,
    /// Run all pieces, also those that have a result.
    #[arg(long, help_heading = FAILURES)]
    #[serde(default)]
    pub again: bool,
    /// Keep the earlier results although the command, a variable or a file of all pieces has changed, such as a comment in a script.
    /// They also count at later starts.
    #[arg(long, conflicts_with = "again", help_heading = FAILURES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub keep_results: bool,
    /// Also fail a piece if a program within a pipe exits with an error and a message.
    ///
    /// Unlike with the shell's pipefail, `grep x | wc -l` and `yes | head` still succeed.
    #[arg(long, help_heading = FAILURES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub pipefail: bool,
    /// Make the files that a piece writes below the working folder part of the result, if they match; may be repeated.
    ///
    /// For example results or 'plots/*.png'.
    #[arg(long, value_name = "PATTERN", help_heading = RESULT)]
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>, example = json!(["results/*.csv"])))]
    pub collect: Vec<Parsed<CollectPattern>>,
    /// Do not observe which files the pieces use. Any edit in the working folder then repeats them.
    #[arg(long, conflicts_with = "pipefail", help_heading = FAILURES)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub no_observe: bool,
    /// How the run was started, for `marea status`. Reuse ignores it.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Option<Origin>,
}

impl RunOptions {
    /// Returns the fields whose text is not valid, each with the reason. Only JSON can have such texts.
    pub fn list_invalid(&self) -> Vec<(&'static str, String)> {
        [
            Parsed::list_errors("grid", &self.grid),
            Parsed::list_errors("rate", &self.rate),
            Parsed::list_errors("call", &self.call),
            Parsed::list_errors("from", &self.from),
            Parsed::list_errors("range", &self.range),
            Parsed::list_errors("collect", &self.collect),
        ]
        .concat()
    }

    /// Returns the given options that only a cluster uses, as the command line names them.
    pub fn list_cluster_options(&self) -> Vec<String> {
        let [given, defaults] = [self, &Self::default()].map(|options| serde_json::json!(options));
        let parser = <Self as clap::Args>::augment_args(clap::Command::new("run"));
        let options = parser
            .get_arguments()
            .filter(|option| option.get_help_heading() == Some(CLUSTER));
        let changed = options
            .filter(|option| given[option.get_id().as_str()] != defaults[option.get_id().as_str()]);
        changed
            .filter_map(|option| Some(format!("--{}", option.get_long()?)))
            .collect()
    }

    /// Returns true if the pieces come from exactly one source, or only from the grid. `files` is the number of sources
    /// that are files.
    pub fn has_one_source(&self, files: usize) -> bool {
        let given = [
            self.range.is_some(),
            self.split.is_some(),
            self.from.is_some(),
            self.each.is_some(),
            self.once,
        ];
        let sources = files + given.into_iter().filter(|is_given| *is_given).count();
        sources == 1 || (sources == 0 && !self.grid.is_empty())
    }

    /// Returns the number of calls that a process runs at once.
    pub fn count_calls(&self) -> u32 {
        self.concurrency.unwrap_or(1)
    }

    /// Returns the maximum number of pieces that a worker runs at once.
    pub fn count_simultaneous_pieces(&self) -> u32 {
        self.batch.unwrap_or(1).saturating_mul(self.count_calls())
    }

    /// Returns the variables of `set`. The last value of a name counts.
    pub fn collect_variables(&self) -> BTreeMap<String, String> {
        self.set.iter().cloned().collect()
    }

    /// Returns what ends the items of a list.
    pub fn separator(&self) -> Separator {
        if self.null {
            Separator::Null
        } else {
            Separator::Line
        }
    }

    /// Returns how a text is cut into chunks.
    pub fn chunk_rules(&self) -> ChunkRules {
        ChunkRules {
            bytes: self.chunk_size.unwrap_or(DEFAULT_CHUNK_BYTES),
            group_lines: self.chunk_group,
            has_heading: self.heading,
        }
    }

    /// Returns how often and how long a piece may run.
    pub fn attempts(&self) -> Attempts {
        Attempts {
            retries: self.retries.unwrap_or_default(),
            time_limit: self
                .piece_time_limit
                .as_deref()
                .and_then(document::duration::parse_positive),
            ok_exits: ExitCodes::new(&self.ok_exit),
        }
    }

    /// Returns the time after which the run fails.
    pub fn parse_time_limit(&self) -> Option<Duration> {
        self.time_limit
            .as_deref()
            .and_then(document::duration::parse_positive)
    }

    /// Returns which earlier results count.
    pub fn reuse(&self) -> Reuse {
        match (self.again, self.keep_results) {
            (true, _) => Reuse::Nothing,
            (false, true) => Reuse::DespiteChanges,
            (false, false) => Reuse::Unchanged,
        }
    }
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
    let power = ["", "k", "m", "g"]
        .iter()
        .position(|known| *known == unit.strip_suffix('i').unwrap_or(unit));
    let number = number
        .trim()
        .parse::<f64>()
        .ok()
        .filter(|number| *number > 0.0);
    let bytes = number
        .zip(power)
        .map(|(number, power)| (number * (1u64 << (10 * power)) as f64) as u64);
    bytes.ok_or_else(|| "expected a size such as 500K, 64M or 1G".to_owned())
}

fn parse_priority(name: &str) -> Result<Priority, &'static str> {
    Priority::parse(name).ok_or("expected low, normal or high")
}
