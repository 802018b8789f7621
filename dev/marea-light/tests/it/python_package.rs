//! Runs the tests of the Python package with this program.

use std::{path::Path, process::Command};

use testkit_base::programs::{cache_folder, find_programs};

use crate::PROGRAM;

fn assert_tests_pass(python: &Path, folder: &str) {
    let package = concat!(env!("CARGO_MANIFEST_DIR"), "/../../python");
    let mut python = Command::new(python);
    python.args([
        "-B",
        "-m",
        "unittest",
        "discover",
        "-s",
        &format!("{package}/{folder}"),
    ]);
    python
        .env("PYTHONPATH", format!("{package}:{package}/tests"))
        .env("MAREA_PROGRAM", PROGRAM);
    let output = python.output().expect("started");
    let report = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && !report.contains("Ran 0 tests"),
        "{report}"
    );
}

#[test]
fn the_tests_of_the_python_package_pass() {
    assert_tests_pass(Path::new("python3"), "tests");
}

#[test]
#[ignore = "long"]
fn the_pool_works_with_arrays_tables_and_jupyter() {
    let python = cache_folder().join("notebook/bin/python");
    let Some([python]) = find_programs([python.to_str().expect("UTF-8")]) else {
        return;
    };
    assert_tests_pass(&python, "tests/pool");
}
