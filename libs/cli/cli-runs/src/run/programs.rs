//! Runs a computation with its own splitter, workers and joiner as a task, or writes its manifests into a folder.

use std::{
    fs,
    io::{self, Read as _, Write as _},
    path::{Path, PathBuf},
};

use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::Failure,
    options::OutputFormat,
    shell::quote_path,
    ui::{Tone, Ui, escape_controls, format_count},
};
use client::{Accepted, Client, RevisionOptions};
use computation::{
    Computation, DEFAULT_RETRIES, InputFile, MAX_INPUT_BYTES, Part, PartContainer,
    find_argument_warnings, find_setting_warnings, split_arguments, write_manifests,
};
use serde_json::json;
use task_model::{Problem, SourceFile, State, Tenant};

use super::warn;
use crate::{
    find,
    options::{ComputationOptions, DEFAULT_TIMEOUT},
    progress, wait,
};

pub async fn run(client: &Client, options: ComputationOptions, ui: &mut Ui) -> CommandResult {
    let computation = read_computation(&options)?;
    let files = write_files(&computation)?;
    let name = &computation.name;

    let found = find::find_task_by_name(client, name.as_str()).await?;
    let retrying = client.clone().retry_for(RETRY_TIME);
    let id = found
        .filter(|task| task.state != State::RolledBack)
        .map(|task| task.id.to_string());
    let accepted = send_computation(
        &retrying,
        id.as_deref(),
        &computation,
        &options.to_revision_options(),
    )
    .await?;

    if !options.wait {
        return wait::print_accepted(&accepted, ui);
    }

    let objects = progress::find_known_objects(&files, &Tenant::local());
    let what = wait::Wait {
        objects,
        ..wait::Wait::new(&accepted, options.timeout.unwrap_or(DEFAULT_TIMEOUT))
    };
    wait::run_until_interrupt(&retrying, &what, ui).await?;

    if matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) && !client.is_simulated() {
        // Only advice, so it is not worth a wait for a server that does not answer.
        print_next_step(client, &accepted, ui).await?;
    }
    Ok(())
}

/// Prints how to get the result, or why there is none.
async fn print_next_step(client: &Client, accepted: &Accepted, ui: &mut Ui) -> CommandResult {
    let next = match client.get_result(&accepted.id.to_string()).await {
        Err(error) if error.has_code("no-result") => {
            ui.paint(Tone::Busy, escape_controls(&error.to_string()))
        }
        _ => ui.paint(
            Tone::Dim,
            format_args!("get the result: {} result {}", ui.program, accepted.name),
        ),
    };
    Ok(ui.print_line(next)?)
}

/// Writes the manifests into the folder of `--export`, without a server.
pub fn export(options: &ComputationOptions, folder: &Path, ui: &mut Ui) -> CommandResult {
    let files = write_files(&read_computation(options)?)?;
    let paths: Vec<PathBuf> = files.iter().map(|file| folder.join(&file.name)).collect();
    if let Some(existing) = paths.iter().find(|path| path.exists()) {
        return Err(
            Failure::usage(format!("--export: {} exists already", existing.display()))
                .hint("choose another folder, or delete the files"),
        );
    }

    fs::create_dir_all(folder).map_err(|error| write_failure(folder, &error))?;
    for (file, path) in files.iter().zip(&paths) {
        write_new_file(file, path).map_err(|error| write_failure(path, &error))?;
    }

    let shown: Vec<String> = paths
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    let next = format!(
        "apply them: {} apply -f {} --name {} --wait",
        ui.program,
        quote_path(folder),
        options.name.to_task_name()
    );
    let written = format!(
        "wrote {} to {}",
        format_count(files.len(), "file"),
        folder.display()
    );

    let sentence = format!("{written}\n{}", ui.paint(Tone::Dim, next));
    Ok(ui.print_result(&json!({ "files": shown }), shown.join("\n"), sentence)?)
}

fn write_new_file(file: &SourceFile, path: &Path) -> io::Result<()> {
    fs::File::create_new(path)?.write_all(file.content.as_bytes())
}

fn write_failure(path: &Path, error: &io::Error) -> Failure {
    Failure::failed(format!("cannot write {}: {error}", path.display()))
}

/// Sends a new task, or a new revision if there is a task of this name.
async fn send_computation(
    client: &Client,
    id: Option<&str>,
    computation: &Computation,
    options: &RevisionOptions,
) -> Result<Accepted, Failure> {
    if let Some(id) = id {
        return Ok(client.rerun_computation(id, computation, options).await?);
    }

    match client.run_computation(computation, options).await {
        // Somebody has created the task in the meantime.
        Err(error) if error.status() == Some(409) => {
            let task = client
                .get_status(computation.name.as_str())
                .await
                .map_err(|_| error)?;
            Ok(client
                .rerun_computation(&task.id.to_string(), computation, options)
                .await?)
        }
        answer => Ok(answer?),
    }
}

