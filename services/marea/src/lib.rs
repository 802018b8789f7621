//! The program `marea`: parses the command line, and hands it to the crates in `libs/cli`.
//!
//! Without the default feature `full`, this is the light binary, which has only the commands of `cli-runs`.

mod cli;
mod commands;
mod completion;
#[cfg(all(test, feature = "full"))]
mod manual;
mod version;

use std::{env, ffi::OsString, path::Path, process::ExitCode};

use clap::{
    FromArgMatches as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use cli_base::{
    CommandResult, failure,
    options::{ColorWhen, OutputFormat, is_default_server},
    report,
    shell::quote_path,
    ui::{self, Ui},
};
use cli_runs::run::{find_parallel_hint, find_value_separator};

use crate::cli::{Cli, build_parser, suggestions::find_meant_commands};

/// A command that was written for Helm must not succeed by printing the version of this program.
fn explain_helm_version(error: &clap::Error) -> Option<failure::Failure> {
    let has_chart = std::env::args_os().any(|word| word.to_string_lossy().starts_with("--chart"));
    (error.kind() == clap::error::ErrorKind::DisplayVersion && has_chart).then(|| {
        failure::Failure::usage(
            "--version prints the version of Marea; for that of the chart, use --chart-version",
        )
    })
}

/// Parses the arguments, runs the command, and reports a failure.
pub fn main() -> ExitCode {
    if let Some(code) = observer::run_helper() {
        return code;
    }

    // Otherwise, usage lines would show the name of the file, which is `program` in container images.
    let parsed = build_parser().bin_name("marea").try_get_matches();
    #[cfg(not(feature = "full"))]
    if let Some(name) = parsed.iter().find_map(|parsed| {
        parsed
            .subcommand_name()
            .filter(|n| cli::light::is_missing(n))
    }) {
        let message =
            format!("`{name}` is not part of the light binary, which only runs computations");
        let failure = failure::Failure::usage(message).hint(cli::light::INSTALL_HINT);
        print_usage_document(&failure);
        return failure.report("marea");
    }

    let cli = match parsed.and_then(|parsed| Cli::from_arg_matches(&parsed)) {
        Ok(cli) => cli,
        Err(error) => {
            if let Some(failure) = explain_unknown_command(&error)
                .or_else(|| explain_parallel_option(&error))
                .or_else(|| explain_helm_version(&error))
            {
                print_usage_document(&failure);
                return failure.report(&ui::called_program());
            }
            // Printing fails if nobody reads the output any more, which is no failure of the command.
            return error
                .print()
                .map_or(ExitCode::SUCCESS, |()| report_usage_error(&error));
        }
    };

    let program = format_program(&cli);
    let mut ui = Ui::new(
        program.clone(),
        cli.global.output.format(),
        cli.global.color,
    );
    let result = match cli.command {
        #[cfg(feature = "full")]
        cli::Command::Up(options) => cli_up::run(*options, &mut ui),
        command => block_on(commands::run(command, &cli.global, &mut ui)),
    };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !ui.has_printed() {
                failure.print_document(&mut ui);
            }
            failure.report(&program)
        }
    }
}

/// Runs a command on this thread.
fn block_on(command: impl Future<Output = CommandResult>) -> CommandResult {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(command)
}

/// Returns the program as printed commands name it: with the option `--server`, unless this command calls the default
/// server. Without the option, a copied command would reach that server, where a task of the same name may exist.
fn format_program(cli: &Cli) -> String {
    let program = ui::called_program();
    let server = &cli.global.server;
    match cli.command {
        #[cfg(feature = "full")]
        cli::Command::Up(_) => program,
        _ if is_default_server(server) => program,
        _ => ui::add_server(&program, server),
    }
}

/// Prints a failure as JSON or YAML if the arguments ask for that, although they could not be parsed.
fn print_usage_document(failure: &failure::Failure) {
    let words: Vec<_> = env::args_os()
        .map(|word| word.to_string_lossy().into_owned())
        .take_while(|word| word != "--")
        .collect();
    let formats = [("json", OutputFormat::Json), ("yaml", OutputFormat::Yaml)];
    if let Some((_, format)) = formats
        .into_iter()
        .find(|(name, _)| asks_for_format(&words, name))
    {
        failure.print_document(&mut Ui::new(ui::called_program(), format, ColorWhen::Never));
    }
}

