//! Measures `marea run` with many short pieces on this computer, next to xargs and GNU parallel.

pub mod heavy;
pub mod node;
pub mod observed;
pub mod pool;
pub mod scale;

use std::{
    fs::{self, File},
    path::Path,
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use tokio::{io::AsyncWrite, process::Command};

use crate::{
    report::{NO_GOAL, Row, percentile},
    up::binary,
};

/// Number of pieces.
const PIECES: u32 = 5_000;
/// Number of runs of Marea and of xargs. They alternate, so that a slow minute affects both.
const ROUNDS: usize = 5;
/// Goals: Marea's time divided by that of xargs, with and without observing.
const MAX_RATIO: f64 = 1.6;
const MAX_UNOBSERVED_RATIO: f64 = 1.1;
/// Interval at which the peak memory is read. The value disappears with the process.
const MEMORY_INTERVAL: Duration = Duration::from_millis(50);

/// Resource usage and output of one `marea run`.
struct RunUsage {
    seconds: f64,
    /// Peak resident memory of Marea without its pieces, in MB.
    megabytes: f64,
    output_bytes: u64,
}

/// Measures several rounds of Marea and xargs, and one of GNU parallel, which is much slower.
pub async fn measure() -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();

    let mut ours = vec![];
    let mut unobserved = vec![];
    let mut xargs = vec![];
    for _ in 0..ROUNDS {
        ours.push(run_echo(folder, PIECES, &["--again"]).await?.seconds);
        ensure!(
            !fs::read_to_string(folder.join("marea.log"))?.contains("observe"),
            "this machine cannot observe pieces"
        );
        unobserved.push(
            run_echo(folder, PIECES, &["--again", "--no-observe"])
                .await?
                .seconds,
        );
        xargs.push(run_peer(folder, "xargs", &["-P", "2", "-n", "1"]).await?);
    }

    let ours = percentile(&mut ours, 50.0);
    let xargs = percentile(&mut xargs, 50.0);
    let unobserved = percentile(&mut unobserved, 50.0);
    let what =
        format!("`marea run`, {PIECES} pieces of `/bin/echo` on 2 workers, median of {ROUNDS}");

    let (parallel, ratio) = if has_parallel().await {
        let seconds = run_peer(folder, "parallel", &["-j2", "--joblog", "joblog"]).await?;
        (
            describe_speed(PIECES, seconds),
            format!("{:.2}", ours / seconds),
        )
    } else {
        ("not installed".into(), NO_GOAL.into())
    };

    Ok(vec![
        Row {
            what: what.clone(),
            ours: describe_speed(PIECES, ours),
            bare: format!("`xargs -P 2`: {}", describe_speed(PIECES, xargs)),
            ratio: format!("{:.2}", ours / xargs),
            goal: "≤ 1.6 times the time",
            met: ours / xargs <= MAX_RATIO,
        },
        Row {
            what: format!("{what}, with `--no-observe`"),
            ours: describe_speed(PIECES, unobserved),
            bare: format!("`xargs -P 2`: {}", describe_speed(PIECES, xargs)),
            ratio: format!("{:.2}", unobserved / xargs),
            goal: "≤ 1.1 times the time",
            met: unobserved / xargs <= MAX_UNOBSERVED_RATIO,
        },
        Row {
            what,
            ours: describe_speed(PIECES, ours),
            bare: format!("GNU parallel with a job log, once: {parallel}"),
            ratio,
            goal: NO_GOAL,
            met: true,
        },
    ])
}

fn describe_speed(pieces: u32, seconds: f64) -> String {
    format!(
        "{seconds:.2} s, {:.1} pieces/s",
        f64::from(pieces) / seconds
    )
}

/// Returns the numbers from 1 to `count`, one per line.
fn list_numbers(count: u32) -> String {
    (1..=count)
        .map(|number| number.to_string() + "\n")
        .collect()
}

