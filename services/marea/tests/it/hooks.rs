//! Charts with hooks and policies of Helm, from installation to deletion, and releases that follow failed ones.

use std::time::Duration;

use serde_json::Value;

use crate::program::{Ran, Up, folder, ok};

/// Returns a rendered chart. `migration` has the annotations of the migration's pods.
fn render_chart(version: u32, migration: &str) -> String {
    let object = |kind: &str, name: &str, annotations: &str| {
        let api_version = if kind == "Job" { "batch/v1" } else { "v1" };
        format!(
            "---\napiVersion: {api_version}\nkind: {kind}\nmetadata: {{name: {name}, annotations: {{{annotations}}}}}\n"
        )
    };
    let data = format!("data: {{version: '{version}'}}\n");
    let spec = format!(
        "spec: {{backoffLimit: 0, template: {{metadata: {{annotations: {{{migration}}}}}, \
         spec: {{restartPolicy: Never, containers: [{{name: c, image: 'example/shop:{version}'}}]}}}}}}\n"
    );
    [
        object("ConfigMap", "release", "") + &data,
        object("ConfigMap", "seed", "helm.sh/hook: pre-install") + &data,
        object("ConfigMap", "orders", "helm.sh/resource-policy: keep"),
        object("Job", "schema", "helm.sh/hook: 'pre-install,pre-upgrade'") + &spec,
        object("Job", "wipe", "helm.sh/hook: pre-delete") + &spec,
    ]
    .concat()
}

#[test]
fn a_chart_is_installed_upgraded_and_deleted_as_its_author_meant() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    let fast = "sandbox.marea.dev/run-for: 200ms";
    let (_first_folder, first) = folder("shop", &render_chart(1, fast));
    let (_second_folder, second) = folder(
        "shop",
        &render_chart(2, "sandbox.marea.dev/outcome: OOMKilled"),
    );
    let (_third_folder, third) = folder("shop", &render_chart(3, fast));
    let list_changes =
        |path: &str| ok(up.run(&["diff", "-f", path, "--name", "shop", "-o", "name"]));

    ok(up.run(&["apply", "-f", &first, "--wait"]));
    let applied = ok(up.run(&["get", "shop", "--rendered"]));
    assert!(
        applied.contains("name: seed") && !applied.contains("name: wipe"),
        "{applied}"
    );

    assert_eq!(
        up.run(&["apply", "-f", &second, "--wait"]).code,
        1,
        "the migration fails"
    );
    assert_eq!(
        list_changes(&first),
        "Job/schema\n",
        "the other objects are those of the first version"
    );

    ok(up.run(&["apply", "-f", &third, "--wait"]));
    assert_eq!(list_changes(&third), "");
    // The hook for installing was not pruned.
    let (_seed_folder, seed) = folder(
        "seed",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: seed}\n",
    );
    let taken = up.run(&["diff", "-f", &seed]);
    assert!(
        taken.out.contains("belongs to the task `shop`"),
        "{}\n{}",
        taken.out,
        taken.err
    );

    ok(up.run(&["delete", "shop", "--wait"]));
    let status = ok(up.run(&["status", "shop", "-o", "json"]));
    let status: Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status["kept"][0]["name"], "orders", "{status}");
}

/// Returns a Job or Pod that runs once. `simulated` has the annotations of its pods.
fn render_runner(kind: &str, name: &str, hook: &str, image: &str, simulated: &str) -> String {
    let pod = format!("{{restartPolicy: Never, containers: [{{name: c, image: '{image}'}}]}}");
    let hook = format!("helm.sh/hook: '{hook}'");
    if kind == "Pod" {
        return format!(
            "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: {name}, annotations: {{{hook}, {simulated}}}}}, spec: {pod}}}\n"
        );
    }
    format!(
        "---\n{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}, annotations: {{{hook}}}}}, \
         spec: {{template: {{metadata: {{annotations: {{{simulated}}}}}, spec: {pod}}}}}}}\n"
    )
}

fn render_settings(version: u32) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: shop}}, data: {{version: '{version}'}}}}\n"
    )
}

fn apply(up: &Up, manifests: &str, options: &[&str]) -> Ran {
    let (_folder, path) = folder("shop", manifests);
    up.run(&[&["apply", "-f", &path], options].concat())
}

/// Returns the status of an object, which is null if the task does not list it.
fn read_object(up: &Up, name: &str) -> Value {
    let status: Value = serde_json::from_str(&up.run(&["status", "shop", "-o", "json"]).out)
        .expect("a status in JSON");
    let mut objects = status["objects"].as_array().into_iter().flatten();
    objects
        .find(|object| object["name"] == name)
        .cloned()
        .unwrap_or_default()
}

