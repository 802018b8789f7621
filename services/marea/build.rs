//! Finds the commit for `--version`: that in `SOURCE_COMMIT`, or else that of the clone.

use std::{env, path::Path, process::Command};

fn main() {
    // For `marea-light`, which has the same source but not the feature.
    println!("cargo::rustc-check-cfg=cfg(feature, values(\"full\"))");
    println!("cargo::rerun-if-env-changed=SOURCE_COMMIT");
    let commit = env::var("SOURCE_COMMIT")
        .ok()
        .filter(|commit| !commit.is_empty())
        .or_else(find_commit);
    let suffix = commit
        .map(|commit| format!(" ({commit:.8})"))
        .unwrap_or_default();
    println!(
        "cargo::rustc-env=VERSION_WITH_COMMIT={}{suffix}",
        env!("CARGO_PKG_VERSION")
    );
}

fn find_commit() -> Option<String> {
    // The log grows whenever HEAD moves. A missing file would make cargo run this script for every build.
    let files = ["HEAD", "logs/HEAD"]
        .into_iter()
        .filter_map(|name| call_rev_parse(&["--git-path", name]));
    files
        .filter(|file| Path::new(file).exists())
        .for_each(|file| println!("cargo::rerun-if-changed={file}"));
    call_rev_parse(&["HEAD"])
}

fn call_rev_parse(arguments: &[&str]) -> Option<String> {
    // Names the repository, because a copy of the source may lie inside that of another project.
    let output = Command::new("git")
        .args(["--git-dir=../../.git", "rev-parse"])
        .args(arguments)
        .output()
        .ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
