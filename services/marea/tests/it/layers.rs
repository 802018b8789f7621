//! Dependencies between the groups of crates point one way.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Command,
};

use serde_json::Value;

use crate::program::ok;

/// Each group in `libs`, with the other groups that it may use. All tests may also use `testing`.
const GROUPS: [(&str, &[&str]); 9] = [
    ("platform", &[]),
    ("testing", &["platform"]),
    ("tasks", &["platform"]),
    ("versions", &["platform", "tasks"]),
    ("scaling", &["platform", "tasks"]),
    ("computations", &["platform", "tasks"]),
    ("contests", &["platform", "tasks"]),
    (
        "suite",
        &[
            "platform",
            "tasks",
            "versions",
            "scaling",
            "computations",
            "contests",
        ],
    ),
    (
        "cli",
        &[
            "platform",
            "tasks",
            "versions",
            "scaling",
            "computations",
            "contests",
            "suite",
        ],
    ),
];

/// Returns the group of a path in the workspace: the folder in `libs`, or else the top folder.
fn find_group(path: &Value) -> Option<&str> {
    let path = Path::new(path.as_str()?)
        .strip_prefix(testkit::workspace())
        .expect("a crate of the workspace");
    path.iter().find(|folder| *folder != "libs")?.to_str()
}

#[test]
fn no_library_uses_a_group_above_it() {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .current_dir(testkit::workspace());
    let metadata: Value =
        serde_json::from_slice(&cargo.output().expect("cargo runs").stdout).expect("the crates");
    let groups = BTreeMap::from(GROUPS);
    let mut checked = 0;
    for package in metadata["packages"].as_array().expect("a list") {
        let group = find_group(&package["manifest_path"]).expect("a folder");
        if ["services", "dev", "docs", "e2e", "loadtest"].contains(&group) {
            continue;
        }
        let allowed = groups
            .get(group)
            .unwrap_or_else(|| panic!("add `libs/{group}` to the groups"));
        for dependency in package["dependencies"].as_array().expect("a list") {
            let Some(used) = find_group(&dependency["path"]) else {
                continue;
            };
            let is_for_tests = used == "testing" && dependency["kind"] == "dev";
            let is_allowed = used == group || allowed.contains(&used) || is_for_tests;
            assert!(
                is_allowed,
                "{} in `{group}` uses {} in `{used}`",
                package["name"], dependency["name"]
            );
            checked += 1;
        }
    }
    assert!(checked > 0, "found no dependencies");
}

/// Returns the crates that `cargo tree` lists for these arguments, each with its version, folder and features.
fn list_crates(arguments: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args(["tree", "--locked", "--prefix=none", "--format={p} {f}"])
        .args(arguments.split(' '));
    let tree = ok(cargo
        .env("CARGO_TERM_COLOR", "never")
        .output()
        .expect("cargo runs")
        .into());
    tree.lines()
        .filter(|line| !line.is_empty())
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect()
}

#[test]
fn an_edit_of_the_engine_rebuilds_only_the_runner_and_the_command_line() {
    let users = list_crates("--workspace --invert=piece-engine");
    let services = testkit::workspace().join("services").display().to_string();
    let names: Vec<_> = users
        .iter()
        .filter(|line| line.contains(&services))
        .filter_map(|line| line.split(' ').next())
        .collect();
    assert_eq!(names, ["cli-up", "marea", "runner"]);
}

#[test]
fn the_light_program_is_built_without_schemas_and_servers() {
    let crates = list_crates("--package=marea --no-default-features --edges=no-dev");
    let has = |name: &str| {
        crates
            .iter()
            .any(|line| line.split(' ').next() == Some(name))
    };
    assert!(
        has("piece-engine") && !["utoipa", "axum", "kube"].into_iter().any(has),
        "{crates:#?}"
    );
}

#[test]
fn only_the_feature_of_the_bridge_compiles_librdkafka() {
    let has_librdkafka = |arguments| {
        list_crates(arguments)
            .iter()
            .any(|line| line.starts_with("rdkafka-sys "))
    };
    assert!(has_librdkafka("--workspace --features=kafka-bridge/kafka"));
    assert!(!has_librdkafka("--workspace"));
}

#[test]
fn a_program_that_is_built_alone_can_use_https() {
    // All other programs use `bootstrap` or `client`.
    for program in ["runner", "swj", "primes", "bootstrap", "client"] {
        let client = list_crates(&format!(
            "--package={program} --edges=normal --invert=reqwest --depth=0"
        ));
        assert!(
            client.iter().any(|line| line.contains("rustls")),
            "{program} has {client:?}"
        );
    }
}

#[test]
fn the_tests_of_one_package_share_the_build_of_the_workspace() {
    let others = &list_crates("--package=all-features") - &list_crates("--workspace");
    assert!(
        others.is_empty(),
        "add the features that these crates lack to dev/all-features: {others:#?}"
    );
}