async fn await_object(up: &Up, name: &str, field: &str, text: &str) {
    let probe = || async {
        let object = read_object(up, name);
        let has_text = object[field].as_str().is_some_and(|own| own.contains(text));
        has_text.then_some(()).ok_or(object.to_string())
    };
    testkit::until(text, Duration::from_secs(60), probe)
        .await
        .expect("the status of the object");
}

#[test]
fn hooks_run_with_each_applied_revision_but_are_no_change() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    // Longer than the whole seconds in which the status has the end of each run.
    let slow = "sandbox.marea.dev/run-for: 1100ms";
    let hooks = [
        render_runner(
            "Job",
            "schema",
            "pre-install,pre-upgrade,post-upgrade",
            "sql:1",
            slow,
        ),
        render_runner("Pod", "warm", "post-install,post-upgrade", "tool:1", slow),
        render_runner("Job", "backup", "pre-upgrade", "tool:1", slow),
    ]
    .concat();
    let web = "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, \
               template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: 'web:1'}]}}}}\n";
    let release = |version| render_settings(version) + &hooks + web;
    let read_ends = || ["schema", "warm"].map(|name| read_object(&up, name)["since"].clone());
    let diff = |manifests: &str| {
        let (_folder, path) = folder("shop", manifests);
        up.run(&["diff", "-f", &path, "--exit-code"])
    };

    ok(apply(&up, &release(1), &["--wait"]));
    let installed = read_ends();
    let plan = ok(diff(&release(1)));
    assert!(plan.contains("Job/schema, Pod/warm, Job/backup"), "{plan}");

    ok(apply(&up, &release(2), &["--wait"]));
    let upgraded = read_ends();
    assert!(
        installed[0] != upgraded[0] && installed[1] != upgraded[1],
        "{upgraded:?}"
    );
    ok(diff(&release(2)));
    assert_ne!(diff(&release(2).replace("sql:1", "sql:2")).code, 0);

    ok(up.run(&["restart", "shop", "--wait"]));
    ok(up.run(&["revert", "shop", "--to", "1", "--wait"]));
    assert_eq!(read_ends(), upgraded);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_release_waits_for_the_running_migration_under_any_name() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    let release = |version: u32, name: &str, time: &str| {
        let simulated = format!("sandbox.marea.dev/run-for: {time}");
        render_settings(version)
            + &render_runner(
                "Job",
                name,
                "pre-install,pre-upgrade",
                &format!("sql:{version}"),
                &simulated,
            )
    };

    ok(apply(&up, &release(1, "schema", "10s"), &[]));
    await_object(&up, "schema", "reason", "Running").await;
    ok(apply(
        &up,
        &release(2, "schema", "10s"),
        &["--ready-deadline", "5s"],
    ));
    await_object(
        &up,
        "schema",
        "message",
        "waits for Job/schema of an earlier revision",
    )
    .await;
    await_object(&up, "schema", "reason", "Running").await;

    let last = apply(
        &up,
        &release(3, "schema-3", "200ms"),
        &["--wait", "--confirm-prune"],
    );
    let said = format!("{}{}", last.out, last.err);
    assert!(
        said.contains("waits for Job/schema of an earlier revision"),
        "{said}"
    );
    ok(last);
}

#[test]
fn a_migration_that_cannot_start_does_not_hold_up_its_fix() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    let release = |simulated| {
        render_settings(1) + &render_runner("Job", "schema", "pre-install", "sql:1", simulated)
    };

    let broken = release("sandbox.marea.dev/outcome: ImagePullBackOff");
    assert_eq!(
        apply(&up, &broken, &["--wait", "--ready-deadline", "5s"]).code,
        1
    );
    ok(apply(&up, &release(""), &["--wait", "--timeout", "60s"]));
}

#[test]
fn a_missing_volume_is_named_and_its_fix_is_not_judged_by_the_missed_deadline() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    let web = "\
{apiVersion: v1, kind: Service, metadata: {name: front}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {progressDeadlineSeconds: 4,
  selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}},
  spec: {containers: [{name: web, image: 'web:1'}], volumes: [{name: settings, configMap: {name: shop}}]}}}}
";

    let failed = apply(&up, web, &["--wait"]);
    assert!(
        failed.err.contains("the ConfigMap `shop` does not exist"),
        "{}",
        failed.err
    );
    let service = read_object(&up, "front");
    assert_eq!(
        [&service["health"], &service["reason"]],
        ["degraded", "NoReadyPods"]
    );

    ok(apply(
        &up,
        &format!("{web}{}", render_settings(1)),
        &["--wait"],
    ));
}
