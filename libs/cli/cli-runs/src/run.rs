//! `run`: runs one command for each piece, on this computer or on a cluster, or a computation with its own programs.

mod cluster;
mod local;
mod programs;
mod source;
mod upload;

use std::{collections::BTreeMap, path::PathBuf};

use cli_base::{CommandResult, connect::create_client, failure::Failure, options::GlobalOptions, report, ui::Ui};
use computation::{MAX_RETRIES, find_variable_problem};
use pieces::{CommandLine, PieceKind, PieceList, RawText, Template, sources::FoundFiles};

use crate::options::ComputationOptions;

/// Hint for a command line that lacks the command.
const EXAMPLE: &str = "for example: {marea} run sizes --each photos -- wc -c {}";

/// Runs the command `run`.
pub async fn run(mut options: ComputationOptions, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    warn_about_options([("--stable-for", options.revision_options.stable_for.take().is_some())], "on a computation");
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
    let command = read_command(&options)?;
    if let Some(path) = options.pieces.saving.save.as_ref().filter(|path| path.exists() && !path.is_dir()) {
        return Err(Failure::usage(format!("--save: `{}` is not a folder", RawText::from(&**path))));
    }
    let has_text = options.pieces.lines.is_some() || options.pieces.rows.is_some();
    warn_about_options([("--encoding", options.pieces.encoding.is_some() && !has_text)], "without --lines or --rows");
    match &options.image {
        Some(image) => Box::pin(cluster::run(image, &command, &options, global, ui)).await,
        None => local::run(command, &options, global, ui).await,
    }
}

fn read_command(options: &ComputationOptions) -> Result<CommandLine, Failure> {
    if options.retries.is_some_and(|retries| retries > MAX_RETRIES) {
        return Err(Failure::usage(format!("--retries: expected at most {MAX_RETRIES}")));
    }
    match (&options.pieces.shell, &options.pieces.command[..]) {
        (Some(text), _) => Ok(CommandLine::Shell(text.clone().into())),
        (None, []) => Err(Failure::usage("expected a command after `--`, or its text after --shell").hint(EXAMPLE)),
        (None, words) => Ok(CommandLine::Words(words.iter().cloned().map(RawText::from).collect())),
    }
}

fn read_variables(options: &ComputationOptions) -> Result<BTreeMap<String, String>, Failure> {
    match options.set.iter().find_map(|(name, value)| find_variable_problem(name, value)) {
        Some(problem) => Err(Failure::usage(format!("--set: {}", problem.message))),
        None => Ok(options.set.iter().cloned().collect()),
    }
}

/// Finds the files of each `--input`.
fn find_inputs(options: &ComputationOptions, limit: u32) -> Result<Vec<(PathBuf, FoundFiles)>, Failure> {
    let find =
        |path: &PathBuf| Ok((path.clone(), source::find_files("--input", std::slice::from_ref(path), options, limit)?));
    options.input.iter().map(find).collect()
}

/// Checks the command against the pieces, and warns about what is probably not meant.
fn check_command(command: &CommandLine, list: &PieceList, options: &ComputationOptions) -> Result<Template, Failure> {
    let template = Template::for_pieces(command, &list.kind)?;
    template.find_shell_operator().into_iter().for_each(warn);
    if matches!(&list.kind, PieceKind::Rows(columns) if columns.iter().any(|column| column == "out")) {
        warn("{out} is the column of that name; for a folder of files, rename the column".to_owned());
    } else if options.pieces.saving.save.is_some()
        && !template.uses_out()
        && !options.join.as_ref().is_some_and(|join| join.contains("{out}"))
    {
        warn("--save has no files to write, because the command does not use {out}; it prints its result".to_owned());
    }
    Ok(template)
}

/// Prints the command of each piece, for `--dry-run`.
fn print_commands(template: &Template, list: &mut PieceList, ui: &mut Ui) -> CommandResult {
    let mut output = std::io::BufWriter::new(ui.writer());
    for listed in list.read_pieces(false)? {
        let listed = listed?;
        std::io::Write::write_all(&mut output, format!("{}\n", template.show(listed.index, &listed.piece)).as_bytes())?;
    }
    Ok(std::io::Write::flush(&mut output)?)
}

fn warn(text: String) {
    report!("warning: {text}");
}

/// Names the given options that have no effect, and why.
fn warn_about_options<const N: usize>(options: [(&str, bool); N], place: &str) {
    let names: Vec<&str> = options.into_iter().filter(|(_, is_given)| *is_given).map(|(name, _)| name).collect();
    if !names.is_empty() {
        warn(format!("{} {} no effect {place}", names.join(", "), if names.len() == 1 { "has" } else { "have" }));
    }
}
