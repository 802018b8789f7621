//! The repository that a task follows, and whether its follower has stalled.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{TaskId, provenance::shorten_commit};

#[cfg(test)]
mod tests;

/// Time that a check of a repository may take before its follower counts as gone.
const CHECK_TIME: SignedDuration = SignedDuration::from_mins(1);
/// Number of failed checks in a row from which a repository counts as unreadable, so that one time-out alerts nobody.
const MIN_FAILED_CHECKS: u32 = 3;
/// Time that these checks have to span.
const MIN_UNREADABLE_TIME: SignedDuration = SignedDuration::from_secs(30);

/// Report of a client that follows a repository.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FollowReport {
    /// Address of the repository, without a login.
    pub repository: String,
    /// Branch or tag; empty for the default one.
    #[serde(default)]
    pub branch: String,
    /// Path of the manifests in the repository.
    pub path: String,
    /// Chart or other repository from which the objects come; empty if they come from `path` in `repository`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// Folder with the file of Argo CD that defines the task; empty if options define it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub apps: String,
    /// Newest commit of the branch; empty if the repository did not answer.
    #[serde(default)]
    pub commit: String,
    /// Last commit that has changed the task's files; empty if the client does not know it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub changed_by: String,
    /// Author of the change, if the client knows it.
    #[serde(default)]
    pub author: String,
    /// Reason why the objects of that commit do not run; empty if there is none.
    #[serde(default)]
    pub problem: String,
    /// True if the commit could not be sent.
    #[serde(default)]
    pub refused: bool,
    /// Seconds until the next check; 0 if there is none.
    #[serde(default)]
    pub every_seconds: u32,
}

impl FollowReport {
    /// Describes the source, for example `charts/shop in https://git.example/shop.git, branch main`.
    pub fn describe_source(&self) -> String {
        if !self.source.is_empty() {
            return self.source.clone();
        }
        let branch = if self.branch.is_empty() {
            String::new()
        } else {
            format!(", branch {}", self.branch)
        };
        format!("{} in {}{branch}", self.path, self.repository)
    }

    /// Returns the commit that the problem is about; empty if the repository did not answer.
    pub fn blame_commit(&self) -> &str {
        if self.changed_by.is_empty() {
            &self.commit
        } else {
            &self.changed_by
        }
    }

    /// Returns the problem with its commit, if there is one.
    pub fn describe_problem(&self) -> Option<String> {
        match (self.problem.as_str(), self.blame_commit()) {
            ("", _) => None,
            (problem, "") => Some(problem.to_owned()),
            (problem, commit) => Some(format!("commit {}: {problem}", shorten_commit(commit))),
        }
    }

    fn is_unreadable(&self) -> bool {
        self.commit.is_empty() && !self.problem.is_empty()
    }
}

/// Last check of the repository that a task follows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FollowStatus {
    /// Report of the client.
    #[serde(flatten)]
    pub report: FollowReport,
    /// Time of the report.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub checked: Timestamp,
    /// Last commit that could not be sent; empty if there was none.
    #[serde(default)]
    pub refused_commit: String,
    /// Number of checks in a row that could not read the repository.
    #[serde(default)]
    pub failed_checks: u32,
    /// Time of the first of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime, nullable = false))]
    pub failing_since: Option<Timestamp>,
}

impl FollowStatus {
    /// Returns the status after a report.
    pub fn after_report(earlier: Option<&Self>, report: FollowReport, checked: Timestamp) -> Self {
        let refused_commit = earlier
            .map(|earlier| earlier.refused_commit.clone())
            .unwrap_or_default();
        let mut status = Self {
            report,
            checked,
            refused_commit,
            failed_checks: 0,
            failing_since: None,
        };

        if status.report.is_unreadable() {
            status.failed_checks = earlier
                .map_or(0, |earlier| earlier.failed_checks)
                .saturating_add(1);
            status.failing_since = earlier
                .and_then(|earlier| earlier.failing_since)
                .or(Some(checked));
        }
        status
    }

    /// Returns the time by which the client has missed two checks; `None` if it has announced none.
    pub fn find_due_time(&self) -> Option<Timestamp> {
        let pause = SignedDuration::from_secs(self.report.every_seconds.into());
        if pause.is_zero() {
            None
        } else {
            self.checked.checked_add(pause * 2 + CHECK_TIME).ok()
        }
    }

    /// Returns true if the client has announced further checks, and has missed two of them.
    pub fn is_overdue(&self, now: Timestamp) -> bool {
        self.find_due_time().is_some_and(|due| now > due)
    }

    /// Returns the reason why new commits do not arrive, if the follower has stalled.
    pub fn describe_stall(&self, now: Timestamp) -> Option<String> {
        if self.is_overdue(now) {
            return Some(format!(
                "`marea follow` has not reported since {}",
                self.checked.strftime("%F %R UTC")
            ));
        }

        let has_lasted = self.checked.duration_since(self.failing_since?) >= MIN_UNREADABLE_TIME;
        (has_lasted && self.failed_checks >= MIN_FAILED_CHECKS).then(|| self.report.problem.clone())
    }
}

/// A task that follows a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FollowedTask {
    /// Id of the task.
    pub task: TaskId,
    /// Reason why new commits do not arrive. `null` unless the follower has stalled.
    pub stalled: Option<String>,
    /// Last check.
    #[serde(flatten)]
    pub status: FollowStatus,
}
