//! Turns the options of `run` into the description of a run, for this computer and for a cluster.

use std::time::Duration;

use cli_base::failure::Failure;
use computation::{MAX_RETRIES, find_variable_problem};
use pieces::{Attempts, CommandLine, RawText, Reuse, RunDescription, Source, Work, sources::Separator};

use super::EXAMPLE;
use crate::options::ComputationOptions;

pub fn describe_run(options: &ComputationOptions) -> Result<RunDescription, Failure> {
    let retries = options.retries.unwrap_or_default();
    if retries > MAX_RETRIES {
        return Err(Failure::usage(format!("--retries: expected at most {MAX_RETRIES}")));
    }
    if let Some(problem) = options.set.iter().find_map(|(name, value)| find_variable_problem(name, value)) {
        return Err(Failure::usage(format!("--set: {}", problem.message)));
    }
    let pieces = &options.pieces;
    Ok(RunDescription {
        name: options.name.to_string(),
        work: read_work(options)?,
        source: read_source(options)?,
        join: options.join.as_deref().map(RawText::from),
        variables: options.set.iter().cloned().collect(),
        attempts: Attempts {
            retries,
            time_limit: parse_limit("--piece-time-limit", pieces.piece_time_limit.as_deref())?,
        },
        time_limit: parse_limit("--time-limit", options.time_limit.as_deref())?,
        fails_fast: pieces.fail_fast,
        reuse: match (pieces.again, pieces.keep_results) {
            (true, _) => Reuse::Nothing,
            (false, true) => Reuse::DespiteChanges,
            (false, false) => Reuse::Unchanged,
        },
    })
}

fn read_work(options: &ComputationOptions) -> Result<Work, Failure> {
    match (&options.pieces.shell, &options.pieces.command[..]) {
        _ if options.pieces.commands => Ok(Work::Listed),
        (Some(text), _) => Ok(Work::Command(CommandLine::Shell(text.clone().into()))),
        (None, []) if options.pieces.lines.is_some() => {
            let message =
                "expected a command after `--`, its text after --shell, or --commands if each line is a command";
            Err(Failure::usage(message).hint(EXAMPLE))
        }
        (None, []) => Err(Failure::usage("expected a command after `--`, or its text after --shell").hint(EXAMPLE)),
        (None, words) => Ok(Work::Command(CommandLine::Words(words.iter().cloned().map(RawText::from).collect()))),
    }
}

fn read_source(options: &ComputationOptions) -> Result<Source, Failure> {
    let pieces = &options.pieces;
    let separator = if pieces.null { Separator::Null } else { Separator::Line };
    let given = [
        (!pieces.each.is_empty()).then_some(Source::Files),
        pieces.lines.as_ref().map(|_| Source::Lines(separator)),
        pieces.rows.as_ref().map(|_| Source::Rows),
        pieces.range.map(Source::Range),
        options.split.as_deref().map(|text| Source::Split(text.into(), separator)),
    ];
    let [source] = <[Source; 1]>::try_from(given.into_iter().flatten().collect::<Vec<_>>()).map_err(|_| {
        Failure::usage("expected exactly one source of pieces: --each, --lines, --rows, --range or --split")
            .hint(EXAMPLE)
    })?;
    Ok(source)
}

fn parse_limit(option: &str, text: Option<&str>) -> Result<Option<Duration>, Failure> {
    let refuse =
        |text| Failure::usage(format!("{option}: `{text}` is not a duration; expected for example 30s, 10m or 2h"));
    text.map(|text| document::duration::parse(text).ok_or_else(|| refuse(text))).transpose()
}