fn read_computation(options: &ComputationOptions) -> Result<Computation, Failure> {
    check_parts(options)?;
    let part = |name: &str, image: &Option<String>, arguments: &Option<String>| {
        let arguments = arguments.clone().unwrap_or_default();
        let Some(image) = image.clone() else {
            return Ok::<_, Failure>(Part::Arguments(arguments));
        };
        let args = split_arguments(&arguments)
            .map_err(|message| Failure::usage(format!("--{name}: {message}")))?;
        Ok(Part::Container(PartContainer {
            image,
            args,
            ..PartContainer::default()
        }))
    };

    let computation = Computation {
        name: options.name.to_task_name(),
        image: options.image.clone().unwrap_or_default(),
        split: part("split", &options.split_image, &options.run.split)?,
        work: part("work", &options.work_image, &options.work)?,
        join: part("join", &options.join_image, &options.run.join)?,
        workers: options.run.workers.ok_or_else(|| missing("--workers"))?,
        set: options.run.set.iter().cloned().collect(),
        cpu: options.run.cpu.clone(),
        memory: options.run.memory.clone(),
        gpu: options.run.gpu,
        time_limit: options.run.time_limit.clone(),
        retries: options.run.retries.unwrap_or(DEFAULT_RETRIES),
        // The server knows which ones are set up.
        needs: (!options.needs.is_empty()).then(|| options.needs.iter().copied().collect()),
        executable_inputs: options
            .input
            .iter()
            .any(|path| piece_engine::follow::is_executable(path)),
        inputs: options
            .input
            .iter()
            .map(|path| read_input(path))
            .collect::<Result<_, _>>()?,
    };

    for (option, text) in [
        ("--split", &options.run.split),
        ("--work", &options.work),
        ("--join", &options.run.join),
    ] {
        text.iter()
            .flat_map(|text| find_argument_warnings(text))
            .for_each(|warning| warn(format!("{option}: {warning}")));
    }

    find_setting_warnings(&computation)
        .iter()
        .map(describe_problem)
        .for_each(warn);
    Ok(computation)
}

fn missing(option: &str) -> Failure {
    Failure::usage(format!("{option} is required with --work"))
        .hint("to run a plain command for each piece, give it after `--` instead of --work")
}

fn check_parts(options: &ComputationOptions) -> CommandResult {
    let has_all_images = options.split_image.is_some()
        && options.work_image.is_some()
        && options.join_image.is_some();
    let required = [
        ("--image", options.image.is_some() || has_all_images),
        (
            "--split",
            options.run.split.is_some() || options.split_image.is_some(),
        ),
        (
            "--join",
            options.run.join.is_some() || options.join_image.is_some(),
        ),
    ];
    required
        .into_iter()
        .find(|(_, is_given)| !is_given)
        .map_or(Ok(()), |(option, _)| Err(missing(option)))
}

fn read_input(path: &Path) -> Result<InputFile, Failure> {
    let mut content = Vec::new();
    // Of larger files, enough is read to refuse them.
    let read = fs::File::open(path).and_then(|file| {
        file.take(MAX_INPUT_BYTES as u64 + 1)
            .read_to_end(&mut content)
    });
    read.map_err(|error| {
        Failure::usage(format!("--input: cannot read {}: {error}", path.display()))
    })?;
    Ok(InputFile {
        name: path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned(),
        content,
    })
}

/// Returns the manifests of a computation. The error names the option of each problem.
fn write_files(computation: &Computation) -> Result<Vec<SourceFile>, Failure> {
    write_manifests(computation).map_err(|problems| describe_problems(&problems))
}

/// Returns the failure for the problems of a computation, each with its option.
pub fn describe_problems(problems: &[Problem]) -> Failure {
    Failure::usage(
        problems
            .iter()
            .map(describe_problem)
            .collect::<Vec<_>>()
            .join("\nerror: "),
    )
}

fn describe_problem(problem: &Problem) -> String {
    format!("{}: {}", name_option(&problem.field), problem.message)
}

/// Returns the option that sets a field of a computation.
fn name_option(field: &str) -> String {
    match field.split_once('.') {
        Some(("set", name)) => format!("--set {name}"),
        Some((part, place)) => format!("--{part}-{place}"),
        None if field == "inputs" => "--input".to_owned(),
        None => format!("--{}", field.replace('_', "-")),
    }
}
