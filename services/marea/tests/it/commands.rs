//! Commands for tasks and tenants, against `marea up`.

use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::{Fact, FactBody, Problem, status::compute_status};

use crate::{
    contest::fake::{Asked, Fake},
    program::{CONFIG, Ran, Up, command, folder, ok},
};

fn up() -> (tempfile::TempDir, Up) {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    (dir, up)
}

fn read_json(ran: Ran) -> Value {
    serde_json::from_str(&ok(ran)).expect("JSON")
}

fn config_maps(names: &[&str]) -> String {
    names
        .iter()
        .map(|name| format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n"))
        .collect()
}

const PODS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      initContainers: [{name: prepare, image: 'nginx:1.29'}]
      containers: [{name: web, image: 'nginx:1.29'}]
";

const DATABASE: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: 'redis:8'}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";

#[test]
fn the_command_that_undoes_an_apply_names_the_same_server() {
    let (_dir, up) = up();
    let (_files, path) = folder("shop", CONFIG);
    let apply = ["apply", "-f", &path, "--wait", "--server", &up.server];
    let printed = ok(command("http://127.0.0.1:1")
        .args(apply)
        .output()
        .expect("started")
        .into());
    assert!(
        printed.contains(&format!(" --server {} delete shop)", up.server)),
        "{printed}"
    );
    let (_files, path) = folder("shop", &CONFIG.replace("\"1\"", "\"2\""));
    let printed = ok(up.run(&["apply", "-f", &path, "--wait"]));
    assert!(
        printed.contains(" revert shop)") && !printed.contains("--server"),
        "{printed}"
    );
}

#[test]
fn each_change_offers_the_command_that_undoes_it() {
    let (_dir, up) = up();
    let (files, path) = folder("shop", CONFIG);
    let apply = || ok(up.run(&["apply", "-f", &path, "--wait"]));
    let content = || read_json(up.run(&["get", "shop", "--rendered", "-o", "json"]));
    let value = || content()["objects"][0]["manifest"]["data"]["a"].clone();
    assert!(apply().contains(" delete shop)"));
    std::fs::write(
        files.path().join("shop/app.yaml"),
        CONFIG.replace("\"1\"", "\"2\""),
    )
    .expect("written");
    assert!(apply().contains(" revert shop)"));
    for expected in ["1", "2", "1"] {
        assert!(ok(up.run(&["revert", "shop", "--wait"])).contains(" revert shop)"));
        assert_eq!(value(), expected);
    }
}

#[test]
fn a_deletion_explains_the_volume_claims_that_it_keeps() {
    let (_dir, up) = up();
    let (_files, path) = folder("shop", DATABASE);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let deleted = ok(up.run(&["delete", "shop", "--wait"]));
    assert!(deleted.contains("1 object in the cluster"), "{deleted}");
    assert!(
        deleted.contains("all objects deleted except PersistentVolumeClaim/data-db-0"),
        "{deleted}"
    );
    for shown in [deleted, ok(up.run(&["status", "shop"]))] {
        assert!(shown.contains(" --prune-volumes"), "{shown}");
    }
}

#[test]
fn a_deletion_does_not_announce_the_removal_of_objects_that_it_keeps() {
    let (_dir, up) = up();
    let kept = CONFIG.replace(
        "name: settings",
        "name: settings, annotations: {marea.dev/on-delete: keep}",
    );
    let (_files, path) = folder("shop", &kept);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let deleted = ok(up.run(&["delete", "shop", "--wait"]));
    assert!(deleted.contains("1 object in the cluster"), "{deleted}");
    assert!(
        deleted.contains("all objects deleted except ConfigMap/settings"),
        "{deleted}"
    );
}

#[test]
fn another_delete_waits_until_the_blocked_deletion_gets_further() {
    let id = "019a0000-0000-7000-8000-000000000001";
    let fact = |body| Fact {
        tenant: "local".parse().expect("a name"),
        task: id.parse().expect("an id"),
        name: "shop".parse().expect("a name"),
        revision: 2,
        time: Timestamp::UNIX_EPOCH,
        stamps: Default::default(),
        body,
    };
    let blocked_by = |text: &str| {
        let problems = vec![Problem::error("rollback_blocked", text)];
        let blocked = FactBody::RollbackBlocked {
            problems,
            objects: vec![],
            since: None,
        };
        vec![
            fact(FactBody::RollbackRequested { actor: None }),
            fact(blocked),
        ]
    };
    let write_status = |facts: &[Fact]| json!(compute_status(facts).expect("facts")).to_string();
    let delete = |result: Vec<Fact>| -> Ran {
        let (before, after) = (
            write_status(&blocked_by("waits for a")),
            write_status(&result),
        );
        let accepted =
            json!({"id": id, "name": "shop", "revision": 2, "state": "ROLLING_BACK", "links": {}})
                .to_string();
        let fake = Fake::start(move |(request, _): &Asked, _| match request.as_str() {
            request if request.starts_with("DELETE") => (202, accepted.clone()),
            // The first status after the request is still the earlier one.
            request if request.contains("after=") => (200, after.clone()),
            _ => (200, before.clone()),
        });
        command(&fake.server)
            .args(["delete", "shop", "--wait"])
            .output()
            .expect("started")
            .into()
    };
    let deleted = FactBody::RolledBack {
        kept: vec![],
        warnings: vec![],
    };
    assert!(
        ok(delete(
            [blocked_by("waits for a"), vec![fact(deleted)]].concat()
        ))
        .contains("ROLLED_BACK")
    );
    let blocked = delete(blocked_by("waits for b"));
    assert!(
        blocked.code == 1 && blocked.err.contains("waits for b"),
        "{}\n{}",
        blocked.out,
        blocked.err
    );
}

