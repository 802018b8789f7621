//! Facts: events about a task's revisions. The set of facts determines the task's state.
//!
//! Two replicas may check a task at once, so no process could number the repeated fact `task.progress`. Each one
//! carries the `resourceVersion` of the list that it is based on instead. Kubernetes 1.35 documents these versions as
//! comparable integers, and they increase across all kinds of a cluster.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{
    Health, ObjectRef, ObjectStatus, Problem, Provenance, Revision, TaskId, TaskKey, TaskName,
    TenantName, trial::TrialStep,
};

mod flat;
#[cfg(test)]
mod tests;

/// One event about one revision of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "flat::FlatFact")]
pub struct Fact {
    /// Tenant that owns the task.
    pub tenant: TenantName,
    /// Id of the task.
    pub task: TaskId,
    /// Name of the task.
    pub name: TaskName,
    /// Revision that the fact is about.
    pub revision: Revision,
    /// Time of the event by the publisher's clock, for display and for [`Fact::precedence`].
    pub time: Timestamp,
    /// Times at which services handled the fact, for display and for [`Fact::precedence`].
    #[serde(flatten)]
    pub stamps: FactStamps,
    /// The event itself.
    #[serde(flatten)]
    pub body: FactBody,
}

/// Times at which services handled a fact. A fact that was computed again from the records has none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FactStamps {
    /// For the first fact of a command, the time at which `entrypoint` had stored it and published the fact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime, nullable = false))]
    pub published: Option<Timestamp>,
    /// Time at which `status-worker` passed the fact from its message to the store of states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime, nullable = false))]
    pub stored: Option<Timestamp>,
}

/// Kind of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CommandKind {
    /// Apply new files.
    Apply,
    /// Return to an earlier revision.
    Revert,
    /// Delete the task and its objects.
    #[serde(rename = "roll_back")]
    Delete,
}

/// What a revert does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RevertDetails {
    /// Revision that the task returns to.
    #[serde(rename = "to")]
    pub revision: Revision,
    /// True if the task also gets new credentials for its servers.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub rotate_credentials: bool,
    /// True if the task's pods are also replaced.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
    /// True if a Job also runs again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub rerun: bool,
}

/// Parts of a command that do not change its objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct CommandContext {
    /// Commit and message.
    #[serde(skip_serializing_if = "Provenance::is_empty")]
    pub provenance: Provenance,
    /// Time at which the task expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_at: Option<Timestamp>,
}

/// The event of a fact. Message types are `dev.marea.<name>.v1`, for example `dev.marea.task.applied.v1`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type")]
pub enum FactBody {
    /// entrypoint stored a command to apply files or to revert.
    #[serde(rename = "task.submitted")]
    Submitted {
        /// Kind of the command: apply or revert.
        command: CommandKind,
        /// Number of submitted files.
        files: u32,
        /// For a revert, the revision to return to.
        #[serde(flatten)]
        to: Option<RevertDetails>,
        /// Sender of the command. Facts of earlier versions do not name it.
        #[serde(skip_serializing_if = "Option::is_none")]
        actor: Option<String>,
        /// True if the revision may take over objects and fields.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        take_over: bool,
        /// Commit, message and lifetime.
        #[serde(flatten)]
        context: Box<CommandContext>,
    },
    /// yaml-manager accepted and rendered the revision.
    #[serde(rename = "task.validated")]
    Validated {
        /// Number of objects to apply.
        objects: u32,
        /// Warnings, at most [`crate::limits::MAX_REPORTED_PROBLEMS`].
        warnings: Vec<Problem>,
        /// Descriptions of added objects and fields, one line each.
        added: Vec<String>,
    },
    /// yaml-manager rejected the revision.
    #[serde(rename = "task.rejected")]
    Rejected {
        /// Reasons, at most [`crate::limits::MAX_REPORTED_PROBLEMS`].
        problems: Vec<Problem>,
    },
    /// cluster-applier started to apply the revision, which can still fail before the first write.
    #[serde(rename = "task.apply_started")]
    ApplyStarted {
        /// Number of objects to apply.
        objects: u32,
    },
    /// A check read the objects. Also published after `task.applied` when their health changes.
    #[serde(rename = "task.progress")]
    Progress {
        /// `resourceVersion` of the list that the check read, or the time in milliseconds while the task is being
        /// deleted. The fact with the highest value counts.
        #[serde(rename = "observed")]
        observed_version: u64,
        /// Health of the task as a whole.
        health: Health,
        /// Status of each object.
        objects: Vec<ObjectStatus>,
        /// Step of the trial in progress.
        #[serde(skip_serializing_if = "Option::is_none")]
        trial_step: Option<TrialStep>,
        /// True if the revision had missed its deadline before this check.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        after_failure: bool,
    },
    /// Every object is applied and healthy.
    #[serde(rename = "task.applied")]
    Applied {
        /// `resourceVersion` of the list that the check read.
        #[serde(rename = "observed")]
        observed_version: u64,
        /// Status of each object.
        objects: Vec<ObjectStatus>,
        /// Objects that pruning left in the cluster on purpose.
        kept: Vec<ObjectRef>,
        /// Warnings from the API server and from pruning.
        warnings: Vec<Problem>,
    },
    /// The revision failed.
    #[serde(rename = "task.failed")]
    Failed {
        /// Reasons for the failure.
        problems: Vec<Problem>,
        /// Last known status of each object. After an automatic revert, these are the objects of the live revision. If
        /// the revert failed, too, they can also be those of the failed revision.
        objects: Vec<ObjectStatus>,
    },
    /// The live revision was applied again after the revision failed. Published in addition to `task.failed`.
    #[serde(rename = "task.reverted")]
    Reverted {
        /// The revision that is live again.
        to: Revision,
        /// Highest `resourceVersion` at which the live revision was seen healthy.
        #[serde(rename = "observed")]
        observed_version: u64,
        /// Objects that pruning left in the cluster on purpose.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        kept: Vec<ObjectRef>,
    },
    /// entrypoint stored a command to delete the task.
    #[serde(rename = "task.rollback_requested")]
    RollbackRequested {
        /// Sender of the command. Facts of earlier versions do not name it.
        #[serde(skip_serializing_if = "Option::is_none")]
        actor: Option<String>,
    },
    /// Some objects cannot be deleted. Each problem names the object's finalizers or owner.
    #[serde(rename = "task.rollback_blocked")]
    RollbackBlocked {
        /// Reasons why deletion is blocked.
        problems: Vec<Problem>,
        /// Objects that still exist.
        objects: Vec<ObjectStatus>,
        /// Time since which the deletion is blocked, the same in every report. `None` in facts of earlier versions.
        #[serde(skip_serializing_if = "Option::is_none")]
        since: Option<Timestamp>,
    },
    /// Every object is deleted.
    #[serde(rename = "task.rolled_back")]
    RolledBack {
        /// Objects that were left in the cluster on purpose.
        kept: Vec<ObjectRef>,
        /// One warning per deleted volume claim.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<Problem>,
    },
}

