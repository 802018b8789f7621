//! Computations that can run again.

use std::{collections::BTreeMap, time::Duration};

use client::{Client, Error, TaskFilter};
use computation::{Computation, DEFAULT_RETRIES, InputFile, Part, join_arguments, read_manifests};
use task_model::{TaskId, TaskName};

use crate::page::{self, LastRun, RunForm};

/// Number of the newest tasks among which computations are searched.
const MAX_SEARCHED: usize = 50;
/// Number of computations that the form offers to run again.
const MAX_OFFERED: usize = 8;
/// Longest time that an empty form waits for the list of tasks.
const LIST_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the newest tasks that run computations; none if the API does not answer soon.
pub async fn list_computations(client: &Client) -> Vec<(TaskId, TaskName)> {
    let listing = client.list_tasks(TaskFilter::default(), None, MAX_SEARCHED);
    let Ok(Ok(listed)) = tokio::time::timeout(LIST_TIMEOUT, listing).await else {
        return vec![];
    };
    let computations = listed.tasks.into_iter().filter(page::runs_computation);
    computations
        .take(MAX_OFFERED)
        .map(|task| (task.id, task.name))
        .collect()
}

/// Returns the run of a revision, by default the last one. Returns `None` if the task runs no computation, or a person has changed its
/// manifests.
pub async fn read_last_run(
    client: &Client,
    task: &str,
    revision: Option<task_model::Revision>,
) -> Result<Option<LastRun>, Error> {
    let status = client.get_status(task).await?;
    let files = client.get_sources(task, revision).await?;
    Ok(read_manifests(&files).map(|computation| LastRun {
        task: status.id,
        computation,
    }))
}

/// Returns the form with a computation; `None` if the form cannot show all of it, for example a command of its own.
pub fn fill_form(last: LastRun) -> Option<RunForm> {
    let Computation {
        name,
        image,
        workers,
        set,
        cpu,
        memory,
        gpu,
        time_limit,
        retries,
        ..
    } = &last.computation;
    if set.values().any(|value| value.contains(['\n', '\r'])) {
        return None;
    }

    let settings = set
        .iter()
        .map(|(name, value)| format!("{name}={value}\n"))
        .collect();
    let optional = |text: &Option<String>| text.clone().unwrap_or_default();
    // Empty for the default, so that "More options" stay closed.
    let number = |number: u16, default: u16| {
        if number == default {
            String::new()
        } else {
            number.to_string()
        }
    };

    let texts = [
        ("name", name.to_string()),
        ("image", image.clone()),
        ("min_workers", workers.min().to_string()),
        ("max_workers", workers.max().to_string()),
        ("set", settings),
        ("cpu", optional(cpu)),
        ("memory", optional(memory)),
        ("gpu", number(*gpu, 0)),
        ("time_limit", optional(time_limit)),
        ("retries", number(*retries, DEFAULT_RETRIES)),
        ("keep_inputs", "true".to_owned()),
    ];

    let mut texts: BTreeMap<String, String> =
        texts.map(|(name, text)| (name.to_owned(), text)).into();
    texts.extend(list_part_texts(&last.computation)?);
    texts.extend(list_server_texts(&last.computation)?);

    Some(RunForm {
        texts,
        last_run: Some(last),
        ..RunForm::default()
    })
}

/// Returns the arguments and the own image of each part; `None` if one has a command of its own.
fn list_part_texts(computation: &Computation) -> Option<BTreeMap<String, String>> {
    let mut texts = BTreeMap::new();
    for (name, part) in [
        ("split", &computation.split),
        ("work", &computation.work),
        ("join", &computation.join),
    ] {
        let (image, arguments) = match part {
            Part::Arguments(text) => (String::new(), text.clone()),
            Part::Container(own) if own.command.is_empty() => {
                (own.image.clone(), join_arguments(&own.args)?)
            }
            Part::Container(_) => return None,
        };

        texts.extend([
            (format!("{name}_image"), image),
            (name.to_owned(), arguments),
        ]);
    }
    Some(texts)
}

/// Returns the chosen servers; `None` if there are none, because an empty choice stands for all.
fn list_server_texts(computation: &Computation) -> Option<BTreeMap<String, String>> {
    let needs = computation
        .needs
        .as_ref()
        .filter(|needs| !needs.is_empty())?;
    Some(
        needs
            .iter()
            .map(|server| (page::name_server_input(*server), "true".to_owned()))
            .collect(),
    )
}

/// Adds the input files of the last run to the chosen ones, if the form keeps them. A chosen file replaces that of the
/// same name.
pub fn keep_inputs(form: &RunForm, mut chosen: Vec<InputFile>) -> Vec<InputFile> {
    if form.text("keep_inputs") == "true"
        && let Some(last) = &form.last_run
    {
        let kept: Vec<InputFile> = last
            .computation
            .inputs
            .iter()
            .filter(|input| chosen.iter().all(|other| other.name != input.name))
            .cloned()
            .collect();
        chosen.extend(kept);
    }
    chosen
}
