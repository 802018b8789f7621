//! `marea rotate` on the simulated cluster.

use crate::program::{CONFIG, Up, folder, ok};

#[test]
fn a_task_without_servers_has_no_credentials_to_rotate() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("unused"), &["--ephemeral"]);
    let (_files, path) = folder("shop", CONFIG);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let refused = up.run(&["rotate", "shop"]);
    assert!(
        refused.code == 1 && refused.err.contains("the task shop asks for no servers"),
        "{}",
        refused.err
    );
    let status = ok(up.run(&["status", "shop", "-o", "json"]));
    assert!(status.contains("\"desired_revision\": 1"), "{status}");
}
