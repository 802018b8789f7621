//! Options of the commands for tasks.

use std::time::Duration;

use clap::{Args, ValueEnum};
use cli_base::{
    options::{parse_limit, parse_number, parse_positive},
    time::parse_duration,
};
use task_model::{OnFailure, Revision};

/// Options of a revision.
#[derive(Debug, Clone, Args)]
pub struct RevisionOptions {
    /// Reaction if the revision fails; failures after it was DONE are only reported [default: keep].
    #[arg(long, value_enum, value_name = "WHAT")]
    pub on_failure: Option<FailureReaction>,
    /// Time that the objects have to become healthy, for example 10m; at most 24h [default: 10m].
    #[arg(long, value_name = "TIME", value_parser = parse_deadline)]
    pub ready_deadline: Option<String>,
    /// Time for which all new containers have to stay up before they count as healthy; at most 1h. Not for computations
    /// [default: 5s on a real cluster, for containers without a readiness probe].
    #[arg(long, value_name = "TIME", value_parser = parse_deadline)]
    pub stable_for: Option<String>,
    /// Cluster to apply to, one that the server knows [default: the task's cluster, or the server's default].
    #[arg(long, value_name = "NAME")]
    pub target: Option<String>,
    /// Allow pruning to delete PersistentVolumeClaims with their data, and generated Secrets.
    #[arg(long)]
    pub prune_volumes: bool,
    /// Also delete CustomResourceDefinitions with all their objects, and Namespaces with their content.
    #[arg(long)]
    pub prune_cluster_wide: bool,
    /// Allow pruning to delete more than half of the task's objects.
    #[arg(long)]
    pub confirm_prune: bool,
    /// Take fields that others have edited, and objects that no live task has. Not for computations.
    #[arg(long)]
    pub take_over: bool,
}

impl From<RevisionOptions> for client::RevisionOptions {
    fn from(options: RevisionOptions) -> Self {
        let RevisionOptions {
            on_failure,
            ready_deadline,
            stable_for,
            target,
            prune_cluster_wide,
            prune_volumes,
            confirm_prune,
            take_over,
        } = options;

        let on_failure = on_failure.map(|reaction| match reaction {
            FailureReaction::Keep => OnFailure::Keep,
            FailureReaction::Revert => OnFailure::Revert,
        });

        Self {
            on_failure,
            ready_deadline,
            stable_for,
            target,
            prune_cluster_wide,
            prune_volumes,
            confirm_prune,
            take_over,
            ..Self::default()
        }
    }
}

/// Reaction to a failed revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum FailureReaction {
    /// Leave the applied objects as they are.
    Keep,
    /// Return to the last healthy revision.
    Revert,
}

/// Checks a duration, and returns it in seconds.
fn parse_deadline(text: &str) -> Result<String, String> {
    parse_duration(text).map(|deadline| format!("{}s", deadline.as_secs()))
}

/// Parses the value of `--delete-after`.
pub fn parse_lifetime(text: &str) -> Result<String, String> {
    let seconds = parse_duration(text)?.as_secs();
    // `48` must not delete a task after 48 seconds.
    if document::duration::require_unit(text).is_none()
        || !(1..=task_model::limits::MAX_LIFETIME_SECONDS.into()).contains(&seconds)
    {
        return Err("expected 1s to 366d, with its unit, for example 48h".into());
    }
    parse_deadline(text)
}

/// Time that a command waits by default.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_mins(15);

/// Options for waiting.
#[derive(Debug, Args)]
pub struct WaitOptions {
    /// Wait until the command has finished, and report each step.
    #[arg(long, short)]
    pub wait: bool,
    /// Time to wait. After that, the exit code is 3, and the server carries on with the command.
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_duration)]
    pub timeout: Duration,
}

/// Options of `wait`.
#[derive(Debug, Args)]
pub struct WaitForOptions {
    /// Name, id, or end of the id of the task.
    pub task: String,
    /// Event to wait for.
    #[arg(long = "for", value_enum, value_name = "WHAT", default_value_t)]
    pub goal: WaitGoal,
    /// Revision to wait for [default: the latest].
    #[arg(long, value_name = "N", value_parser = parse_number::<Revision>)]
    pub revision: Option<Revision>,
    /// Time to wait. After that, the exit code is 3, and the server carries on with the command.
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_duration)]
    pub timeout: Duration,
}

/// Event that ends the waiting.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum WaitGoal {
    /// The revision has ended.
    #[default]
    Done,
    /// Its canary serves, or it has ended.
    Canary,
}

