//! Runs the pieces on a cluster: sends the files, starts the task, and follows it.

use cli_base::{
    CommandResult,
    connect::{RETRY_TIME, create_client},
    failure::{Exit, Failure},
    options::GlobalOptions,
    report,
    ui::Ui,
};
use client::Client;
use computation::{CommandRun, FileUpload, MAX_CLUSTER_PIECES, MAX_UPLOAD_FILES};
use domain::State;
use pieces::{CommandLine, PieceKind, PieceList, RawText, Template};

use super::{
    check_command, print_commands,
    programs::describe_problems,
    read_variables,
    source::Source,
    upload::{LocalFiles, send_files},
    warn, warn_about_options,
};
use crate::{
    find,
    options::ComputationOptions,
    runs::{Run, finish_run, follow_task},
    wait,
};

pub async fn run(
    image: &str,
    command: &CommandLine,
    options: &ComputationOptions,
    global: &GlobalOptions,
    ui: &mut Ui,
) -> CommandResult {
    let unused = [
        ("--needs", !options.needs.is_empty()),
        ("--split-image", options.split_image.is_some()),
        ("--join-image", options.join_image.is_some()),
    ];
    warn_about_options(unused, "without --work");
    warn_about_options([("--save", options.pieces.detach && options.pieces.saving.save.is_some())], "with --detach");
    let (run, source) = (create_run(image, command, options)?, Source::open(options, MAX_UPLOAD_FILES)?);
    let mut list = source.list(options.pieces.encoding, MAX_CLUSTER_PIECES)?;
    let template = match &list {
        Some(list) => check_command(command, list, options)?,
        None => check_command(command, &PieceList::new(PieceKind::Lines, 0)?, options)?,
    };
    if let Some(list) = list.as_mut().filter(|_| matches!(source, Source::Lines(_) | Source::Rows(..))) {
        warn_about_unsent_file(list, options)?;
    }
    let files = LocalFiles::collect(&source, list.as_mut(), &template, options)?;
    let problems = run.find_problems(files.find_source());
    if !problems.is_empty() {
        return Err(describe_problems(&problems));
    }
    if options.pieces.dry_run {
        report!("would send {}", files.describe());
        return print_dry_run(&template, files.list_pieces()?.or(list), ui);
    }
    let client = create_client(global)?;
    let found = find::find_task_by_name(&client, run.name.as_str()).await.map_err(suggest_local_run)?;
    let client = client.retry_for(RETRY_TIME);
    let upload = Some(upload_files(&client, &files).await?);
    let id = found.filter(|task| task.state != State::RolledBack).map(|task| task.id.to_string());
    let (run, revision_options) = (CommandRun { upload, ..run }, options.revision_options.clone().into());
    let accepted = client.start_command_run(id.as_deref(), (&run, &[]), &revision_options, None).await?;
    if options.pieces.detach {
        return wait::print_accepted(&accepted, ui);
    }
    report!("task {} ({}) revision {}; Ctrl-C only stops waiting", accepted.name, accepted.id, accepted.revision);
    let status = follow_task(&client, accepted.id, &accepted.name, accepted.revision, options.timeout).await?;
    finish_run(&Run::Remote(client, accepted.id.to_string()), &status, &options.pieces.saving, ui).await
}

/// Warns if the first line or row names a file of this computer, which the workers will not have.
fn warn_about_unsent_file(list: &mut PieceList, options: &ComputationOptions) -> CommandResult {
    let Some(first) = list.read_pieces(false)?.next().transpose()? else { return Ok(()) };
    if let Some(file) = first.piece.0.iter().find(|value| value.as_path().is_file() && options.input.is_empty()) {
        warn(format!(
            "files that lines or rows name, such as {file}, are not sent; use --each, or add them with --input"
        ));
    }
    Ok(())
}

/// Sends the files, and returns the id of their upload.
async fn upload_files(client: &Client, files: &LocalFiles) -> Result<String, Failure> {
    if !files.is_empty() {
        // The server refuses here if no container can run, before large files are read.
        client.announce_upload(&FileUpload::default()).await?;
        report!("sending {}", files.describe());
    }
    send_files(client, files).await
}

fn suggest_local_run(failure: Failure) -> Failure {
    match failure.exit() {
        Some(Exit::Unreachable) => failure.hint(
            "--image needs a server with a real cluster: name it with --server URL or MAREA_SERVER=URL, or leave out \
             --image to run on this computer",
        ),
        _ => failure,
    }
}

fn print_dry_run(template: &Template, list: Option<PieceList>, ui: &mut Ui) -> CommandResult {
    match list {
        Some(mut list) => print_commands(template, &mut list, ui),
        None => Err(Failure::usage("the command of --split runs in the image, so the pieces are not known here")
            .hint("leave out --image to run it on this computer")),
    }
}

fn create_run(image: &str, command: &CommandLine, options: &ComputationOptions) -> Result<CommandRun, Failure> {
    let decode = |text: &RawText| {
        String::from_utf8(text.0.clone())
            .map_err(|_| Failure::usage(format!("`{text}` is not UTF-8, as a command for a cluster must be")))
    };
    let (command, shell) = match command {
        CommandLine::Words(words) => (words.iter().map(decode).collect::<Result<_, _>>()?, None),
        CommandLine::Shell(text) => (vec![], Some(decode(text)?)),
    };
    Ok(CommandRun {
        command,
        shell,
        range: options.pieces.range.map(|range| range.to_string()),
        split: options.split.clone(),
        join: options.join.clone(),
        workers: options.workers,
        set: read_variables(options)?,
        cpu: options.cpu.clone(),
        memory: options.memory.clone(),
        gpu: options.gpu,
        user: options.pieces.user,
        time_limit: options.time_limit.clone(),
        piece_time_limit: options.pieces.piece_time_limit.clone(),
        retries: options.retries.unwrap_or_default(),
        fail_fast: options.pieces.fail_fast,
        again: options.pieces.again,
        ..CommandRun::new(options.name.clone(), image.to_owned())
    })
}
