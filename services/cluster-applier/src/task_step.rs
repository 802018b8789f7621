//! The message `task.check`: the next step of a task, with data that is neither in the records nor in the cluster.

use std::hash::Hasher;

use apply_engine::Crash;
use fnv::FnvHasher;
use jiff::{SignedDuration, Timestamp};
use messaging::{HandlerError, Message, topology::Delay};
use serde::{Deserialize, Serialize};
use task_model::{Fact, Health, ObjectStatus, Problem, Revision, TaskKey, TaskName};
use uuid::Uuid;

use crate::{
    lifecycle::ReadyDeadline,
    step_action::{Revert, StepAction},
};

/// Name of the message without prefix and version.
const MESSAGE_NAME: &str = "task.check";
/// Type of the message.
const MESSAGE_TYPE: &str = "dev.marea.task.check.v1";
/// Shortest time between two reports of progress.
const REPORT_INTERVAL: SignedDuration = SignedDuration::from_secs(1);

/// Step of a task's command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TaskStep {
    #[serde(flatten)]
    pub key: TaskKey,
    pub name: TaskName,
    /// Command that the step belongs to.
    pub revision: Revision,
    /// Number of earlier steps.
    #[serde(rename = "attempt")]
    pub earlier_steps: u32,
    /// Time of the first step.
    pub started: Timestamp,
    /// Action of the step. Messages, logs and traces call it `stage`. This is not a stage in which objects are applied;
    /// the code calls that a *tier*.
    #[serde(rename = "stage")]
    pub action: StepAction,
    /// Id of the series of steps, which messages call a `row`. None if its first step has not run yet. If a command has
    /// two series, only the newer one continues.
    #[serde(default, rename = "row")]
    pub series: Option<Uuid>,
    /// Warnings of earlier steps.
    #[serde(default)]
    pub warnings: Vec<Problem>,
    /// Last published report.
    #[serde(default)]
    pub reported: Option<LastReport>,
    #[serde(default, rename = "overdue_since")]
    pub deadline: ReadyDeadline,
    /// The resourceVersion at which the last check listed the task's Jobs. 0 if no check has listed them.
    #[serde(default, rename = "jobs_seen")]
    pub jobs_version: u64,
    /// Crashes that the last check has seen or remembered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub crashes: Vec<Crash>,
    /// Time at which the health may change without a change that a watch reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_at: Option<Timestamp>,
    /// True once the start of the apply is logged. Each attempt publishes it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub start_logged: bool,
}

/// Last report, which limits repeated and frequent reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastReport {
    pub at: Timestamp,
    pub digest: u64,
}

impl TaskStep {
    /// Returns the step that a message requests: the first one of a command, or a later one.
    pub(crate) fn from_message(message: &Message, now: Timestamp) -> Result<Self, HandlerError> {
        if message.kind == MESSAGE_TYPE {
            return message.decode_data().map_err(HandlerError::fail);
        }

        let fact: Fact = message.decode_data().map_err(HandlerError::fail)?;
        match message.kind.as_str() {
            "dev.marea.task.validated.v1" => Ok(Self::first_step(&fact, StepAction::Apply, now)),
            "dev.marea.task.rollback_requested.v1" => Ok(Self::first_step(
                &fact,
                StepAction::Delete { blocked: false },
                now,
            )),
            other => Err(HandlerError::fail(format!(
                "cluster-applier does not accept messages of type {other}"
            ))),
        }
    }

    fn first_step(fact: &Fact, action: StepAction, now: Timestamp) -> Self {
        let step = Self::new(fact.key(), fact.name.clone(), fact.revision, action, now);
        Self {
            deadline: ReadyDeadline::starting(step.started),
            ..step
        }
    }

    fn new(
        key: TaskKey,
        name: TaskName,
        revision: Revision,
        action: StepAction,
        started: Timestamp,
    ) -> Self {
        Self {
            key,
            name,
            revision,
            earlier_steps: 0,
            started,
            action,
            series: None,
            warnings: vec![],
            reported: None,
            deadline: ReadyDeadline::default(),
            jobs_version: 0,
            crashes: vec![],
            check_at: None,
            start_logged: false,
        }
    }

    /// Creates the last check of the task.
    pub(crate) fn last_check(&self, now: Timestamp) -> Self {
        Self::new(
            self.key.clone(),
            self.name.clone(),
            self.revision,
            StepAction::LastCheck,
            now,
        )
    }

    /// Creates the next step.
    pub(crate) fn repeat(&self) -> Self {
        Self {
            earlier_steps: self.earlier_steps + 1,
            ..self.clone()
        }
    }

    /// Continues a revert that another step of the command started. Changes nothing if the step already reverts.
    pub(crate) fn continue_revert(&mut self, revert: StepAction) {
        if let (StepAction::Revert(Revert { since, .. }), false) =
            (&revert, matches!(self.action, StepAction::Revert(_)))
        {
            // The deadline of the live revision begins with the revert.
            self.deadline = ReadyDeadline::starting(*since);
            self.crashes.clear();
            self.action = revert;
        }
    }

    /// Returns the delay before this step.
    pub(crate) fn delay(&self, now: Timestamp) -> Delay {
        let left = self
            .check_at
            .map_or(SignedDuration::MAX, |at| at.duration_since(now))
            .as_secs();
        match (&self.action, self.earlier_steps) {
            (StepAction::Delete { blocked: true } | StepAction::LastCheck, _) => Delay::S15,
            (_, ..=2) => Delay::Ms250,
            (_, ..=6) => Delay::S1,
            _ if left < 4 => Delay::S1,
            (_, ..=12) => Delay::S5,
            _ if left < 14 => Delay::S5,
            _ => Delay::S15,
        }
    }

    /// Converts the step to a message. Its id is derived from the content, so it stays the same if the message is
    /// published again.
    pub(crate) fn to_message(&self) -> Message {
        let series = self.series.unwrap_or_default();
        let name = format!(
            "{}/{MESSAGE_NAME}/{}/{}/{series}",
            self.revision, self.earlier_steps, self.started
        );
        let id = Uuid::new_v5(&self.key.id.uuid(), name.as_bytes()).to_string();
        Message::event(
            MESSAGE_NAME,
            id,
            self.key.to_string(),
            Timestamp::now(),
            self,
        )
    }
}

impl StepAction {
    /// Returns the name of the action in logs and messages.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Apply => "apply",
            Self::CheckHealth => "ready",
            Self::Revert(_) => "revert",
            Self::Delete { .. } => "roll_back",
            Self::LastCheck => "settle",
        }
    }
}

impl LastReport {
    /// Returns the time from which another report may follow.
    pub(crate) fn expiry(&self) -> Timestamp {
        self.at + REPORT_INTERVAL
    }
}

/// Returns a hash of a health report.
pub(crate) fn hash_health(health: Health, objects: &[ObjectStatus]) -> u64 {
    hash_text(&format!("{health:?}{}", format_objects(objects)))
}

/// Returns a hash of the reasons why a deletion is blocked.
pub(crate) fn hash_blockers(problems: &[Problem], objects: &[ObjectStatus]) -> u64 {
    hash_text(&format!("{problems:?}{}", format_objects(objects)))
}

fn format_objects(objects: &[ObjectStatus]) -> String {
    objects
        .iter()
        .map(|o| format!("{}|{:?}|{}|{};", o.object, o.health, o.reason, o.message))
        .collect()
}

/// FNV-1a. Unlike the hasher of std, it gives the same result in every process.
fn hash_text(text: &str) -> u64 {
    let mut hasher = FnvHasher::default();
    hasher.write(text.as_bytes());
    hasher.finish()
}
