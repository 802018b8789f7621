//! Runs the pieces on a cluster: sends the files, starts the task, and follows it.

use std::{io::Seek as _, path::Path};

use buckets::{ENDPOINT_VARIABLES, REGION_VARIABLES, check_endpoint, read_first};
use cli_base::{
    CommandResult,
    connect::{RETRY_TIME, create_client},
    failure::{Exit, Failure},
    options::GlobalOptions,
    report,
    ui::Ui,
};
use client::{Client, SentRun};
use computation::{
    CommandRun, FileUpload, MAX_CLUSTER_PIECES, MAX_UPLOAD_FILES, PiecePathFinder, SecretValues,
    UploadedFiles,
};
use piece_engine::planner::{Decision, Planner};
use pieces::{
    IoContext as _, JournalIndex, Parsed, PieceCommands, PieceKind, PieceList, RunDescription,
    Source,
    earlier_starts::{EarlierStarts, read_earlier_starts},
    plan::History,
};
use task_model::{RunName, State};

use super::{
    check_commands,
    dry_run::{PieceVisitor, print_preview},
    find_save_address, list_objects,
    programs::describe_problems,
    requirements::find_requirements,
    secrets::warn_about_unsent_keys,
    source::OpenSource,
    upload::{LocalFiles, read_parts, send_files},
    warn, warn_about_options,
};
use crate::{
    bucket::read_variable,
    download::copy_result,
    find,
    options::ComputationOptions,
    runs::{FollowedTask, Run, finish_run, follow_task},
    wait,
};

pub async fn run(
    image: &str,
    description: &RunDescription,
    secrets: &SecretValues,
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
    warn_about_options(
        [("--ignore", !options.pieces.ignore.is_empty())],
        "on a cluster, where only the files that are sent count",
    );

    let mut run = create_run(image, description, options)?;
    let saves_here = options.pieces.saving.save.is_some() && run.options.save.is_none();
    warn_about_options(
        [("--save", options.pieces.detach && saves_here)],
        "with --detach",
    );

    let source = OpenSource::open(&description.source, options, MAX_UPLOAD_FILES)?;
    let mut list = source.list(options.pieces.encoding, MAX_CLUSTER_PIECES)?;
    description.grid.check_size(
        list.as_ref().map_or(1, PieceList::count),
        MAX_CLUSTER_PIECES,
    )?;

    let kind = description
        .grid
        .extend_kind(guess_kind(&description.source, list.as_ref()).as_ref())?;
    let commands = match description.source {
        // Its columns are unknown here, so the coordinator checks the placeholders.
        Source::Earlier(_) => description.check_commands(kind.without_grid())?,
        _ => check_commands(description, &kind, options)?,
    };

    let mut files = LocalFiles::collect(
        &source,
        list.as_mut(),
        description,
        (&commands, &kind),
        options,
    )?;
    if let Some(requirements) = find_requirements(description, Some(&commands), options)? {
        files.add_requirements(&requirements.text)?;
    }

    let problems = run.find_problems(files.find_source());
    if !problems.is_empty() {
        return Err(describe_problems(&problems));
    }

    if options.pieces.dry_run {
        report!("would send {}", files.describe());
        let list = match &description.source {
            Source::Objects(address) => Some(list_objects(address, options).await?.0),
            _ => files.list_pieces()?.or(list),
        };
        if list.is_none() && description.source != Source::Grid {
            return Err(Failure::usage(
                "the cluster lists the pieces of --split and --from, so they are not known here",
            )
            .hint("leave out --image to run it on this computer"));
        }

        let list = description.grid.list(list, MAX_CLUSTER_PIECES)?;
        return DryRun {
            description,
            commands,
            run: &run,
            files,
        }
        .print(list, global, ui)
        .await;
    }

    let client = create_client(global)?;
    let found = find::find_task_by_name(&client, run.name.as_str())
        .await
        .map_err(suggest_local_run)?;
    let client = client.retry_for(RETRY_TIME);
    run.options.upload = Some(upload_files(&client, &files).await?);

    let id = found
        .filter(|task| task.state != State::RolledBack)
        .map(|task| task.id.to_string());
    let revision_options = options.to_revision_options();
    let sent = SentRun {
        run: &run,
        files: &[],
        secrets,
    };
    let accepted = client
        .start_command_run(id.as_deref(), sent, &revision_options)
        .await
        .map_err(name_options)?;

    if options.pieces.detach {
        return wait::print_accepted(&accepted, ui);
    }
    report!(
        "task {} ({}) revision {}; Ctrl-C only stops waiting",
        accepted.name,
        accepted.id,
        accepted.revision
    );

    let stream = options.pieces.stream.then_some(&mut *ui);
    let task = FollowedTask {
        id: accepted.id,
        name: &accepted.name,
        revision: accepted.revision,
        ends_with_run: true,
    };
    let status = follow_task(&client, task, options.timeout, stream).await?;

    finish_run(
        &Run::Remote(client, accepted.id.to_string()),
        &status,
        options,
        ui,
    )
    .await
}

