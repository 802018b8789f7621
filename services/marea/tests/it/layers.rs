//! Dependencies between the groups of crates point one way.

use std::{collections::BTreeMap, path::Path, process::Command};

use serde_json::Value;

/// Each group in `libs`, with the other groups that it may use. All tests may also use `testing`.
const GROUPS: [(&str, &[&str]); 9] = [
    ("platform", &[]),
    ("testing", &["platform"]),
    ("tasks", &["platform"]),
    ("versions", &["platform"]),
    ("scaling", &["platform", "tasks"]),
    ("computations", &["platform", "tasks"]),
    ("contests", &["platform", "tasks"]),
    ("suite", &["platform", "tasks", "versions", "scaling", "computations", "contests"]),
    ("cli", &["platform", "tasks", "versions", "scaling", "computations", "contests", "suite", "services", "docs"]),
];

/// Returns the group of a path in the workspace: the folder in `libs`, or else the top folder.
fn find_group(path: &Value) -> Option<&str> {
    let path = Path::new(path.as_str()?).strip_prefix(testkit::workspace()).expect("a crate of the workspace");
    path.iter().find(|folder| *folder != "libs")?.to_str()
}

#[test]
fn no_library_uses_a_group_above_it() {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["metadata", "--no-deps", "--offline", "--format-version=1"]).current_dir(testkit::workspace());
    let metadata: Value = serde_json::from_slice(&cargo.output().expect("cargo runs").stdout).expect("the crates");
    let groups = BTreeMap::from(GROUPS);
    let mut checked = 0;
    for package in metadata["packages"].as_array().expect("a list") {
        let group = find_group(&package["manifest_path"]).expect("a folder");
        if ["services", "docs", "e2e", "loadtest"].contains(&group) {
            continue;
        }
        let allowed = groups.get(group).unwrap_or_else(|| panic!("add `libs/{group}` to the groups"));
        for dependency in package["dependencies"].as_array().expect("a list") {
            let Some(used) = find_group(&dependency["path"]) else { continue };
            let is_for_tests = used == "testing" && dependency["kind"] == "dev";
            let is_allowed = used == group || allowed.contains(&used) || is_for_tests;
            assert!(is_allowed, "{} in `{group}` uses {} in `{used}`", package["name"], dependency["name"]);
            checked += 1;
        }
    }
    assert!(checked > 0, "found no dependencies");
}
