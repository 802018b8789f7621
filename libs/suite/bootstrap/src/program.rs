//! The `main` function of a service: reads settings, connects, runs, and flushes traces.

use std::{
    io::{self, Write as _},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use clap::{Arg, ArgAction, ArgMatches, Command, builder::NonEmptyStringValueParser};
use tokio_util::sync::CancellationToken;

use crate::{
    ConnectError, MissingSettings, Platform, ServiceContext,
    config::{ConfigError, Layers, Settings, render_yaml},
    raise_open_files_limit,
    shutdown::Signals,
    stored_format, telemetry,
};

#[cfg(test)]
mod tests;

/// Exit code for an invalid configuration.
const INVALID_CONFIGURATION: u8 = 2;

/// End of every service's help.
pub const HELP_NOTES: &str = "\
Settings come from the file, from variables MAREA_<SETTING>, and from flags; later ones override earlier ones.

Exit codes: 0 stopped, 1 failed, 2 wrong usage or invalid configuration
Variables:  MAREA_CONFIG, MAREA_<SETTING>";

/// Description of a service.
#[derive(Debug, Clone, Copy)]
pub struct Program {
    /// Name of the package and the program. Also names the service in `/readyz` and in traces.
    pub name: &'static str,
    /// Description in one sentence.
    pub about: &'static str,
    /// Version.
    pub version: &'static str,
    /// Threads that run its futures.
    pub threads: Threads,
}

/// Threads that run the futures of a service. Blocking work has threads of its own.
#[derive(Debug, Clone, Copy)]
pub enum Threads {
    /// For a service that mostly waits for servers, and grows by replicas. Saves the CPU time of waking other threads.
    /// The variable `TOKIO_WORKER_THREADS` asks for more.
    One,
    /// For a service whose requests can keep all cores busy.
    PerCore,
}

/// Selects the settings of the platform that a program has.
type SettingFilter = fn(&str) -> bool;

/// Runs a service with the settings `T`. The exit code is 0 after a graceful stop, 1 after a failure, and 2 for an
/// invalid configuration.
pub fn main<C, T, F, R>(program: Program, run: R) -> ExitCode
where
    C: ServiceContext,
    T: Settings,
    F: Future<Output = anyhow::Result<()>>,
    R: FnOnce(C, T, CancellationToken) -> F,
{
    run_program(
        program,
        C::has_setting,
        async |platform: Platform, config: T, drain: CancellationToken| {
            stored_format::check_manifests(&platform)?;
            MissingSettings::check(|missing| {
                C::find_missing(&platform, missing);
                config.find_missing(&platform, missing);
            })?;

            let prepared = drain
                .run_until_cancelled(C::prepare(program.name, &platform, drain.clone()))
                .await;
            // Stopped before everything was connected: nothing to finish.
            let Some(context) = prepared else {
                return Ok(());
            };
            run(context?, config, drain).await
        },
    )
}

fn run_program<T: Settings>(
    program: Program,
    wanted: SettingFilter,
    work: impl AsyncFnOnce(Platform, T, CancellationToken) -> anyhow::Result<()>,
) -> ExitCode {
    let matches = build_command::<T>(&program, wanted).get_matches();
    let (platform, config) = match read_settings::<T>(&matches, wanted) {
        Ok(settings) => settings,
        Err(error) => return report_invalid(program.name, &error),
    };
    if matches.get_flag("print-config") {
        return print_text(&format!(
            "{}{}",
            render_yaml(&platform, wanted),
            render_yaml(&config, |_| true)
        ));
    }

    let mut builder = match program.threads {
        Threads::One if std::env::var_os("TOKIO_WORKER_THREADS").is_none() => {
            tokio::runtime::Builder::new_current_thread()
        }
        Threads::One | Threads::PerCore => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = builder
        .enable_all()
        .build()
        .expect("a runtime needs only threads and an event queue");

    let code = runtime.block_on(run_with_telemetry(program, platform, config, work));
    // Aborts all work that is still running. Dropping the runtime instead would wait for blocking calls.
    runtime.shutdown_timeout(Duration::ZERO);
    code
}

/// Prints text. Succeeds even if the reader stops early, as `head` does.
fn print_text(text: &str) -> ExitCode {
    match io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => ExitCode::FAILURE,
        _ => ExitCode::SUCCESS,
    }
}

async fn run_with_telemetry<T: Settings>(
    program: Program,
    platform: Platform,
    config: T,
    work: impl AsyncFnOnce(Platform, T, CancellationToken) -> anyhow::Result<()>,
) -> ExitCode {
    if let Err(error) = telemetry::install(program.name, program.version, &platform) {
        return report_invalid(program.name, &error);
    }

    raise_open_files_limit();
    let outcome = run_until_stopped(program, platform, config, work).await;
    telemetry::flush().await;

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => match error.downcast_ref::<ConnectError>() {
            Some(connect) if connect.is_configuration() => report_invalid(program.name, connect),
            _ => {
                tracing::error!(error = format!("{error:#}"), "service failed");
                ExitCode::FAILURE
            }
        },
    }
}

