//! Finds, lists, shows and deletes the runs on this computer.

use std::{env, path::PathBuf, time::Duration};

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    table::{Table, cell},
    time::format_age,
    ui::{Ui, escape_controls},
};
use jiff::Timestamp;
use pieces::{
    IoContext as _, RunStatus,
    format::{format_bytes, format_count, format_number},
    local::{LocalRuns, RunFolder},
};
use serde_json::json;
use task_model::RunName;

use super::{
    RunProgress, describe_run,
    progress::{describe_progress, describe_running},
};
use crate::options::{DeleteOptions, ListOptions};

/// Pause between two looks at a run that another process works on.
const WATCH_INTERVAL: Duration = Duration::from_millis(200);

/// Opens the runs in the user's state folder: `$XDG_STATE_HOME/marea`, or `~/.local/state/marea`.
pub fn open_local_runs() -> Result<LocalRuns, Failure> {
    let own = env::var_os("XDG_STATE_HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute());
    let state = own
        .or_else(|| Some(env::home_dir()?.join(".local/state")).filter(|path| path.is_absolute()));
    let state = state.ok_or_else(|| {
        Failure::usage("there is no folder for the state of runs")
            .hint("set HOME or XDG_STATE_HOME")
    })?;
    Ok(LocalRuns::new(state.join("marea")))
}

fn read_working_folder() -> Result<PathBuf, Failure> {
    Ok(env::current_dir().during("read the working folder")?)
}

/// Finds a run of this working folder, which may have been moved.
pub fn find_local_run(name: &str) -> Result<RunFolder, Failure> {
    let found = if name.parse::<RunName>().is_ok() {
        let runs = open_local_runs()?;
        let here = read_working_folder()?;
        Some(runs.locate(&here, name))
            .filter(RunFolder::exists)
            .or_else(|| runs.find_moved(&here, name))
    } else {
        None
    };
    found.ok_or_else(|| {
        Failure::failed(format!("there is no run `{}` in this folder", escape_controls(name)))
            .hint("a run belongs to the folder in which it was started; list all with `{marea} list --local`")
    })
}

/// Returns a hint that names a run of this working folder whose name differs from `name` only by a typing error.
pub(crate) fn suggest_local_run(name: &str) -> Option<String> {
    let here = read_working_folder().ok()?;
    let runs = open_local_runs().ok()?.list().ok()?;
    let own = runs.iter().filter(|run| {
        run.read_working_folder()
            .is_ok_and(|folder| folder.as_path() == here)
    });
    let names: Vec<String> = own
        .filter_map(|run| Some(run.read_status().ok()?.name))
        .collect();
    let nearest = document::find_nearest(name, names.iter().map(String::as_str))?;
    Some(format!("did you mean the run `{nearest}` in this folder?"))
}

/// Lists the runs of all folders, newest first. Only names are those of this folder, because other commands take them.
pub fn list_local_runs(options: &ListOptions, ui: &mut Ui) -> CommandResult {
    let here = read_working_folder()?;
    let mut runs = vec![];
    for run in open_local_runs()?.list()? {
        match run
            .read_status()
            .and_then(|status| Ok((status, run.read_working_folder()?)))
        {
            Ok(run) => runs.push(run),
            Err(error) => report!("warning: {}", error.describe()),
        }
    }

    runs.retain(|(status, folder)| {
        options
            .name
            .as_ref()
            .is_none_or(|part| status.name.contains(part))
            && options
                .state
                .is_none_or(|state| state.eq_ignore_ascii_case(status.phase.as_str()))
            && (ui.format != OutputFormat::Name || folder.as_path() == here)
    });

    runs.sort_unstable_by_key(|(status, _)| std::cmp::Reverse(status.start));
    let more = runs.len() > options.limit;
    runs.truncate(options.limit);

    let listed: Vec<_> = runs
        .iter()
        .map(|(status, folder)| json!({"folder": folder, "status": status}))
        .collect();
    if ui.print_json_or_yaml(&json!({"runs": listed, "more": more}))? {
        return Ok(());
    }

    if more {
        report!(
            "showing the newest {}; for all, add `--limit 0`",
            format_count(runs.len() as u64, "run")
        );
    }

    if ui.format == OutputFormat::Name {
        return Ok(runs
            .iter()
            .try_for_each(|(status, _)| ui.print_line(&status.name))?);
    } else if runs.is_empty() {
        return Ok(ui.print_line("no runs on this computer")?);
    }

    let mut table = Table::new(&["NAME", "STATE", "DONE", "FAILED", "SIZE", "AGE", "FOLDER"]);
    for (status, folder) in &runs {
        table.row(vec![
            status.name.as_str().into(),
            cell(status.phase, status.phase.as_str()),
            format!(
                "{}/{}",
                format_number(status.done),
                format_number(status.total)
            )
            .into(),
            format_number(status.failed).into(),
            format_bytes(status.stored_bytes).into(),
            format_age(status.started(), Timestamp::now()).into(),
            if folder.as_path() == here {
                ".".to_owned()
            } else {
                folder.to_string()
            }
            .into(),
        ]);
    }

    Ok(table.print(ui)?)
}

/// Shows a run; with `watches`, after following it to its end.
pub async fn show_local_run(run: &RunFolder, watches: bool, ui: &mut Ui) -> CommandResult {
    let mut status = run.read_status()?;
    let mut progress = RunProgress::new("on this computer".to_owned());
    while watches && !status.phase.has_ended() {
        progress.show(&status);
        tokio::time::sleep(WATCH_INTERVAL).await;
        status = run.read_status()?;
    }
    drop(progress);

    if ui.print_json_or_yaml(&status)? {
        return Ok(());
    } else if ui.format == OutputFormat::Name {
        return Ok(ui.print_line(&status.name)?);
    }

    let age = format_age(status.started(), Timestamp::now());
    ui.print_line(format_args!(
        "run       {} on this computer, started {age} ago",
        status.name
    ))?;
    ui.print_line(format_args!(
        "state     {}",
        ui.paint(status.phase.into(), status.phase.as_str())
    ))?;
    print_run(&status, ui)
}

/// Prints the command, the progress and the failures of a run.
pub fn print_run(status: &RunStatus, ui: &mut Ui) -> CommandResult {
    ui.print_line(format_args!(
        "command   {}",
        escape_controls(&status.command)
    ))?;
    if let Some(origin) = &status.origin {
        ui.print_line(format_args!(
            "started   {}",
            escape_controls(&origin.command_line)
        ))?;
        origin.commit.iter().try_for_each(|commit| {
            ui.print_line(format_args!("commit    {}", escape_controls(commit)))
        })?;
    }

    status
        .describe_computed()
        .iter()
        .try_for_each(|time| ui.print_line(format_args!("computed  {time}")))?;
    match &status.error {
        Some(error) => ui.print_line(format_args!("error     {}", escape_controls(error)))?,
        None if !status.phase.has_ended() => {
            ui.print_line(format_args!("progress  {}", describe_progress(status)))?
        }
        None => {}
    }

    status
        .waiting
        .iter()
        .try_for_each(|text| ui.print_line(format_args!("          {}", escape_controls(text))))?;
    status.running.iter().try_for_each(|piece| {
        ui.print_line(format_args!(
            "running   {}",
            escape_controls(&describe_running(piece))
        ))
    })?;

    let output = format_bytes(status.output_bytes);
    let files = format_count(status.file_count, "file");
    ui.print_line(format_args!("result    {output} of output, {files}"))?;

    let mut lines = describe_run(status);
    lines.extend(
        status
            .describe_stray_files()
            .as_deref()
            .map(escape_controls),
    );
    Ok(lines
        .first()
        .map(|_| "")
        .into_iter()
        .chain(lines.iter().map(String::as_str))
        .try_for_each(|line| ui.print_line(line))?)
}

/// Deletes runs of this folder with their results. Saved files stay.
pub fn delete_local_runs(options: &DeleteOptions, ui: &mut Ui) -> CommandResult {
    let mut result = Ok(());
    for name in &options.tasks {
        let deleted = find_local_run(name).and_then(|run| Ok(run.delete(name)?));
        match deleted {
            Ok(()) => ui.print_result(
                &json!({"name": name}),
                name,
                format_args!("deleted the run {name}"),
            )?,
            Err(failure) if result.is_ok() => result = Err(failure),
            Err(failure) => _ = failure.report(&ui.program),
        }
    }
    result
}
