//! `result`: prints or saves the result of a computation.

use std::{
    fs::{self, Permissions},
    io::{self, IsTerminal as _, Write},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use cli_base::{
    CommandResult,
    failure::Failure,
    options::{GlobalOptions, OutputTarget},
    report,
    shell::quote_path,
    ui::{Ui, escape_controls},
};
use client::{Client, ComputationResult, Error, RunOutput};
use pieces::{EarlierResult, RunStatus, format::format_count};
use task_model::{State, TaskStatus};

use crate::{
    download::{copy, copy_result},
    find::{Found, find_task_or_run},
    options::ResultOptions,
    runs::{Run, refuse_incomplete},
};

#[cfg(test)]
mod tests;

/// Values that `-o` takes as a format in other commands.
const FORMAT_NAMES: [&str; 7] = ["json", "yaml", "csv", "table", "wide", "text", "name"];
/// Media types of text, besides `text/…`.
const TEXT_TYPES: [&str; 3] = [
    "application/json",
    "application/yaml",
    "application/x-ndjson",
];

/// Runs the command `result`.
pub async fn run(options: &ResultOptions, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    if let Some(OutputTarget::File(path)) = &options.output
        && FORMAT_NAMES.iter().any(|name| path == Path::new(name))
    {
        report!(
            "warning: here -o names a file, not a format, so the result is written to the file {0}; for the status in \
             a format, use `{1} status {2} -o json`",
            path.display(),
            ui.program,
            escape_controls(&options.task)
        );
    }
    options.saving.check()?;

    match find_task_or_run(&options.task, options.local, global).await? {
        Found::Local(folder) => {
            deliver_run(
                &Run::Local(folder.clone()),
                &folder.read_status()?,
                options,
                ui,
            )
            .await
        }
        Found::Task(client, task) => match client.find_progress(&task).await? {
            Some(status) => {
                deliver_run(
                    &Run::Remote(client, task.id.to_string()),
                    &status,
                    options,
                    ui,
                )
                .await
            }
            None => deliver_file(&client, &task, options, ui).await,
        },
    }
}

/// Prints the output of a run of pieces, or saves it and its files.
async fn deliver_run(
    run: &Run,
    status: &RunStatus,
    options: &ResultOptions,
    ui: &mut Ui,
) -> CommandResult {
    let earlier;
    let mut status = status;
    if status.total == 0 {
        let reason = escape_controls(
            status
                .error
                .as_deref()
                .unwrap_or("it has not listed its pieces yet"),
        );
        let EarlierResult {
            total,
            done,
            file_count,
            folder_count,
        } = status.earlier.ok_or_else(|| {
            Failure::failed(format!("the run {} has no result: {reason}", status.name))
        })?;

        let error = Some(format!(
            "they are from an earlier start, because the latest has none: {reason}"
        ));
        earlier = RunStatus {
            total,
            done,
            file_count,
            folder_count,
            error,
            ..status.clone()
        };
        status = &earlier;
    }

    let what = options.table.map_or(RunOutput::Text, RunOutput::Table);
    match (&options.output, &options.saving.save) {
        (Some(OutputTarget::File(path)), _) if path != Path::new("-") => {
            write_file(path, true, ui, async |file| run.write(what, file).await).await?;
        }
        (Some(OutputTarget::File(_)), _) => run
            .write(what, ui.writer())
            .await
            .or_else(Failure::ignore_closed_output)?,
        (_, Some(_)) if options.table.is_none() => {}
        _ => run
            .print(what, ui)
            .await
            .or_else(Failure::ignore_closed_output)?,
    }

    match &options.saving.save {
        Some(folder) => run.save(status, folder, &options.saving, &[]).await?,
        None if status.file_count > 0 => {
            report!(
                "the result has {}; write them with --save DIR",
                format_count(status.file_count, "file")
            )
        }
        None => {}
    }
    refuse_incomplete(run, status)
}

/// Prints or saves the file that a joiner has stored.
async fn deliver_file(
    client: &Client,
    task: &TaskStatus,
    options: &ResultOptions,
    ui: &mut Ui,
) -> CommandResult {
    if options.saving.save.is_some() || options.table.is_some() {
        let missing = if options.table.is_some() {
            "table"
        } else {
            "files for --save"
        };
        return Err(Failure::usage(format!(
            "the task {} runs no command over pieces, so it has no {missing}",
            task.name
        ))
        .hint("save its result with -o FILE"));
    }

    let result = client
        .get_result(&task.id.to_string())
        .await
        .map_err(|error| explain_failure(error, task))?;
    warn_about_age(task);

    match &options.output {
        Some(OutputTarget::File(path)) if path != Path::new("-") => {
            save(result, path, true, ui).await
        }
        None | Some(OutputTarget::Format(_)) if io::stdout().is_terminal() => {
            show(result, task, ui).await
        }
        _ => copy_result(result, ui.writer()).await,
    }
}

/// Converts a failed request. If there is no result yet, the hint shows how far the task is.
fn explain_failure(error: Error, task: &TaskStatus) -> Failure {
    let is_missing = error.status() == Some(404);
    let failure = Failure::from(error);
    if is_missing {
        failure.hint(format_args!("see `{{marea}} status {}`", task.name))
    } else {
        failure
    }
}

/// Warns if a newer run is not done. The result of the last run stays until a joiner replaces it.
fn warn_about_age(task: &TaskStatus) {
    let TaskStatus {
        name,
        state,
        desired_revision,
        ..
    } = task;
    if *state != State::Done && *desired_revision > 1 {
        let state = state.as_str();
        report!(
            "warning: revision {desired_revision} of the task {name} is {state}, so this may be an earlier result"
        );
    }
}

/// Prints a text to the terminal, and saves other results in a new file.
async fn show(result: ComputationResult, task: &TaskStatus, ui: &mut Ui) -> CommandResult {
    let media_type = result
        .content_type
        .split(';')
        .next()
        .unwrap_or_default()
        .trim();
    if !media_type.starts_with("text/") && !TEXT_TYPES.contains(&media_type) {
        let extension = Path::new(&result.name)
            .extension()
            .map(|text| format!(".{}", text.to_string_lossy()));
        let path = PathBuf::from(format!(
            "{}-result{}",
            task.name,
            extension.unwrap_or_default()
        ));
        return save(result, &path, false, ui).await;
    }

    let mut lines = result.into_lines();
    while let Some(line) = lines.next().await? {
        ui.print_line(escape_controls(&line))?;
    }
    Ok(())
}

async fn save(
    result: ComputationResult,
    path: &Path,
    overwrite: bool,
    ui: &mut Ui,
) -> CommandResult {
    write_file(path, overwrite, ui, async |file| {
        copy(result, file)
            .await
            .map_err(|error| error.describe(|error| write_failure(path, &error)))
    })
    .await
}

fn write_failure(path: &Path, error: &io::Error) -> Failure {
    Failure::failed(format!("cannot write {}: {error}", path.display()))
}

/// Saves what a function writes. The file appears complete, and an existing one is replaced only with `overwrite`.
async fn write_file(
    path: &Path,
    overwrite: bool,
    ui: &mut Ui,
    write: impl AsyncFnOnce(&mut dyn Write) -> CommandResult,
) -> CommandResult {
    let exists = || {
        Failure::failed(format!("{} exists already", path.display())).hint(format_args!(
            "replace it with -o {}, or choose another file",
            quote_path(path)
        ))
    };
    if !overwrite && path.exists() {
        return Err(exists());
    }

    let failed = |error| write_failure(path, &error);
    // A symbolic link stays, and its target is replaced.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if fs::metadata(&target).is_ok_and(|target| !target.is_file()) {
        // Devices and pipes cannot be replaced by a file.
        let mut device = fs::File::options()
            .write(true)
            .open(&target)
            .map_err(failed)?;
        return write(&mut device).await;
    }

    let folder = target
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    let mut builder = tempfile::Builder::new();
    // The umask applies, as to any new file.
    let mut file = builder
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(folder)
        .map_err(failed)?;

    write(&mut file).await?;
    let saved = if overwrite {
        file.persist(&target)
    } else {
        file.persist_noclobber(&target)
    };

    match saved {
        Ok(_) => ui
            .print_line(format_args!("saved {}", path.display()))
            .or_else(|error| Failure::from(error).ignore_closed_output()),
        Err(error) if error.error.kind() == io::ErrorKind::AlreadyExists => Err(exists()),
        Err(error) => Err(failed(error.error)),
    }
}
