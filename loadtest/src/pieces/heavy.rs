//! Measures `--call` and `--chunks` next to what people use without Marea. Each round runs both, one after the other.

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::{Path, PathBuf},
    process::Stdio,
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use tokio::process::Command;

use super::{describe_speed, has_parallel, run_marea, run_marea_with};
use crate::report::{Row, percentile};

pub(super) const ROUNDS: usize = 5;
/// Number of calls of the trivial function.
const CALLS: u32 = 100_000;
/// Number of texts for the model, and of the words in each.
const TEXTS: u32 = 1_000;
const TEXT_WORDS: usize = 150;
/// Size of the table.
const TABLE_BYTES: usize = 1_000_000_000;
/// Goals for that table: Marea's time divided by that of GNU parallel, and its memory in MB.
const MAX_CHUNK_RATIO: f64 = 1.2;
const MAX_CHUNK_MEGABYTES: f64 = 150.0;
/// Goal: Marea's time for the calls divided by that of the pool.
const MAX_CALL_RATIO: f64 = 0.6;
/// Goal: Marea's time with the model divided by that of the loops.
const MAX_MODEL_RATIO: f64 = 1.1;

pub(super) fn locate(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Runs commands at the same time, each with a file for its output. Returns the seconds, and all outputs.
pub(super) async fn run_peers(commands: Vec<Command>) -> Result<(f64, Vec<u8>)> {
    let began = Instant::now();
    let mut started = vec![];
    for mut command in commands {
        let output = tempfile::NamedTempFile::new()?;
        started.push((
            command
                .stdin(Stdio::null())
                .stdout(output.reopen()?)
                .kill_on_drop(true)
                .spawn()?,
            output,
        ));
    }

    for (child, _) in &mut started {
        let status = child.wait().await?;
        ensure!(status.success(), "a peer ended with {status}");
    }
    let seconds = began.elapsed().as_secs_f64();

    let outputs = started.iter().map(|(_, output)| fs::read(output.path()));
    Ok((seconds, outputs.collect::<Result<Vec<_>, _>>()?.concat()))
}

/// The seconds of each round.
#[derive(Default)]
pub(super) struct Rounds {
    ours: Vec<f64>,
    peer: Vec<f64>,
}

impl Rounds {
    pub(super) fn add(
        &mut self,
        (ours, output): (f64, Vec<u8>),
        (peer, expected): (f64, Vec<u8>),
    ) -> Result<()> {
        ensure!(
            !output.is_empty() && output == expected,
            "Marea and its peer printed different results"
        );
        self.ours.push(ours);
        self.peer.push(peer);
        Ok(())
    }

    pub(super) fn find_medians(mut self) -> (f64, f64) {
        (
            percentile(&mut self.ours, 50.0),
            percentile(&mut self.peer, 50.0),
        )
    }
}

/// Measures a trivial function, next to a pool of `multiprocessing`.
pub async fn measure_calls() -> Result<Vec<Row>> {
    let script = locate("pieces/trivial.py");
    let arguments = [
        "--range",
        &format!("1..{CALLS}"),
        "--call",
        &format!("{}:double", script.display()),
    ];

    let mut rounds = Rounds::default();
    for _ in 0..ROUNDS {
        let mut output = vec![];
        let usage = run_marea(tempfile::tempdir()?.path(), &arguments, &mut output).await?;
        let mut pool = Command::new("python3");
        pool.arg(&script).arg(CALLS.to_string());
        rounds.add((usage.seconds, output), run_peers(vec![pool]).await?)?;
    }

    let (ours, pool) = rounds.find_medians();
    Ok(vec![Row {
        what: format!(
            "`marea run --call`, {CALLS} calls of a trivial function on 2 workers, median of {ROUNDS}"
        ),
        ours: describe_speed(CALLS, ours),
        bare: format!(
            "`multiprocessing.Pool(2).imap`: {}",
            describe_speed(CALLS, pool)
        ),
        ratio: format!("{:.2}", ours / pool),
        goal: "≤ 0.6 times the time",
        met: ours / pool <= MAX_CALL_RATIO,
    }])
}

/// Runs `pip install` with these arguments in a new environment, and returns the folder with its programs.
pub(super) async fn install_packages(
    python: &str,
    folder: &Path,
    arguments: &[&OsStr],
) -> Result<PathBuf> {
    let programs = folder.join("environment/bin");
    let mut create = Command::new(python);
    create.args(["-m", "venv"]).arg(folder.join("environment"));
    run_peers(vec![create])
        .await
        .context("cannot create an environment for Python")?;

    let mut install = Command::new(programs.join("python3"));
    install
        .args([
            "-m",
            "pip",
            "install",
            "--quiet",
            "--disable-pip-version-check",
        ])
        .args(arguments);
    run_peers(vec![install])
        .await
        .context("cannot install the packages")?;

    Ok(programs)
}

/// Measures the sample that embeds texts, next to two loops that each take half of them. Downloads its model.
pub async fn measure_model() -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();

    let sample = locate("../docs/samples/embed");
    let version = fs::read_to_string(sample.join(".python-version"))?;
    let programs = install_packages(
        &format!("python{}", version.trim()),
        folder,
        &["-r".as_ref(), sample.join("requirements.txt").as_ref()],
    )
    .await?;
    let path = format!("{}:{}", programs.display(), std::env::var("PATH")?);

    let manual = fs::read_to_string(locate("../docs/architecture.md"))?;
    let words: Vec<&str> = manual.split_whitespace().collect();
    let names: Vec<String> = (0..TEXTS)
        .map(|number| format!("texts/{number:04}.txt"))
        .collect();
    fs::create_dir(folder.join("texts"))?;
    for (name, text) in names.iter().zip(words.windows(TEXT_WORDS).cycle()) {
        fs::write(folder.join(name), text.join(" "))?;
    }

    let prepare_loop = |names: &[String]| {
        let mut command = Command::new(programs.join("python3"));
        command
            .arg("-B")
            .arg(locate("pieces/loop.py"))
            .args(names)
            .current_dir(folder);
        command
            .env("PYTHONPATH", &sample)
            .env("OMP_NUM_THREADS", "1");
        command
    };
    run_peers(vec![prepare_loop(&names[..1])])
        .await
        .context("cannot download the model")?;

    let arguments = [
        "--each",
        "texts",
        "--again",
        "--call",
        &format!("{}:embed", sample.join("embed.py").display()),
    ];

    let mut rounds = Rounds::default();
    for _ in 0..ROUNDS {
        let mut output = vec![];
        let usage = run_marea_with(
            folder,
            &arguments,
            &[("PATH", &path), ("OMP_NUM_THREADS", "1")],
            &mut output,
        )
        .await?;
        rounds.add(
            (usage.seconds, output),
            run_peers(names.chunks(names.len() / 2).map(prepare_loop).collect()).await?,
        )?;
    }

    let (ours, loops) = rounds.find_medians();
    Ok(vec![Row {
        what: format!(
            "`marea run --call`, {TEXTS} texts through all-MiniLM-L6-v2 on 2 workers, median of {ROUNDS}"
        ),
        ours: describe_speed(TEXTS, ours),
        bare: format!("two loops: {}", describe_speed(TEXTS, loops)),
        ratio: format!("{:.2}", ours / loops),
        goal: "≤ 1.1 times the time",
        met: ours / loops <= MAX_MODEL_RATIO,
    }])
}

