//! Runs the programs in both languages as their pods do, and checks that the guide shows the same text as the files.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use testkit::{Folder, HANG_TIMEOUT, Process, RabbitMq, S3};

const RESULT: &str = "2262 primes below 20000\n";

fn sample() -> PathBuf {
    testkit::workspace().join("docs/samples/primes")
}

/// Runs all programs. `command` returns the command of one of them.
async fn check_result(name: &str, command: impl Fn(&str) -> Command) {
    let (Some(broker), Some(s3)) = (RabbitMq::shared().await, S3::shared().await) else {
        return;
    };
    let (vhost, logs) = (format!("primes-{name}"), Folder::new("primes"));
    let (amqp, bucket) = (broker.create_vhost(&vhost).await, s3.create_bucket(&vhost));
    let start = |program: &str| {
        let mut command = command(program);
        command.envs([
            ("AMQP_URL", &*amqp),
            ("HOSTNAME", program),
            ("MAREA_RUN", "1"),
            ("LIMIT", "20000"),
        ]);
        command.envs([
            ("STEP", "3000"),
            ("STORAGE_BUCKET", &*vhost),
            ("STORAGE_PREFIX", "team/task/"),
        ]);
        command
            .env("STORAGE_URL", format!("{bucket}/team/task"))
            .env("AWS_ENDPOINT_URL", s3.url());
        command.envs([
            ("AWS_ACCESS_KEY_ID", s3.key()),
            ("AWS_SECRET_ACCESS_KEY", s3.secret()),
        ]);
        command.envs([
            ("AWS_REGION", s3.region()),
            ("AWS_DEFAULT_REGION", s3.region()),
        ]);
        Process::start(
            format!("{name} {program}"),
            command,
            &logs.path().join(program),
        )
    };
    let worker = start("work");
    for program in ["split", "join"] {
        let process = start(program);
        assert_eq!(
            process.await_end(HANG_TIMEOUT).await,
            Ok(Some(0)),
            "{}\n{}",
            process.tail(),
            worker.tail()
        );
    }
    let result = std::fs::read_to_string(s3.data().join(&vhost).join("team/task/result.txt"));
    assert_eq!(result.expect("the joiner stored it"), RESULT);
    worker.terminate();
    assert_eq!(
        worker.await_end(HANG_TIMEOUT).await,
        Ok(Some(0)),
        "{}",
        worker.tail()
    );
    broker.delete_vhost(&vhost).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_programs_in_rust_count_the_primes() {
    check_result("rust", |program| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_primes"));
        command.arg(program);
        command
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_programs_in_python_count_the_primes() {
    let python = testkit::cache_folder().join("sample-primes/bin/python");
    if !python.exists() {
        return testkit::report_skipped(
            "boto3 and pika are not installed (run libs/testing/testkit/servers/install.sh)",
        );
    }
    check_result("python", |program| {
        let file = match program {
            "split" => "splitter.py",
            "work" => "worker.py",
            _ => "joiner.py",
        };
        let mut command = Command::new(&python);
        command.arg(sample().join("python").join(file));
        command
    })
    .await;
}

#[test]
fn the_guide_shows_the_files_of_the_sample() {
    let guide = testkit::workspace().join("docs/computations/own-workers.md");
    let guide = std::fs::read_to_string(guide).expect("the guide is there");
    let files = [
        "python/splitter.py",
        "python/worker.py",
        "python/joiner.py",
        "python/Dockerfile",
    ];
    for file in files.into_iter().chain([
        "rust/src/splitter.rs",
        "rust/src/worker.rs",
        "rust/src/joiner.rs",
    ]) {
        let text =
            std::fs::read_to_string(sample().join(Path::new(file))).expect("the file is there");
        assert!(
            guide.contains(&format!("\n{text}```\n")),
            "copy {file} into the guide:\n{text}"
        );
    }
}