/// Returns the kind of the pieces without the grid, as far as it is known here.
fn guess_kind(source: &Source, list: Option<&PieceList>) -> Option<PieceKind> {
    match source {
        Source::Grid => None,
        Source::Objects(_) => Some(PieceKind::Objects),
        Source::Earlier(_) => Some(PieceKind::Earlier {
            values: Box::new(PieceKind::Lines),
            has_only_files: false,
        }),
        _ => Some(list.map_or(PieceKind::Lines, |list| list.kind.clone())),
    }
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

/// Reports the fields that the server refuses under the names of their options.
fn name_options(error: client::Error) -> Failure {
    match &error {
        client::Error::Refused(refusal)
            if refusal
                .body
                .errors
                .iter()
                .any(|problem| problem.code == "out_of_range") =>
        {
            describe_problems(&refusal.body.errors)
        }
        _ => error.into(),
    }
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

/// A start that is only described.
struct DryRun<'d> {
    description: &'d RunDescription,
    commands: PieceCommands,
    run: &'d CommandRun,
    files: LocalFiles,
}

impl DryRun<'_> {
    /// Prints the commands. If the server answers, plans like the coordinator would.
    async fn print(
        &self,
        mut list: PieceList,
        global: &GlobalOptions,
        ui: &mut Ui,
    ) -> CommandResult {
        let (EarlierStarts { history, image }, journal) =
            match read_earlier(&RunName::translate(&self.description.name), global).await {
                Ok(earlier) => earlier,
                Err(failure) => {
                    warn(format!(
                        "it is not known which results would be reused: {}",
                        failure.message()
                    ));
                    return print_preview(
                        self.description,
                        &self.commands,
                        |visit: PieceVisitor<'_>| {
                            list.read_pieces(false)?
                                .try_for_each(|listed| visit(listed?, false))
                                .map(|()| None)
                        },
                        ui,
                    );
                }
            };

        let upload = if history == History::default() {
            FileUpload::default()
        } else {
            read_parts(&self.files)?
        };
        let files = UploadedFiles::new(
            &upload,
            PiecePathFinder::new(self.description, &self.commands, &list.kind),
        );

        let digest = match (self.run.find_digest(), &image) {
            (Some(digest), _) => digest,
            (None, Some((name, digest))) if *name == self.run.image => {
                report!("assuming that {name} is still {digest}; only a start can check that");
                digest
            }
            (None, _) => "unknown",
        };
        let basis = files.sign(
            self.description,
            &self.commands,
            &list.kind,
            self.run,
            digest,
        );

        let mut planner = Planner::new(
            history,
            &journal.list_editions(),
            &basis,
            self.description.options.reuse(),
            0,
        )
        .for_run(self.description, &self.commands);

        print_preview(
            self.description,
            &self.commands,
            |visit: PieceVisitor<'_>| {
                let pieces = list
                    .read_pieces(self.commands.uses_index())?
                    .map(|listed| journal.add_records(listed?));
                planner.decide_all(pieces, &files, |listed, decision| {
                    visit(listed, decision != Decision::Run)
                })?;
                Ok(Some(
                    [list.notes, planner.finish(self.commands.uses_index()).1].concat(),
                ))
            },
            ui,
        )
    }
}

/// Returns what the earlier starts of a task have done; nothing if there is no such task.
async fn read_earlier(
    name: &str,
    global: &GlobalOptions,
) -> Result<(EarlierStarts, JournalIndex), Failure> {
    let client = create_client(global)?;
    let mut copy = tempfile::tempfile()?;
    let records = match find::find_task_by_name(&client, name).await? {
        Some(task) => client.get_run_records(&task.id.to_string()).await.map(Some),
        None => Ok(None),
    };

    let records = records.or_else(|error| {
        if error.status() == Some(404) {
            Ok(None)
        } else {
            Err(error)
        }
    })?;

    let Some(records) = records else {
        return Ok((EarlierStarts::default(), JournalIndex::read(copy)?));
    };
    copy_result(records, &mut copy).await?;
    Ok(copy
        .rewind()
        .and_then(|()| read_earlier_starts(copy))
        .during("read the records")?)
}

fn create_run(
    image: &str,
    description: &RunDescription,
    options: &ComputationOptions,
) -> Result<CommandRun, Failure> {
    let mut run =
        CommandRun::from_description(description, options.name.to_task_name(), image.to_owned())
            .map_err(|text| {
                Failure::usage(format!(
                    "`{text}` is not UTF-8, as a command for a cluster must be"
                ))
            })?;

    // The workers create a folder that exists here.
    for pattern in run
        .options
        .collect
        .iter_mut()
        .filter(|pattern| Path::new(pattern.text()).is_dir())
    {
        *pattern = Parsed::new(format!("{}/", pattern.text().trim_end_matches('/')));
    }

    run.options.save = find_save_address(options)?.map(|address| address.to_string());
    run.options.overwrite = options.pieces.saving.overwrite && run.options.save.is_some();
    if run.options.each.is_some() || run.options.save.is_some() {
        warn_about_unsent_keys(options);
        // The value of a secret stays out of the computation.
        let read = |name: &str| {
            if options.run.secret.iter().any(|secret| secret == name) {
                None
            } else {
                read_variable(name, &options.run.set)
            }
        };

        let endpoint = read_first(&ENDPOINT_VARIABLES, read);
        let region = read_first(&REGION_VARIABLES, read);
        let checked = endpoint.as_deref().map(check_endpoint).transpose();
        checked.map_err(|message| Failure::usage(format!("AWS_ENDPOINT_URL: {message}")))?;
        (run.options.s3_endpoint, run.options.s3_region) = (endpoint, region);
    }
    Ok(run)
}
