//! Commands for scaling rules.

use std::time::Duration;

use axum::{Json, Router, routing::get};
use serde_json::{Value, json};

use crate::{
    contest::fake::Fake,
    program::{Up, command, folder, marea, ok, with_input},
};

/// Time limit, far above the few seconds that the autoscaler takes.
const TIMEOUT: Duration = Duration::from_secs(60);

const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'nginx:1.29'}]}
";

/// Returns a rule file that scales `web` by the load that a server shows.
fn rules(server: &str, target: u32) -> String {
    format!(
        "
sources:
  numbers: {{type: http, url: '{server}'}}
rules:
  - name: web
    workload: {{kind: Deployment, namespace: default, name: web}}
    replicas: {{min: 1, max: 10}}
    check_every: 1s
    metrics:
      - {{strategy: target, source: numbers, json_path: $.requests, unit: requests/s, per_replica: true,
         target: {target}}}
"
    )
}

/// Starts a server that always shows 200 requests per second.
async fn serve_load() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    let router = Router::new().route("/", get(|| async { Json(json!({"requests": 200})) }));
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_scales_a_task_and_is_explained_paused_and_replayed() {
    let (dir, server) = (tempfile::tempdir().expect("a folder"), serve_load().await);
    let file = dir.path().join("rules.yaml");
    std::fs::write(&file, rules(&server, 50)).expect("written");
    let file = file.to_str().expect("UTF-8");
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--scaling-rules", file],
    );
    let (_files, path) = folder("web", WEB);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let explained = || async {
        let ran = up.run(&["scaling", "explain", "web"]);
        let reason = "1 → 4: 200 requests/s per replica, target 50";
        if ran.out.contains(reason) {
            Ok(())
        } else {
            Err(ran.out + &ran.err)
        }
    };
    testkit::until("a step up", TIMEOUT, explained)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    assert!(ok(up.run(&["scaling", "list"])).contains("Deployment default/web"));
    // The task leaves the number to the rule.
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    assert!(ok(up.run(&["status", "web"])).contains("ready 4/4"));
    let paused = ok(up.run(&["scaling", "pause", "web", "--down-only"]));
    assert!(
        paused.contains("paused steps down of web until you run"),
        "{paused}"
    );
    assert!(ok(up.run(&["scaling", "list"])).contains("steps down paused"));
    assert_eq!(
        ok(up.run(&["scaling", "resume", "web", "-o", "name"])),
        "web\n"
    );
    let missing = up.run(&["scaling", "explain", "wbe"]);
    assert!(
        missing.code == 1 && missing.err.contains("scaling list"),
        "{}",
        missing.err
    );
    let other = dir.path().join("other.yaml");
    std::fs::write(&other, rules(&server, 100)).expect("written");
    let replayed = ok(up.run(&[
        "scaling",
        "replay",
        other.to_str().expect("UTF-8"),
        "-o",
        "json",
    ]));
    let replayed: Value = serde_json::from_str(&replayed).expect("JSON");
    assert_eq!(replayed["reports"][0]["rule"], "web", "{replayed}");
}

#[test]
fn a_limit_of_0_explains_every_decision() {
    let fake = Fake::start(|(what, _), _| {
        let workload = json!({ "kind": "Deployment", "namespace": "default", "name": "web" });
        let limits = json!({ "min": 1, "max": 50 });
        if !what.contains("/decisions") {
            let rule =
                json!({ "name": "web", "mode": "active", "workload": workload, "limits": limits });
            return (200, rule.to_string());
        }
        let decision = |from: u32| {
            json!({
                "at": "2026-07-01T18:04:15Z", "rule": "web", "workload": workload, "applied": true, "limits": limits,
                "from": from, "to": from + 1, "metrics": [], "reason": { "cause": "metric", "text": "above 80" },
            })
        };
        (
            200,
            json!((1..=30).map(decision).collect::<Vec<_>>()).to_string(),
        )
    });
    for (limit, expected) in [("0", 30), ("3", 3)] {
        let explain = ["scaling", "explain", "web", "--limit", limit];
        let out = ok(command(&fake.server)
            .args(explain)
            .output()
            .expect("started")
            .into());
        assert_eq!(out.matches("above 80").count(), expected, "{out}");
    }
}

#[test]
fn every_problem_of_a_rule_file_is_shown_with_its_place() {
    let valid = rules("http://127.0.0.1:1", 50);
    let checked = with_input(&["scaling", "check", "-"], &valid);
    assert_eq!(
        (checked.code, checked.out.as_str()),
        (0, "ok: 1 file, 1 rule\n"),
        "{}",
        checked.err
    );
    let refused = with_input(
        &["scaling", "check", "-"],
        &valid.replace("min: 1", "min: 11").replace("1s", "soon"),
    );
    assert_eq!(refused.code, 1);
    for part in ["stdin:8:", "rule/web", "check_every", "2 errors"] {
        assert!(refused.out.contains(part), "{part}: {}", refused.out);
    }
    let missing = marea(&[
        "up",
        "--ephemeral",
        "--listen",
        "127.0.0.1:0",
        "--scaling-rules",
        "/no/such/file",
    ]);
    assert!(
        missing.code == 2 && missing.err.contains("scaling check FILE"),
        "{}",
        missing.err
    );
}

#[test]
fn rules_of_a_tenant_are_checked_within_its_namespace() {
    let dir = tempfile::tempdir().expect("a folder");
    let (shared, own) = (dir.path().join("shared.yaml"), dir.path().join("own.yaml"));
    std::fs::write(
        &shared,
        "sources: {numbers: {type: http, url: 'http://numbers', share_with: [shop]}}",
    )
    .expect("written");
    let rule = rules("", 50).replace("namespace: default, ", "");
    let (_, rule) = rule.split_once("rules:").expect("rules");
    std::fs::write(&own, format!("rules:{rule}")).expect("written");
    let (shared, own) = (
        shared.to_str().expect("UTF-8"),
        own.to_str().expect("UTF-8"),
    );
    ok(marea(&[
        "scaling",
        "check",
        own,
        "--namespace",
        "shop",
        "--sources",
        shared,
    ]));
    let other = marea(&[
        "scaling",
        "check",
        own,
        "--namespace",
        "bank",
        "--sources",
        shared,
    ]);
    assert!(
        other.code == 1 && other.out.contains("numbers"),
        "{}",
        other.out
    );
}
