//! What a run does, the same on this computer and on a cluster.

use std::{borrow::Cow, collections::BTreeMap};

use serde::{Deserialize, Serialize};

use crate::{
    Attempts, CommandLine, Error, Parsed, Piece, PieceKind, RawText, Result, RunOptions, Signature,
    Template,
    sources::{BucketAddress, ChunkRules, Grid, NumberRange, Separator},
};

/// Maximum number of pieces in a batch.
pub const MAX_BATCH_PIECES: u32 = 10_000;
/// Maximum number of calls at once in one process.
const MAX_CONCURRENCY: u32 = 1_000;
/// Program that runs the function of `--call`.
const PYTHON: &str = "python3";

/// A run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunDescription {
    /// Name.
    pub name: String,
    /// Where the pieces come from.
    pub source: Source,
    /// Values with whose combinations each piece runs.
    pub grid: Grid,
    /// What runs for each piece.
    pub work: Work,
    /// How often and how long a piece may run.
    pub attempts: Attempts,
    /// The options as they were given.
    pub options: RunOptions,
}

/// Where the pieces come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// One piece per file.
    Files,
    /// One piece per object in a bucket.
    Objects(BucketAddress),
    /// One piece per item of a list.
    Lines(Separator),
    /// One piece per row of a table.
    Rows,
    /// One piece per number.
    Range(NumberRange),
    /// One piece per item that a shell prints for this text.
    Split(RawText, Separator),
    /// One piece per chunk of a text.
    Chunks(ChunkRules),
    /// One piece per piece of the run with this name.
    Earlier(String),
    /// Only the combinations of the grid. With `--once`, that is one piece without values.
    Grid,
}

/// What runs for each piece.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    /// One process of this command, with the placeholders filled.
    Command(CommandLine),
    /// The piece itself, as text for a shell.
    Listed,
    /// One process of this command for up to this many pieces.
    Batch(CommandLine, u32),
    /// One process of this command per worker, which answers a line per piece with a line.
    Persistent(CommandLine),
    /// A function of Python, in one process per worker.
    Call(PythonFunction),
}

/// The argument of `--call`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PythonFunction {
    /// Path of the file.
    pub file: String,
    /// Name of the function.
    pub name: String,
}

impl std::str::FromStr for PythonFunction {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.rsplit_once(':').filter(|(file, name)| {
            !file.is_empty() && !file.contains('\0') && is_function_name(name)
        });
        let (file, name) = parts.ok_or("expected FILE.py:FUNCTION, such as embed.py:embed")?;
        Ok(Self {
            file: file.to_owned(),
            name: name.to_owned(),
        })
    }
}

fn is_function_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_')
}

impl std::fmt::Display for PythonFunction {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}", self.file, self.name)
    }
}

impl Work {
    /// Returns true for `--call`.
    pub fn is_call(&self) -> bool {
        matches!(self, Self::Call(_))
    }

    /// Returns true if a worker keeps one process for all its pieces.
    pub fn is_resident(&self) -> bool {
        matches!(self, Self::Persistent(_) | Self::Call(_))
    }

    /// Returns true if one process handles several pieces.
    pub fn shares_processes(&self) -> bool {
        !matches!(self, Self::Command(_) | Self::Listed)
    }
}

/// Which results of earlier starts count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Reuse {
    /// Those of pieces that would see the same things again.
    #[default]
    Unchanged,
    /// None: `--again`.
    Nothing,
    /// Also after a change that concerns all pieces: `--keep-results`.
    DespiteChanges,
}

/// One of the commands that a start runs. Stored as a number: the index of a piece, or one of the four largest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub enum Step {
    /// No command: a worker starts, so that its node reports the digest of the image.
    Image,
    /// The first installation of the Python packages, which chooses their versions.
    Packages,
    /// The command of `--split`.
    Split,
    /// The piece with this index.
    Piece(u32),
    /// The command of `--join`.
    Join,
}

impl From<u32> for Step {
    fn from(number: u32) -> Self {
        match u32::MAX - number {
            0 => Self::Join,
            1 => Self::Split,
            2 => Self::Packages,
            3 => Self::Image,
            _ => Self::Piece(number),
        }
    }
}

impl From<Step> for u32 {
    fn from(step: Step) -> Self {
        match step {
            Step::Join => u32::MAX,
            Step::Split => u32::MAX - 1,
            Step::Packages => u32::MAX - 2,
            Step::Image => u32::MAX - 3,
            Step::Piece(index) => index,
        }
    }
}

impl std::fmt::Display for Step {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Image => formatter.write_str("--image"),
            Self::Packages => formatter.write_str("--requirements"),
            Self::Split => formatter.write_str("--split"),
            Self::Piece(index) => write!(formatter, "piece #{index}"),
            Self::Join => formatter.write_str("--join"),
        }
    }
}

