//! Runs the pieces on this computer.

use std::{
    io::{self, IsTerminal as _, Write},
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use buckets::KEY_VARIABLES;
use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    options::{GlobalOptions, is_default_server},
    report,
    ui::{Ui, escape_controls},
};
use piece_engine::{
    follow::is_executable,
    local::{LocalPackages, LocalPaths, LocalPieces, LocalRun, Stop},
    sources::list_earlier,
};
use pieces::{
    IoContext as _, MAX_PIECES, PieceKind, PieceList, RunDescription, RunStatus, Source,
    local::RunFolder, sources::check_earlier_run,
};

use super::{
    check_commands,
    dry_run::print_preview,
    find_inputs, find_save_address, list_objects,
    machine::{MachineShares, share_machine},
    requirements::{Requirements, find_requirements},
    signals::forward_signals,
    source::{OpenSource, find_own_outputs, read_lines_meanwhile, refuse_empty},
    warn, warn_about_options,
};
use crate::{
    bucket::open_bucket,
    explain::refuse_outdated,
    options::ComputationOptions,
    runs::{Run, RunProgress, TerminalText, find_local_run, finish_run, open_local_runs},
};

pub async fn run(
    mut description: RunDescription,
    options: &ComputationOptions,
    global: &GlobalOptions,
    ui: &mut Ui,
) -> CommandResult {
    let MachineShares { workers, gpus } = share_machine(options)?;
    warn_about_cluster_options(options, global, !gpus.is_empty());
    let inputs = find_inputs(options, MAX_PIECES)?;

    // A wrong address is refused before the work, not after it.
    let saved = find_save_address(options)?
        .map(|address| open_bucket(&address, &options.run.set))
        .transpose()?;
    if let Some(bucket) = saved.clone() {
        tokio::task::spawn_blocking(move || bucket.check_saving())
            .await
            .map_err(Failure::failed)??;
    }

    if saved.is_some() || matches!(description.source, Source::Objects(_)) {
        let keys = KEY_VARIABLES[1..]
            .iter()
            .filter(|name| std::env::var_os(name).is_some());
        description
            .options
            .secret
            .extend(keys.map(|name| (*name).to_owned()));
    }

    let listed = list_pieces(&description, options).await?;
    let here = std::env::current_dir().during("read the working folder")?;
    let (folder, moved) =
        open_local_runs()?.locate_for_start(&here, &description.name, !options.pieces.dry_run)?;
    moved.iter().for_each(|note| report!("{note}"));
    let packages = find_packages(&description, listed.as_ref(), &folder, options)?;

    let given = &options.pieces;
    let paths = LocalPaths {
        ignored: given.ignore.clone(),
        each: if description.source == Source::Files {
            given.each.clone()
        } else {
            vec![]
        },
        list: given
            .lines
            .clone()
            .or(given.rows.clone())
            .or(given.chunks.clone()),
        save: if saved.is_none() {
            given.saving.save.clone()
        } else {
            None
        },
    };

    let run = LocalRun::new(
        description.clone(),
        inputs,
        find_own_outputs(options),
        workers,
        packages,
    );
    let run = Arc::new(run.with_gpus(gpus).with_paths(paths));

    // Only from here on, so that Ctrl-C also ends the reading of a list from the terminal.
    forward_signals(&run)?;
    limit_time(&run, &description);

    let mut pieces = match listed {
        Some(pieces) => pieces,
        None => {
            install_packages(Arc::clone(&run)).await?;
            let list = description.grid.list(
                Some(split(Arc::clone(&run), folder.clone()).await?),
                MAX_PIECES,
            )?;
            LocalPieces {
                list,
                more: None,
                inputs: None,
                objects: None,
            }
        }
    };

    pieces
        .list
        .notes
        .iter()
        .for_each(|note| report!("{}", escape_controls(note)));
    let commands = check_commands(&description, &pieces.list.kind, options)?;

    if options.pieces.dry_run {
        let run = Arc::into_inner(run)
            .ok_or_else(|| Failure::new(Exit::Interrupted, "the dry run was interrupted"))?;
        return print_preview(
            &description,
            &commands,
            |visit| run.preview(&folder, &mut pieces.list, visit).map(Some),
            ui,
        );
    }

    install_packages(Arc::clone(&run)).await?;
    let streams = options.pieces.stream;
    let progress = RunProgress::new(format!("on this computer, up to {workers} at a time"));
    let progress = if streams {
        progress.beside_output(pieces.more.is_some())
    } else {
        progress
    };

    let own_folder = folder.clone();
    let (status, stopped) = wait_for(move || {
        Ok((
            run_pieces(&run, &own_folder, pieces, progress, streams)?,
            run.stopped(),
        ))
    })
    .await?;

    let signal = stopped.and_then(find_signal);
    if stopped == Some(Stop::ClosedOutput) && status.phase != pieces::Phase::Done {
        return Err(io::Error::from(io::ErrorKind::BrokenPipe).into());
    }

    let finished = finish_run(&Run::Local(folder), &status, options, ui).await;
    // A signal ends the program even if the last piece has just ended.
    let finished =
        finished.and_then(|()| signal.map_or(Ok(()), |_| Err(Failure::new(Exit::Interrupted, ""))));
    finished.map_err(|failure| failure.by_signal(signal))
}