/// Options of `status`.
#[derive(Debug, Args)]
pub struct StatusOptions {
    /// Name, id, or end of the id of the task [default: list the newest 50 tasks].
    pub task: Option<String>,
    /// Show every change as it happens, until the latest revision ends.
    #[arg(long, requires = "task")]
    pub watch: bool,
    /// Show the task's history.
    #[arg(long, requires = "task")]
    pub events: bool,
    /// Ask the cluster why objects are not healthy.
    #[arg(long, requires = "task")]
    pub why: bool,
    /// Show a run on this computer, without asking a server.
    #[arg(long, conflicts_with_all = ["events", "why"])]
    pub local: bool,
}

/// Options of `list`.
#[derive(Debug, Args)]
pub struct ListOptions {
    /// Only tasks with this text in their name.
    #[arg(value_name = "PART")]
    pub name: Option<String>,
    /// Only tasks in this state, for example done or failed.
    #[arg(long, value_name = "STATE", value_parser = parse_state)]
    pub state: Option<&'static str>,
    /// Leave out deleted tasks.
    #[arg(long, conflicts_with = "state")]
    pub hide_deleted: bool,
    /// Maximum number of tasks, 0 for all.
    #[arg(long, default_value_t = 50, value_parser = parse_limit)]
    pub limit: usize,
    /// List the runs on this computer instead of tasks.
    #[arg(long)]
    pub local: bool,
}

fn parse_state(text: &str) -> Result<&'static str, String> {
    let wanted = text.to_ascii_uppercase().replace('-', "_");
    let found = task_model::State::TASK_STATES
        .into_iter()
        .map(task_model::State::as_str)
        .find(|name| *name == wanted);
    found.ok_or_else(|| {
        let all = task_model::State::TASK_STATES
            .map(task_model::State::as_str)
            .join(", ")
            .to_lowercase();
        format!("no such state; expected one of {all}")
    })
}

/// Options of `delete`.
#[derive(Debug, Args)]
pub struct DeleteOptions {
    /// Full names of the tasks, their ids, or the ends of their ids.
    #[arg(value_name = "TASK")]
    pub tasks: Vec<String>,
    /// Delete runs of this folder on this computer instead of tasks; saved files stay.
    #[arg(long, requires = "tasks")]
    pub local: bool,
    /// Leave all objects in the cluster, for example to undo a take-over.
    #[arg(long, conflicts_with = "local")]
    pub keep_objects: bool,
    /// Also delete the volume claims with their data, and the generated Secrets, even if the task is already deleted.
    #[arg(long, conflicts_with_all = ["local", "keep_objects"])]
    pub prune_volumes: bool,
    /// Also delete CustomResourceDefinitions with all their objects, and Namespaces with their content.
    #[arg(long)]
    pub prune_cluster_wide: bool,
    /// Wait for the deletion, then remove the task's manifests, history, logs and state for good.
    #[arg(long, conflicts_with_all = ["local", "dry_run"])]
    pub purge: bool,
    /// Show what would be deleted, without changing anything.
    #[arg(long, conflicts_with = "local")]
    pub dry_run: bool,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}

/// Options of `logs`.
#[derive(Debug, Args)]
pub struct LogsOptions {
    /// Name or id of the task.
    pub task: String,
    /// Object of the task or one of its pods, as Kind/name [default: all, up to 20 containers].
    pub object: Option<String>,
    /// Container to show [default: all, including init containers].
    #[arg(long, short, value_name = "NAME")]
    pub container: Option<String>,
    /// Number of lines from the end of each container's log [default: 1000].
    #[arg(long, value_name = "N", value_parser = parse_positive)]
    pub tail: Option<u32>,
    /// Keep printing new lines as they come; with --piece, until that piece ends.
    #[arg(long, short)]
    pub follow: bool,
    /// Show one piece of a run: its value, its index from 0 such as '#3', or `join`.
    #[arg(long, value_name = "PIECE", allow_hyphen_values = true, conflicts_with_all = ["object", "container", "tail"])]
    pub piece: Option<String>,
    /// Show the pieces of a run on this computer, without asking a server.
    #[arg(long, conflicts_with_all = ["object", "container", "tail"])]
    pub local: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_may_have_every_unit_that_other_durations_have() {
        let parsed =
            ["90", "90s", "10m", "1d"].map(|text| parse_deadline(text).expect("a duration"));
        assert_eq!(parsed, ["90s", "90s", "600s", "86400s"]);
        assert!(parse_deadline("soon").is_err());
    }
}
