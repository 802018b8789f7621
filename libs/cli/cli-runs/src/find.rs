//! Finds the task or run that an argument names. Commands that change a task require its full name, its id, or an end of
//! the id that is unlikely to be meant as a name; for a part of a name, the error lists the matching tasks.

use cli_base::{
    connect::{RETRY_TIME, create_client},
    failure::Failure,
    options::GlobalOptions,
    report,
};
use client::{Client, TaskFilter};
use document::find_nearest;
use pieces::local::RunFolder;
use task_model::{RunName, State, TaskId, TaskStatus, id::is_distinct_suffix};

use crate::runs::{find_local_run, suggest_local_run};

/// Maximum number of tasks that a request for a list asks for. Longer lists take several requests.
pub const MAX_TASKS_PER_REQUEST: usize = 100;
/// Maximum number of names that an error lists.
const MAX_CANDIDATES: usize = 5;

/// What a name refers to.
pub enum Found {
    /// A run on this computer.
    Local(RunFolder),
    /// A task of a server.
    Task(Client, Box<TaskStatus>),
}

/// Finds what a command that only reads means by a name: a server's task, or else a run of this folder.
pub async fn find_task_or_run(
    name: &str,
    is_local: bool,
    global: &GlobalOptions,
) -> Result<Found, Failure> {
    if is_local {
        return find_local_run(name).map(Found::Local);
    }

    let client = create_client(global)?;
    match (client.get_status(name).await, find_local_run(name)) {
        (Ok(task), Ok(folder))
            if task.state == State::RolledBack
                || task.name.as_str() != RunName::translate(name) =>
        {
            Ok(Found::Local(folder))
        }
        (Ok(task), local) => {
            if local.is_ok() {
                report!(
                    "note: this is the server's task; for the run of this name in this folder, add --local"
                );
            }
            Ok(Found::Task(client, Box::new(task)))
        }
        (Err(error), Ok(folder)) if matches!(error.status(), None | Some(404 | 502..=504)) => {
            Ok(Found::Local(folder))
        }
        (Err(error), _) if error.status() == Some(404) => Err(missing_task(&client, name).await),
        (Err(error), _) if error.status().is_none() => match suggest_local_run(name) {
            Some(hint) => Err(Failure::from(error).hint(hint)),
            None => Err(error.into()),
        },
        (Err(error), _) => Err(error.into()),
    }
}

/// Returns a task on the server, or explains that it is missing.
pub async fn require_task(client: &Client, text: &str) -> Result<TaskStatus, Failure> {
    match client.get_status(text).await {
        Err(error) if error.status() == Some(404) => Err(missing_task(client, text).await),
        answer => Ok(answer?),
    }
}

/// Finds a task to change. Returns it with a client that retries for a while, because the server has just answered: a
/// later failure is probably temporary.
pub async fn find_task_to_change(
    client: &Client,
    text: &str,
) -> Result<(Client, TaskStatus), Failure> {
    let task = require_task(client, text).await?;
    if RunName::translate(text) != task.name.as_str()
        && text.parse::<TaskId>().is_err()
        && !is_distinct_suffix(text)
    {
        let hint = format!(
            "the id of `{}` ends with this text; to change that task, use its full name or the id {}",
            task.name, task.id
        );
        return Err(Failure::failed(format!("there is no task named `{text}`")).hint(hint));
    }
    Ok((client.clone().retry_for(RETRY_TIME), task))
}

/// Returns the task with exactly this name.
pub async fn find_task_by_name(client: &Client, name: &str) -> Result<Option<TaskStatus>, Failure> {
    match client.get_status(name).await {
        // The server also accepts the end of an id, which may look like a name.
        Ok(task) => Ok(Some(task).filter(|task| task.name.as_str() == name)),
        Err(error) if error.status() == Some(404) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Reports a task that does not exist, with tasks of similar names.
async fn missing_task(client: &Client, text: &str) -> Failure {
    let wanted = TaskFilter {
        name: Some(text),
        state: None,
    };
    // Reads a whole page, because many deleted tasks may have the same name.
    let page = client.list_tasks(wanted, None, MAX_TASKS_PER_REQUEST).await;
    let found = page.map(|page| page.tasks).unwrap_or_default();

    let failure = Failure::failed(format!("there is no task `{text}`"));
    if find_local_run(text).is_ok() {
        return failure.hint("for the run of this name in this folder, add --local");
    }

    let mut names = Vec::new();
    for name in found.iter().map(|task| format!("`{}`", task.name)) {
        if !names.contains(&name) {
            names.push(name);
        }
    }

    match names.len() {
        0 => match find_similar_name(client, text).await {
            Some(name) => failure.hint(format!(
                "did you mean `{name}`? List tasks with `{{marea}} list`"
            )),
            None => failure.hint(
                suggest_local_run(text)
                    .unwrap_or_else(|| "list tasks with `{marea} list`".to_owned()),
            ),
        },
        n if n > MAX_CANDIDATES => failure.hint(format!(
            "use the full name; {} and others contain this text: `{{marea}} list {text}`",
            names[..MAX_CANDIDATES].join(", ")
        )),
        _ => failure.hint(format!(
            "use the full name; did you mean {}?",
            names.join(" or ")
        )),
    }
}

/// Returns the name of a recent task that differs from `text` only by a typing error.
async fn find_similar_name(client: &Client, text: &str) -> Option<String> {
    let page = client
        .list_tasks(TaskFilter::default(), None, MAX_TASKS_PER_REQUEST)
        .await
        .ok()?;
    find_nearest(text, page.tasks.iter().map(|task| task.name.as_str())).map(str::to_owned)
}