/// Returns the pieces; `None` for `--split`, whose command has to run first.
async fn list_pieces(
    run: &RunDescription,
    options: &ComputationOptions,
) -> Result<Option<LocalPieces>, Failure> {
    let is_piped = options.pieces.lines.as_deref() == Some(Path::new("-"))
        && options.pieces.encoding.is_none();
    let mut pieces = LocalPieces {
        list: PieceList::new(PieceKind::Lines, MAX_PIECES)?,
        more: None,
        inputs: None,
        objects: None,
    };

    let base = match &run.source {
        Source::Split(..) => return Ok(None),
        Source::Lines(separator)
            if is_piped && options.pieces.stream && !options.pieces.dry_run =>
        {
            pieces.more = Some(read_lines_meanwhile(*separator));
            Some(pieces.list)
        }
        Source::Objects(address) => {
            let (list, bucket) = list_objects(address, options).await?;
            pieces.objects = Some(Box::new(bucket));
            Some(list)
        }
        Source::Earlier(name) => {
            let hint = "a step on this computer follows a run of this folder, which `{marea} list --local` shows; to follow \
                        a run on a cluster, add --image";
            let earlier = find_local_run(name).map_err(|_| {
                Failure::usage(format!("--from: there is no run `{name}` in this folder"))
                    .hint(hint)
            })?;
            check_earlier_run(name, &earlier.read_status()?)?;

            if !run.options.keep_results {
                refuse_outdated(
                    name,
                    &earlier,
                    &find_own_outputs(options),
                    &options.pieces.ignore,
                )?;
            }

            let data = earlier.open_data()?;
            let list = list_earlier(name, &data, &run.options.group_by, MAX_PIECES)?;
            pieces.inputs = Some(Box::new(data));
            Some(list)
        }
        source => {
            let source = OpenSource::open(source, options, MAX_PIECES)?;
            let list = source.list(options.pieces.encoding, MAX_PIECES)?;
            if let OpenSource::Chunks(_, text, _) = source {
                pieces.inputs = Some(Box::new(text.file));
            }
            list
        }
    };

    pieces.list = run.grid.list(base, MAX_PIECES)?;
    Ok(Some(pieces))
}

fn find_packages(
    run: &RunDescription,
    listed: Option<&LocalPieces>,
    folder: &RunFolder,
    options: &ComputationOptions,
) -> Result<Option<LocalPackages>, Failure> {
    let kind = listed.map_or_else(
        || run.grid.extend_kind(Some(&PieceKind::Lines)),
        |pieces| Ok(pieces.list.kind.clone()),
    )?;
    let commands = run.check_commands(&kind).ok();

    let Some(Requirements { text, script }) = find_requirements(run, commands.as_ref(), options)?
    else {
        return Ok(None);
    };

    let hint = "install it, for example with `pip install uv`";
    match (find_uv(), script) {
        (Some(uv), _) => Ok(Some(LocalPackages::new(text, uv, folder))),
        (None, None) => Err(Failure::usage("--requirements needs the program uv").hint(hint)),
        (None, Some(script)) => {
            warn(format!(
                "the packages that {script} names are not installed, because uv is missing; {hint}"
            ));
            Ok(None)
        }
    }
}

/// Looks in `PATH`, and next to this program, where pip puts both.
fn find_uv() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let own = std::env::current_exe()
        .ok()
        .map(|program| program.with_file_name("uv"));
    std::env::split_paths(&path)
        .map(|folder| folder.join("uv"))
        .chain(own)
        .find(|uv| uv.is_file() && is_executable(uv))
}

