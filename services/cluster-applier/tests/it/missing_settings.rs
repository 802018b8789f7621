//! The start without the required settings.

use std::process::Command;

#[test]
fn all_missing_settings_are_named_at_once() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cluster-applier"));
    command
        .env_clear()
        .env("HOME", env!("CARGO_TARGET_TMPDIR"))
        .args([
            "--task-rabbitmq=amqp://127.0.0.1:1",
            "--task-redis=redis://127.0.0.1:1",
            "--task-storage=s3://tasks",
        ]);
    let output = command.output().expect("started");

    let error = String::from_utf8_lossy(&output.stderr);
    let named: Vec<_> = error
        .lines()
        .filter_map(|line| line.strip_prefix("  the setting `")?.split('`').next())
        .collect();
    assert_eq!(
        named,
        [
            "blobs",
            "amqp",
            "redis",
            "kubeconfig",
            "task_rabbitmq_admin",
            "task_redis_admin",
            "task_secret",
            "task_storage_options"
        ],
        "{error}"
    );
    assert_eq!(output.status.code(), Some(2));
}
