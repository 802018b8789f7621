//! A worker in a cgroup of version 2, with the settings that the kubelet gives a container. `make test-vm` runs this.

use std::{fs, path::Path, process::Command};

use computation::{FileUpload, SPEC_VARIABLE};
use object_store::{ClientOptions, aws::AmazonS3Builder};
use piece_store::{StoreFolder, UploadStore};
use serde_json::json;
use testkit::{Folder, HANG_TIMEOUT, Process, RabbitMq, S3};

const RUNNER: &str = env!("CARGO_BIN_EXE_runner");
/// Starts the installed runner as in a pod: with its two volumes, and with the cgroup `$0` as the root.
const ENTER_POD: &str = r#"echo $$ >"$0/cgroup.procs"
    exec unshare --cgroup --mount sh -ec '
        umount /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
        mkdir -p /marea-runner /tmp/pod; mount --bind /marea /marea-runner; mount --bind /tmp/pod /marea
        exec /marea-runner/runner "$@"' - "$@""#;

/// Stores an upload without files in the folder `uploads` of the bucket `tasks`, and returns its id.
async fn store_empty_upload(s3: &S3) -> String {
    s3.create_bucket("tasks");
    let builder = AmazonS3Builder::new()
        .with_bucket_name("tasks")
        .with_endpoint(s3.url())
        .with_region(s3.region());
    let builder = builder
        .with_access_key_id(s3.key())
        .with_secret_access_key(s3.secret());
    let folder = StoreFolder::open_s3(builder, ClientOptions::new(), "uploads/", HANG_TIMEOUT)
        .expect("valid settings");
    UploadStore::new(folder)
        .announce(&FileUpload::default(), u64::MAX)
        .await
        .expect("stored")
        .id
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_piece_that_fills_the_memory_fails_and_its_worker_survives() {
    if std::env::var_os("TESTKIT_GUEST").is_none() {
        return testkit::report_unsuitable(
            "needs the machine of `make test-vm`, which has cgroups v2",
        );
    }
    let (Some(rabbit), Some(s3)) = tokio::join!(RabbitMq::start(1), S3::start()) else {
        return;
    };
    let cgroup = Path::new("/sys/fs/cgroup/worker");
    fs::create_dir(cgroup).expect("root may create cgroups");
    // At the limit, the kernel kills all processes of the cgroup.
    for (file, value) in [("memory.max", "128M"), ("memory.oom.group", "1")] {
        fs::write(cgroup.join(file), value).expect("the cgroup has the controller");
    }
    let run = json!({
        "name": "greedy", "image": "any@sha256:1", "range": "1..3", "memory": "128Mi", "upload": store_empty_upload(&s3).await,
        "shell": "[ {} != 2 ] || tail /dev/zero",
    });
    let spec =
        json!({"run": run, "start": jiff::Timestamp::now().as_millisecond(), "max_bytes": 1 << 30})
            .to_string();
    let logs = Folder::new("runner");
    let start = |name: &str, mut command: Command| {
        command
            .env(SPEC_VARIABLE, &spec)
            .env("HOSTNAME", name)
            .env("AMQP_URL", rabbit.url(0));
        command.envs([
            ("STORAGE_BUCKET", "tasks"),
            ("STORAGE_PREFIX", "task"),
            ("STORAGE_UPLOADS", "uploads"),
        ]);
        command.envs([("AWS_ENDPOINT_URL", s3.url()), ("AWS_REGION", s3.region())]);
        command.envs([
            ("AWS_ACCESS_KEY_ID", s3.key()),
            ("AWS_SECRET_ACCESS_KEY", s3.secret()),
        ]);
        command.arg(name);
        Process::start(name, command, &logs.path().join(name))
    };
    let coordinator = start("coordinate", Command::new(RUNNER));
    assert!(
        Command::new(RUNNER)
            .arg("install")
            .status()
            .expect("started")
            .success()
    );
    let mut in_pod = Command::new("sh");
    in_pod.args(["-ec", ENTER_POD]).arg(cgroup);
    let worker = start("work", in_pod);

    let ended = tokio::select! {
        ended = coordinator.await_end(HANG_TIMEOUT) => ended,
        ended = worker.await_end(HANG_TIMEOUT) => panic!("the worker: {ended:?}\n{}", worker.tail()),
    };
    assert_eq!(
        ended,
        Ok(Some(0)),
        "{}\n{}",
        coordinator.tail(),
        worker.tail()
    );
    let report = coordinator.tail();
    assert!(report.contains("2 of 3 pieces done"), "{report}");
    assert!(
        report.contains("failed: 2: out of memory: it exceeded 128Mi; raise --memory"),
        "{report}"
    );
    let events = fs::read_to_string(cgroup.join("memory.events")).expect("the cgroup exists");
    assert!(
        events.contains("\noom_kill 0\n"),
        "the runner ends the piece before the kernel does: {events}"
    );
}