/// Returns whether the words of a command line choose the output format `name`.
fn asks_for_format(words: &[String], name: &str) -> bool {
    let joined = [
        format!("-o{name}"),
        format!("-o={name}"),
        format!("--output={name}"),
    ];
    words.iter().any(|word| joined.contains(word))
        || words
            .windows(2)
            .any(|pair| ["-o", "--output"].contains(&pair[0].as_str()) && pair[1] == name)
}

/// Returns the failure for an unknown command, if Marea has it under another name.
fn explain_unknown_command(error: &clap::Error) -> Option<failure::Failure> {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    let usage = error.get(ContextKind::Usage)?.to_string();
    let is_nested = !usage.contains("marea [OPTIONS]");
    if error.kind() != ErrorKind::InvalidSubcommand || is_nested {
        return None;
    }

    let meant = find_meant_commands(&build_parser(), word);
    if meant.is_empty() {
        return None;
    }

    let commands: Vec<_> = meant
        .iter()
        .map(|command| format!("`{{marea}} {command}`"))
        .collect();
    Some(
        failure::Failure::usage(format!("there is no command `{word}`"))
            .hint(format!("use {}", commands.join(" or "))),
    )
}

/// Returns the failure for a command line of `run` that has an option of GNU parallel. The parser would suggest an
/// option with a similar name.
fn explain_parallel_option(error: &clap::Error) -> Option<failure::Failure> {
    let Some(ContextValue::String(invalid)) = error.get(ContextKind::InvalidArg) else {
        return None;
    };
    let words = Vec::from_iter(env::args_os());
    let is_run = error
        .get(ContextKind::Usage)
        .is_some_and(|usage| usage.to_string().contains(" run "));
    if error.kind() != ErrorKind::UnknownArgument || !is_run {
        return None;
    }

    let (option, hint) = match find_parallel_hint(invalid) {
        Some(hint) => (invalid.as_str(), hint),
        None if invalid.starts_with('-') => return None,
        None => find_value_separator(words.iter().map(OsString::as_os_str))?,
    };
    Some(
        failure::Failure::usage(format!(
            "`{option}` belongs to GNU parallel, not to `marea run`"
        ))
        .hint(hint),
    )
}

fn report_usage_error(error: &clap::Error) -> ExitCode {
    if error.use_stderr() {
        let text = error.render().to_string();
        let message = text
            .split("\n\n")
            .next()
            .unwrap_or_default()
            .trim_start_matches("error: ");
        print_usage_document(&failure::Failure::usage(message).hint("see `{marea} --help`"));
    }

    let is_command = |name: &str| {
        error
            .get(ContextKind::Usage)
            .is_some_and(|usage| usage.to_string().contains(name))
    };
    if is_command(" run ") && error.kind() == ErrorKind::UnknownArgument {
        report!(
            "\n  tip: the command and its options come after `--`, as in `--each photos -- wc -c {{}}`"
        );
    } else if let (ErrorKind::UnknownArgument, Some(ContextValue::String(word))) =
        (error.kind(), error.get(ContextKind::InvalidArg))
        && Path::new(word).exists()
    {
        // Users of kubectl expect `-f`, but often forget it.
        report!(
            "\n  tip: give files and folders with -f: `-f {}`",
            quote_path(Path::new(word))
        );
    }

    if let Some(ContextValue::String(option)) = error.get(ContextKind::InvalidArg)
        && let Some(format @ ("json" | "yaml")) = option.strip_prefix("--")
    {
        report!("\n  tip: choose the format with `-o {format}`");
    }

    if is_command(" up ")
        && error
            .get(ContextKind::InvalidArg)
            .is_some_and(|word| word.to_string() == "--port")
    {
        report!("\n  tip: give the address and the port together: `--listen 127.0.0.1:9000`");
    }

    if let (ErrorKind::MissingRequiredArgument, Some(ContextValue::Strings(missing))) =
        (error.kind(), error.get(ContextKind::InvalidArg))
        && missing.iter().any(|argument| argument == "<CONTEST>")
    {
        report!(
            "\n  tip: list contests with `{} contest list`",
            ui::called_program()
        );
    }

    if error.use_stderr() {
        failure::Exit::Usage.into()
    } else {
        ExitCode::SUCCESS
    }
}
