//! Charts with hooks and policies of Helm, from installation to deletion.

use crate::program::{Up, folder, ok};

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
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status["kept"][0]["name"], "orders", "{status}");
}
