//! Where the files of a revision come from, and why it was sent.

use document::text::shorten_to_bytes;
use serde::{Deserialize, Serialize};

/// Size of each text of a [`Provenance`], in bytes. Every status of the task repeats them.
pub const MAX_PROVENANCE_BYTES: usize = 500;
/// Number of digits by which people know a commit.
const SHORT_COMMIT_DIGITS: usize = 8;

/// Origin of a revision, as its sender has described it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct Provenance {
    /// Full id of the Git commit of the files.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub commit: String,
    /// True if the files differed from that commit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub uncommitted: bool,
    /// Charts that were downloaded, each with its exact version, its digest and its repository.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub chart: String,
    /// Author of the commit.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub author: String,
    /// Who has approved the commit, for an Application without automated sync. Only the server sets it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub approved_by: String,
    /// Reason for the revision.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Path in the repository, if `marea follow` has sent the revision.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub followed_path: String,
    /// Text by which `marea follow` recognizes its inputs and options.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fingerprint: String,
    /// True for a revert that only undoes edits in the cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub repair: bool,
    /// True for a revert that continues a revision which has missed its deadline.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub resume: bool,
}

impl Provenance {
    /// Returns true if nothing is known.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the beginning of the commit's id, with `+changes` if the files differed from it.
    pub fn format_commit(&self) -> String {
        format!(
            "{}{}",
            shorten_commit(&self.commit),
            if self.uncommitted { "+changes" } else { "" }
        )
    }
}

/// Returns true for the full id of a commit, in SHA-1 or SHA-256.
pub fn is_commit_id(text: &str) -> bool {
    [40, 64].contains(&text.len())
        && text
            .bytes()
            .all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}

/// Returns the beginning of a commit's id.
pub fn shorten_commit(commit: &str) -> &str {
    commit.get(..SHORT_COMMIT_DIGITS).unwrap_or(commit)
}

/// Cuts a text to [`MAX_PROVENANCE_BYTES`].
pub fn shorten_text(text: &str) -> String {
    shorten_to_bytes(text, MAX_PROVENANCE_BYTES)
}
