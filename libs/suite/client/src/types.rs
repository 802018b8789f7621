//! Messages of the HTTP interface. The libraries of their subjects define them.
//!
//! The aliases choose open types for the parts that a newer server may extend, so that `-o json` passes those on.

#[cfg(feature = "platform")]
use std::collections::BTreeMap;

#[cfg(feature = "platform")]
pub use contests::api::{Codes, CounterDifference, GateChange, Rejected, StoredContest};
#[cfg(feature = "platform")]
pub use scaling::api::{
    MeasuredPoint, MeasurementSeries, RuleCondition, RuleStatus, ScalingOverview,
};
#[cfg(feature = "platform")]
use serde_json::{Map, Value};
pub use task_model::api::{
    Accepted, DeadLetter, FieldChange, Form, ObjectPods, PodStatus, ProblemDetails, TaskPage,
    TokenRequest,
};
#[cfg(feature = "platform")]
pub use version_board::api::{ReportReceipt, ServiceVersions, ServiceWorkload};

/// Result of a dry run.
pub type DryRunResult = task_model::api::DryRunResult<String>;
/// Change that a revision would make to one object. Its kind is a word such as `create`.
pub type Change = task_model::api::Change<String>;
/// A new token, with the names of its scopes. Its secret is never returned again.
pub type CreatedToken = task_model::api::CreatedToken<Vec<String>>;
/// Result of casting the ballots of one request.
#[cfg(feature = "platform")]
pub type CastAnswer = contests::api::CastAnswer<Value>;
/// One page of a contest's log, with all fields of each ballot.
#[cfg(feature = "platform")]
pub type LogPage = contests::api::LogPage<Map<String, Value>>;
/// Result of comparing ledger, log and counters, with the totals by name.
#[cfg(feature = "platform")]
pub type VerifyResult = contests::api::VerifyResult<BTreeMap<String, u64>>;