/// Writes a table in which each row has a quoted cell, and one in a thousand the word `needle`.
fn write_table(path: &Path) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let mut bytes = 0;
    for number in 0u64.. {
        let word = if number % 1_000 == 0 { "needle" } else { "hay" };
        let row = format!(
            "{number},2026-01-01T12:00:00,{},\"a remark, with {word} in it\",sensor-{},ok\n",
            number * 7_919 % 100_003,
            number % 97
        );
        file.write_all(row.as_bytes())?;
        bytes += row.len();
        if bytes >= TABLE_BYTES {
            break;
        }
    }
    Ok(file.into_inner()?.sync_all()?)
}

/// Measures `grep` over a large table, next to GNU parallel with blocks of the same size.
pub async fn measure_chunks() -> Result<Vec<Row>> {
    ensure!(has_parallel().await, "GNU parallel is not installed");

    let folder = tempfile::tempdir()?;
    let table = folder.path().join("table.csv");
    write_table(&table)?;

    let mut rows = vec![];
    for size in ["4M", "64M"] {
        let mut rounds = Rounds::default();
        let mut megabytes = 0f64;
        for _ in 0..ROUNDS {
            let mut output = vec![];
            let arguments = [
                "--chunks",
                "table.csv",
                "--chunk-size",
                size,
                "--again",
                "--",
                "grep",
                "needle",
            ];
            let usage = run_marea(folder.path(), &arguments, &mut output).await?;
            megabytes = megabytes.max(usage.megabytes);

            let mut parallel = Command::new("parallel");
            parallel
                .args([
                    "--will-cite",
                    "-j2",
                    "--pipepart",
                    "-k",
                    "--block",
                    size,
                    "-a",
                ])
                .arg(&table)
                .arg("grep needle");
            rounds.add((usage.seconds, output), run_peers(vec![parallel]).await?)?;
        }

        let (ours, parallel) = rounds.find_medians();
        rows.push(Row {
            what: format!("`marea run --chunks`, `grep` over a table of 1 GB in chunks of {size}, median of {ROUNDS}"),
            ours: format!("{ours:.2} s, {megabytes:.0} MB of memory"),
            bare: format!("`parallel --pipepart -k`: {parallel:.2} s"),
            ratio: format!("{:.2}", ours / parallel),
            goal: "≤ 1.2 times the time, < 150 MB",
            met: ours / parallel <= MAX_CHUNK_RATIO && megabytes < MAX_CHUNK_MEGABYTES,
        });
    }

    Ok(rows)
}
