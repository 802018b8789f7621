//! Runs the pieces on this computer.

use std::{num::NonZero, sync::Arc, time::Duration};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    options::{GlobalOptions, is_default_server},
    ui::Ui,
};
use pieces::{
    CommandLine, MAX_PIECES, PieceList, RunStatus,
    local::{LocalRun, MAX_WORKERS, RunRequest, Stop},
};
use tokio::{
    signal::unix::{SignalKind, signal},
    task::JoinHandle,
};

use super::{
    check_command, find_inputs, print_commands, read_variables,
    source::{Source, refuse_empty},
    warn_about_options,
};
use crate::{
    options::ComputationOptions,
    runs::{Run, RunProgress, finish_run, locate_local_run},
};

pub async fn run(
    command: CommandLine,
    options: &ComputationOptions,
    global: &GlobalOptions,
    ui: &mut Ui,
) -> CommandResult {
    warn_about_cluster_options(options, global);
    let time_limit = parse_limit("--time-limit", options.time_limit.as_deref())?;
    let (request, source) = (create_request(command.clone(), options)?, Source::open(options, MAX_PIECES)?);
    let (listed, workers) = (source.list(options.pieces.encoding, MAX_PIECES)?, request.workers);
    drop(source);
    let run = Arc::new(LocalRun::new(request));
    // Only from here on, so that Ctrl-C also ends the reading of a list from the terminal.
    let _supervisor = supervise(Arc::clone(&run), time_limit)?;
    let mut list = match listed {
        Some(list) => list,
        None => split(Arc::clone(&run), options.split.as_deref().unwrap_or_default()).await?,
    };
    let template = check_command(&command, &list, options)?;
    if options.pieces.dry_run {
        return print_commands(&template, &mut list, ui);
    }
    let folder = locate_local_run(options.name.as_str())?;
    let place = format!("on this computer, up to {workers} at a time");
    let (progress, own_folder) = (std::sync::Mutex::new(RunProgress::new(place)), folder.clone());
    let status = wait_for(move || {
        let report =
            |status: &RunStatus| progress.lock().into_iter().for_each(|mut progress| progress.show(status, ""));
        run.run(&own_folder, list, &report)
    })
    .await?;
    finish_run(&Run::Local(folder), &status, &options.pieces.saving, ui).await
}

fn create_request(command: CommandLine, options: &ComputationOptions) -> Result<RunRequest, Failure> {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get) as u32;
    let workers = options.workers.map_or(cores.min(MAX_WORKERS), |workers| cores.clamp(workers.min(), workers.max()));
    if workers > MAX_WORKERS {
        return Err(Failure::usage(format!("--workers: expected at most {MAX_WORKERS} on this computer")));
    }
    Ok(RunRequest {
        name: options.name.to_string(),
        command,
        join: options.join.as_deref().map(|text| CommandLine::from_text(text.into())),
        variables: read_variables(options)?,
        inputs: find_inputs(options, MAX_PIECES)?,
        workers,
        retries: options.retries.unwrap_or_default().into(),
        piece_time_limit: parse_limit("--piece-time-limit", options.pieces.piece_time_limit.as_deref())?,
        fails_fast: options.pieces.fail_fast,
        again: options.pieces.again,
    })
}

fn parse_limit(option: &str, text: Option<&str>) -> Result<Option<Duration>, Failure> {
    let refuse =
        |text| Failure::usage(format!("{option}: `{text}` is not a duration; expected for example 30s, 10m or 2h"));
    text.map(|text| document::duration::parse(text).ok_or_else(|| refuse(text))).transpose()
}

fn warn_about_cluster_options(options: &ComputationOptions, global: &GlobalOptions) {
    let revision = &options.revision_options;
    let unused = [
        ("--cpu", options.cpu.is_some()),
        ("--memory", options.memory.is_some()),
        ("--gpu", options.gpu > 0),
        ("--user", options.pieces.user.is_some()),
        ("--needs", !options.needs.is_empty()),
        ("--split-image", options.split_image.is_some()),
        ("--join-image", options.join_image.is_some()),
        ("--detach", options.pieces.detach),
        ("--timeout", options.timeout.is_some()),
        ("--on-failure", revision.on_failure.is_some()),
        ("--ready-deadline", revision.ready_deadline.is_some()),
        ("--target", revision.target.is_some()),
        ("--prune-volumes", revision.prune_volumes),
        ("--confirm-prune", revision.confirm_prune),
        ("--server", !is_default_server(&global.server)),
    ];
    warn_about_options(unused, "on this computer; to use a cluster, add --image");
}

/// Stops the run at a signal and at its time limit.
fn supervise(run: Arc<LocalRun>, time_limit: Option<Duration>) -> Result<JoinHandle<()>, Failure> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let (mut terminate, mut quit) = (signal(SignalKind::terminate())?, signal(SignalKind::quit())?);
    // Under `nohup`, a closed terminal must not end the run.
    let mut hangup =
        std::io::IsTerminal::is_terminal(&std::io::stderr()).then(|| signal(SignalKind::hangup())).transpose()?;
    Ok(tokio::spawn(async move {
        let limit = time_limit.unwrap_or(Duration::MAX);
        run.stop(tokio::select! {
            _ = interrupt.recv() => Stop::Signal,
            _ = terminate.recv() => Stop::Signal,
            _ = quit.recv() => Stop::Signal,
            Some(()) = async { hangup.as_mut()?.recv().await } => Stop::Signal,
            () = tokio::time::sleep(limit) => Stop::TimeLimit(limit),
        });
    }))
}

async fn split(run: Arc<LocalRun>, text: &str) -> Result<PieceList, Failure> {
    let command = CommandLine::from_text(text.into());
    match wait_for(move || run.split(&command)).await? {
        Ok(list) => refuse_empty(list, "the output of --split"),
        Err(Stop::Signal) => Err(Failure::new(Exit::Interrupted, "the command of --split was interrupted")),
        Err(_) => Err(Failure::failed("the command of --split has reached the time limit of the run")),
    }
}

/// Does blocking work on another thread, so that this one can handle signals.
async fn wait_for<T: Send + 'static>(work: impl FnOnce() -> pieces::Result<T> + Send + 'static) -> Result<T, Failure> {
    Ok(tokio::task::spawn_blocking(work).await.map_err(Failure::failed)??)
}