/// The checked form of [`Work`].
#[derive(Debug, Clone)]
pub enum PieceCommands {
    /// All pieces have this command.
    Same(Box<Template>),
    /// Each piece is a command.
    Listed,
}

impl PieceCommands {
    /// Returns the command that all pieces have.
    pub fn shared(&self) -> Option<&Template> {
        match self {
            Self::Same(template) => Some(template),
            Self::Listed => None,
        }
    }

    /// Returns the command of a piece. Fails if the piece is no valid command.
    pub fn select(&self, piece: &Piece) -> Result<Cow<'_, Template>> {
        match self {
            Self::Same(template) => Ok(Cow::Borrowed(template)),
            Self::Listed => Template::for_listed(piece).map(Cow::Owned),
        }
    }

    /// Returns true if the index of a piece may change its result.
    pub fn uses_index(&self) -> bool {
        self.shared().is_some_and(Template::uses_index)
    }
}

impl RunDescription {
    /// Describes a run. `files` is the source that its files give, if the options name no other.
    pub fn new(
        name: String,
        options: RunOptions,
        command: CommandLine,
        files: Option<Source>,
    ) -> Self {
        let range = options
            .range
            .as_ref()
            .and_then(Parsed::value)
            .copied()
            .map(Source::Range);
        let split = options
            .split
            .as_deref()
            .map(|text| Source::Split(text.into(), options.separator()));
        let objects = options
            .each
            .as_deref()
            .and_then(|address| address.parse().ok())
            .map(Source::Objects);
        let earlier = options
            .from
            .as_ref()
            .map(|name| Source::Earlier(name.text().to_owned()));

        let fallback = if options.grid.is_empty() && !options.once {
            Source::Files
        } else {
            Source::Grid
        };
        let source = range
            .or(split)
            .or(objects)
            .or(earlier)
            .or(files)
            .unwrap_or(fallback);

        let work = match (options.call.as_ref().and_then(Parsed::value), options.batch) {
            _ if options.commands => Work::Listed,
            (Some(function), _) => Work::Call(function.clone()),
            _ if options.persistent => Work::Persistent(command),
            (None, Some(size)) => Work::Batch(command, size),
            (None, None) => Work::Command(command),
        };

        let grid = Grid(
            options
                .grid
                .iter()
                .filter_map(Parsed::value)
                .cloned()
                .collect(),
        );

        Self {
            name,
            source,
            grid,
            work,
            attempts: options.attempts(),
            options,
        }
    }

    /// Returns the maximum number of pieces of one command or call.
    pub fn batch_size(&self) -> u32 {
        self.options.batch.unwrap_or(1)
    }

    /// Checks the command against the kind of the pieces.
    pub fn check_commands(&self, kind: &PieceKind) -> Result<PieceCommands> {
        self.check_combination()?;
        let template = match &self.work {
            Work::Listed => return Ok(PieceCommands::Listed),
            Work::Command(command) => Template::for_pieces(command, kind)?,
            Work::Batch(command, _) => Template::for_batches(command, kind)?,
            Work::Persistent(command) => {
                refuse_own_fields(kind)?;
                Template::for_persistent(command)?
            }
            Work::Call(function) => {
                let file = if function.file.starts_with('-') {
                    format!("./{}", function.file)
                } else {
                    function.file.clone()
                };
                Template::for_split(&CommandLine::Words(vec![
                    PYTHON.into(),
                    file.as_str().into(),
                ]))?
            }
        };

        Ok(PieceCommands::Same(Box::new(template)))
    }

    /// Refuses a source and a kind of work that do not go together.
    pub fn check_combination(&self) -> Result<()> {
        let options = &self.options;
        if !(1..=MAX_BATCH_PIECES).contains(&self.batch_size()) {
            return Err(Error::invalid(
                format!("--batch: expected 1 to {MAX_BATCH_PIECES} pieces"),
                "",
            ));
        } else if !(1..=MAX_CONCURRENCY).contains(&options.count_calls()) {
            return Err(Error::invalid(
                format!("--concurrency: expected 1 to {MAX_CONCURRENCY} calls"),
                "",
            ));
        }

        let (message, hint) = match (&self.work, &self.source) {
            (work, _) if options.concurrency.is_some() && !work.is_call() => (
                "--concurrency needs --call",
                "to run more commands at once, use --workers",
            ),
            (Work::Call(_), _)
                if options.count_simultaneous_pieces() > 1 && !options.collect.is_empty() =>
            {
                (
                    "--collect does not go with a function that handles several pieces at once, because it cannot tell \
                 whose files it finds",
                    "give the function a parameter `out`, and write the files there",
                )
            }
            _ if !options.group_by.is_empty() && options.from.is_none() => (
                "--group-by needs --from",
                "it groups the pieces of an earlier run",
            ),
            _ if options.once && !options.grid.is_empty() => {
                ("--once does not go with --grid", "leave out --once")
            }
            (Work::Persistent(_), _) if options.once => (
                "--once does not go with --persistent",
                "leave out --persistent",
            ),
            (work, Source::Chunks(_)) if work.shares_processes() => (
                "--chunks does not go with --persistent, --call or --batch, because a chunk is a whole standard input",
                "to start the command less often, raise --chunk-size",
            ),
            (Work::Batch(..), _) if !self.grid.0.is_empty() && self.source != Source::Grid => (
                "--batch does not go with --grid and another source, because a batch would mix the combinations",
                "use --persistent or --call",
            ),
            (Work::Listed, _) if !self.grid.0.is_empty() => {
                ("--commands does not go with --grid", "use --shell")
            }
            _ => return Ok(()),
        };

        Err(Error::invalid(message, hint))
    }

