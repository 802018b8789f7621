//! History of a task.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::session::format_sender;
use crate::{Provenance, Revision, State};

/// One page of a task's revisions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HistoryPage {
    /// Revisions, newest first.
    pub revisions: Vec<HistoryEntry>,
    /// `before` of the next page. `null` on the last page.
    pub next: Option<Revision>,
}

/// One revision in the history of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HistoryEntry {
    /// Number of the revision.
    pub revision: Revision,
    /// Time at which it was sent.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub time: Timestamp,
    /// Sender: a person, the id of a token, `local`, or `expiry`.
    pub actor: String,
    /// Note of that token, if it has one.
    pub token_name: Option<String>,
    /// The command in words, for example `apply` or `revert to revision 2`.
    pub action: String,
    /// State of the revision.
    pub state: State,
    /// Revision to which the task returned by itself after this one had failed.
    pub reverted_to: Option<Revision>,
    /// True for the revision that runs.
    pub live: bool,
    /// Containers with a new image, compared with the revision that was in the cluster before.
    pub images: Vec<ImageChange>,
    /// Commit and message. A revert has the commit of the files that it applies again.
    #[serde(flatten)]
    pub provenance: Provenance,
}

impl HistoryEntry {
    /// Returns the name of the sender for people.
    pub fn format_sender(&self) -> String {
        format_sender(&self.actor, self.token_name.as_deref())
    }

    /// Returns each change of an image once, for example `shop:1.4 → 1.5`.
    pub fn describe_images(&self) -> Vec<String> {
        let mut described = Vec::new();
        for change in &self.images {
            let text = describe_image_change(change.from.as_deref(), &change.to);
            if !described.contains(&text) {
                described.push(text);
            }
        }
        described
    }
}

/// Describes a new image, without repeating its repository.
pub fn describe_image_change(from: Option<&str>, to: &str) -> String {
    let Some(from) = from else {
        return to.to_owned();
    };
    match (from.rsplit_once(':'), to.rsplit_once(':')) {
        (Some((earlier, _)), Some((repository, tag)))
            if earlier == repository && !tag.contains('/') =>
        {
            format!("{from} → {tag}")
        }
        _ => format!("{from} → {to}"),
    }
}

/// New image of a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ImageChange {
    /// Object with the container, for example `Deployment/web`.
    pub object: String,
    /// Name of the container.
    pub container: String,
    /// Earlier image. `null` for a new container.
    pub from: Option<String>,
    /// New image.
    pub to: String,
}

/// Result of comparing files with a revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FileComparison {
    /// True if both have the same objects, whatever their order, files and comments.
    pub same: bool,
}
