//! Turns the options of `run` into the description of a run, for this computer and for a cluster.

use std::{path::Path, time::Duration};

use cli_base::failure::Failure;
use computation::{MAX_RETRIES, find_variable_problem};
use pieces::{
    Attempts, CommandLine, ExitCodes, RawText, Reuse, RunDescription, Source, Work,
    sources::{ChunkRules, DEFAULT_CHUNK_BYTES, Grid, Separator},
};

use super::EXAMPLE;
use crate::{bucket::parse_address, options::ComputationOptions};

pub fn describe_run(options: &ComputationOptions) -> Result<RunDescription, Failure> {
    let retries = options.retries.unwrap_or_default();
    if retries > MAX_RETRIES {
        return Err(Failure::usage(format!("--retries: expected at most {MAX_RETRIES}")));
    }
    if let Some(problem) = options.set.iter().find_map(|(name, value)| find_variable_problem(name, value)) {
        return Err(Failure::usage(format!("--set: {}", problem.message)));
    }
    let pieces = &options.pieces;
    let run = RunDescription {
        name: options.name.to_string(),
        work: read_work(options)?,
        source: read_source(options)?,
        grid: Grid(pieces.grid.clone()),
        has_output_heading: pieces.output_heading,
        rate: pieces.rate.clone(),
        join: options.join.as_deref().map(RawText::from),
        variables: options.set.iter().cloned().collect(),
        secrets: pieces.secret.iter().cloned().collect(),
        attempts: Attempts {
            retries,
            time_limit: parse_limit("--piece-time-limit", pieces.piece_time_limit.as_deref())?,
            ok_exits: ExitCodes::new(&pieces.ok_exit),
        },
        time_limit: parse_limit("--time-limit", options.time_limit.as_deref())?,
        fails_fast: pieces.fail_fast,
        reuse: match (pieces.again, pieces.keep_results) {
            (true, _) => Reuse::Nothing,
            (false, true) => Reuse::DespiteChanges,
            (false, false) => Reuse::Unchanged,
        },
    };
    run.check_combination()?;
    Ok(run)
}

fn read_work(options: &ComputationOptions) -> Result<Work, Failure> {
    let pieces = &options.pieces;
    if let Some(function) = &pieces.call {
        return match Path::new(&function.file).is_file() || options.image.is_some() {
            true => Ok(Work::Call(function.clone())),
            false => Err(Failure::usage(format!("--call: there is no file `{}`", RawText::from(&*function.file)))),
        };
    }
    let command = match (&pieces.shell, &pieces.command[..]) {
        _ if pieces.commands => return Ok(Work::Listed),
        (Some(text), _) => CommandLine::Shell(text.clone().into()),
        (None, []) if pieces.lines.is_some() => {
            let message =
                "expected a command after `--`, its text after --shell, or --commands if each line is a command";
            return Err(Failure::usage(message).hint(EXAMPLE));
        }
        (None, []) => {
            let message = "expected a command after `--`, its text after --shell, or a function after --call";
            return Err(Failure::usage(message).hint(EXAMPLE));
        }
        (None, words) => CommandLine::Words(words.iter().cloned().map(RawText::from).collect()),
    };
    Ok(match pieces.batch {
        Some(size) => Work::Batch(command, size),
        None if pieces.persistent => Work::Persistent(command),
        None => Work::Command(command),
    })
}

fn read_source(options: &ComputationOptions) -> Result<Source, Failure> {
    let pieces = &options.pieces;
    let separator = if pieces.null { Separator::Null } else { Separator::Line };
    let rules = ChunkRules {
        bytes: pieces.chunk_size.unwrap_or(DEFAULT_CHUNK_BYTES),
        group_lines: pieces.chunk_group.unwrap_or(1),
        has_heading: pieces.heading,
    };
    rules.check().map_err(|(field, message)| Failure::usage(format!("--{}: {message}", field.replace('_', "-"))))?;
    if pieces.from.as_ref() == Some(&options.name) {
        return Err(Failure::usage("--from: a run cannot continue itself").hint("give this step another name"));
    }
    let address = pieces.each.iter().find_map(|path| parse_address("--each", path).transpose()).transpose()?;
    if address.is_some() && pieces.each.len() > 1 {
        return Err(Failure::usage("--each: a bucket cannot be combined with further paths")
            .hint("use one pattern, such as 's3://photos/{2025,2026}/*.jpg'"));
    }
    let given = [
        (!pieces.each.is_empty()).then(|| address.map_or(Source::Files, Source::Objects)),
        pieces.lines.as_ref().map(|_| Source::Lines(separator)),
        pieces.rows.as_ref().map(|_| Source::Rows),
        pieces.range.map(Source::Range),
        options.split.as_deref().map(|text| Source::Split(text.into(), separator)),
        pieces.chunks.as_ref().map(|_| Source::Chunks(rules)),
        pieces.from.as_ref().map(|name| Source::Earlier(name.to_string())),
    ];
    let mut given = given.into_iter().flatten();
    match (given.next(), given.next()) {
        (Some(source), None) => Ok(source),
        (None, _) if !pieces.grid.is_empty() => Ok(Source::Grid),
        _ => Err(Failure::usage(
            "expected exactly one source of pieces: --each, --lines, --rows, --range, --grid, --chunks, --from or --split",
        )
        .hint(EXAMPLE)),
    }
}

fn parse_limit(option: &str, text: Option<&str>) -> Result<Option<Duration>, Failure> {
    let refuse =
        |text| Failure::usage(format!("{option}: `{text}` is not a duration; expected for example 30s, 10m or 2h"));
    text.map(|text| document::duration::parse(text).ok_or_else(|| refuse(text))).transpose()
}