impl FactBody {
    /// All results of [`Self::type_name`].
    pub const TYPE_NAMES: [&str; 11] = [
        "task.submitted",
        "task.validated",
        "task.rejected",
        "task.apply_started",
        "task.progress",
        "task.applied",
        "task.failed",
        "task.reverted",
        "task.rollback_requested",
        "task.rollback_blocked",
        "task.rolled_back",
    ];

    /// Returns the type of the fact, which is also its routing key.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Submitted { .. } => "task.submitted",
            Self::Validated { .. } => "task.validated",
            Self::Rejected { .. } => "task.rejected",
            Self::ApplyStarted { .. } => "task.apply_started",
            Self::Progress { .. } => "task.progress",
            Self::Applied { .. } => "task.applied",
            Self::Failed { .. } => "task.failed",
            Self::Reverted { .. } => "task.reverted",
            Self::RollbackRequested { .. } => "task.rollback_requested",
            Self::RollbackBlocked { .. } => "task.rollback_blocked",
            Self::RolledBack { .. } => "task.rolled_back",
        }
    }

    /// Returns true for the first fact about each command, which entrypoint publishes.
    pub fn begins_command(&self) -> bool {
        matches!(
            self,
            Self::Submitted { .. } | Self::RollbackRequested { .. }
        )
    }

    /// Returns true if a revision with this fact supersedes earlier revisions. A revision that is only submitted, or
    /// that was rejected, does not.
    pub fn supersedes_earlier_revisions(&self) -> bool {
        !matches!(self, Self::Submitted { .. } | Self::Rejected { .. })
    }

    /// Returns the rank of this type within a revision. The fact with the highest rank decides the revision's state,
    /// except that `task.progress` never does.
    pub fn rank(&self) -> u8 {
        match self {
            Self::Submitted { .. } => 10,
            Self::RollbackRequested { .. } => 11,
            Self::Validated { .. } => 20,
            Self::ApplyStarted { .. } => 30,
            Self::Progress { .. } => 40,
            Self::RollbackBlocked { .. } => 50,
            Self::Applied { .. } => 60,
            Self::Rejected { .. } => 61,
            Self::Failed { .. } => 62,
            Self::Reverted { .. } => 63,
            Self::RolledBack { .. } => 64,
        }
    }
}

impl Fact {
    /// Returns the key of the task.
    pub fn key(&self) -> TaskKey {
        TaskKey {
            tenant: self.tenant.clone(),
            id: self.task,
        }
    }

    /// Returns the key of this fact in the task's set, which holds one fact per revision and type. If two facts have
    /// the same key, [`Fact::precedence`] decides.
    pub fn set_member(&self) -> String {
        format!("{:06}/{}", self.revision, self.body.type_name())
    }

    /// Decides between two facts with the same [`Fact::set_member`]: the higher value replaces the lower, and the first
    /// of equals stays. Returns the observed version for `task.progress`, and the time in milliseconds for
    /// `task.rollback_blocked`. Of other facts, one from a message replaces one from the records, which lack its times.
    pub fn precedence(&self) -> u64 {
        match self.body {
            FactBody::Progress {
                observed_version, ..
            } => observed_version,
            FactBody::RollbackBlocked { .. } => self.time.as_millisecond().max(0).cast_unsigned(),
            _ => u64::from(self.stamps.stored.is_some()),
        }
    }

    /// Returns the message id, derived from the content so that a repeated publication has the same id.
    pub fn message_id(&self) -> String {
        let name = format!("{}#{}", self.set_member(), self.precedence());
        Uuid::new_v5(&self.task.uuid(), name.as_bytes()).to_string()
    }
}
