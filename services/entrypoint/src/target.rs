//! Determines the cluster of a task's next revision.

use bootstrap::HttpError;
use task_history::{History, Remains};
use task_model::{Command, Options, Problem};

/// Returns the options with the task's cluster filled in. A task can move to another cluster only if it has nothing in
/// the current one.
///
/// # Errors
/// Returns 409 if the task cannot move.
pub async fn resolve_target(
    history: &History<'_>,
    last: &Command,
    options: Options,
) -> Result<Options, HttpError> {
    let target = history.read_target(last).await?;
    if options.target.is_empty() || options.target == target {
        return Ok(Options { target, ..options });
    }

    let cluster = if target.is_empty() {
        "the default cluster".to_owned()
    } else {
        format!("the cluster `{target}`")
    };
    let detail = match history.find_remains().await? {
        Remains::Nothing => return Ok(options),
        Remains::InProgress(n) => {
            format!(
                "revision {n} is still in progress in {cluster}; wait until it ends, or omit `target`"
            )
        }
        Remains::Objects => {
            format!(
                "the task is in {cluster} and cannot be moved; omit `target`, or submit the files as a new task"
            )
        }
    };
    let problem = Problem::error("other_target", detail.clone()).at("target");
    Err(HttpError::conflict("other-target", detail).with_problems(vec![problem]))
}
