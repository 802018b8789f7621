//! A computation with the program of the sample task, on real servers.

mod access;
mod leaks;
mod rerun;
mod rotate;
mod scaling;
mod task_servers;

use std::{path::Path, process::Command, time::Duration};

use rand::{RngExt as _, rngs::StdRng, seq::IndexedRandom as _};
use task_model::State;
use testkit::{Folder, KubernetesOptions, PodRunner, Process, RabbitMq, RedisCluster, binary};
use tokio::{task::JoinHandle, time::sleep};

use self::{
    access::find_readable,
    leaks::{find_files_with, find_leaks},
    scaling::Autoscaler,
    task_servers::TaskTraces,
};
use crate::{
    line::{
        platform::{Platform, Servers},
        rights,
    },
    plan::seeded,
    program::{Ran, command, ok},
};

/// Image of the sample's program.
const IMAGE: &str = "ghcr.io/marea/swj:0.1.0";
/// Settings that give each worker several chunks, so that a kill interrupts one.
const SETTINGS: [(&str, &str); 2] = [("SAMPLES", "12000000"), ("CHUNKS", "40")];
/// Number of killed workers, after which the computation may finish in peace.
const MAX_KILLS: usize = 10;
/// Time limit for a part of the program without Marea, and for a deletion after an outage.
const TIMEOUT: Duration = Duration::from_secs(240);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_computation_survives_killed_workers_follows_its_queue_sees_no_other_task_and_leaves_nothing()
 {
    let Some((line, pods)) = start().await else {
        return;
    };
    let folder = Folder::new("run");
    let expected = run_by_hand(&line.servers.rabbit, folder.path()).await;
    let mut run = run_sample(&line, "pi");
    let run = tokio::task::spawn_blocking(move || Ran::from(run.output().expect("started")));
    let kills = kill_workers(&pods, &run, &mut seeded()).await;
    let ran = run.await.expect("it does not panic");
    assert_eq!(
        ran.code,
        0,
        "{}\n{}\n{}\n{}",
        ran.out,
        ran.err,
        pods.tails(),
        line.tails()
    );
    assert!(
        kills > 0,
        "the computation ended before a worker was killed"
    );

    let picture = folder.path().join("pi.png");
    ok(marea(&line)
        .args(["result", "pi", "-o"])
        .arg(&picture)
        .output()
        .expect("started")
        .into());
    assert!(
        std::fs::read(picture).expect("the result was saved") == expected,
        "it differs from the one by hand"
    );
    check_isolation(&line, &pods).await;
    check_scaling(&line).await;
    check_deletion(&line).await;
}

/// Checks that the pods of `pi` cannot read the queues, keys and files of another task.
async fn check_isolation(line: &Platform, pods: &PodRunner) {
    ok(run_sample(line, "other")
        .arg("--set=SAMPLES=1000")
        .output()
        .expect("started")
        .into());
    let variables = |prefix| pods.variables(prefix).expect("a worker has started");
    let (own, other) = (variables("pi-worker"), variables("other-worker"));
    assert_eq!(find_readable(&own, &own).await, ["queue", "key", "file"]);
    assert_eq!(find_readable(&own, &other).await, Vec::<&str>::new());
    assert!(
        !find_files_with(line, &own["RABBITMQ_USERNAME"]).is_empty(),
        "the search finds no record"
    );
    assert_eq!(find_leaks(line, &own), Vec::<String>::new());
    delete_task(line, "other");
}

/// Checks that the workers of `pi` end with the work, and start again with the next run.
async fn check_scaling(line: &Platform) {
    // No autoscaler runs yet, so the workers of the last run are still there. They must not take the new pieces.
    ok(run_sample(line, "pi")
        .arg("--set=SAMPLES=2000")
        .output()
        .expect("started")
        .into());
    let autoscaler = Autoscaler::start(line, "pi").await;
    autoscaler.await_no_workers().await;
    ok(run_sample(line, "pi")
        .arg("--set=SAMPLES=1000")
        .output()
        .expect("started")
        .into());
    autoscaler.await_no_workers().await;
    let steps = autoscaler.read_steps().await;
    assert!(
        steps.contains(&5) && steps.iter().all(|workers| [0, 3, 4, 5].contains(workers)),
        "{steps:?}"
    );
    assert_eq!(autoscaler.read_problems().await, serde_json::json!([]));
}

