//! Status of a task, computed from the set of its facts. The state never depends on the times of the facts. These are
//! compared only for `updated`, and during a deletion to find the newest of several facts of the same type.

use std::borrow::Cow;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{
    Health, LogExcerpt, ObjectRef, ObjectStatus, Problem, Provenance, Revision, TaskId, TaskName,
    TenantName,
    fact::{CommandKind, FactStamps},
    object::has_recovered,
    trial::TrialStep,
};

mod compute;
#[cfg(test)]
mod tests;

pub use compute::compute_status;

/// State of a revision. A task has the state of its highest revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum State {
    /// Stored, but not applied yet.
    Pending,
    /// Being applied, or applied and not healthy yet.
    ApplyingInCluster,
    /// Every `kind: Job` is complete and every other object is healthy.
    Done,
    /// Validation rejected the revision.
    Rejected,
    /// Applied only in part, or not healthy in time.
    Failed,
    /// The task's objects are being deleted.
    RollingBack,
    /// Every object is deleted.
    RolledBack,
    /// Some objects cannot be deleted. Deletion can be resumed.
    RollbackBlocked,
    /// Replaced by a later accepted revision or a deletion before it ended. Never the state of a task.
    Superseded,
}

impl State {
    /// States that a task can have, in the order in which error messages and the web page list them.
    pub const TASK_STATES: [State; 8] = [
        State::Pending,
        State::ApplyingInCluster,
        State::Done,
        State::Rejected,
        State::Failed,
        State::RollingBack,
        State::RolledBack,
        State::RollbackBlocked,
    ];

    /// Returns true if the state changes only through a new command.
    pub fn is_final(self) -> bool {
        matches!(
            self,
            Self::Done | Self::Rejected | Self::Failed | Self::RolledBack | Self::Superseded
        )
    }

    /// Returns true if the task is deleted or being deleted. It then accepts no new revisions.
    pub fn is_deletion(self) -> bool {
        matches!(
            self,
            Self::RollingBack | Self::RolledBack | Self::RollbackBlocked
        )
    }

    /// Returns the name of the state in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::ApplyingInCluster => "APPLYING_IN_CLUSTER",
            Self::Done => "DONE",
            Self::Rejected => "REJECTED",
            Self::Failed => "FAILED",
            Self::RollingBack => "ROLLING_BACK",
            Self::RolledBack => "ROLLED_BACK",
            Self::RollbackBlocked => "ROLLBACK_BLOCKED",
            Self::Superseded => "SUPERSEDED",
        }
    }
}

/// Fact about a revision, with the state that follows from it. That state can be the same as before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Transition {
    /// Type of the fact, for example `task.validated`. For SUPERSEDED, a fact of the revision that took over.
    pub event: String,
    /// State that follows from the fact.
    pub state: State,
    /// Time of the fact. For ROLLBACK_BLOCKED, the time since which the deletion is blocked.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub time: Timestamp,
    /// Times at which services handled the fact, if they are known.
    #[serde(flatten)]
    pub stamps: FactStamps,
}

/// Status of one revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RevisionStatus {
    /// Number of the revision, from 1.
    pub revision: Revision,
    /// Kind of the command.
    pub command: CommandKind,
    /// For a revert, the revision that is applied again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub to: Option<Revision>,
    /// True for a revert that also gives the task new credentials for its servers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rotate_credentials: bool,
    /// True for a revert that also replaces the task's pods.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
    /// True for a revert that also runs a Job again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rerun: bool,
    /// True if the revision may take over objects and fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub take_over: bool,
    /// State of the revision.
    pub state: State,
    /// For SUPERSEDED, the revision that took over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub superseded_by: Option<Revision>,
    /// Facts so far with the resulting states, in the order of a revision's steps, not of their times. Does not contain
    /// `task.progress`.
    pub transitions: Vec<Transition>,
    /// Errors and warnings.
    pub problems: Vec<Problem>,
    /// Descriptions of objects and fields that Marea added, one line each.
    pub added: Vec<String>,
    /// Number of submitted files.
    pub files: u32,
    /// Who sent the revision: a person, the id of a token, or `local`. May be missing for old revisions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub actor: Option<String>,
    /// Commit and message, if the sender has named any.
    #[serde(default, skip_serializing_if = "Provenance::is_empty")]
    pub provenance: Provenance,
}

