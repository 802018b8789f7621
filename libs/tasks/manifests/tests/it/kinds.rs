//! Tests that the files which the compiler does not read follow the table of kinds.

use std::{fs, path::Path};

use schema::kinds::ALLOWED_KINDS;
use serde_json::Value;
use task_model::SourceFile;

fn read_file(path: &str) -> String {
    fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../..")
            .join(path),
    )
    .expect("the file is there")
}

#[test]
fn the_roles_allow_to_write_and_to_watch_every_kind() {
    let file = SourceFile {
        name: "roles.yaml".into(),
        content: read_file("k8s/tenants/roles/roles.yaml"),
    };
    let roles = manifests::parse_objects(&file).objects;
    let has = |list: &Value, item: &str| {
        list.as_array()
            .is_some_and(|items| items.iter().any(|own| own == item))
    };
    for kind in &ALLOWED_KINDS {
        let allows = |name: &str, verb: &str| {
            let role = roles
                .iter()
                .find(|role| role["metadata"]["name"] == name)
                .expect("the role is there");
            let mut rules = role["rules"].as_array().expect("a role has rules").iter();
            rules.any(|r| {
                has(&r["apiGroups"], kind.group)
                    && has(&r["resources"], kind.plural)
                    && has(&r["verbs"], verb)
            })
        };
        for verb in ["get", "list", "create", "patch", "delete"] {
            let needs_grant = kind.kind == "DaemonSet" && verb != "get";
            assert_eq!(
                allows("marea-runner", verb),
                !needs_grant,
                "{verb} {}",
                kind.plural
            );
        }
        for verb in ["list", "watch"] {
            assert!(allows("marea-applier", verb), "{verb} {}", kind.plural);
        }
    }
}

#[test]
fn the_manual_lists_every_kind_with_its_stage_and_version() {
    let page = read_file("docs/tasks/manifests.md");
    for kind in &ALLOWED_KINDS {
        let (stage, version) = (
            format!("| {} |", kind.tier + 1),
            format!("`{}`", kind.api_version()),
        );
        let mut rows = page
            .lines()
            .filter(|row| row.starts_with(&stage) && row.contains(&version));
        assert!(
            rows.any(|row| row.split([' ', ',']).any(|word| word == kind.kind)),
            "{}",
            kind.kind
        );
    }
}
