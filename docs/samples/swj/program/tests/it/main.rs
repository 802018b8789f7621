//! The program as its containers run it: separate processes over a real broker and a folder.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use testkit::{Process, RabbitMq, until};

const WITHIN: Duration = Duration::from_secs(60);

struct Run<'a> {
    /// Folder of the processes' logs.
    logs: &'a Path,
    /// Folder of the results.
    results: PathBuf,
    variables: [(&'static str, String); 3],
}

impl Run<'_> {
    fn start(&self, role: &str, name: &str) -> Process {
        let mut command = Command::new(env!("CARGO_BIN_EXE_swj"));
        command
            .arg(role)
            .envs(self.variables.clone())
            .env("SAMPLES", "400000")
            .env("CHUNKS", "40");
        Process::start(name, command, &self.logs.join(format!("{name}.log")))
    }

    async fn ends_well(&self, process: &Process) {
        let code = process
            .await_end(WITHIN)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", process.tail()));
        assert_eq!(code, Some(0), "{}", process.tail());
    }

    fn count_results(&self) -> usize {
        std::fs::read_dir(self.results.join("results")).map_or(0, Iterator::count)
    }

    fn check_joined_files(&self) {
        assert_eq!(self.count_results(), 40);
        let sum = std::fs::read_to_string(self.results.join("sum")).expect("the sum is written");
        let pi: f64 = sum.parse().expect("a number");
        assert!((pi - std::f64::consts::PI).abs() < 0.02, "{pi}");
        let picture =
            std::fs::read(self.results.join("result.png")).expect("the picture is written");
        assert!(picture.starts_with(b"\x89PNG"));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn splits_works_and_joins_although_a_worker_is_killed_and_the_splitter_runs_twice() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let url = format!("file://{}", folder.path().display());
    let variables = [
        ("AMQP_URL", broker.create_vhost("swj").await),
        ("BLOBS_URL", url),
        ("RUN", "test".to_owned()),
    ];
    let run = Run {
        logs: folder.path(),
        results: folder.path().join("test"),
        variables,
    };

    let joiner = run.start("join", "joiner");
    let victim = run.start("work", "victim");
    run.ends_well(&run.start("split", "splitter")).await;
    let some = async || {
        (run.count_results() >= 3)
            .then_some(())
            .ok_or("no result yet".to_owned())
    };
    until("first results", WITHIN, some)
        .await
        .expect("the first worker works");
    victim.kill();
    let workers = [run.start("work", "worker-1"), run.start("work", "worker-2")];
    run.ends_well(&run.start("split", "splitter-again")).await;
    run.ends_well(&joiner).await;

    run.check_joined_files();
    for worker in &workers {
        worker.terminate();
        run.ends_well(worker).await;
    }
    broker.delete_vhost("swj").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_task_with_its_own_virtual_host_and_folder_needs_no_name() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let results = folder.path().join("task");
    std::fs::create_dir(&results).expect("a folder of our own");
    let storage = format!("file://{}", results.display());
    let amqp = broker.create_vhost("swj-task").await;
    let variables = [
        ("AMQP_URL", amqp),
        ("STORAGE_URL", storage),
        ("HOSTNAME", "worker-0".to_owned()),
    ];
    let run = Run {
        logs: folder.path(),
        results,
        variables,
    };
    let _worker = run.start("work", "worker");
    run.ends_well(&run.start("split", "splitter")).await;
    run.ends_well(&run.start("join", "joiner")).await;
    run.check_joined_files();
    let queues = broker
        .depths(0, "swj-task")
        .await
        .expect("the broker answers");
    assert!(
        queues.iter().any(|queue| queue.queue == "work"),
        "{queues:?}"
    );
    broker.delete_vhost("swj-task").await;
}