impl RevisionStatus {
    /// Describes a revert, for example as `revert to revision 2`. Returns `None` for other commands, and for reverts in
    /// stored facts that do not name the revision.
    pub fn describe_revert(&self) -> Option<String> {
        let to = self.to?;
        Some(if self.rotate_credentials {
            format!("revision {to} with new credentials")
        } else if self.provenance.repair {
            format!("repair of revision {to}")
        } else if self.provenance.resume {
            format!("revision {to} once more")
        } else if self.restart {
            format!("revision {to} with new pods")
        } else if self.rerun {
            format!("revision {to} with another run of a Job")
        } else {
            format!("revert to revision {to}")
        })
    }

    /// Returns true for a revert that goes back. All others only repeat a revision, as a restart or a repair does.
    pub fn goes_back(&self) -> bool {
        let Provenance { repair, resume, .. } = self.provenance;
        let is_repetition =
            self.restart || self.rotate_credentials || self.rerun || repair || resume;
        self.command == CommandKind::Revert && !is_repetition
    }

    /// Returns the time of a fact about this revision, by the type of the fact.
    pub fn find_fact_time(&self, fact: &str) -> Option<Timestamp> {
        let mut own = self
            .transitions
            .iter()
            .filter(|step| step.state != State::Superseded);
        own.find(|step| step.event == fact).map(|step| step.time)
    }

    /// Returns true if the manifests were completed, so that the objects are known.
    pub fn has_objects(&self) -> bool {
        ["task.validated", "task.apply_started", "task.applied"]
            .iter()
            .any(|fact| self.find_fact_time(fact).is_some())
    }

    /// Returns true if the revision has failed and was reverted automatically.
    pub fn is_reverted(&self) -> bool {
        // The warning arrives with `task.failed`, a moment before `task.reverted`. Older outcomes do not have it.
        self.state == State::Failed
            && (self.problems.iter().any(|problem| problem.code == REVERTED)
                || self.find_fact_time("task.reverted").is_some())
    }
}

/// Formats the time since the start of a revision: `0.02 s`, `3.4 s`, `120 s`, `11 min`, `24 h`, `4 d`.
pub fn format_elapsed(duration: SignedDuration) -> String {
    let seconds = duration.as_secs_f64().max(0.0);
    match seconds {
        ..0.095 => format!("{seconds:.2} s"),
        ..99.5 => format!("{seconds:.1} s"),
        ..600.0 => format!("{seconds:.0} s"),
        ..7_200.0 => format!("{} min", duration.as_mins()),
        ..172_800.0 => format!("{} h", duration.as_hours()),
        _ => format!("{} d", duration.as_hours() / 24),
    }
}

/// Response of `GET /status/<id>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TaskStatus {
    /// Id of the task.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub id: TaskId,
    /// Tenant that owns the task.
    pub tenant: TenantName,
    /// Name of the task.
    pub name: TaskName,
    /// State of the desired revision.
    pub state: State,
    /// Highest revision.
    pub desired_revision: Revision,
    /// Revision whose objects are in the cluster and were healthy, if any.
    pub live_revision: Option<Revision>,
    /// Health of the objects; kept up to date after DONE.
    pub health: Health,
    /// Step of the trial in progress, if there is one.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "TrialStep::read_known"
    )]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub trial_step: Option<TrialStep>,
    /// Version of the status, for `?after=` and `ETag`. Grows with every fact.
    pub version: u64,
    /// Time at which the task was submitted.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub created: Timestamp,
    /// Time of the latest fact.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub updated: Timestamp,
    /// Time at which the task expires and is deleted, if it has a lifetime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime, nullable = false))]
    pub delete_at: Option<Timestamp>,
    /// The newest 20 revisions and the live one, newest first. With `all_revisions`, all of them.
    pub revisions: Vec<RevisionStatus>,
    /// The task's objects and their health, except for those in `kept`. Includes objects of the newest revision that
    /// do not exist, with the reason.
    pub objects: Vec<ObjectStatus>,
    /// Objects that were left in the cluster on purpose.
    pub kept: Vec<ObjectRef>,
    /// Last lines of crashed containers that explain the state or the health. Missing in lists of tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<LogExcerpt>,
}

/// Number of the newest revisions that a response contains.
pub const SHOWN_REVISIONS: usize = 20;

