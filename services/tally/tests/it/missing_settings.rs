//! The start without the required settings.

use std::process::Command;

#[test]
fn all_missing_settings_are_named_at_once() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tally"));
    command.env_clear();
    let output = command.output().expect("started");

    let error = String::from_utf8_lossy(&output.stderr);
    let named: Vec<_> = error
        .lines()
        .filter_map(|line| line.strip_prefix("  the setting `")?.split('`').next())
        .collect();
    assert_eq!(named, ["blobs", "amqp", "redis", "mongo"], "{error}");
    assert_eq!(output.status.code(), Some(2));
}
