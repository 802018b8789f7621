//! Who may read a Secret through the route for `lookup`.

use client::Client;
use serde_json::{Value, json};
use task_model::api::LookupRequest;

use crate::program::{ADMIN, Up, command, folder, ok};

const SECRET: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: swordfish}}";
/// The password in base64.
const ENCODED: &str = "c3dvcmRmaXNo";

#[tokio::test]
async fn only_the_owning_task_reads_a_secret_and_only_with_the_scope() {
    let base = tempfile::tempdir().unwrap();
    let log = base.path().join("log");
    let up = Up::with_log_file(&log, &["--admin-token", ADMIN]);
    let run = |token: &str, words: &str| {
        let output = command(&up.server)
            .env("MAREA_TOKEN", token)
            .args(words.split(' '))
            .output()
            .unwrap();
        ok(output.into()).trim().to_owned()
    };
    let [plain, reader, stranger] = [
        ("shop", "write"),
        ("shop", "write --scope secrets"),
        ("other", "write --scope secrets"),
    ]
    .map(|(name, scopes)| {
        run(ADMIN, &format!("tenant set {name} --namespace {name}"));
        run(
            ADMIN,
            &format!("token create --tenant {name} --scope read --scope {scopes}"),
        )
    });
    let (_files, path) = folder("shop", SECRET);
    run(&plain, &format!("apply -f {path} --wait"));

    let ask = async |token: &str, task: &str, kind: &str, name: &str| {
        let request = LookupRequest {
            api_version: "v1".into(),
            kind: kind.into(),
            namespace: "shop".into(),
            name: name.into(),
            take_over: false,
        };
        let answer = Client::new(&up.server, Some(token.into()))
            .unwrap()
            .look_up(task, None, &request)
            .await;
        answer.map_or_else(|error| error.status().into(), |answer| json!(answer))
    };
    let withhold = |reason: &str| json!({"objects": [], "withheld": reason});
    let only_keys = |reason: &str| json!({"objects": [], "withheld": reason, "keys": ["password"]});
    assert_eq!(
        ask(&plain, "shop", "Secret", "db").await,
        only_keys("scope")
    );
    assert_eq!(
        ask(&stranger, "shop", "Secret", "db").await,
        withhold("namespace")
    );
    assert_eq!(
        ask(&reader, "another-task", "Secret", "db").await,
        only_keys("permission")
    );
    assert_eq!(
        ask(&reader, "shop", "Secret", "").await,
        withhold("secret_list")
    );
    assert_eq!(ask(&reader, "shop", "Node", "").await, withhold("kind"));
    assert_eq!(ask(ADMIN, "shop", "Secret", "db").await, 403);
    // The task's parent is Marea's own.
    let settings = ask(&reader, "shop", "ConfigMap", "").await.to_string();
    assert!(
        settings.contains("kube-root-ca.crt") && !settings.contains("marea-"),
        "{settings}"
    );

    for _ in 0..2 {
        assert_eq!(
            ask(&reader, "shop", "Secret", "db").await["objects"][0]["data"]["password"],
            ENCODED
        );
    }
    let audit = run(ADMIN, "audit-log -o json");
    let entries = serde_json::from_str::<Value>(&audit).unwrap()["entries"].take();
    let reads: Vec<_> = entries
        .as_array()
        .unwrap()
        .iter()
        .filter(|entry| entry["action"] == "secret.read")
        .collect();
    assert!(
        matches!(reads[..], [read] if read["subject"] == "shop/db"),
        "{audit}"
    );
    for text in [audit, std::fs::read_to_string(log).unwrap()] {
        assert!(
            !text.contains(ENCODED) && !text.contains("swordfish"),
            "{text}"
        );
    }
}
