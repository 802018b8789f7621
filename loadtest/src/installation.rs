//! Measures what an installation delivers: votes through the Services `votes` and `front` into MongoDB, in containers on
//! a real node with network policies, compared with the baseline.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use client::Client;
use testkit::{FullCluster, in_own_network, until, workspace};

use crate::{
    build::{BASELINE, Build, Compared},
    contest::{ballots, write},
    cpu::{CpuTime, sum_peak_memory},
    report::Row,
    up::binary,
    wrk,
};

/// Number of connections, each with one vote at a time.
const CONNECTIONS: u32 = 256;
/// Number of different votes.
const VOTES: usize = 10_000;
/// Number of runs through each address. They alternate, so that a slow minute affects both.
const RUNS: usize = 3;
/// Programs that a vote passes.
const VOTE_PROGRAMS: [&str; 6] = [
    "nginx",
    "ingest",
    "beam.smp",
    "tally",
    "mongod",
    "valkey-server",
];
/// Time in which tally has to count the votes that still wait at the end of a run.
const COUNT_TIMEOUT: Duration = Duration::from_mins(5);
/// Interval at which the standings are read meanwhile.
const COUNT_INTERVAL: Duration = Duration::from_millis(100);

/// Median runs of one installation.
struct Installed {
    through_front: Throughput,
    direct: Throughput,
    /// Of [`VOTE_PROGRAMS`], in MiB.
    memory: u64,
}

/// Result of one run.
struct Throughput {
    /// Votes per second, from the first request until the last vote is counted.
    rate: f64,
    description: String,
}

/// Installs both builds in turn, each on a new node, and measures them.
pub async fn measure(seconds: u32, rounds: usize) -> Result<Vec<Row>> {
    // Outside of the node's network, because it downloads packages.
    let built =
        tokio::process::Command::new(workspace().join("libs/testing/testkit/servers/stand-ins.sh"))
            .output()
            .await?;
    ensure!(
        built.status.success(),
        "no stand-in images: {}",
        String::from_utf8_lossy(&built.stderr)
    );

    let compared = Compared::measure(rounds, async |build: &Build| {
        tokio::task::block_in_place(|| {
            in_own_network(async || {
                let cluster = Box::pin(FullCluster::start()).await?;
                Some(Box::pin(install_and_measure(&cluster, build, seconds)).await)
            })
        })
        .context("this machine cannot start the node")?
    })
    .await?;

    let [ours, baseline] = compared.find_medians(|installed| installed.through_front.rate);
    let compare = |service: &str, ours: &Throughput, baseline: &Throughput| Row {
        what: format!(
            "single votes through the Service `{service}` into MongoDB, {CONNECTIONS} connections"
        ),
        ours: ours.description.clone(),
        bare: format!("{BASELINE}: {}", baseline.description),
        ratio: format!("{:.2}", ours.rate / baseline.rate),
        goal: "≥ 1",
        met: ours.rate >= baseline.rate,
    };
    let memory = Row {
        what: "peak memory of the services and servers for votes, added up".to_owned(),
        ours: format!("{} MiB", ours.memory),
        bare: format!("{BASELINE}: {} MiB", baseline.memory),
        ratio: format!("{:.2}", ours.memory as f64 / baseline.memory as f64),
        goal: "≤ 1",
        met: ours.memory <= baseline.memory,
    };

    Ok(vec![
        compare("votes", &ours.direct, &baseline.direct),
        compare("front", &ours.through_front, &baseline.through_front),
        memory,
    ])
}

