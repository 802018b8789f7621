//! Records of a task in blob storage, the source of truth.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    ExtraKind, Fact, FactBody, ObjectRef, ObjectStatus, Problem, Provenance, Revision, TaskId,
    TaskKey, TaskName, TaskServer, TenantName,
    access::Policy,
    fact::{CommandContext, CommandKind, RevertDetails},
};

/// How messages name [`Options::take_over`]. A form replaces this text by the name of its checkbox.
pub const TAKE_OVER_OPTION: &str = "`--take-over` (over HTTP `?take_over=true`)";
/// The same for [`Options::confirm_prune`].
pub const CONFIRM_PRUNE_OPTION: &str = "`--confirm-prune` (over HTTP `?confirm_prune=true`)";
/// The same for [`Options::prune_volumes`].
pub const PRUNE_VOLUMES_OPTION: &str = "`--prune-volumes` (over HTTP `?prune_volumes=true`)";

/// A submitted file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SourceFile {
    /// Relative path without `..`.
    pub name: String,
    /// Text of the file.
    pub content: String,
}

/// Reaction to a failed revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    /// Leave the applied objects as they are.
    #[default]
    Keep,
    /// Return to the live revision.
    Revert,
}

/// Options of a revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct Options {
    /// Reaction to a failure of the revision.
    pub on_failure: OnFailure,
    /// Time that objects have to become healthy, in seconds. Does not limit how long a Job runs.
    pub ready_deadline_seconds: u32,
    /// Time for which all new containers have to stay up, in seconds. If missing, the server's default applies, and only
    /// to containers without a readiness probe.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub stable_for_seconds: Option<u32>,
    /// Cluster to apply to; empty for the default cluster.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub target: String,
    /// Namespace of the objects that name none; empty for the tenant's first one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Allows pruning or a deletion to delete PersistentVolumeClaims, and the generated Secrets that go with them.
    pub prune_volumes: bool,
    /// Allows pruning or a deletion to delete CustomResourceDefinitions and Namespaces.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prune_cluster_wide: bool,
    /// For a tenant that may use every kind: the custom kinds of the files, as the cluster served them when entrypoint
    /// accepted the command. yaml-manager cannot ask a cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub served_kinds: Vec<ExtraKind>,
    /// True if objects that have left the files stay the task's. A command without new files and without a value gets
    /// that of the command before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub no_prune: Option<bool>,
    /// Allows pruning to delete more than half of the objects.
    pub confirm_prune: bool,
    /// Gives the task new credentials for its servers and restarts the pods that use them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub rotate_credentials: bool,
    /// Replaces the pods of the task's Deployments and StatefulSets.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
    /// Takes fields that others have edited, and objects that no live task has.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub take_over: bool,
    /// Takes fields of the task's own objects that others have edited.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub undo_edits: bool,
    /// Leaves volume claims that have grown at their size, as a revert does. Set for files of an earlier revision.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keep_claim_sizes: bool,
    /// Job that runs again, as `Job/name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub rerun: Option<String>,
    /// Runs the hooks for an upgrade although no revision has been healthy, because the task has taken over a workload.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub upgrade: bool,
    /// Leaves all objects in the cluster when the task is deleted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keep_objects: bool,
    /// Lifetime that an apply asks for, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub delete_after_seconds: Option<u32>,
    /// Time at which the task expires, unless a later command changes it. entrypoint sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime, nullable = false))]
    pub delete_at: Option<Timestamp>,
    /// Commit and message.
    #[serde(skip_serializing_if = "Provenance::is_empty")]
    pub provenance: Provenance,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            on_failure: OnFailure::Keep,
            ready_deadline_seconds: 600,
            stable_for_seconds: None,
            target: String::new(),
            namespace: String::new(),
            prune_volumes: false,
            prune_cluster_wide: false,
            served_kinds: vec![],
            no_prune: None,
            confirm_prune: false,
            rotate_credentials: false,
            restart: false,
            take_over: false,
            undo_edits: false,
            keep_claim_sizes: false,
            rerun: None,
            upgrade: false,
            keep_objects: false,
            delete_after_seconds: None,
            delete_at: None,
            provenance: Provenance::default(),
        }
    }
}

