//! Types shared by every Marea service: ids, records, facts, states, problems and limits.
//!
//! This crate does no I/O and depends on no client library. Values are validated when they are parsed or deserialized
//! and need no second check.

pub mod access;
pub mod annotations;
pub mod api;
pub mod event;
pub mod extra_kind;
pub mod fact;
pub mod id;
pub mod limits;
pub mod log_excerpt;
pub mod need;
pub mod object;
pub mod pod_failure;
pub mod provenance;
pub mod record;
pub mod run_name;
pub mod status;
pub mod trial;
pub mod undo;

pub use access::Tenant;
pub use document::{Problem, Severity, encoding, problem, text};
pub use extra_kind::{ExtraKind, ResourceName};
pub use fact::{Fact, FactBody};
pub use id::{Revision, TaskId, TaskKey, TaskName, TenantName};
pub use log_excerpt::{LogExcerpt, LogExcerpts};
pub use need::{TaskServer, credentials_secret_name};
pub use object::{Health, ObjectRef, ObjectStatus};
pub use pod_failure::PodFailure;
pub use provenance::Provenance;
pub use record::{Action, Command, OnFailure, Options, Outcome, Rendered, SourceFile};
pub use run_name::RunName;
pub use status::{State, TaskStatus};