async fn install_and_measure(
    cluster: &FullCluster,
    build: &Build,
    seconds: u32,
) -> Result<Installed> {
    cluster.load_marea(&collect_programs(build, cluster.home())?, "bench");

    // The installer needs the `marea` of its own version.
    let installed = cluster
        .command("sh")
        .args(["-c", r#"PATH=$0:$PATH exec "$1/k8s/install" --tag bench"#])
        .args([&build.programs, &build.tree])
        .output()?;
    ensure!(
        installed.status.success(),
        "{}",
        String::from_utf8_lossy(&installed.stderr)
    );

    let direct =
        cluster.kubectl("--namespace marea get service votes -o jsonpath={.spec.clusterIP}");
    let urls = [cluster.find_front(), format!("http://{direct}:8080")];
    let client = Client::new(&urls[0], Some(cluster.read_token("marea-demo")))?;
    let list = cluster.home().join("votes");
    write(&list, &ballots(VOTES))?;
    let restarts = || {
        cluster
            .kubectl("--namespace marea get pods -o jsonpath={..restartCount}")
            .replace(['0', ' '], "")
    };
    let restarts_before = restarts();
    let mut runs = [vec![], vec![]];
    for _ in 0..RUNS {
        for (url, runs) in urls.iter().zip(&mut runs) {
            let run = vote(&client, url, &list, seconds).await?;
            eprintln!("installation: {}, {url}: {}", build.name, run.description);
            runs.push(run);
        }
    }
    ensure!(
        restarts() == restarts_before,
        "a container restarted, perhaps at its limit of memory"
    );
    let [through_front, direct] = runs.map(|mut runs| {
        runs.sort_by(|one, other| one.rate.total_cmp(&other.rate));
        runs.swap_remove(RUNS / 2)
    });
    Ok(Installed {
        through_front,
        direct,
        memory: sum_peak_memory(&VOTE_PROGRAMS),
    })
}

/// Returns a folder with the programs of all images. Those that are no services come from the current build.
fn collect_programs(build: &Build, parent: &Path) -> Result<PathBuf> {
    let folder = parent.join("programs");
    std::fs::create_dir(&folder)?;
    for name in std::fs::read_to_string(workspace().join("docker/programs"))?.lines() {
        let program = if ["marea", "runner", "swj"].contains(&name) {
            binary(name)
        } else {
            build.find_program(name)
        };
        std::os::unix::fs::symlink(program?, folder.join(name))?;
    }
    Ok(folder)
}

/// Votes for some seconds, and waits until every accepted vote is counted.
async fn vote(client: &Client, url: &str, list: &Path, seconds: u32) -> Result<Throughput> {
    let before = await_counted(client, 0).await?;

    let cpu = CpuTime::now();
    let began = Instant::now();
    let run = wrk::Run {
        script: "votes.lua",
        input: ("BALLOTS", list),
        connections: CONNECTIONS,
        seconds,
    };
    let load = wrk::run(url, &run).await?;
    ensure!(
        load.failed == 0,
        "{} of {} votes failed",
        load.failed,
        load.requests
    );

    let wanted = before + load.requests;
    until("the standings", COUNT_TIMEOUT, || async {
        tokio::time::sleep(COUNT_INTERVAL).await;
        let counted = client.standings("bands", &[]).await?.totals.counted;
        ensure!(counted >= wanted, "{counted} of {wanted} are counted");
        Ok(())
    })
    .await
    .map_err(|why| anyhow!(why))?;
    let rate = load.requests as f64 / began.elapsed().as_secs_f64();
    let cpu = CpuTime::now().since(&cpu).per(load.requests as f64 / 1e3);

    // wrk does not wait for the last request of each connection.
    let counted = await_counted(client, wanted).await?;
    ensure!(
        counted <= wanted + u64::from(CONNECTIONS),
        "{counted} are counted, but only {wanted} were accepted"
    );

    let accepted = load.rate();
    let p50 = load.p50 as f64 / 1e3;
    let p99 = load.p99 as f64 / 1e3;
    let description = format!(
        "{rate:.0}/s counted, {accepted:.0}/s accepted, p50 {p50:.0} ms, p99 {p99:.0} ms; 1,000 votes: {cpu}"
    );
    Ok(Throughput { rate, description })
}

/// Returns the number of counted votes, once it has reached a minimum and none is in flight.
async fn await_counted(client: &Client, minimum: u64) -> Result<u64> {
    until("the audit", COUNT_TIMEOUT, || async {
        tokio::time::sleep(COUNT_INTERVAL).await;
        let audit = client.audit("bands").await?;
        ensure!(
            audit.settled && audit.totals.counted >= minimum,
            "{audit:?}"
        );
        Ok(audit.totals.counted)
    })
    .await
    .map_err(|why| anyhow!(why))
}