impl Options {
    /// Returns the time that objects have to become healthy.
    pub fn ready_deadline(&self) -> SignedDuration {
        SignedDuration::from_secs(self.ready_deadline_seconds.into())
    }

    /// Returns true if the revision deletes the objects that have left the files.
    pub fn prunes(&self) -> bool {
        self.no_prune != Some(true)
    }

    /// Returns true for a revert that continues its revision, which may have ended early.
    pub fn continues_revision(&self) -> bool {
        self.rerun.is_some() || self.provenance.resume
    }

    /// Returns true if the files come from an earlier revision, as in a promotion.
    pub fn has_earlier_files(&self) -> bool {
        self.keep_claim_sizes
    }

    /// Returns the time for which all new containers have to stay up, if the revision sets one.
    pub fn stable_for(&self) -> Option<SignedDuration> {
        self.stable_for_seconds
            .map(|seconds| SignedDuration::from_secs(seconds.into()))
    }
}

/// Action that a command requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
pub enum Action {
    /// Apply these files.
    Apply {
        /// Submitted files, in the order received.
        sources: Vec<SourceFile>,
    },
    /// Apply the manifests that an earlier revision rendered.
    Revert {
        /// The earlier revision.
        to: Revision,
    },
    /// Delete the task and all its objects.
    #[serde(rename = "roll_back")]
    Delete,
}

/// Record `<n>/command`: one numbered command of a task. Immutable once written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// Tenant that owns the task.
    pub tenant: TenantName,
    /// Id of the task.
    pub task: TaskId,
    /// Name of the task.
    pub name: TaskName,
    /// Number of the command, from 1.
    pub revision: Revision,
    /// Requested action.
    #[serde(flatten)]
    pub action: Action,
    /// Options of the revision.
    #[serde(default)]
    pub options: Options,
    /// Time at which entrypoint accepted the command.
    pub created: Timestamp,
    /// Sender: a person, the id of a token, or `local`.
    pub actor: String,
    /// W3C trace context of the request, so that all steps join one trace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<String>,
    /// Hash of the request's `Idempotency-Key`. Identifies the request that got this revision number when several
    /// competed for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency: Option<String>,
    /// Earlier revision after which no command before this one asks for new credentials. Saves reading those commands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_rotation_since: Option<Revision>,
}

impl Command {
    /// Returns the key of the task.
    pub fn key(&self) -> TaskKey {
        TaskKey {
            tenant: self.tenant.clone(),
            id: self.task,
        }
    }

    /// Returns true if the command may release something new, so that its trial and its checks run.
    pub fn is_tested(&self) -> bool {
        matches!(self.action, Action::Apply { .. }) || self.options.continues_revision()
    }

    /// Returns the first fact about this command: `task.submitted` or `task.rollback_requested`. Its message id is
    /// always the same, so it may be published repeatedly.
    pub fn to_fact(&self) -> Fact {
        let actor = || Some(self.actor.clone());
        let Options {
            rotate_credentials,
            restart,
            take_over,
            delete_at,
            ..
        } = self.options;
        let submitted = |command, files, to| FactBody::Submitted {
            command,
            files,
            to,
            actor: actor(),
            take_over,
            context: Box::new(CommandContext {
                provenance: self.options.provenance.clone(),
                delete_at,
            }),
        };

        let body = match &self.action {
            Action::Apply { sources } => submitted(
                CommandKind::Apply,
                u32::try_from(sources.len()).unwrap_or(u32::MAX),
                None,
            ),
            Action::Revert { to } => {
                let rerun = self.options.rerun.is_some();
                submitted(
                    CommandKind::Revert,
                    0,
                    Some(RevertDetails {
                        revision: *to,
                        rotate_credentials,
                        restart,
                        rerun,
                    }),
                )
            }
            Action::Delete => FactBody::RollbackRequested { actor: actor() },
        };

        let tenant = self.tenant.clone();
        let task = self.task;
        let name = self.name.clone();
        Fact {
            tenant,
            task,
            name,
            revision: self.revision,
            time: self.created,
            stamps: Default::default(),
            body,
        }
    }
}