#[test]
fn a_revision_to_replace_must_exist() {
    let (_dir, up) = up();
    let (_files, path) = folder("shop", CONFIG);
    let apply =
        |revision: &str| up.run(&["apply", "-f", &path, "--wait", "--if-revision", revision]);
    let absent = apply("1");
    assert!(
        absent.code == 1 && absent.err.contains("no task `shop` whose revision 1"),
        "{}",
        absent.err
    );
    assert_eq!(ok(up.run(&["list", "-o", "name"])), "");
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    ok(apply("1"));
    let other = apply("1");
    assert!(
        other.code == 1 && other.err.contains("the latest revision is 2"),
        "{}",
        other.err
    );
    ok(up.run(&["delete", "shop", "--wait"]));
    // A deleted task cannot be replaced, and is not created again either.
    assert_eq!(apply("3").code, 1);
    assert_eq!(
        read_json(up.run(&["status", "shop", "-o", "json"]))["desired_revision"],
        3
    );
    let nameless = up.run(&["apply", "-f", "-", "--if-revision", "1", "--no-check"]);
    assert_eq!(nameless.code, 2, "{}", nameless.err);
}

#[test]
fn deleting_most_objects_needs_a_flag_of_apply_diff_and_revert() {
    let (_dir, up) = up();
    let (files, path) = folder("shop", &config_maps(&["a", "b", "c"]));
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    std::fs::write(files.path().join("shop/app.yaml"), config_maps(&["a"])).expect("written");
    let diff = up.run(&["diff", "-f", &path]);
    assert!(
        diff.code == 1 && diff.out.contains("--confirm-prune"),
        "{}\n{}",
        diff.out,
        diff.err
    );
    assert!(
        ok(up.run(&["diff", "-f", &path, "--confirm-prune"])).contains("- delete    ConfigMap/c")
    );
    let refused = up.run(&["apply", "-f", &path, "--wait"]);
    assert!(
        refused.code == 1
            && refused
                .err
                .contains("nothing was sent: this would delete 2 of 3"),
        "{}",
        refused.err
    );
    assert!(refused.err.contains("--confirm-prune"), "{}", refused.err);
    ok(up.run(&["apply", "-f", &path, "--wait", "--confirm-prune"]));
    ok(up.run(&["revert", "shop", "--to", "1", "--wait"]));
    let refused = up.run(&["revert", "shop", "--to", "2", "--wait"]);
    assert!(
        refused.code == 1 && refused.err.contains("--confirm-prune"),
        "{}\n{}",
        refused.out,
        refused.err
    );
    ok(up.run(&["revert", "shop", "--to", "2", "--wait", "--confirm-prune"]));
    // The refused commands are no revisions.
    assert_eq!(
        read_json(up.run(&["status", "shop", "-o", "json"]))["desired_revision"],
        4
    );
    let target = up.run(&["revert", "shop", "--to", "1", "--target", "west"]);
    assert!(
        target.code == 1 && target.err.contains("unknown cluster"),
        "{}",
        target.err
    );
    assert_eq!(
        up.run(&[
            "diff",
            "--name",
            "shop",
            "--revision",
            "1",
            "--confirm-prune"
        ])
        .code,
        2
    );
}

#[test]
fn logs_come_from_all_containers_one_pod_or_one_container() {
    let (_dir, up) = up();
    let (_files, path) = folder("shop", PODS);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let all = ok(up.run(&["logs", "shop", "--tail", "1"]));
    assert_eq!(
        (all.lines().count(), all.matches("/prepare: ").count()),
        (4, 2),
        "{all}"
    );
    assert_eq!(
        ok(up.run(&["logs", "shop", "--tail", "1", "--container", "web"]))
            .lines()
            .count(),
        2
    );
    let pod = format!("Pod/{}", all.split('/').next().expect("a pod"));
    assert_eq!(
        ok(up.run(&["logs", "shop", &pod, "--tail", "1"]))
            .lines()
            .count(),
        2
    );
    let absent = up.run(&["logs", "shop", "Deployment/none"]);
    assert!(
        absent.code == 1 && absent.err.contains(" status shop`"),
        "{}",
        absent.err
    );
    assert!(
        absent
            .err
            .contains("the task has no object `Deployment/none`"),
        "{}",
        absent.err
    );
}

