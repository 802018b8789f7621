//! Turns the options of `run` into the description of a run, for this computer and for a cluster.

use std::{ffi::OsString, path::Path};

use cli_base::{CommandResult, failure::Failure};
use computation::{MAX_RETRIES, find_variable_problem};
use pieces::{CommandLine, Parsed, RawText, RunDescription, RunOptions, Source};

use super::{EXAMPLE, find_value_separator, warn};
use crate::{bucket::parse_address, options::ComputationOptions};

pub fn describe_run(options: &ComputationOptions) -> Result<RunDescription, Failure> {
    check_values(options)?;
    let command = read_command(options)?;
    let pieces = &options.pieces;
    let run = RunOptions {
        each: read_bucket(options)?,
        spot: (pieces.spot || pieces.no_spot).then_some(pieces.spot),
        origin: Some(super::origin::read_origin()),
        ..options.run.clone()
    };
    let files = [
        (!pieces.each.is_empty() && run.each.is_none()).then_some(Source::Files),
        pieces
            .lines
            .as_ref()
            .map(|_| Source::Lines(run.separator())),
        pieces.rows.as_ref().map(|_| Source::Rows),
        pieces
            .chunks
            .as_ref()
            .map(|_| Source::Chunks(run.chunk_rules())),
    ];
    let separator = find_value_separator(pieces.command.iter().map(OsString::as_os_str));
    if !run.has_one_source(files.iter().flatten().count()) {
        let message = "expected exactly one source of pieces: --each, --lines, --rows, --range, --grid, --chunks, --from or --split; or --once for none";
        return Err(Failure::usage(message).hint(separator.map_or(EXAMPLE, |(_, hint)| hint)));
    }
    if let Some((separator, hint)) = separator
        && !options.run.once
    {
        warn(format!(
            "`{separator}` is passed to the command as it is; unlike in GNU parallel, {hint}"
        ));
    }

    let description = RunDescription::new(
        options.name.to_string(),
        run,
        command,
        files.into_iter().flatten().next(),
    );
    description.check_combination()?;
    Ok(description)
}

fn check_values(options: &ComputationOptions) -> CommandResult {
    let run = &options.run;
    if run.attempts().retries > MAX_RETRIES {
        return Err(Failure::usage(format!(
            "--retries: expected at most {MAX_RETRIES}"
        )));
    }

    if let Some(problem) = run
        .set
        .iter()
        .find_map(|(name, value)| find_variable_problem(name, value))
    {
        return Err(Failure::usage(format!("--set: {}", problem.message)));
    }

    for (option, text) in [
        ("--piece-time-limit", &run.piece_time_limit),
        ("--time-limit", &run.time_limit),
    ] {
        if let Some(text) = text
            .as_deref()
            .filter(|text| document::duration::parse_positive(text).is_none())
        {
            let message = format!(
                "{option}: `{text}` is not a duration; expected for example 30s, 10m or 2h"
            );
            return Err(Failure::usage(message));
        }
    }

    if options.image.is_none()
        && let Some(function) = run.call.as_ref().and_then(Parsed::value)
        && !Path::new(&function.file).is_file()
    {
        return Err(Failure::usage(format!(
            "--call: there is no file `{}`",
            RawText::from(&*function.file)
        )));
    }

    if run.from.as_ref().and_then(Parsed::value) == Some(&options.name) {
        return Err(Failure::usage("--from: a run cannot continue itself")
            .hint("give this step another name"));
    }

    let rules = run.chunk_rules();
    rules.check().map_err(|(field, message)| {
        Failure::usage(format!("--{}: {message}", field.replace('_', "-")))
    })
}

/// Returns the command; it has no words with `--call` and `--commands`.
fn read_command(options: &ComputationOptions) -> Result<CommandLine, Failure> {
    let pieces = &options.pieces;
    if let Some(text) = &pieces.shell {
        return Ok(CommandLine::Shell(text.clone().into()));
    }
    if pieces.command.is_empty() && options.run.call.is_none() && !options.run.commands {
        let other = if pieces.lines.is_some() {
            "--commands if each line is a command"
        } else {
            "a function after --call"
        };
        let message = format!("expected a command after `--`, its text after --shell, or {other}");
        return Err(Failure::usage(message).hint(EXAMPLE));
    }
    Ok(CommandLine::Words(
        pieces.command.iter().cloned().map(RawText::from).collect(),
    ))
}

/// Returns the address of `--each`, if it names a bucket.
fn read_bucket(options: &ComputationOptions) -> Result<Option<String>, Failure> {
    let paths = &options.pieces.each;
    let address = paths
        .iter()
        .find_map(|path| parse_address("--each", path).transpose())
        .transpose()?;
    if address.is_some() && paths.len() > 1 {
        return Err(
            Failure::usage("--each: a bucket cannot be combined with further paths")
                .hint("use one pattern, such as 's3://photos/{2025,2026}/*.jpg'"),
        );
    }
    Ok(address.map(|address| address.to_string()))
}
