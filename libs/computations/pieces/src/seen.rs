//! The state of the files that a piece has seen. These types are part of the stored records.

use serde::{Deserialize, Serialize};

use crate::{RawText, stored::is_default};

/// The part of a stamp that only a write changes.
pub const WRITE_BITS: u64 = u64::MAX << 32;

/// State of a file, a folder or the matches of a pattern.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Fingerprint {
    /// Hash of the content; of samples only, if it is too large.
    pub content: u64,
    /// Hash of the modification time if the content was only sampled, or 0.
    #[serde(skip_serializing_if = "is_default")]
    pub modified: u64,
    /// Size.
    pub bytes: u64,
    /// Hash of inode, size and times, which every write changes. While it stays, the content is not read again. Its
    /// upper half leaves out the time of the last change of attributes.
    pub stamp: u64,
    /// True if the last write was so recent that a further one might have left the same stamp.
    #[serde(skip_serializing_if = "is_default")]
    pub is_recent: bool,
}

impl Fingerprint {
    /// Returns the fields that must stay the same for reuse.
    pub fn identify(self) -> (u64, u64) {
        (self.content, self.modified)
    }

    /// Returns what every write changes, even one of the same content. `chmod` and `ln` don't.
    pub fn identify_write(self) -> (u64, u64, u64) {
        (self.content, self.modified, self.stamp & WRITE_BITS)
    }
}

/// What a command does with a path, as far as its syntax shows. Of two usages of one path, the first one counts.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum Usage {
    /// The file of `--each`, or code. Never an output.
    Input,
    /// After `>>`. Only its existence counts.
    Append,
    /// After `>`.
    Write,
    /// Any other argument, which the command may read or write.
    #[default]
    Read,
    /// After `mkdir` or `touch`. Only its existence counts.
    Create,
    /// A folder that all pieces name. Its fingerprint covers the files that no piece has written.
    SharedFolder,
    /// Something that Marea cannot follow.
    Unfollowed,
}

impl Usage {
    /// Returns true if the content counts.
    pub fn has_content(self) -> bool {
        !matches!(self, Self::Append | Self::Create | Self::Unfollowed)
    }
}

/// What happened to a path while a piece ran.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Nothing.
    #[default]
    None,
    /// The piece has written it.
    Written,
    /// It has changed, maybe after the piece had read it.
    Unexplained,
}

/// A path that the command of a piece names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SeenPath {
    /// Path or pattern from the working folder, or the name of a program in `PATH`.
    pub path: RawText,
    /// Hash of the word of the command that names it.
    #[serde(skip_serializing_if = "is_default")]
    pub word: u32,
    /// What the command does with it.
    #[serde(skip_serializing_if = "is_default")]
    pub usage: Usage,
    /// True if all pieces name it.
    #[serde(skip_serializing_if = "is_default")]
    pub is_shared: bool,
    /// State when the piece ended; `None` if it did not exist.
    pub state: Option<Fingerprint>,
    /// What happened to it while the piece ran.
    #[serde(skip_serializing_if = "is_default")]
    pub change: Change,
}

/// Finds a path among those of a piece, which are sorted.
pub fn find_seen<'s>(seen: &'s [SeenPath], path: &RawText) -> Option<&'s SeenPath> {
    seen.binary_search_by(|other| other.path.cmp(path))
        .ok()
        .map(|at| &seen[at])
}
