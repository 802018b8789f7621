//! What a run does, the same on this computer and on a cluster. Where and with which means it runs is not part of it.

use std::{borrow::Cow, collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    CommandLine, Piece, PieceKind, RawText, Result, Signature, Template,
    sources::{NumberRange, Separator},
};

/// A run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunDescription {
    /// Name.
    pub name: String,
    /// Where the pieces come from.
    pub source: Source,
    /// What runs for each piece.
    pub work: Work,
    /// Text for a shell that joins the outputs.
    pub join: Option<RawText>,
    /// Further environment variables.
    pub variables: BTreeMap<String, String>,
    /// How often and how long a piece may run.
    pub attempts: Attempts,
    /// Time after which the run fails.
    pub time_limit: Option<Duration>,
    /// True if the first failed piece ends the run.
    pub fails_fast: bool,
    /// Which earlier results count.
    pub reuse: Reuse,
}

/// Where the pieces come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// One piece per file.
    Files,
    /// One piece per item of a list.
    Lines(Separator),
    /// One piece per row of a table.
    Rows,
    /// One piece per number.
    Range(NumberRange),
    /// One piece per item that a shell prints for this text.
    Split(RawText, Separator),
}

/// What runs for each piece.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    /// One process of this command, with the placeholders filled.
    Command(CommandLine),
    /// The piece itself, as text for a shell.
    Listed,
}

/// How often and how long a command may run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Attempts {
    /// Number of times that a failed command runs again.
    pub retries: u16,
    /// Time limit of each attempt.
    pub time_limit: Option<Duration>,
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

/// One of the commands that a start runs. Stored as a number: the position of a piece, or one of the two largest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub enum Step {
    /// The command of `--split`.
    Split,
    /// The piece at this position.
    Piece(u32),
    /// The command of `--join`.
    Join,
}

impl From<u32> for Step {
    fn from(number: u32) -> Self {
        match u32::MAX - number {
            0 => Self::Join,
            1 => Self::Split,
            _ => Self::Piece(number),
        }
    }
}

impl From<Step> for u32 {
    fn from(step: Step) -> Self {
        match step {
            Step::Join => u32::MAX,
            Step::Split => u32::MAX - 1,
            Step::Piece(index) => index,
        }
    }
}

impl std::fmt::Display for Step {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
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

    /// Returns true if the position of a piece may change its result.
    pub fn uses_index(&self) -> bool {
        self.shared().is_some_and(Template::uses_index)
    }
}

impl RunDescription {
    /// Checks the command against the kind of the pieces.
    pub fn check_commands(&self, kind: &PieceKind) -> Result<PieceCommands> {
        Ok(match &self.work {
            Work::Command(command) => PieceCommands::Same(Box::new(Template::for_pieces(command, kind)?)),
            Work::Listed => PieceCommands::Listed,
        })
    }

    /// Checks the command of `--split`, if there is one.
    pub fn check_split(&self) -> Result<Option<Template>> {
        let Source::Split(text, _) = &self.source else { return Ok(None) };
        Template::for_split(&CommandLine::from_text(text.clone())).map(Some)
    }

    /// Checks the command of `--join`, if there is one.
    pub fn check_join(&self) -> Result<Option<Template>> {
        self.join.as_ref().map(|text| Template::for_join(&CommandLine::from_text(text.clone()))).transpose()
    }

    /// Returns the command of the pieces, for people.
    pub fn show_command(&self) -> String {
        match &self.work {
            Work::Command(command) => command.to_string(),
            Work::Listed => "each line is a command".to_owned(),
        }
    }

    /// Returns the part of the signature that needs no file: the command, its variables and the columns.
    pub fn sign(&self, commands: &PieceCommands, kind: &PieceKind) -> Signature {
        let mut signature = Signature::default();
        match &self.work {
            Work::Command(command) => signature.add(Signature::COMMAND, command),
            Work::Listed => signature.add(Signature::COMMAND, &"listed"),
        }
        signature.add("a value of --set", &self.variables);
        if let PieceKind::Rows(columns) = kind {
            signature.add("the heading of the table", columns);
        }
        // Results of format 1 come from another reading of such commands.
        if commands.shared().is_some_and(|template| template.bash_syntax().is_some()) {
            signature.add("the use of bash", &());
        }
        if commands.shared().is_some_and(Template::uses_path_parts) {
            signature.add("the meaning of {.} and {/}", &());
        }
        signature
    }
}