/// One object of a rendered revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RenderedObject {
    /// The object as applied: checked, defaulted and labeled. The owner reference to the parent ConfigMap is missing
    /// because its uid is not known yet.
    pub manifest: Value,
    /// File that contained the object; empty for an object that Marea added.
    pub file: String,
    /// Index of the document in the file, from 0.
    pub document: u32,
    /// First line of the object, from 1; 0 for an object that Marea added.
    pub line: u32,
}

/// Record `<n>/rendered`: the manifests that are applied, and applied again by a revert.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Rendered {
    /// Objects, in document order.
    pub objects: Vec<RenderedObject>,
    /// Descriptions of objects and fields that Marea added, one line each.
    #[serde(default)]
    pub added: Vec<String>,
    /// ServiceAccount of the tenant to impersonate for writes, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_as: Option<String>,
    /// Allows missing namespaces to be created.
    #[serde(default)]
    pub make_namespaces: bool,
    /// True if the tenant was the cluster's administrator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cluster_wide: bool,
    /// Servers that the task asks for.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub needs: BTreeSet<TaskServer>,
    /// Kinds of objects that only some tenants may use. Stored here, so that the objects can be deleted after the
    /// permission was withdrawn.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extra_kinds: Vec<ExtraKind>,
    /// Pod Security Standard that namespaces with objects of `extra_kinds` must enforce; none if there are no such
    /// objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_security: Option<Policy>,
    /// Hooks of Helm or Argo CD that are in the files, but are not applied. Those that exist already are not pruned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<ObjectRef>,
    /// Namespace that the revision has chosen for the objects that name none, if it has chosen one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

/// Record `<n>/report`: the result of validation.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ValidationReport {
    /// Errors and warnings, in source order.
    pub problems: Vec<Problem>,
    /// True if the revision was rejected.
    pub rejected: bool,
}

/// Final result of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// The revision's objects are applied and healthy.
    Applied,
    /// Validation rejected the revision.
    Rejected,
    /// The revision failed, and its objects were left in place.
    Failed,
    /// The revision failed, and the live revision was applied again.
    Reverted,
    /// Every object of the task is deleted.
    RolledBack,
    /// A later command took over before this one ended.
    Superseded,
}

/// Record `<n>/outcome`: how a command ended. Written before the command's final fact is published.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// Final result.
    pub ending: Ending,
    /// Time at which the command ended.
    pub time: Timestamp,
    /// Errors and warnings.
    #[serde(default)]
    pub problems: Vec<Problem>,
    /// Last known status of each object. After an automatic revert, these are the objects of the live revision. If the
    /// revert failed, too, they can also be those of the failed revision.
    #[serde(default)]
    pub objects: Vec<ObjectStatus>,
    /// `resourceVersion` at which the objects were seen, if the final fact has one; otherwise 0.
    #[serde(default, rename = "observed")]
    pub observed_version: u64,
    /// Objects that were left in the cluster on purpose.
    #[serde(default)]
    pub kept: Vec<ObjectRef>,
    /// Names and labels of the objects that have left the files, and that a later revision prunes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unpruned: Option<Rendered>,
    /// Last revision that became healthy. `None` if unknown, or if the task is deleted. Later revisions that failed or
    /// were superseded may have changed its objects.
    #[serde(default)]
    pub live: Option<Revision>,
    /// Jobs that had finished when the command ended, by [`job_key`]. For information only: whether a Job runs again
    /// depends on the records in the task's parent ConfigMap.
    #[serde(default)]
    pub finished_jobs: BTreeMap<String, FinishedJob>,
}

/// A `kind: Job` that finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedJob {
    /// Uid of the Job.
    pub uid: String,
    /// Hash of the spec that ran.
    pub spec_hash: String,
    /// True if the Job ended as `Complete`.
    pub complete: bool,
}

/// Returns the key of a `kind: Job` in [`Outcome::finished_jobs`].
pub fn job_key(object: &ObjectRef) -> String {
    format!("{}/{}", object.namespace, object.name)
}
