//! `list`: lists tasks, newest first.

use std::collections::BTreeMap;

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    table::{Table, cell},
    time::format_age,
    ui::{Tone, Ui},
};
use client::{Client, TaskFilter};
use computation::{RUN_FAILED, RUN_STOPPED};
use document::amounts::format_count;
use jiff::Timestamp;
use serde_json::json;
use task_model::{State, TaskId, TaskStatus, api::FollowedTask};

use crate::{
    find::{self, MAX_TASKS_PER_REQUEST},
    options::ListOptions,
    progress,
};

/// Maximum number of characters in a note.
const MAX_NOTE_LENGTH: usize = 100;

/// Last checks of the tasks that follow a repository.
type Follows = BTreeMap<TaskId, FollowedTask>;

/// Runs the command `list`.
pub async fn run(client: &Client, options: &ListOptions, ui: &mut Ui) -> CommandResult {
    let (tasks, more) = read_tasks(client, options).await?;
    let follows = if ui.format == OutputFormat::Name {
        Follows::new()
    } else {
        read_follows(client, &tasks).await
    };
    let stalls: BTreeMap<_, _> = follows
        .iter()
        .filter_map(|(id, followed)| Some((id, followed.stalled.as_ref()?)))
        .collect();

    let mut applications = vec![];
    if ui.format != OutputFormat::Name && options.state.is_none() {
        applications = crate::applications::read_applications(client).await;
        applications.retain(|status| {
            status
                .report
                .name
                .contains(options.name.as_deref().unwrap_or_default())
        });
    }

    let mut document = json!({ "tasks": tasks, "more": more, "stalled": stalls });
    if !applications.is_empty() {
        document["applications"] = json!(applications);
    }
    if ui.print_json_or_yaml(&document)? {
        return Ok(());
    }
    if ui.format == OutputFormat::Name {
        for name in list_names(client, &tasks, options.state.is_some()).await? {
            ui.print_line(name)?;
        }
    } else if tasks.is_empty() {
        let nothing = empty_message(options, &ui.program);
        ui.print_line(nothing)?;
    } else {
        task_table(&tasks, &follows, ui.format == OutputFormat::Wide).print(ui)?;
        if tasks.iter().any(|task| task.state == State::RolledBack) {
            ui.print_line(ui.paint(Tone::Dim, explain_deleted(options, &ui.program)))?;
        }
    }
    // The table of tasks has the others.
    applications.retain(|status| {
        let name: &str = &status.report.name;
        let is_listed = more || tasks.iter().any(|task| task.name.as_str() == name);
        status.report.state != task_model::api::ApplicationState::Carried || !is_listed
    });
    if !applications.is_empty() {
        ui.print_line("")?;
        crate::applications::print_table(&applications.iter().collect::<Vec<_>>(), ui)?;
    }

    if more {
        // Not on stdout, where each name may become an argument of another command.
        let text = format!(
            "showing the newest {}; for all, add `--limit 0` to `{} list`",
            format_count(tasks.len(), "task"),
            ui.program
        );
        match ui.format {
            OutputFormat::Name => report!("{text}"),
            _ => ui.print_line(ui.paint(Tone::Dim, text))?,
        }
    }
    Ok(())
}

/// Explains the state of deleted tasks.
fn explain_deleted(options: &ListOptions, program: &str) -> String {
    let hint = match options.state {
        None => format!("; hide deleted tasks: {program} list --hide-deleted"),
        Some(_) => String::new(),
    };
    format!("ROLLED_BACK: the task was deleted, and its name is free again{hint}")
}

fn empty_message(options: &ListOptions, program: &str) -> String {
    match (&options.name, options.state) {
        (None, None) => format!("no tasks; create one: {program} apply -f DIR --wait"),
        (Some(name), None) if options.hide_deleted => {
            format!("no existing task has `{name}` in its name")
        }
        (Some(name), None) => format!("no task has `{name}` in its name"),
        (None, Some(state)) => format!("no task is {state}"),
        (Some(name), Some(state)) => format!("no task with `{name}` in its name is {state}"),
    }
}

/// Returns arguments for other commands: the name of each task, or its id if a newer task has the same name.
async fn list_names(
    client: &Client,
    tasks: &[TaskStatus],
    only_one_state: bool,
) -> Result<Vec<String>, Failure> {
    // Id of the task that each name refers to.
    let mut id_by_name = BTreeMap::new();
    let mut names = Vec::with_capacity(tasks.len());

    for task in tasks {
        // Only a deleted task can share its name with a newer one. The newer task comes first in the list. A list of
        // one state may lack it, so the server is asked.
        if only_one_state && task.state == State::RolledBack && !id_by_name.contains_key(&task.name)
        {
            let named = find::find_task_by_name(client, task.name.as_str()).await?;
            id_by_name.extend(named.map(|named| (named.name, named.id)));
        }

        let named_id = *id_by_name.entry(task.name.clone()).or_insert(task.id);
        names.push(if named_id == task.id {
            task.name.to_string()
        } else {
            task.id.to_string()
        });
    }

    Ok(names)
}