/// Checks that nothing of `pi` is left after its deletion, although a server is down when it is requested.
async fn check_deletion(line: &Platform) {
    let task = line.client.get_status("pi").await.expect("it exists").id;
    let servers = TaskTraces {
        servers: &line.servers,
        task,
    };
    servers.write_redis_key().await;
    let found = servers.find_traces().await;
    for place in [
        "virtual host",
        "RabbitMQ user",
        "Redis user",
        "storage user",
        "key",
        "file",
    ] {
        assert!(
            found.iter().any(|trace| trace.starts_with(place)),
            "no {place} among {found:?}"
        );
    }
    servers.pause_redis();
    ok(marea(line)
        .args(["delete", "pi"])
        .output()
        .expect("started")
        .into());
    servers.await_named_outage(line).await;
    servers.resume_redis().await;
    let revision = line
        .client
        .get_status("pi")
        .await
        .expect("it exists")
        .desired_revision;
    line.reaches(&task.to_string(), revision, &[State::RolledBack], TIMEOUT)
        .await;
    assert_eq!(servers.find_traces().await, Vec::<String>::new());
    servers.await_secret_gone(line.namespace).await;
    let client = line.servers.kube.client().await;
    assert_eq!(
        rights::left_over(&client, line.namespace).await,
        Vec::<String>::new()
    );
}

fn delete_task(line: &Platform, name: &str) {
    let deleted = ok(marea(line)
        .args(["delete", name, "--wait"])
        .output()
        .expect("started")
        .into());
    assert!(deleted.contains("ROLLED_BACK"), "{deleted}");
}

/// Starts the platform, with processes for the tenant's pods.
async fn start() -> Option<(Platform, PodRunner)> {
    let options = KubernetesOptions {
        ends_pods: false,
        ..KubernetesOptions::default()
    };
    let mut servers = Servers::start(1, options).await?;
    servers.task_redis = Some(RedisCluster::start().await?);
    let line = Platform::on(servers, None).await;
    let pods = PodRunner::start(
        &line.servers.kube,
        line.namespace,
        &[(IMAGE, binary("swj"))],
    )
    .await;
    Some((line, pods))
}

/// Returns the command `marea` for the tenant.
fn marea(line: &Platform) -> Command {
    let mut command = command(&line.url);
    command.env("MAREA_TOKEN", &line.token);
    command
}

/// Returns the command that runs the sample's program and waits for its end.
fn run_sample(line: &Platform, name: &str) -> Command {
    let parts = [
        "--split=split",
        "--work=work",
        "--join=join",
        "--workers=3..5",
    ];
    let settings = SETTINGS.map(|(name, value)| format!("--set={name}={value}"));
    let mut run = marea(line);
    run.args(["run", name, "--image", IMAGE, "--wait", "--timeout=4m"])
        .args(parts)
        .args(settings);
    run
}

/// Kills a random worker from time to time until the command has ended. Returns the number of kills.
async fn kill_workers(pods: &PodRunner, run: &JoinHandle<Ran>, random: &mut StdRng) -> usize {
    let mut kills = 0;
    while !run.is_finished() {
        sleep(Duration::from_millis(random.random_range(100..800))).await;
        let workers: Vec<String> = pods
            .running()
            .into_iter()
            .filter(|pod| pod.starts_with("pi-worker"))
            .collect();
        if let Some(worker) = workers.choose(random)
            && kills < MAX_KILLS
        {
            pods.kill(worker);
            kills += 1;
        }
    }
    kills
}

/// Runs the same program without Marea, and returns its result.
async fn run_by_hand(broker: &RabbitMq, folder: &Path) -> Vec<u8> {
    let (amqp, storage) = (
        broker.create_vhost("by-hand").await,
        format!("file://{}", folder.display()),
    );
    let start = |role: &str| {
        let mut command = Command::new(binary("swj"));
        command
            .arg(role)
            .envs(SETTINGS)
            .env("AMQP_URL", &amqp)
            .env("STORAGE_URL", &storage);
        Process::start(role, command, &folder.join(format!("{role}.log")))
    };
    let _workers = [start("work"), start("work")];
    for role in ["split", "join"] {
        let process = start(role);
        let ended = process.await_end(TIMEOUT).await;
        let code = ended.unwrap_or_else(|error| panic!("{error}\n{}", process.tail()));
        assert_eq!(code, Some(0), "{}", process.tail());
    }
    std::fs::read(folder.join("result.png")).expect("the joiner has stored it")
}
