//! The Applications of Argo CD that followers have found, and the approvals of those without automated sync.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Change;
use crate::provenance::shorten_commit;

/// Maximum number of Applications in one report, with those that are skipped.
pub const MAX_REPORTED_APPLICATIONS: usize = 5_000;

/// What a follower does with an Application.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum ApplicationState {
    /// Its objects run or are on their way, or it only leads to other Applications.
    #[default]
    Carried,
    /// It has changes that somebody has to approve.
    Behind,
    /// It waits for another Application or another command.
    Waiting,
    /// Its objects do not run, or Marea cannot give them.
    Refused,
    /// Argo CD would not deploy it either.
    Skipped,
}

impl ApplicationState {
    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Carried => "carried",
            Self::Behind => "behind",
            Self::Waiting => "waiting",
            Self::Refused => "refused",
            Self::Skipped => "skipped",
        }
    }
}

/// Result of the last check of an Application.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct ApplicationReport {
    /// Name of its task. For a file or another object that is skipped, the name of that.
    pub name: String,
    /// Name of the Application, if its task needs another one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub application: String,
    /// What the follower does with it.
    pub state: ApplicationState,
    /// The state in words.
    pub reason: String,
    /// True if its commits need an approval.
    pub is_manual: bool,
    /// Newest commit of its source; empty if it is unknown.
    pub commit: String,
    /// Last commit that has changed it; empty if it is unknown.
    pub changed_by: String,
    /// Hash of the Application and the versions of its further sources.
    pub definition: String,
    /// True if a further source has a range of versions, a branch or a tag, so that the commit does not fix the objects.
    pub has_moving_source: bool,
    /// While it is behind: what an approval would change. Long lists and values are shortened.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change<String>>,
}

impl ApplicationReport {
    /// Returns true if it, or its task, has this name.
    pub fn has_name(&self, name: &str) -> bool {
        self.name == name || self.application == name
    }

    /// Returns the arguments of the command that releases it.
    pub fn format_approval(&self) -> String {
        format_approval(
            &self.name,
            &self.commit,
            self.has_moving_source.then_some(&self.definition),
        )
    }
}

/// Returns the arguments of the command that releases a commit, optionally only with this
/// [`ApplicationReport::definition`].
pub fn format_approval(name: &str, commit: &str, definition: Option<&str>) -> String {
    let parts = [Some(commit), definition].into_iter().flatten();
    let id = parts.map(shorten_commit).collect::<Vec<_>>().join("-");
    format!("approve {name} --commit {id}")
}

/// All Applications of one `marea follow --apps`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ApplicationsReport {
    /// Address of the followed repository, without a login.
    pub repository: String,
    /// Folder with which the follower begins.
    pub apps: String,
    /// The Applications.
    pub applications: Vec<ApplicationReport>,
}

/// Permission to release a commit once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CommitApproval {
    /// Full id of the commit.
    pub commit: String,
    /// True if the follower had reported this commit.
    pub was_shown: bool,
    /// Hash of the Application that the follower had reported last.
    pub definition: String,
    /// Who has approved it: a person, the id of a token, or `local`.
    pub actor: String,
}

/// An Application, as the server knows it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ApplicationStatus {
    /// Report of its follower.
    #[serde(flatten)]
    pub report: ApplicationReport,
    /// Time of the report.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub checked: Timestamp,
    /// Approval that its follower has not used yet.
    pub approval: Option<CommitApproval>,
}

impl ApplicationStatus {
    /// Returns the state in words.
    pub fn describe(&self) -> String {
        match &self.approval {
            Some(approval) if self.report.state == ApplicationState::Behind => {
                format!(
                    "commit {} is approved; the next check of `marea follow` releases it",
                    shorten_commit(&approval.commit)
                )
            }
            _ => self.report.reason.clone(),
        }
    }
}