/// Returns the tasks, and whether there are more.
async fn read_tasks(
    client: &Client,
    options: &ListOptions,
) -> Result<(Vec<TaskStatus>, bool), Failure> {
    let limit = options.limit;
    let wanted = TaskFilter {
        state: options.state,
        name: options.name.as_deref(),
    };

    // With `--hide-deleted`, most tasks of a page may be left out, so each request asks for `MAX_TASKS_PER_REQUEST`.
    // Without it, one task more than the limit shows that there are more.
    let page_size = if options.hide_deleted {
        MAX_TASKS_PER_REQUEST
    } else {
        limit.saturating_add(1)
    };

    let mut tasks = Vec::new();
    let mut cursor = None;
    loop {
        let page = client
            .list_tasks(
                wanted,
                cursor.as_deref(),
                page_size.min(MAX_TASKS_PER_REQUEST),
            )
            .await?;
        tasks.extend(
            page.tasks
                .into_iter()
                .filter(|task| !options.hide_deleted || task.state != State::RolledBack),
        );

        cursor = page.next;
        let more = tasks.len() > limit;
        if more || cursor.is_none() {
            tasks.truncate(limit);
            return Ok((tasks, more));
        }
    }
}

/// The tasks are listed even if their followers cannot be read.
async fn read_follows(client: &Client, tasks: &[TaskStatus]) -> Follows {
    if tasks.is_empty() {
        return Follows::new();
    }

    match client.list_follows().await {
        Ok(mut follows) => {
            follows.retain(|followed| tasks.iter().any(|task| task.id == followed.task));
            follows
                .into_iter()
                .map(|followed| (followed.task, followed))
                .collect()
        }
        Err(error) => {
            report!("warning: cannot show whether `marea follow` has stalled: {error}");
            Follows::new()
        }
    }
}

fn task_table(tasks: &[TaskStatus], follows: &Follows, wide: bool) -> Table {
    let mut columns = vec!["NAME", "STATE", "HEALTH", "REVISION", "OBJECTS", "AGE"];
    if wide {
        columns.extend(["ID", "LIVE", "CREATED"]);
    }
    let has_notes = tasks
        .iter()
        .any(|task| describe_note(task, follows).is_some());
    columns.extend(has_notes.then_some("NOTE"));

    let mut table = Table::new(&columns);
    let now = Timestamp::now();

    for task in tasks {
        let mut row = vec![
            task.name.as_str().into(),
            cell(task.state, task.state.as_str()),
            cell(task.health, health(task)),
            task.desired_revision.to_string().into(),
            // Healthy objects and all objects, for example `2 of 3 objects`.
            progress::describe_healthy(&task.objects)
                .replace(" healthy", "")
                .into(),
            format_age(task.created, now).into(),
        ];

        if wide {
            let live = task.live_revision.map_or("-".to_owned(), |n| n.to_string());
            row.extend([
                task.id.to_string().into(),
                live.into(),
                task.created.to_string().into(),
            ]);
        }
        row.extend(has_notes.then(|| describe_note(task, follows).unwrap_or_default().into()));
        table.row(row);
    }

    table
}

/// Returns why commits do not arrive or a run has ended early, or what has become of a failed revision.
fn describe_note(task: &TaskStatus, follows: &Follows) -> Option<String> {
    let followed = follows.get(&task.id);
    if let Some(stall) = followed.and_then(|followed| followed.stalled.as_ref()) {
        return Some(shorten_note(&format!("stalled: {stall}")));
    }
    if let Some(revert) = task.describe_automatic_revert() {
        return Some(revert);
    }
    if task.find_late_revision().is_some() {
        return Some("became healthy after its deadline".to_owned());
    }
    if let Some(problem) = followed.and_then(|followed| followed.status.report.describe_problem()) {
        return Some(shorten_note(&format!("not current: {problem}")));
    }

    let mut problems = task.revisions.first()?.problems.iter();
    let ending =
        problems.find(|problem| [RUN_FAILED, RUN_STOPPED].contains(&problem.code.as_str()))?;
    Some(shorten_note(&ending.message))
}

fn shorten_note(text: &str) -> String {
    match text.char_indices().nth(MAX_NOTE_LENGTH) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns the health of a task in one word, or `-` if it has no objects.
pub fn health(task: &TaskStatus) -> &'static str {
    match task.health {
        _ if task.objects.is_empty() => "-",
        task_model::Health::Healthy => "healthy",
        task_model::Health::Progressing => "progressing",
        task_model::Health::Degraded => "degraded",
    }
}
