//! What the processes of a piece were seen to do with files. These types are part of the stored records.

use serde::{Deserialize, Serialize};

use crate::{Fingerprint, RawText, stored::is_default};

/// Identifies a [`PathSet`]: a hash of its content.
pub type SetId = u64;

/// What a path was for a piece, and its state then.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PathState {
    /// The piece has looked for it in vain.
    Missing,
    /// It has only found that this file exists.
    FileExists,
    /// It has found that this file may not be executed.
    NotExecutable,
    /// It has only found that this folder exists.
    FolderExists,
    /// It has read where this link points to. Has a hash of that.
    Link(u64),
    /// It has read or executed the file.
    Read(Fingerprint),
    /// It has read only size and times, as Python does if it has the bytecode.
    Inspected(Fingerprint),
    /// It has read a file in a cache, which may disappear.
    Cached(Fingerprint),
    /// It has read a library or a setting of the operating system.
    System(Fingerprint),
    /// Somebody else has changed the file while the piece ran.
    Disturbed,
    /// It has listed the folder.
    Listed(Listing),
    /// Python has searched the folder for modules. The set has their names.
    Searched(SetId),
    /// The path is a name that it has looked up in `PATH`, and this is the program that was found.
    Program(Option<RawText>),
    /// The path is the name of a variable. Has a keyed hash of its value, or 0 if it is not set.
    Variable(u64),
    /// It has written the file.
    Output(Fingerprint),
    /// It has created the folder, and nothing in it.
    OutputFolder,
    /// It has read the file, and removed it.
    Removed,
    /// It has appended to the file, or has written it as other pieces do.
    Log,
    /// The path is the name of a library that it has loaded, and this is the one that `LD_LIBRARY_PATH` leads to.
    Library(Option<RawText>),
    /// It has read a file that was outdated.
    Outdated(Fingerprint),
    /// It has read a cache that was outdated, unless its program has checked that.
    Unconfirmed(Fingerprint),
    /// It has edited or removed another run's output, which had this write stamp.
    Replaced(u64),
    /// It may have read other content than in a fresh folder, so its result does not count again.
    Tainted,
    /// It has read a cache in this start, before the piece that wrote it had ended. Only the origins have its sources.
    Unsettled(crate::Start),
}

impl PathState {
    /// Returns true if the piece has changed the path.
    pub fn is_write(&self) -> bool {
        matches!(
            self,
            Self::Output(_) | Self::OutputFolder | Self::Removed | Self::Log
        )
    }

    /// Returns the state of the file, if that is part of this one.
    pub fn fingerprint(&self) -> Option<Fingerprint> {
        match self {
            Self::Read(state)
            | Self::Inspected(state)
            | Self::Cached(state)
            | Self::Output(state)
            | Self::Outdated(state)
            | Self::Unconfirmed(state) => Some(*state),
            _ => None,
        }
    }

    /// Returns the set with the names in a folder.
    pub fn find_names(&self) -> Option<SetId> {
        match self {
            Self::Listed(Listing { names, .. }) | Self::Searched(names) => Some(*names),
            _ => None,
        }
    }
}

/// The listing of a folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Listing {
    /// The set with the names of the entries.
    pub names: SetId,
    /// The start in which the folder was listed. Entries that pieces have written since then do not count.
    pub start: crate::Start,
    /// If a shell has listed it for patterns of the command, the parts of these that the names must match.
    #[serde(skip_serializing_if = "is_default")]
    pub patterns: Vec<RawText>,
}

/// A path that a piece has used. It starts in the working folder if it is below that, or was named from there.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ObservedPath(pub RawText, pub PathState);

/// Paths that several pieces have in common, the names in a folder, or the variables of a start. A run stores each once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct PathSet {
    /// A set whose paths belong to this one, too.
    #[serde(skip_serializing_if = "is_default")]
    pub parent: Option<SetId>,
    /// Its own paths.
    pub paths: Vec<ObservedPath>,
}

/// The paths that a piece has used.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Observation {
    /// Those that it shares with other pieces.
    #[serde(skip_serializing_if = "is_default")]
    pub sets: Vec<SetId>,
    /// The others, and all that it has written.
    #[serde(skip_serializing_if = "is_default")]
    pub paths: Vec<ObservedPath>,
    /// Why some of its work was not seen. The paths that its command names count then, too.
    #[serde(skip_serializing_if = "is_default")]
    pub blind_spot: Option<String>,
    /// An output below the working folder that it had first looked for in vain, until a start has named that.
    #[serde(skip_serializing_if = "is_default")]
    pub sought_output: Option<RawText>,
}
