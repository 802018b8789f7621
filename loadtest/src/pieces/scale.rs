//! Measures how the time and memory of `marea run` grow with the number of pieces and the size of an output.

use anyhow::{Result, ensure};

use super::{RunUsage, run_echo, run_marea};
use crate::report::{NO_GOAL, Row};

/// Number of pieces of the smaller run.
const FEW_PIECES: u32 = 100_000;
/// Number of pieces of the larger run.
const MANY_PIECES: u32 = 1_000_000;
/// Size of the large output. The folder of temporary files needs that much room.
const OUTPUT_BYTES: u64 = 5_000_000_000;
/// Goal: time per piece of the larger run divided by that of the smaller one.
const MAX_SLOWDOWN: f64 = 1.2;
/// Goal: peak resident memory of Marea.
const MAX_MEGABYTES: f64 = 150.0;
/// Goal: time in which the same command recognizes a finished run and prints its result.
const MAX_REPEAT_SECONDS: f64 = 2.0;

/// Measures one run of each size.
pub async fn measure() -> Result<Vec<Row>> {
    let few_folder = tempfile::tempdir()?;
    let many_folder = tempfile::tempdir()?;

    let few = run_echo(few_folder.path(), FEW_PIECES, &[]).await?;
    let repeated = run_echo(few_folder.path(), FEW_PIECES, &[]).await?;
    let many = run_echo(many_folder.path(), MANY_PIECES, &[]).await?;
    let repeated_files = repeat_over_files().await?;
    let large = run_large_output().await?;

    let few_millis = few.seconds * 1e3 / f64::from(FEW_PIECES);
    let many_millis = many.seconds * 1e3 / f64::from(MANY_PIECES);
    Ok(vec![
        Row {
            what: format!(
                "`marea run`, {MANY_PIECES} pieces of `/bin/echo` on 2 workers, time per piece"
            ),
            ours: format!("{many_millis:.3} ms"),
            bare: format!("{FEW_PIECES} pieces: {few_millis:.3} ms"),
            ratio: format!("{:.2}", many_millis / few_millis),
            goal: "≤ 1.2 times the time",
            met: many_millis / few_millis <= MAX_SLOWDOWN,
        },
        Row {
            bare: format!("{FEW_PIECES} pieces: {:.0} MB", few.megabytes),
            ratio: format!("{:.2}", many.megabytes / few.megabytes),
            ..describe_memory(&format!("{MANY_PIECES} pieces"), &many)
        },
        describe_memory("one output of 5 GB", &large),
        describe_repeat("pieces", &repeated),
        describe_repeat("files", &repeated_files),
    ])
}

/// Runs one piece per file, and measures the same command again.
async fn repeat_over_files() -> Result<RunUsage> {
    let folder = tempfile::tempdir()?;
    std::fs::create_dir(folder.path().join("in"))?;
    (0..FEW_PIECES).try_for_each(|number| {
        std::fs::write(
            folder.path().join(format!("in/{number}")),
            number.to_string(),
        )
    })?;
    let arguments = ["--each", "in", "--", "/bin/echo", "{}"];
    let first = run_marea(folder.path(), &arguments, &mut tokio::io::sink()).await?;
    let repeated = run_marea(folder.path(), &arguments, &mut tokio::io::sink()).await?;
    ensure!(
        repeated.output_bytes == first.output_bytes,
        "the second start printed another result"
    );
    Ok(repeated)
}

fn describe_repeat(noun: &str, usage: &RunUsage) -> Row {
    Row {
        what: format!("`marea run` again, after {FEW_PIECES} {noun} are done"),
        ours: format!("{:.2} s", usage.seconds),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≤ 2 s",
        met: usage.seconds <= MAX_REPEAT_SECONDS,
    }
}

/// Runs one piece that prints [`OUTPUT_BYTES`].
async fn run_large_output() -> Result<RunUsage> {
    let folder = tempfile::tempdir()?;
    let range = format!("{OUTPUT_BYTES}..{OUTPUT_BYTES}");
    let arguments = [
        "--range",
        range.as_str(),
        "--",
        "head",
        "-c",
        "{}",
        "/dev/zero",
    ];
    let usage = run_marea(folder.path(), &arguments, &mut tokio::io::sink()).await?;
    ensure!(
        usage.output_bytes == OUTPUT_BYTES,
        "marea run printed {} of {OUTPUT_BYTES} bytes",
        usage.output_bytes
    );
    Ok(usage)
}

fn describe_memory(run: &str, usage: &RunUsage) -> Row {
    Row {
        what: format!("`marea run`, {run}, peak resident"),
        ours: format!("{:.0} MB", usage.megabytes),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "< 150 MB",
        met: usage.megabytes < MAX_MEGABYTES,
    }
}
