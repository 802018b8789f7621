//! History of a task.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::session::format_sender;
use crate::{OnFailure, Options, Provenance, Revision, State};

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
    /// Who has approved, aborted or reverted it, oldest first.
    #[serde(default)]
    pub acts: Vec<ReleaseAct>,
    /// Its first error, or the reason why its pods did not run when it was replaced.
    pub failure: Option<String>,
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

/// Decision of a person about a revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReleaseAct {
    /// The decision.
    pub kind: ActKind,
    /// A person, the id of a token, or `local`.
    pub actor: String,
    /// Note of that token, if it has one.
    pub token_name: Option<String>,
    /// Time of the decision, if it is known.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub time: Option<Timestamp>,
}

/// Kind of a decision about a revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum ActKind {
    /// Its canary or its commit was approved.
    Approved,
    /// A revert has ended it before it was finished.
    Aborted,
    /// A revert has replaced it afterwards.
    Reverted,
}

impl ReleaseAct {
    /// Creates an act without the name of a token.
    pub fn new(kind: ActKind, actor: String, time: Option<Timestamp>) -> Self {
        Self {
            kind,
            actor,
            token_name: None,
            time,
        }
    }

    /// Returns for example `approved by ci (3f9a0c51d2e7)`.
    pub fn describe(&self) -> String {
        let verb = match self.kind {
            ActKind::Approved => "approved",
            ActKind::Aborted => "aborted",
            ActKind::Reverted => "reverted",
        };
        format!(
            "{verb} by {}",
            format_sender(&self.actor, self.token_name.as_deref())
        )
    }
}

/// Options that were sent with files, and that the next files get only if they repeat them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FileOptions {
    /// Namespace of the objects that name none; empty for the tenant's first one.
    pub namespace: String,
    /// Lifetime of the task, in seconds.
    pub delete_after_seconds: Option<u32>,
    /// Time that objects have to become healthy, in seconds.
    pub ready_deadline_seconds: u32,
    /// Time for which all new containers have to stay up, in seconds.
    pub stable_for_seconds: Option<u32>,
    /// Reaction to a failure.
    pub on_failure: OnFailure,
}

impl From<&Options> for FileOptions {
    fn from(options: &Options) -> Self {
        Self {
            namespace: options.namespace.clone(),
            delete_after_seconds: options.delete_after_seconds,
            ready_deadline_seconds: options.ready_deadline_seconds,
            stable_for_seconds: options.stable_for_seconds,
            on_failure: options.on_failure,
        }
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