/// Runs `/bin/echo` for the numbers from 1 to `count`, and checks the output.
async fn run_echo(folder: &Path, count: u32, options: &[&str]) -> Result<RunUsage> {
    let range = format!("1..{count}");
    let mut output = Vec::<u8>::new();
    let mut arguments = vec!["--range", range.as_str()];
    arguments.extend_from_slice(options);
    arguments.extend(["--", "/bin/echo"]);
    let usage = run_marea(folder, &arguments, &mut output).await?;
    ensure!(
        output == list_numbers(count).into_bytes(),
        "marea run did not print the numbers {range} in order"
    );
    Ok(usage)
}

/// Runs `marea run` with two workers. It works in `folder`, and keeps its runs there.
async fn run_marea(
    folder: &Path,
    arguments: &[&str],
    output: &mut (impl AsyncWrite + Unpin),
) -> Result<RunUsage> {
    run_marea_with(folder, arguments, &[], output).await
}

/// The same with further environment variables.
async fn run_marea_with(
    folder: &Path,
    arguments: &[&str],
    variables: &[(&str, &str)],
    output: &mut (impl AsyncWrite + Unpin),
) -> Result<RunUsage> {
    let log = folder.join("marea.log");
    let mut command = Command::new(binary("marea")?);
    command
        .args(["run", "x", "--workers", "2"])
        .args(arguments)
        .envs(variables.iter().copied());
    command
        .current_dir(folder)
        .env("XDG_STATE_HOME", folder.join("state"))
        .env_remove("MAREA_TOKEN");
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(File::create(&log)?)
        .kill_on_drop(true);

    let began = Instant::now();
    let mut child = command.spawn()?;
    let pid = child.id().context("marea has no process id")?;
    let mut stdout = child
        .stdout
        .take()
        .context("marea has no standard output")?;

    let mut copying = Box::pin(tokio::io::copy(&mut stdout, output));
    let mut megabytes = 0.0;
    let output_bytes = loop {
        megabytes = read_peak_megabytes(pid).unwrap_or(megabytes);
        if let Ok(copied) = tokio::time::timeout(MEMORY_INTERVAL, &mut copying).await {
            break copied?;
        }
    };

    let status = child.wait().await?;
    let seconds = began.elapsed().as_secs_f64();
    ensure!(
        status.success(),
        "marea run ended with {status}: {}",
        fs::read_to_string(&log)?
    );
    Ok(RunUsage {
        seconds,
        megabytes,
        output_bytes,
    })
}

/// Returns the peak resident memory of a process in MB, or `None` if it has ended.
fn read_peak_megabytes(pid: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let value = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kibibytes: f64 = value.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes * 1024.0 / 1e6)
}

/// Returns true if GNU parallel is installed. The package moreutils has another program of that name.
async fn has_parallel() -> bool {
    let version = Command::new("parallel").arg("--version").output().await;
    version.is_ok_and(|version| version.stdout.starts_with(b"GNU parallel"))
}

/// Runs `/bin/echo` for each number through another program, checks the output, and returns the seconds.
async fn run_peer(folder: &Path, program: &str, options: &[&str]) -> Result<f64> {
    let input = folder.join("numbers");
    let output = folder.join("output");
    fs::write(&input, list_numbers(PIECES))?;

    let mut command = Command::new(program);
    command
        .args(options)
        .arg("/bin/echo")
        .current_dir(folder)
        .kill_on_drop(true);
    // Appends, so that two processes never write at the same position.
    File::create(&output)?;
    command
        .stdin(File::open(&input)?)
        .stdout(File::options().append(true).open(&output)?);

    let began = Instant::now();
    let status = command
        .status()
        .await
        .with_context(|| format!("cannot start {program}"))?;
    let seconds = began.elapsed().as_secs_f64();
    ensure!(status.success(), "{program} ended with {status}");

    let printed = fs::read_to_string(&output)?;
    let mut numbers = printed
        .lines()
        .map(str::parse::<u32>)
        .collect::<Result<Vec<_>, _>>()?;
    numbers.sort_unstable();
    ensure!(
        numbers.into_iter().eq(1..=PIECES),
        "{program} did not print each number once"
    );

    Ok(seconds)
}
