//! Rules about tasks that several services share: history, supersession, targets, outcomes, facts and look-up.
//!
//! Works on the records, the bus and the states of tasks. Knows nothing about HTTP or Kubernetes.

mod chart_context;
mod facts;
mod find;
mod history;
mod kind_definitions;
mod old_revisions;
mod outcome;
mod publish;
mod record_reader;
mod target;

pub use chart_context::{ChartContext, InternalLookup};
pub use facts::{
    create_fact, create_outcome_bodies, create_progress_body, create_start_body,
    create_validation_body, limit_objects, read_facts,
};
pub use find::{FindError, TaskFinder, compute_lowest_task_id, guess_last_revision};
pub use history::{History, SupersedingCommand};
pub use kind_definitions::KindDefinitions;
pub use outcome::{
    create_outcome, create_outcome_at, create_rejection, missing_key_problem,
    missing_tenant_problem,
};
pub use publish::{
    COMMAND_HEADER, RepublishError, publish_command, publish_fact, republish_commands,
    republish_lost, to_message,
};
pub use record_reader::RecordReader;
pub use target::Remains;