/// Code of the warning that a failed revision was reverted.
pub const REVERTED: &str = "reverted";
/// Code of the warning that a volume claim was deleted with its task.
pub const CLAIM_DELETED: &str = "claim_deleted";
/// Code of the error that an object has missed the deadline.
pub const NOT_READY_IN_TIME: &str = "not_ready_in_time";
/// Code of the warning that a certificate which a chart has generated expires soon.
pub const CERTIFICATE_EXPIRES: &str = "certificate_expires";

/// Returns true if these problems have failed a revision only because its time was over.
pub fn has_missed_deadline(problems: &[Problem]) -> bool {
    let mut errors = problems
        .iter()
        .filter(|problem| problem.is_error())
        .peekable();
    errors.peek().is_some() && errors.all(|error| error.code == NOT_READY_IN_TIME)
}

impl TaskStatus {
    /// Returns the last accepted revision if it has missed its deadline, but its objects have become healthy since.
    pub fn find_late_revision(&self) -> Option<&RevisionStatus> {
        let newest = self
            .revisions
            .iter()
            .find(|revision| revision.state != State::Rejected)?;
        let has_failed = newest.state == State::Failed && !newest.is_reverted();
        (has_failed && has_missed_deadline(&newest.problems) && has_recovered(&self.objects))
            .then_some(newest)
    }

    /// Returns the status for a response: with the newest [`SHOWN_REVISIONS`] and the live one. A revert gets the
    /// commit of its files if their revision is left out.
    pub fn shorten(&self) -> Cow<'_, Self> {
        if self.revisions.len() <= SHOWN_REVISIONS {
            return Cow::Borrowed(self);
        }

        let (newest, older) = self.revisions.split_at(SHOWN_REVISIONS);
        let live = older
            .iter()
            .find(|old| Some(old.revision) == self.live_revision);
        let oldest = newest[SHOWN_REVISIONS - 1].revision;
        let mut revisions: Vec<_> = newest.iter().chain(live).cloned().collect();
        for revision in &mut revisions {
            if revision.to.is_some_and(|to| to < oldest) {
                let files = &self.find_files_revision(revision).provenance;
                (revision.provenance.commit, revision.provenance.uncommitted) =
                    (files.commit.clone(), files.uncommitted);
            }
        }

        Cow::Owned(Self {
            revisions,
            tenant: self.tenant.clone(),
            name: self.name.clone(),
            objects: self.objects.clone(),
            kept: self.kept.clone(),
            logs: self.logs.clone(),
            ..*self
        })
    }

    /// Returns true if [`Self::shorten`] may have left revisions out.
    pub fn may_be_shortened(&self) -> bool {
        let count = self.revisions.len();
        count >= SHOWN_REVISIONS && count < self.desired_revision as usize
    }

    /// Returns for example `reverted to revision 1` if the desired revision has failed and was reverted automatically.
    pub fn describe_automatic_revert(&self) -> Option<String> {
        if !self.revisions.first()?.is_reverted() {
            return None;
        }
        self.live_revision
            .map(|live| format!("reverted to revision {live}"))
    }

    /// Returns a revision.
    pub fn find_revision(&self, number: Revision) -> Option<&RevisionStatus> {
        let position = self
            .revisions
            .binary_search_by(|known| number.cmp(&known.revision))
            .ok()?;
        self.revisions.get(position)
    }

    /// Follows reverts to the revision that has brought the files.
    pub fn find_files_revision<'a>(
        &'a self,
        mut revision: &'a RevisionStatus,
    ) -> &'a RevisionStatus {
        while let Some(earlier) = revision
            .to
            .filter(|to| *to < revision.revision)
            .and_then(|to| self.find_revision(to))
        {
            revision = earlier;
        }
        revision
    }

    /// Returns the provenance of a revision for people. A revert has its own message, and the commit of its files.
    pub fn find_provenance(&self, revision: &RevisionStatus) -> Provenance {
        let Provenance {
            commit,
            uncommitted,
            chart,
            ..
        } = self.find_files_revision(revision).provenance.clone();
        Provenance {
            commit,
            uncommitted,
            chart,
            fingerprint: String::new(),
            ..revision.provenance.clone()
        }
    }

    /// Returns the revision to which the task has returned by itself after this one had failed.
    pub fn find_automatic_revert(&self, failed: &RevisionStatus) -> Option<Revision> {
        let mut earlier = self
            .revisions
            .iter()
            .filter(|other| failed.is_reverted() && other.revision < failed.revision);
        earlier
            .find(|other| other.state == State::Done)
            .map(|healthy| healthy.revision)
    }
}
