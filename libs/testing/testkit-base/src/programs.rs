//! Finds the servers' programs, and reports missing ones.

#[cfg(test)]
mod tests;

use std::io::Write;
use std::path::{Path, PathBuf};

/// Version of Kubernetes that `servers/install.sh` installs by default.
const DEFAULT_KUBERNETES: &str = "1.34.3";

/// Folders that may not be on `PATH`. RabbitMQ's own folder is first, because the wrapper in `/usr/sbin` changes the
/// user, which works only for the system's service.
const SYSTEM_FOLDERS: [&str; 4] = [
    "/usr/lib/rabbitmq/bin",
    "/usr/sbin",
    "/usr/local/sbin",
    "/opt/homebrew/sbin",
];

/// Environment variable that selects the brokers and stores: `newer` for RabbitMQ 4.1 and Valkey 8.1, which the
/// manifests install. Unset, tests use the installed versions. `make test` sets it to `none`.
pub const SERVERS: &str = "TESTKIT_SERVERS";

/// Returns true if tests use the versions of RabbitMQ and Valkey that the manifests install.
///
/// # Panics
/// If [`SERVERS`] has an unknown value.
pub fn uses_newer_servers() -> bool {
    match std::env::var(SERVERS).as_deref() {
        Err(_) | Ok("" | "none") => false,
        Ok("newer") => true,
        Ok(other) => {
            panic!("{SERVERS} is `{other}`; expected `newer`, or nothing for the installed servers")
        }
    }
}

/// Keeps a test that needs an installed program out of `make test`, even on a machine that has the program.
///
/// # Panics
/// In `make test`.
pub fn assert_level_has_servers() {
    let is_forbidden = std::env::var(SERVERS).is_ok_and(|servers| servers == "none");
    assert!(
        !is_forbidden,
        "make test has no servers; mark this test with #[ignore = \"servers\"]"
    );
}

/// Returns the version of Kubernetes that tests use: that in `TESTKIT_KUBERNETES`, or the default.
pub fn kubernetes_version() -> String {
    let chosen = std::env::var("TESTKIT_KUBERNETES")
        .ok()
        .filter(|version| !version.is_empty());
    chosen.unwrap_or_else(|| DEFAULT_KUBERNETES.to_owned())
}

/// Returns true if this run must not skip any test.
pub fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| value == "true")
}

/// Reports on stderr that a test is skipped, and why. The test harness does not capture this.
///
/// # Panics
/// If `CI=true`.
pub fn report_skipped(reason: &str) {
    assert!(!is_ci(), "{reason}; with CI=true, no test may be skipped");
    report_unsuitable(reason);
}

/// Reports a skipped test that this machine cannot run, whatever is installed. Allowed also with `CI=true`. The
/// harness knows no skipping at run time, so `.ci/outcomes.py` counts these lines.
pub fn report_unsuitable(reason: &str) {
    // Ignores errors, because stderr may be closed.
    let line = format!(
        "\nskipped: {}: {reason}\n",
        std::thread::current().name().unwrap_or("a test")
    );
    let _ = std::io::stderr().write_all(line.as_bytes());
}

/// Returns the folder in which `servers/install.sh` installs programs.
pub fn cache_folder() -> PathBuf {
    let variable = |name| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    variable("MAREA_CACHE")
        .or_else(|| variable("XDG_CACHE_HOME").map(|folder| folder.join("marea")))
        .or_else(|| variable("HOME").map(|home| home.join(".cache/marea")))
        .unwrap_or_else(|| std::env::temp_dir().join("marea-cache"))
}

/// Returns the paths of programs. Returns `None`, and reports a skipped test, if one is missing.
///
/// # Panics
/// If one is missing and `CI=true`.
pub fn find_programs<const N: usize>(names: [&str; N]) -> Option<[PathBuf; N]> {
    find_programs_of("install.sh", names)
}

/// Like [`find_programs`], for programs that `script` in the folder `servers` installs.
pub fn find_programs_of<const N: usize>(script: &str, names: [&str; N]) -> Option<[PathBuf; N]> {
    assert_level_has_servers();
    let found = names.map(find_program);
    let missing: Vec<&str> = names
        .iter()
        .zip(&found)
        .filter(|(_, path)| path.is_none())
        .map(|(name, _)| *name)
        .collect();
    if !missing.is_empty() {
        report_skipped(&format!(
            "not installed: {} (run libs/testing/testkit/servers/{script})",
            missing.join(", ")
        ));
        return None;
    }
    Some(found.map(|path| path.expect("none is missing")))
}

fn find_program(name: &str) -> Option<PathBuf> {
    let cache = cache_folder();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let built = [
        cache.join(format!("kubernetes-{}", kubernetes_version())),
        cache.join("bin"),
        cache.join("tools/bin"),
    ];
    let folders = built
        .into_iter()
        .chain(SYSTEM_FOLDERS.map(PathBuf::from))
        .chain(std::env::split_paths(&path));
    folders
        .map(|folder| folder.join(name))
        .find(|path| is_executable(path))
}

fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata()
        .is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}
