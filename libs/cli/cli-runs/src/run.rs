//! `run`: runs one command for each piece, on this computer or on a cluster, or a computation with its own programs.

mod cluster;
mod description;
mod dry_run;
mod free_memory;
mod local;
mod machine;
mod origin;
mod parallel_hints;
mod plain_text;
mod programs;
mod requirements;
mod secrets;
mod signals;
mod source;
mod upload;

use buckets::Bucket;
use cli_base::{
    CommandResult, connect::create_client, failure::Failure, options::GlobalOptions, report, ui::Ui,
};
use document::amounts::choose_form;
use piece_engine::follow::InputFiles;
use pieces::{
    PieceCommands, PieceKind, PieceList, RawText, RunDescription, sources::BucketAddress,
};

pub use self::parallel_hints::{find_parallel_hint, find_value_separator};
use crate::{
    bucket::{open_bucket, parse_address},
    options::ComputationOptions,
};

/// Hint for a command line that lacks the command.
const EXAMPLE: &str = "for example: {marea} run sizes --each photos -- wc -c {}";

/// Runs the command `run`.
pub async fn run(
    mut options: ComputationOptions,
    global: &GlobalOptions,
    ui: &mut Ui,
) -> CommandResult {
    warn_about_options(
        [
            (
                "--stable-for",
                options.revision_options.stable_for.take().is_some(),
            ),
            (
                "--take-over",
                std::mem::take(&mut options.revision_options.take_over),
            ),
        ],
        "on a computation",
    );
    secrets::warn_about_open_secrets(&options);

    if options.work.is_some() || options.work_image.is_some() {
        return match &options.export {
            Some(folder) => programs::export(&options, folder, ui),
            None => programs::run(&create_client(global)?, options, ui).await,
        };
    }
    if options.export.is_some() {
        return Err(Failure::usage("--export needs --work; the manifests of a command depend on its uploaded files")
            .hint("print them after the start with `{marea} get NAME`, or print the commands with --dry-run"));
    }

    let secrets = secrets::read_secrets(&options)?;
    let run = description::describe_run(&options)?;

    if let Some(path) = options
        .pieces
        .saving
        .save
        .as_ref()
        .filter(|path| path.exists() && !path.is_dir())
    {
        return Err(Failure::usage(format!(
            "--save: `{}` is not a folder",
            RawText::from(&**path)
        )));
    }
    options.pieces.saving.check()?;

    let has_text = options.pieces.lines.is_some() || options.pieces.rows.is_some();
    warn_about_options(
        [("--encoding", options.pieces.encoding.is_some() && !has_text)],
        "without --lines or --rows",
    );

    match &options.image {
        Some(image) => Box::pin(cluster::run(image, &run, &secrets, &options, global, ui)).await,
        None => local::run(run, &options, global, ui).await,
    }
}

/// Finds the files of each `--input`.
fn find_inputs(options: &ComputationOptions, limit: u32) -> Result<Vec<InputFiles>, Failure> {
    options
        .input
        .iter()
        .map(|path| {
            Ok((
                path.clone(),
                source::find_files("--input", std::slice::from_ref(path), options, limit)?,
            ))
        })
        .collect()
}

/// Checks the command against the pieces, and warns about likely mistakes.
fn check_commands(
    run: &RunDescription,
    kind: &PieceKind,
    options: &ComputationOptions,
) -> Result<PieceCommands, Failure> {
    let commands = run.check_commands(kind)?;
    let Some(template) = commands.shared() else {
        return Ok(commands);
    };

    template.find_warnings().into_iter().for_each(warn);
    if run.batch_size() > 1
        && let Some(warning) = template.find_careless_loop()
    {
        warn(warning);
    }

    let unused = run
        .grid
        .list_names()
        .into_iter()
        .find(|name| !run.work.is_resident() && !template.uses_column(name));
    unused.into_iter().for_each(|name| {
        warn(format!(
            "the command does not use {{{name}}}, so all its values of --grid do the same"
        ))
    });

    if let Some(file) = options
        .pieces
        .chunks
        .as_ref()
        .filter(|file| *file != "-" && template.has_word(file.as_os_str().as_encoded_bytes()))
    {
        let file = RawText::from(&**file);
        warn(format!(
            "the command names {file}, so each piece may read all of it; its chunk comes on standard input"
        ));
    }

    if kind.list_columns().contains(&"out") {
        warn(
            "{out} is the column of that name; for a folder of files, rename the column".to_owned(),
        );
    } else if options.pieces.saving.save.is_some()
        && !template.uses_out()
        && run.options.collect.is_empty()
        && !run.work.is_call()
        && !run.check_join()?.is_some_and(|join| join.uses_out())
    {
        warn("--save has no files to write, because the command does not use {out}; it prints its result, or needs --collect".to_owned());
    }

    Ok(commands)
}

/// Returns the place in a bucket that `--save` names.
fn find_save_address(options: &ComputationOptions) -> Result<Option<BucketAddress>, Failure> {
    options
        .pieces
        .saving
        .save
        .as_deref()
        .map_or(Ok(None), |path| parse_address("--save", path))
}

/// Lists the objects of `--each` from this computer.
async fn list_objects(
    address: &BucketAddress,
    options: &ComputationOptions,
) -> Result<(PieceList, Bucket), Failure> {
    let bucket = open_bucket(address, &options.run.set)?;
    let save = find_save_address(options)?;
    Ok(tokio::task::spawn_blocking(move || {
        bucket.list_pieces(save.as_ref()).map(|list| (list, bucket))
    })
    .await
    .map_err(Failure::failed)??)
}

fn warn(text: String) {
    report!("warning: {text}");
}

/// Names the given options that have no effect, and why.
fn warn_about_options<'o>(options: impl IntoIterator<Item = (&'o str, bool)>, place: &str) {
    let names: Vec<&str> = options
        .into_iter()
        .filter(|(_, is_given)| *is_given)
        .map(|(name, _)| name)
        .collect();
    if !names.is_empty() {
        warn(format!(
            "{} {} no effect {place}",
            names.join(", "),
            choose_form(names.len(), "has", "have")
        ));
    }
}
