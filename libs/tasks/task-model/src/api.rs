//! Messages of the HTTP interface for tasks and administration, which services write and the client reads.
//!
//! The doc comments of the messages are their descriptions in the OpenAPI document. A client may talk to a newer
//! server. Where a message has a type parameter, the client chooses a type that keeps values which this version does
//! not know.

mod admin;
mod applications;
mod explanation;
mod follow;
mod history;
mod lookup;
mod plan;
mod queue;
mod receivers;
mod remains;
mod session;
mod usage;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use admin::{
    AuditEntry, AuditPage, CreatedToken, DeadLetter, NamespaceState, QuotaUse, TenantUse,
    TokenRequest,
};
pub use applications::{
    ApplicationReport, ApplicationState, ApplicationStatus, ApplicationsReport, CommitApproval,
    MAX_REPORTED_APPLICATIONS, format_approval,
};
pub use explanation::{Explanation, LiveObject, ObjectEvent, ObjectPods, PodStatus};
pub use follow::{FollowReport, FollowStatus, FollowedTask};
pub use history::{
    ActKind, FileComparison, FileOptions, HistoryEntry, HistoryPage, ImageChange, ReleaseAct,
    describe_image_change,
};
pub use lookup::{
    ApiResource, Capabilities, LookupAnswer, LookupRequest, READ_PERMISSION, Withheld,
};
pub use plan::{Change, ChangeKind, DryRunResult, FieldChange, PlanSummary, PlannedTrial};
pub use queue::{Priority, QueuedTask};
pub use receivers::{CreatedReceiver, DeliveryAttempt, EventFormat, Receiver, ReceiverRequest};
pub use remains::{KeptObjects, LeftObject, LeftState, PurgeProgress, TenantRemains};
pub use session::{
    BrowserLogin, CurrentSession, DeviceLogin, LoginProof, LoginProvider, RedirectRequest, Session,
    SessionRequest,
};
pub use usage::{Reserved, UsageColumn, UsageReport, UsageRow};

use crate::{Action, Command, Problem, Revision, State, TaskId, TaskName, TaskStatus};

/// Response to an accepted command. The command is stored and will run, even after a crash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Accepted {
    /// Id of the task.
    pub id: TaskId,
    /// Name of the task.
    pub name: TaskName,
    /// Revision number of the command.
    pub revision: Revision,
    /// State in which the command begins: `PENDING`, or `ROLLING_BACK` for a deletion. `ROLLED_BACK` means that the
    /// task was already deleted.
    pub state: State,
    /// Related resources.
    #[cfg_attr(feature = "openapi", schema(value_type = Links))]
    pub links: BTreeMap<String, String>,
}

/// Related resources of a task.
// Only the schema of `Accepted::links`, which is a map so that clients pass on the links of newer servers.
#[derive(Debug)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Links {
    /// Status of the task; also available as a stream (`Accept: text/event-stream`).
    pub status: String,
    /// Files of the task.
    pub yaml: String,
}

impl Accepted {
    /// Returns the response for a command and the given state.
    pub fn new(command: &Command, state: State) -> Self {
        let id = command.task;
        let name = command.name.clone();
        let revision = command.revision;
        let links = ["status", "yaml"]
            .map(|route| (route.to_owned(), format!("/{route}/{id}")))
            .into();
        Self {
            id,
            name,
            revision,
            state,
            links,
        }
    }

    /// Returns the response for a command that was just published.
    pub fn for_published(command: &Command) -> Self {
        let deletes = command.action == Action::Delete;
        Self::new(
            command,
            if deletes {
                State::RollingBack
            } else {
                State::Pending
            },
        )
    }
}

/// Revision to which a revert returns by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PreviousRevision {
    /// Last healthy revision whose objects differ from those of the latest one. `null` if there is none.
    pub revision: Option<Revision>,
}

/// One page of tasks, newest first.
// status-worker sends `Arc<TaskStatus>`, so that it copies no status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TaskPage<T = TaskStatus> {
    /// The tasks. May be fewer than `limit`, or none, although there are more pages.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<TaskStatus>))]
    pub tasks: Vec<T>,
    /// `cursor` of the next page. `null` on the last page.
    pub next: Option<String>,
}

/// Form in which to read a revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Form {
    /// Submitted files.
    #[default]
    Source,
    /// Objects as applied.
    Rendered,
    /// Result of validation.
    Report,
}

impl Form {
    /// Returns the form's name in a query.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Rendered => "rendered",
            Self::Report => "report",
        }
    }
}

/// Body of every error, `application/problem+json`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ProblemDetails {
    /// Stable identifier of the kind of error, `urn:marea:problem:<code>`.
    #[serde(default, rename = "type")]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub kind: String,
    /// Name of the HTTP status.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub title: String,
    /// HTTP status.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub status: u16,
    /// Explanation: what was expected, and what to do.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub detail: String,
    /// For `outcome-unknown`, id of the task that may have been stored. For `name-taken`, id of the task that has the
    /// name.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "read_own_id"
    )]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, nullable = false))]
    pub id: Option<TaskId>,
    /// Problems found, each with its place.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub errors: Vec<Problem>,
}

/// Ignores any other id, such as a gateway's id of the request.
fn read_own_id<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<TaskId>, D::Error> {
    Ok(TaskId::deserialize(serde_json::Value::deserialize(deserializer)?).ok())
}

/// What a namespace allows a pod, as Kubernetes quantities by the name of their resource.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodLimits {
    /// What all pods together may ask for.
    pub quota: BTreeMap<String, String>,
    /// The most that one may ask for.
    pub max: BTreeMap<String, String>,
    /// The least that one must ask for.
    pub min: BTreeMap<String, String>,
    /// Limits of containers that name none.
    pub default_limit: BTreeMap<String, String>,
}

/// Image of one container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ContainerImage {
    /// Object with the container, for example `Deployment/web`.
    pub object: String,
    /// Name of the container.
    pub container: String,
    /// Image with its tag or digest.
    pub image: String,
}