async fn install_packages(run: Arc<LocalRun>) -> CommandResult {
    match wait_for(move || {
        Ok((
            run.install_packages(|| report!("installing the packages"))?,
            run.stopped().and_then(find_signal),
        ))
    })
    .await?
    {
        (true, _) => Ok(()),
        (false, None) => Err(Failure::failed(
            "the installation of the packages has reached the time limit of the run",
        )),
        (false, signal) => Err(
            Failure::new(Exit::Interrupted, "the installation was interrupted").by_signal(signal),
        ),
    }
}

/// Runs the pieces and shows their progress; with `streams`, also their outputs.
fn run_pieces(
    run: &LocalRun,
    folder: &RunFolder,
    pieces: LocalPieces,
    progress: RunProgress,
    streams: bool,
) -> pieces::Result<RunStatus> {
    let progress = Mutex::new(progress);
    let report = |status: &RunStatus| {
        progress
            .lock()
            .into_iter()
            .for_each(|mut progress| progress.show(status))
    };

    let mut plain = io::stdout();
    let mut escaped = TerminalText::new(io::stdout(), usize::MAX);
    let output: &mut (dyn Write + Send) = if plain.is_terminal() {
        &mut escaped
    } else {
        &mut plain
    };

    let status = run.run(folder, pieces, &report, streams.then_some(output));
    // Only a last line without its end is left.
    let _ = escaped.finish();
    status
}

fn find_signal(stop: Stop) -> Option<i32> {
    if let Stop::Signal(signal) = stop {
        Some(signal)
    } else {
        None
    }
}

fn warn_about_cluster_options(
    options: &ComputationOptions,
    global: &GlobalOptions,
    has_gpus: bool,
) {
    if options.timeout.is_some() {
        let hint =
            "--piece-time-limit ends a piece that takes too long, and --time-limit the whole run";
        warn(format!("--timeout has no effect on this computer; {hint}"));
    }

    let revision = &options.revision_options;
    let unused = [
        ("--gpu", options.run.gpu > 0 && !has_gpus),
        ("--spot", options.pieces.spot),
        ("--no-spot", options.pieces.no_spot),
        ("--needs", !options.needs.is_empty()),
        ("--split-image", options.split_image.is_some()),
        ("--join-image", options.join_image.is_some()),
        ("--detach", options.pieces.detach),
        ("--on-failure", revision.on_failure.is_some()),
        ("--ready-deadline", revision.ready_deadline.is_some()),
        ("--target", revision.target.is_some()),
        ("--prune-volumes", revision.prune_volumes),
        ("--prune-cluster-wide", revision.prune_cluster_wide),
        ("--confirm-prune", revision.confirm_prune),
        ("--delete-after", options.delete_after.is_some()),
        ("--server", !is_default_server(&global.server)),
    ];
    let given = options.run.list_cluster_options();
    let unused = given.iter().map(|name| (name.as_str(), true)).chain(unused);
    warn_about_options(unused, "on this computer; to use a cluster, add --image");
}

/// Stops the run at its time limit.
fn limit_time(run: &Arc<LocalRun>, description: &RunDescription) {
    let Some(limit) = description.options.parse_time_limit() else {
        return;
    };
    let run = Arc::downgrade(run);
    tokio::spawn(async move {
        tokio::time::sleep(limit).await;
        run.upgrade()
            .iter()
            .for_each(|run| run.stop(Stop::TimeLimit(limit)));
    });
}

async fn split(run: Arc<LocalRun>, folder: RunFolder) -> Result<PieceList, Failure> {
    match wait_for(move || Ok((run.split(&folder)?, run.stopped().and_then(find_signal)))).await? {
        (Some(list), _) => refuse_empty(list, "the output of --split"),
        (None, None) => Err(Failure::failed(
            "the command of --split has reached the time limit of the run",
        )),
        (None, signal) => Err(Failure::new(
            Exit::Interrupted,
            "the command of --split was interrupted",
        )
        .by_signal(signal)),
    }
}

/// Does blocking work on another thread, so that this one can keep the time limit.
async fn wait_for<T: Send + 'static>(
    work: impl FnOnce() -> pieces::Result<T> + Send + 'static,
) -> Result<T, Failure> {
    Ok(tokio::task::spawn_blocking(work)
        .await
        .map_err(Failure::failed)??)
}