async fn run_until_stopped<T: Settings>(
    program: Program,
    platform: Platform,
    config: T,
    work: impl AsyncFnOnce(Platform, T, CancellationToken) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let signals = Signals::listen()?;
    let drain_seconds = platform.drain_seconds;
    tracing::info!(service = program.name, version = program.version, "started");

    let deadline = async {
        signals.drain.cancelled().await;
        tracing::info!(
            deadline_s = drain_seconds,
            "stopping: finishing current work"
        );
        tokio::time::sleep(Duration::from_secs(drain_seconds)).await;
    };
    tokio::select! {
        ended = work(platform, config, signals.drain.clone()) => ended,
        () = deadline => anyhow::bail!("work did not finish within {drain_seconds} s and was aborted"),
        () = signals.abort.cancelled() => anyhow::bail!("aborted by a second signal"),
    }
}

fn report_invalid(name: &str, error: &dyn std::error::Error) -> ExitCode {
    eprintln!("{name}: {error}");
    ExitCode::from(INVALID_CONFIGURATION)
}

fn build_command<T: Settings>(program: &Program, wanted: SettingFilter) -> Command {
    let config = Arg::new("config")
        .long("config")
        .value_name("FILE")
        .env("MAREA_CONFIG");
    let config = config
        .value_parser(clap::value_parser!(PathBuf))
        .help("YAML file of these settings");
    let print = Arg::new("print-config")
        .long("print-config")
        .action(ArgAction::SetTrue);
    let print = print.help("Print the resulting settings, with secrets hidden, and exit");

    Command::new(program.name)
        // In container images, every program's file is named `program`.
        .bin_name(program.name)
        .about(program.about)
        .version(document::version::add_commit(program.version))
        .after_help(HELP_NOTES)
        .args([config, print])
        .next_help_heading("Settings of the service")
        .args(setting_flags::<T>(|_| true))
        .next_help_heading("Settings of the platform")
        .args(setting_flags::<Platform>(wanted))
}

/// Returns a flag for each setting. clap reads no variables for these flags, because [`Layers`] does.
fn setting_flags<T: Settings>(wanted: SettingFilter) -> impl Iterator<Item = Arg> {
    let defaults = serde_json::to_value(T::default()).expect("settings have string keys only");
    T::HELP
        .iter()
        .filter(move |(key, _)| wanted(key))
        .map(move |(key, help)| {
            let flag = Arg::new(*key)
                .long(key.replace('_', "-"))
                .value_name("VALUE");

            let default = match defaults.get(*key) {
                Some(serde_json::Value::String(text)) if !text.is_empty() => {
                    format!(" [default: {text}]")
                }
                Some(value) if value.is_number() || value.is_boolean() => {
                    format!(" [default: {value}]")
                }
                _ => String::new(),
            };
            let flag = flag
                .help(format!("{}{default}", help.trim()))
                .value_parser(NonEmptyStringValueParser::new());

            let switch = defaults
                .get(*key)
                .is_some_and(serde_json::Value::is_boolean);
            if switch {
                flag.num_args(0..=1)
                    .default_missing_value("true")
                    .require_equals(true)
            } else {
                flag
            }
        })
}

fn read_settings<T: Settings>(
    matches: &ArgMatches,
    wanted: SettingFilter,
) -> Result<(Platform, T), ConfigError> {
    let mut layers = Layers::default();
    layers.declare_some::<Platform>(wanted);
    layers.declare::<T>();

    if let Some(file) = matches.get_one::<PathBuf>("config") {
        layers.add_file(file)?;
    }
    layers.add_variables(
        std::env::vars_os().filter_map(|(k, v)| k.into_string().ok().zip(v.into_string().ok())),
    )?;
    for (key, _) in T::HELP
        .iter()
        .chain(Platform::HELP.iter().filter(|(key, _)| wanted(key)))
    {
        if let Some(value) = matches.get_one::<String>(key) {
            layers.add_text(key, value, &format!("--{}", key.replace('_', "-")))?;
        }
    }

    Ok((layers.read_settings()?, layers.read_settings()?))
}
