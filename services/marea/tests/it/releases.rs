//! The second day of a task: restarts, promotions, volume claims and stored Secrets.

use std::{fs, path::Path};

use crate::program::{Ran, Up, folder, ok};

const PASSWORD: &str = "made-up-password";

fn describe_shop(name: &str, version: u32, selected: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}, stringData: {{KEY: {PASSWORD}}}}}\n---\n\
         {{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, \
           spec: {{selector: {{app: {selected}}}, ports: [{{port: 80}}]}}}}\n---\n\
         {{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, \
           spec: {{selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}}, \
           spec: {{containers: [{{name: c, image: 'shop:{version}', envFrom: [{{secretRef: {{name: {name}}}}}]}}]}}}}}}}}\n"
    )
}

fn run_with_files(up: &Up, name: &str, files: &str, arguments: &[&str]) -> Ran {
    let (_folder, path) = folder(name, files);
    up.run(&[arguments, &["-f", &path]].concat())
}

fn apply_files(up: &Up, name: &str, files: &str) -> Ran {
    run_with_files(up, name, files, &["apply", "--wait"])
}

fn expect_failure(ran: &Ran, cause: &str) {
    assert!(
        ran.code == 1 && ran.err.contains(cause),
        "{}\n{}",
        ran.out,
        ran.err
    );
}

#[test]
fn only_a_healthy_task_is_promoted_and_the_target_keeps_its_secrets() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    ok(apply_files(&up, "shop", &describe_shop("shop", 1, "shop")));
    let applied = ok(apply_files(
        &up,
        "staging",
        &describe_shop("staging", 2, "other"),
    ));
    assert!(
        applied.contains("selects no ready pod with app=other"),
        "{applied}"
    );
    expect_failure(
        &up.run(&["promote", "staging", "shop"]),
        "is not healthy: Service/staging",
    );

    ok(apply_files(
        &up,
        "staging",
        &describe_shop("staging", 2, "staging"),
    ));
    let promotion = up.run(&["promote", "staging", "shop", "--wait"]);
    assert!(
        promotion
            .err
            .contains("Deployment/shop, container c: shop:1 → shop:2"),
        "{}",
        promotion.err
    );
    ok(promotion);
    assert!(ok(up.run(&["restart", "shop", "--wait"])).contains("revision 2 with new pods"));
    let promoted = describe_shop("shop", 2, "shop");
    ok(run_with_files(
        &up,
        "shop",
        &promoted,
        &["diff", "--exit-code"],
    ));
    let diff = ok(run_with_files(
        &up,
        "shop",
        &promoted.replace(PASSWORD, "next"),
        &["diff"],
    ));
    assert!(diff.contains("will restart with new pods"), "{diff}");
    expect_failure(&up.run(&["approve", "shop"]), "no canary waits");
    assert!(
        up.run(&["diff", "--name", "shop", "--revision", "2"])
            .err
            .contains("they were not compared")
    );
}

#[test]
fn a_claim_does_not_shrink_and_a_kept_one_is_used_again() {
    let base = tempfile::tempdir().unwrap();
    let up = Up::start(&base.path().join("data"), &["--ephemeral"]);
    // Only claims that a pod has used can grow.
    let user = "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: notes}, spec: {\
        selector: {matchLabels: {app: notes}}, template: {metadata: {labels: {app: notes}}, spec: {\
        containers: [{name: c, image: 'notes:1'}], volumes: [{name: a, persistentVolumeClaim: {claimName: cache}}, \
        {name: b, persistentVolumeClaim: {claimName: notes}}]}}}}\n";
    let describe_claims = |size: &str| {
        [("cache", ""), ("notes", "marea.dev/on-delete: keep")].map(|(name, annotations)| format!(
            "---\n{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}, annotations: {{{annotations}}}}}, \
             spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}}}}}}}}}\n"
        )).concat() + user
    };
    let grown = describe_claims("2Gi");
    let take_over = |name| run_with_files(&up, name, &grown, &["apply", "--wait", "--take-over"]);
    ok(apply_files(&up, "notes", &describe_claims("1Gi")));
    ok(apply_files(&up, "notes", &grown));
    ok(up.run(&["revert", "notes", "--wait"]));
    ok(up.run(&["promote", "notes", "notes", "--wait"]));
    ok(run_with_files(
        &up,
        "notes",
        &grown,
        &["diff", "--exit-code"],
    ));
    expect_failure(&take_over("other"), "belongs to the task `notes`");

    let deleted = ok(up.run(&["delete", "notes", "--wait", "--prune-volumes"]));
    assert!(
        deleted.contains("/cache was deleted") && !deleted.contains("/notes was deleted"),
        "{deleted}"
    );
    expect_failure(&apply_files(&up, "other", &grown), "--take-over");
    ok(apply_files(&up, "notes", &grown));
}

fn read_all_files(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .map(|entry| read_all_files(&entry.expect("readable").path()))
            .collect(),
        Err(_) => fs::read_to_string(path).unwrap_or_default(),
    }
}

#[tokio::test]
async fn stored_secrets_survive_a_rotation_and_end_with_their_task() {
    let base = tempfile::tempdir().unwrap();
    let records = base.path().join("records");
    fs::create_dir(&records).unwrap();
    let blobs = format!("file://{}", records.display());
    let start = |key: &str| {
        Up::with_variables(
            &[
                ("MAREA_BLOBS", &blobs),
                ("MAREA_SECRETS_KEY", key),
                ("MAREA_NOTIFY_HOSTS", "127.0.0.1"),
            ],
            &base.path().join("data"),
        )
    };
    let read_keys = || read_all_files(&records.join("_keys"));
    let [old, new, unknown] = ["o", "n", "u"].map(|letter| letter.repeat(32));
    let files = describe_shop("shop", 1, "shop");
    let revert = ["revert", "shop", "--to", "1", "--wait"];
    ok(apply_files(&start(&old), "shop", &files));

    let before = read_keys();
    let up = start(&format!("{new},{old}"));
    let is_rewrapped = || async {
        if read_keys().contains(&before) {
            Err("unchanged".to_owned())
        } else {
            Ok(())
        }
    };
    testkit::until(
        "the rewrapped key",
        std::time::Duration::from_mins(1),
        is_rewrapped,
    )
    .await
    .unwrap();
    up.kill();
    ok(start(&new).run(&revert));

    let up = start(&unknown);
    expect_failure(&up.run(&revert), "cannot be decrypted");
    ok(apply_files(&up, "shop", &files));
    ok(up.run(&["delete", "shop", "--wait"]));
    assert!(ok(up.run(&["get", "shop", "--revision", "1"])).contains("[redacted]"));
    up.kill();
    assert_eq!(read_keys(), "");
    assert!(!read_all_files(&records).contains(PASSWORD));

    let up = start("");
    expect_failure(&apply_files(&up, "plain", &files), "MAREA_SECRETS_KEY");
    expect_failure(
        &up.run(&["notify", "add", "http://127.0.0.1:1/hook"]),
        "MAREA_SECRETS_KEY",
    );
    assert!(!read_all_files(&records).contains(PASSWORD));
}
