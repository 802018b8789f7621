//! Runs the pieces on this computer.

use std::{
    num::NonZero,
    sync::{Arc, Mutex},
};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    options::{GlobalOptions, is_default_server},
    report,
    ui::{Ui, escape_controls},
};
use pieces::{
    IoContext as _, MAX_PIECES, PieceList, RunDescription, RunStatus,
    local::{LocalRun, MAX_WORKERS, Stop},
};

use super::{
    check_commands,
    dry_run::print_preview,
    find_inputs,
    signals::forward_signals,
    source::{OpenSource, find_own_outputs, refuse_empty},
    warn_about_options,
};
use crate::{
    options::ComputationOptions,
    runs::{Run, RunProgress, finish_run, open_local_runs},
};

pub async fn run(
    description: RunDescription,
    options: &ComputationOptions,
    global: &GlobalOptions,
    ui: &mut Ui,
) -> CommandResult {
    warn_about_cluster_options(options, global);
    let workers = count_workers(options)?;
    let inputs = find_inputs(options, MAX_PIECES)?;
    let listed =
        OpenSource::open(&description.source, options, MAX_PIECES)?.list(options.pieces.encoding, MAX_PIECES)?;
    let run = Arc::new(LocalRun::new(description.clone(), inputs, find_own_outputs(options), workers));
    // Only from here on, so that Ctrl-C also ends the reading of a list from the terminal.
    forward_signals(&run)?;
    limit_time(&run, &description);
    let mut list = match listed {
        Some(list) => list,
        None => split(Arc::clone(&run)).await?,
    };
    list.notes.iter().for_each(|note| report!("{}", escape_controls(note)));
    let commands = check_commands(&description, &list.kind, options)?;
    let here = std::env::current_dir().during("read the working folder")?;
    let (folder, moved) = open_local_runs()?.locate_for_start(&here, &description.name, !options.pieces.dry_run)?;
    moved.iter().for_each(|note| report!("{note}"));
    if options.pieces.dry_run {
        let run = Arc::into_inner(run).ok_or_else(|| Failure::new(Exit::Interrupted, "the dry run was interrupted"))?;
        return print_preview(&commands, |visit| run.preview(&folder, &mut list, visit).map(Some), ui);
    }
    let progress = Mutex::new(RunProgress::new(format!("on this computer, up to {workers} at a time")));
    let own_folder = folder.clone();
    let (status, signal) = wait_for(move || {
        let report =
            |status: &RunStatus| progress.lock().into_iter().for_each(|mut progress| progress.show(status, ""));
        Ok((run.run(&own_folder, list, &report)?, find_signal(&run)))
    })
    .await?;
    let finished = finish_run(&Run::Local(folder), &status, &options.pieces.saving, ui).await;
    // A signal ends the program even if the last piece has just ended.
    let finished = finished.and_then(|()| signal.map_or(Ok(()), |_| Err(Failure::new(Exit::Interrupted, ""))));
    finished.map_err(|failure| failure.by_signal(signal))
}

fn find_signal(run: &LocalRun) -> Option<i32> {
    if let Some(Stop::Signal(signal)) = run.stopped() { Some(signal) } else { None }
}

fn count_workers(options: &ComputationOptions) -> Result<u32, Failure> {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get) as u32;
    let workers = options.workers.map_or(cores.min(MAX_WORKERS), |workers| cores.clamp(workers.min(), workers.max()));
    if workers > MAX_WORKERS {
        return Err(Failure::usage(format!("--workers: expected at most {MAX_WORKERS} on this computer")));
    }
    Ok(workers)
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

/// Stops the run at its time limit.
fn limit_time(run: &Arc<LocalRun>, description: &RunDescription) {
    let Some(limit) = description.time_limit else { return };
    let run = Arc::downgrade(run);
    tokio::spawn(async move {
        tokio::time::sleep(limit).await;
        run.upgrade().iter().for_each(|run| run.stop(Stop::TimeLimit(limit)));
    });
}

async fn split(run: Arc<LocalRun>) -> Result<PieceList, Failure> {
    match wait_for(move || Ok((run.split()?, find_signal(&run)))).await? {
        (Some(list), _) => refuse_empty(list, "the output of --split"),
        (None, None) => Err(Failure::failed("the command of --split has reached the time limit of the run")),
        (None, signal) => {
            Err(Failure::new(Exit::Interrupted, "the command of --split was interrupted").by_signal(signal))
        }
    }
}

/// Does blocking work on another thread, so that this one can keep the time limit.
async fn wait_for<T: Send + 'static>(work: impl FnOnce() -> pieces::Result<T> + Send + 'static) -> Result<T, Failure> {
    Ok(tokio::task::spawn_blocking(work).await.map_err(Failure::failed)??)
}