#[test]
fn commands_for_tasks_print_their_result_in_the_chosen_format() {
    let (_dir, up) = up();
    let (files, path) = folder("shop", CONFIG);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    std::fs::write(
        files.path().join("shop/app.yaml"),
        CONFIG.replace("\"1\"", "\"2\""),
    )
    .expect("written");
    assert_eq!(
        ok(up.run(&["diff", "-f", &path, "-o", "name"])),
        "ConfigMap/settings\n"
    );
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let differs = read_json(up.run(&["diff", "--name", "shop", "--revision", "1", "-o", "json"]));
    assert_eq!(differs["objects"][0]["name"], "settings", "{differs}");
    assert!(
        differs["objects"][0]["diff"]
            .as_str()
            .is_some_and(|diff| diff.contains("@@")),
        "{differs}"
    );
    let names = ok(up.run(&["diff", "--name", "shop", "--revision", "1", "-o", "name"]));
    assert_eq!(names, "ConfigMap/settings\n");
    assert_eq!(ok(up.run(&["revert", "shop", "-o", "name"])), "shop\n");
    assert_eq!(
        ok(up.run(&["delete", "shop", "-o", "name", "--wait"])),
        "shop\n"
    );
    let again = read_json(up.run(&["delete", "shop", "-o", "json"]));
    assert_eq!(
        (&again["state"], &again["revision"]),
        (&"ROLLED_BACK".into(), &4.into()),
        "{again}"
    );
    assert_eq!(ok(up.run(&["delete", "shop", "-o", "name"])), "shop\n");
}

#[test]
fn commands_for_administrators_print_their_result_in_the_chosen_format() {
    let (_dir, up) = up();
    let tenant = read_json(up.run(&["tenant", "set", "shop", "--namespace", "shop", "-o", "json"]));
    assert_eq!(tenant["name"], "shop");
    for command in [&["tenant", "set", "shop"][..], &["tenant", "show", "shop"]] {
        assert_eq!(ok(up.run(&[command, &["-o", "name"]].concat())), "shop\n");
    }
    let limits = ["--max-queues", "20", "--max-queue-bytes", "100000000"];
    let tenant =
        read_json(up.run(&[&["tenant", "set", "shop", "-o", "json"][..], &limits].concat()));
    assert_eq!(
        (&tenant["max_queues"], &tenant["max_queue_bytes"]),
        (&20.into(), &100_000_000.into()),
        "{tenant}"
    );
    let create = ["token", "create", "--tenant", "shop", "--scope", "read"];
    let made = read_json(up.run(&[&create[..], &["-o", "json"]].concat()));
    assert!(
        made["token"]
            .as_str()
            .is_some_and(|t| t.starts_with("mrt_"))
            && made.get("hash").is_none(),
        "{made}"
    );
    let token = ok(up.run(&[&create[..], &["-o", "name"]].concat()));
    let id = token.split('_').nth(1).expect("a token");
    assert_eq!(
        read_json(up.run(&["token", "revoke", id, "-o", "json"]))["revoked"],
        id
    );
    assert_eq!(
        read_json(up.run(&["tenant", "delete", "shop", "-o", "json"]))["deleted"],
        "shop"
    );
    let none = up.run(&["dead-letter", "drop", "none", "-o", "json"]);
    assert!(
        none.code == 1 && none.out.contains("\"dropped\": []"),
        "{}",
        none.out
    );
}

#[test]
fn a_tenant_whose_record_is_invalid_can_be_set_again() {
    let error = json!({ "type": "urn:marea:problem:invalid-record", "detail": "the stored record is invalid" });
    let fake = Fake::start(move |(request, _): &Asked, _| match request.as_str() {
        "GET /tenants/shop" => (500, error.to_string()),
        "PUT /tenants/shop" => (200, "{}".to_owned()),
        other => (404, json!({ "detail": other }).to_string()),
    });
    let set = ["tenant", "set", "shop", "--namespace", "shop"];
    let ran: Ran = command(&fake.server)
        .args(set)
        .output()
        .expect("started")
        .into();
    assert!(
        ran.code == 0
            && ran
                .err
                .contains("settings that you do not give get their defaults"),
        "{}",
        ran.err
    );
    assert_eq!(ran.out, "changed tenant shop\n");
}
