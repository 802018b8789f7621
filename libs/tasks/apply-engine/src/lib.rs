//! The apply engine: applies a task's objects over `kube::Client`, checks, prunes and deletes them.
//!
//! Decisions are pure functions of the objects that were read; the steps of a [`Session`] send the requests. The engine reads all
//! objects before the first write, changes only the task's own objects, and deletes objects only by uid. No text that
//! leaves this crate contains the value of a Secret.

mod api;
mod apply;
mod autoscalers;
mod check;
mod claim_templates;
mod claims;
mod computations;
mod connect;
mod credential_secrets;
mod credentials;
mod data_objects;
mod deletion;
mod dependencies;
mod desired;
mod diff;
mod discovery;
mod dropped_settings;
mod edits;
mod endpoints;
mod engine;
mod exclusive_fields;
mod explanation;
mod fair_share;
mod fields;
mod foreign_objects;
mod generated_values;
mod health;
mod ignored_fields;
mod inventory;
mod job_ttl;
mod jobs;
mod kind_lookup;
mod left_objects;
mod logs;
mod lookup;
mod manual_fields;
mod moved_passwords;
mod namespace_state;
mod object_watch;
mod observation;
mod other_objects;
mod outdated;
mod owned_pods;
mod ownership;
mod parent;
mod plan;
mod pod_limits;
mod pod_owners;
mod pod_reader;
mod pod_security;
mod pod_times;
mod problems;
mod prune;
mod queue;
mod records;
mod references;
mod refused_pods;
mod replicas;
mod scaled_workloads;
mod schedules;
mod secrets;
mod session;
mod setting_references;
mod settings;
mod step_error;
mod stuck_pods;
mod succession;
mod task;
mod task_api;
#[cfg(test)]
mod tests;
mod trial;
mod view;
mod watch;
mod write_rules;

pub use api::{Error as ApiError, Limits, Refusal, RefusalCause, SendDeadline};
pub use apply::ApplyResult;
pub use connect::{Connection, Error as ConnectError, Source, connect};
pub use credentials::Credentials;
pub use deletion::Deletion;
pub use edits::EDITED;
pub use engine::Engine;
pub use explanation::HealthyObjects;
pub use foreign_objects::{OwnerLookup, Tenure};
pub use health::{MISSING, STARTING, StableTime, WAITING};
pub use inventory::{reduce_manifest, revision_of_kept_objects};
pub use job_ttl::JOB_OUTCOME_UNKNOWN;
pub use jobs::hide_repeated_hooks;
pub use logs::LogOptions;
pub use object_watch::{ObjectWatch, WatchLimits, WatchUpdate};
pub use observation::{Crash, Observation, Verdict};
pub use pod_times::{PodState, PodTime};
pub use prune::{PRUNE_HELD, Pruned};
pub use scaled_workloads::{drops_autoscaler, read_scaled_workload, to_api_resource};
pub use session::Session;
pub use step_error::StepError;
pub use succession::has_late_restarts;
pub use task::{NAME_ANNOTATION, Task};
pub use trial::{
    CheckRun, PodReadiness, RemainingCopies, Trial, find_trial_namespaces, summarize_plan,
};
pub use write_rules::WriteRules;