    /// Checks the command of `--split`, if there is one.
    pub fn check_split(&self) -> Result<Option<Template>> {
        let Source::Split(text, _) = &self.source else {
            return Ok(None);
        };
        Template::for_split(&CommandLine::from_text(text.clone())).map(Some)
    }

    /// Checks the command of `--join`, if there is one.
    pub fn check_join(&self) -> Result<Option<Template>> {
        self.options
            .join
            .as_deref()
            .map(|text| Template::for_join(&CommandLine::from_text(text.into())))
            .transpose()
    }

    /// Returns the variables as the search for files sees them. It must not depend on a secret, or store one.
    pub fn list_followed_variables(&self) -> BTreeMap<String, String> {
        let secrets = self
            .options
            .secret
            .iter()
            .map(|name| (name.clone(), format!("${name}")));
        self.options.set.iter().cloned().chain(secrets).collect()
    }

    /// Returns the command of the pieces, for people.
    pub fn show_command(&self) -> String {
        match &self.work {
            Work::Command(command) | Work::Batch(command, _) | Work::Persistent(command) => {
                command.to_string()
            }
            Work::Call(function) => {
                format!("--call {}", RawText::from(function.to_string().as_str()))
            }
            Work::Listed => "each line is a command".to_owned(),
        }
    }

    /// Returns the part of the signature that needs no file: the command, its variables and the columns.
    pub fn sign(&self, commands: &PieceCommands, kind: &PieceKind) -> Signature {
        let mut signature = Signature::default();
        match &self.work {
            Work::Command(command) => signature.add(Signature::COMMAND, command),
            Work::Listed => signature.add(Signature::COMMAND, &"listed"),
            Work::Batch(command, size) => {
                signature.add(Signature::COMMAND, command);
                signature.add("--batch", size);
            }
            Work::Persistent(command) => {
                signature.add(Signature::COMMAND, &("persistent", command))
            }
            Work::Call(function) => {
                signature.add(Signature::COMMAND, &("call", function.to_string()));
                // Each piece has its own result, so the size does not count.
                self.options
                    .batch
                    .iter()
                    .for_each(|_| signature.add("--batch", &()));
            }
        }

        // Whether the folder is appended depends on the earlier run.
        if commands.shared().is_some_and(Template::uses_inputs) {
            signature.add("the folder of --from in the command", &());
        }
        if let Source::Objects(address) = &self.source {
            signature.add("the bucket", &address.bucket);
        }
        if self.options.output_heading {
            signature.add("--output-heading", &());
        }

        if !self.options.collect.is_empty() {
            signature.add(
                "--collect",
                &self
                    .options
                    .collect
                    .iter()
                    .map(|pattern| pattern.text().trim_end_matches('/'))
                    .collect::<Vec<_>>(),
            );
        }

        signature.add("a value of --set", &self.options.collect_variables());
        match kind {
            PieceKind::Rows(columns) if self.source == Source::Rows => {
                signature.add("the heading of the table", columns)
            }
            _ if kind.list_columns().is_empty() => {}
            _ => signature.add("the list of columns", &kind.list_columns()),
        }
        signature
    }
}

/// Fails if a column has the name of a field that Marea adds to the line of a persistent command.
fn refuse_own_fields(kind: &PieceKind) -> Result<()> {
    let taken = kind.list_columns().into_iter().find(|name| {
        (kind.has_value() && *name == "value")
            || (kind.has_standard_input() && ["folder", "input"].contains(name))
    });
    let Some(name) = taken else {
        return Ok(());
    };
    Err(Error::invalid(
        format!("with --persistent, Marea's own field `{name}` would hide the column of that name"),
        "rename the column",
    ))
}
