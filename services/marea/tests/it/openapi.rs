//! Tests the HTTP interface against its own OpenAPI document, with schemathesis.

use std::{path::Path, process::Command};

use crate::program::{Ran, Up, folder};

/// Fixed, so that every run is the same.
const SEED: &str = "7";
/// Test cases per operation and phase, which takes half a minute in total.
const EXAMPLES: &str = "20";

/// Manifest of a task to query.
const POD: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec: {containers: [{name: web, image: nginx}]}\n";

fn ephemeral() -> (tempfile::TempDir, Up) {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    (dir, up)
}

#[test]
#[ignore = "long"]
fn schemathesis_finds_nothing() {
    let Some([program]) = testkit::find_programs(["schemathesis"]) else {
        return;
    };
    let (dir, up) = ephemeral();
    let (_files, path) = folder("shop", POD);
    assert_eq!(up.run(&["apply", "-f", &path, "--wait"]).code, 0);
    let mut command = Command::new(program);
    // schemathesis writes its findings into the current folder.
    command.current_dir(dir.path()).arg("--config-file");
    command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/schemathesis.toml"));
    command
        .arg("run")
        .arg(format!("{}/openapi.json", up.server))
        .args(["--checks", "all", "--no-color"]);
    command.args([
        "--seed",
        SEED,
        "--max-examples",
        EXAMPLES,
        "--generation-database",
        "none",
    ]);
    let ran = Ran::from(command.output().expect("started"));
    assert!(
        ran.code == 0 && ran.out.contains("Test cases:"),
        "{}\n{}",
        ran.out,
        ran.err
    );
}

#[tokio::test]
async fn the_public_document_is_openapi_3_1_begins_with_post_yaml_and_names_nothing_internal() {
    let (_dir, up) = ephemeral();
    let answer = testkit::http()
        .get(format!("{}/openapi.json", up.server))
        .send()
        .await
        .expect("answered");
    let text = answer.text().await.expect("text");
    assert!(text.contains(r#""paths":{"/yaml":{"post":"#), "{text:.500}");

    let document: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    assert!(
        document["openapi"]
            .as_str()
            .is_some_and(|version| version.starts_with("3.1.")),
        "{document}"
    );
    let paths = document["paths"].as_object().expect("paths");
    assert!(
        paths.contains_key("/yaml") && paths.contains_key("/status/{id}"),
        "{paths:?}"
    );
    assert!(
        paths.keys().all(|path| !path.starts_with("/internal")),
        "{:?}",
        paths.keys()
    );
}
