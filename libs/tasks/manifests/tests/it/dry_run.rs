//! Sends manifests to a real API server, which checks them and stores nothing.

use std::{
    io::Write as _,
    process::{Command, Stdio},
};

use testkit::Kubernetes;

/// Returns a command that applies the manifests of its standard input in a dry run. Returns `None`, and reports a
/// skipped test, if the servers are not installed.
pub async fn kubectl_apply() -> Option<Command> {
    let mut kubectl = Kubernetes::shared().await?.kubectl()?;
    kubectl.args(["apply", "--server-side", "--dry-run=server", "-f", "-"]);
    kubectl
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    Some(kubectl)
}

/// Runs the command with these manifests. Returns two values: true if the API server accepts all of them, and its
/// warnings and errors.
pub fn send_manifests(kubectl: &mut Command, manifests: &str) -> (bool, String) {
    let mut child = kubectl.spawn().expect("kubectl starts");
    child
        .stdin
        .take()
        .expect("piped")
        .write_all(manifests.as_bytes())
        .expect("it reads");
    let output = child.wait_with_output().expect("it ends");
    (
        output.status.success(),
        String::from_utf8_lossy(&output.stderr).into_owned(),
    )
}
