//! `delete --purge`, and the settings that limit what is kept.

use std::fs;

use rand::{RngExt as _, rngs::StdRng, seq::IndexedRandom as _};
use testkit::until;

use super::{PATIENCE, Site, assert_lacks, assert_refused};
use crate::{plan::seeded, program::ok, team::commit_all};

fn apply(site: &Site, name: &str, value: &str) {
    let manifest = format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{a: {value}}}}}"
    );
    site.write("task.yaml", &manifest);
    ok(site.run(&format!("apply -f task.yaml --name {name} --wait")));
}

async fn start(variables: &[(&str, &str)]) -> Site {
    let mut site = Site::start(variables, &[]).await;
    site.admin = site.create_tenant("shop", "default");
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purged_task_leaves_the_data_folder_and_frees_its_name() {
    let site = start(&[]).await;
    for name in ["first", "second", "kept"] {
        apply(&site, name, &format!("{name}-value"));
    }
    ok(site.run("delete first --purge"));
    ok(site.run("delete second --wait"));
    assert_eq!(site.read_json("status second")["state"], "ROLLED_BACK");
    assert_eq!(
        ok(site.run("delete second --purge")),
        "purged task second\n"
    );
    assert_eq!(ok(site.run("list -o name")), "kept\n");
    assert_refused(&site.run("status first"), &["no task"]);
    apply(&site, "first", "again");
    assert_eq!(site.read_json("status first")["desired_revision"], 1);
    let files = site.stop_and_read_files().await;
    assert!(files.contains("kept-value"));
    assert_lacks(&files, &["first-value", "second-value"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_remove_old_data_and_spare_the_running_and_the_last_healthy_revision() {
    let limits = [
        ("MAREA_KEEP_REVISIONS", "1"),
        ("MAREA_KEEP_DELETED_TASKS", "1s"),
        ("MAREA_KEEP_AUDIT_LOG", "1s"),
    ];
    let site = start(&limits).await;
    apply(&site, "gone", "gone-value");
    ok(site.run("delete gone --wait"));
    for number in 1..=4 {
        apply(&site, "web", &format!("value-{number}"));
    }
    site.write(
        "task.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a: 5}}",
    );
    assert_refused(
        &site.run("apply -f task.yaml --name web --no-check --wait"),
        &["REJECTED"],
    );
    site.up.process.restart();
    site.await_output(&site.admin, "list -o name", |names| names == "web\n")
        .await;
    site.await_output(&site.admin, "history web -o json", |json| {
        json.matches("\"revision\":").count() == 3
    })
    .await;

    assert_refused(&site.run("revert web --to 1"), &["keep_revisions", "3, 4"]);
    ok(site.run("revert web --to 3 --wait"));
    assert!(ok(site.run("get web")).contains("value-3"));
    assert_lacks(
        &site.stop_and_read_files().await,
        &["gone-value", "value-1", "value-2", "tenant.created"],
    );
}

/// Returns a random command for a task, and the file that it needs.
fn draw_act(task: &str, random: &mut StdRng) -> (String, String) {
    let mut objects = vec![format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {task}}}}}"
    )];
    for (part, annotations) in [("a", ""), ("b", ""), ("kept", "marea.dev/on-delete: keep")] {
        let letter = *["x", "y", "z"].choose(random).expect("there are letters");
        // A number is rejected.
        let value = if random.random_bool(0.95) {
            letter
        } else {
            "1"
        };
        let metadata = format!("{{name: {task}-{part}, annotations: {{{annotations}}}}}");
        let object = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}, data: {{v: {value}}}}}"
        );
        objects.extend(random.random_bool(0.5).then_some(object));
    }
    let words = if random.random_bool(0.3) {
        format!("revert {task} --confirm-prune --wait")
    } else {
        format!("apply -f task.yaml --name {task} --no-check --confirm-prune --wait")
    };
    (words, objects.join("\n---\n"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn random_commands_end_the_same_with_and_without_a_limit_on_revisions() {
    let sites = [
        start(&[]).await,
        start(&[
            ("MAREA_KEEP_REVISIONS", "1"),
            ("MAREA_LOG", "entrypoint=info"),
        ])
        .await,
    ];
    let tasks = ["one", "two", "three", "four", "five", "six"];
    let mut random = seeded();
    let compare = |words: &str, task: &str| {
        let [whole, limited] = sites.each_ref().map(|site| {
            let code = site.run(words).code;
            let status = site.read_json(&format!("status {task}"));
            let objects = site
                .run(&format!(
                    "get {task} --revision {}",
                    status["live_revision"]
                ))
                .out;
            let data: Vec<String> = objects
                .lines()
                .filter(|line| line.contains("v: "))
                .map(str::to_owned)
                .collect();
            (
                code,
                data,
                ["state", "desired_revision", "live_revision", "kept"]
                    .map(|field| status[field].clone()),
            )
        });
        assert_eq!(limited, whole, "{words}");
    };
    let count_revisions = |site: &Site| -> usize {
        tasks
            .iter()
            .map(|task| {
                site.read_json(&format!("status {task}"))["revisions"]
                    .as_array()
                    .map_or(0, Vec::len)
            })
            .sum()
    };
    sites
        .iter()
        .for_each(|site| tasks.iter().for_each(|task| apply(site, task, "first")));
    for _ in 0..3 {
        for task in tasks.iter().cycle().take(5 * tasks.len()) {
            let (words, file) = draw_act(task, &mut random);
            sites.iter().for_each(|site| site.write("task.yaml", &file));
            compare(&words, task);
        }
        sites[1].up.process.terminate();
        assert_eq!(
            sites[1]
                .up
                .process
                .await_end(PATIENCE)
                .await
                .expect("it stops"),
            Some(0)
        );
        let sweeps = sites[1].count_sweeps();
        sites[1].up.process.restart();
        until("a sweep", PATIENCE, async || {
            (sites[1].count_sweeps() > sweeps)
                .then_some(())
                .ok_or("none")
        })
        .await
        .expect("in time");
    }
    assert!(count_revisions(&sites[1]) < count_revisions(&sites[0]) / 2);
    tasks
        .iter()
        .for_each(|task| compare(&format!("delete {task} --wait"), task));
}

impl Site {
    fn count_sweeps(&self) -> usize {
        fs::read_to_string(self.folder.path().join("data.log"))
            .expect("a log")
            .matches("sweep ended")
            .count()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_on_revisions_does_not_make_follow_send_a_reverted_commit_again() {
    let site = start(&[("MAREA_KEEP_REVISIONS", "1")]).await;
    let repository = site.folder.path().join("repository");
    fs::create_dir(&repository).expect("made");
    let follow = "follow repository --name web --once --wait";
    for value in ["first", "good", "bad"] {
        site.write(
            "repository/web.yaml",
            &format!(
                "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: web}}, data: {{a: {value}}}}}"
            ),
        );
        commit_all(&repository, value);
        ok(site.run(follow));
    }
    ok(site.run("revert web --wait"));
    for value in ["fix", "second-fix", "third-fix"] {
        apply(&site, "web", value);
    }
    site.up.process.restart();
    site.await_output(&site.admin, "history web -o json", |json| {
        json.matches("\"revision\":").count() < 7
    })
    .await;
    assert_refused(&site.run(follow), &["somebody has reverted"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_of_a_tenant_keeps_an_object_that_any_task_has_handed_over() {
    let site = Site::start(&[], &[]).await;
    let token = site.create_tenant("shop", "default");
    let metadata = "{name: volume, annotations: {marea.dev/on-delete: keep}}";
    site.write(
        "task.yaml",
        &format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}, data: {{a: precious}}}}"
        ),
    );
    for words in [
        "apply -f task.yaml --name one",
        "delete one",
        "apply -f task.yaml --name two --take-over",
        "delete two --keep-objects",
    ] {
        ok(site.run_as(&token, &format!("{words} --wait")));
    }
    assert!(ok(site.run("tenant delete shop --purge --yes")).contains("a purge keeps it"));
    assert!(site.stop_and_read_files().await.contains("precious"));
}
