//! Measures the cost of observing pieces that import a large package or make many calls, and of checking a finished
//! run.

use std::{fs, path::Path, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use tokio::process::Command;

use super::{
    describe_speed,
    heavy::{ROUNDS, Rounds, install_packages, locate, run_peers},
    run_marea, run_marea_with,
};
use crate::report::{NO_GOAL, Row, percentile};

/// Number of pieces that import numpy and compute for about a second.
const NUMPY_PIECES: u32 = 20;
/// Goal: Marea's time for them divided by that of xargs.
const MAX_NUMPY_RATIO: f64 = 1.05;
/// Packages whose environment has about 17,000 files.
const LARGE_PACKAGES: [&str; 5] = ["scipy", "pandas", "matplotlib", "scikit-learn", "sympy"];
/// Number of starts of each command with many calls. On busy cores, their times vary widely.
const BUSY_ROUNDS: usize = 15;
/// Number of the files of the finished run, and of those that all its pieces read.
const FILES: u32 = 100_000;
const COMMON_FILES: u32 = 300;
/// Goal: seconds in which that run is recognized.
const MAX_RECOGNITION_SECONDS: f64 = 3.0;

/// Measures pieces that import numpy, next to xargs.
pub async fn measure_numpy() -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let programs = install_packages("python3", folder, &["numpy".as_ref()]).await?;
    let path = format!("{}:{}", programs.display(), std::env::var("PATH")?);
    let variables = [("PATH", path.as_str()), ("OMP_NUM_THREADS", "1")];

    let script = locate("pieces/matrices.py").display().to_string();
    let arguments = [
        "--range",
        &format!("1..{NUMPY_PIECES}"),
        "--again",
        "--",
        "python3",
        &script,
    ];

    let mut rounds = Rounds::default();
    for _ in 0..ROUNDS {
        let mut output = vec![];
        let usage = run_marea_with(folder, &arguments, &variables, &mut output).await?;

        let mut xargs = Command::new("sh");
        xargs.args([
            "-c",
            &format!("seq {NUMPY_PIECES} | xargs -P 2 -n 1 python3 \"$0\" | sort -n"),
            &script,
        ]);
        xargs.envs(variables).current_dir(folder);
        rounds.add((usage.seconds, output), run_peers(vec![xargs]).await?)?;
    }

    let (ours, xargs) = rounds.find_medians();
    Ok(vec![Row {
        what: format!(
            "`marea run`, {NUMPY_PIECES} pieces that import numpy and compute, on 2 workers, median of {ROUNDS}"
        ),
        ours: describe_speed(NUMPY_PIECES, ours),
        bare: format!("`xargs -P 2`: {}", describe_speed(NUMPY_PIECES, xargs)),
        ratio: format!("{:.2}", ours / xargs),
        goal: "≤ 1.05 times the time",
        met: ours / xargs <= MAX_NUMPY_RATIO,
    }])
}

/// Measures commands that make many calls, with and without observing, while two loops keep the cores busy.
pub async fn measure_many_calls() -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let programs = install_packages("python3", folder, &LARGE_PACKAGES.map(AsRef::as_ref)).await?;
    let environment = programs
        .parent()
        .context("the environment has no folder")?
        .display()
        .to_string();
    let python = programs.join("python3").display().to_string();

    let printing = "import sys\nfor line in range(50000): print(line, file=sys.stderr)";
    let commands = [
        (
            "`find -size +1k` over a large virtual environment",
            vec!["find", &environment, "-size", "+1k"],
        ),
        (
            "Python printing 50,000 lines to standard error",
            vec![&python, "-c", printing],
        ),
    ];

    // Each ends when this process closes its input.
    let start_loop = || {
        let source = "import sys, threading\ndef spin():\n    while True: pass\n\
                      threading.Thread(target=spin, daemon=True).start()\nsys.stdin.read()";
        Command::new(&python)
            .args(["-c", source])
            .stdin(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
    };
    let _loops = [start_loop()?, start_loop()?];

    let mut rows = vec![];
    for (what, command) in commands {
        let mut times = [vec![], vec![]];
        for _ in 0..BUSY_ROUNDS {
            for (options, times) in [&["--once", "--"][..], &["--once", "--no-observe", "--"]]
                .into_iter()
                .zip(&mut times)
            {
                times.push(
                    run_marea(
                        folder,
                        &[options, &command].concat(),
                        &mut tokio::io::sink(),
                    )
                    .await?
                    .seconds,
                );
                fs::remove_dir_all(folder.join("state"))?;
            }
        }

        let [observed, unobserved] = times.map(|mut times| percentile(&mut times, 50.0));
        rows.push(Row {
            what: format!(
                "`marea run`, {what}, while two loops keep the cores busy, median of {BUSY_ROUNDS}"
            ),
            ours: format!("{observed:.2} s"),
            bare: format!("`--no-observe`: {unobserved:.2} s"),
            ratio: format!("{:.1}", observed / unobserved),
            goal: NO_GOAL,
            met: true,
        });
    }

    Ok(rows)
}

/// Measures the start of a finished run, with the printing of its result, next to `find` over the same files.
pub async fn measure_recognition() -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    for (name, count) in [("in", FILES), ("common", COMMON_FILES)] {
        fs::create_dir(folder.join(name))?;
        (0..count).try_for_each(|number| {
            fs::write(
                folder.join(format!("{name}/{number:06}")),
                format!("{number}\n"),
            )
        })?;
    }

    // A process for each piece would give the same kind of records, but the first start would take ten minutes.
    let source = "import glob\nCOMMON = [open(path).read() for path in glob.glob('common/*')]\n\
                  def read(path): return open(path).read()";
    fs::write(folder.join("job.py"), source)?;
    let arguments = ["--each", "in", "--call", "job.py:read"];
    let mut expected = vec![];
    run_marea(folder, &arguments, &mut expected).await?;

    let mut ours = vec![];
    let mut find = vec![];
    for _ in 0..ROUNDS {
        let mut output = vec![];
        ours.push(run_marea(folder, &arguments, &mut output).await?.seconds);
        let log = fs::read_to_string(folder.join("marea.log"))?;
        ensure!(
            output == expected && !log.contains("running"),
            "the run was not reused: {log}"
        );

        let mut peer = Command::new("find");
        peer.args(["in", "common", "-newer", "job.py"])
            .current_dir(folder);
        find.push(run_peers(vec![peer]).await?.0);
    }

    let ours = percentile(&mut ours, 50.0);
    let find = percentile(&mut find, 50.0);
    Ok(vec![Row {
        what: format!(
            "`marea run` again, after {FILES} pieces that each read {COMMON_FILES} common files, median of {ROUNDS}"
        ),
        ours: format!(
            "{ours:.2} s, {} bytes of records per piece",
            measure_records(folder)? / u64::from(FILES)
        ),
        bare: format!("`find -newer`, which reads only the times: {find:.2} s"),
        ratio: format!("{:.1}", ours / find),
        goal: "≤ 3 s",
        met: ours <= MAX_RECOGNITION_SECONDS,
    }])
}

/// Returns the size of the journal and of the sets of paths.
fn measure_records(folder: &Path) -> Result<u64> {
    let run = fs::read_dir(folder.join("state/marea/runs"))?
        .next()
        .context("there is no run")??
        .path();
    Ok(fs::metadata(run.join("journal"))?.len() + fs::metadata(run.join("observed"))?.len())
}
