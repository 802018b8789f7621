//! What the command line says and does in sequences of releases. `cluster-applier` tests generated ones.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::{Ran, Up, folder, ok};

struct Server {
    up: Up,
    _data: TempDir,
}

impl Server {
    fn start() -> Self {
        let data = tempfile::tempdir().expect("a folder");
        Self {
            up: Up::start(&data.path().join("data"), &["--ephemeral"]),
            _data: data,
        }
    }

    fn run(&self, words: &str) -> Ran {
        self.up.run(&words.split(' ').collect::<Vec<_>>())
    }

    fn send(&self, words: &str, name: &str, objects: &[Value]) -> Ran {
        let (_folder, path) = folder(
            name,
            &objects
                .iter()
                .map(Value::to_string)
                .collect::<Vec<_>>()
                .join("\n---\n"),
        );
        self.run(&format!("{words} -f {path}"))
    }

    fn apply(&self, name: &str, objects: &[Value]) -> Ran {
        self.send("apply --wait", name, objects)
    }
}

#[track_caller]
fn expect(ran: &Ran, code: i32, parts: &[&str]) {
    let all = format!("{}\n{}", ran.out, ran.err);
    assert!(
        ran.code == code && parts.iter().all(|part| all.contains(part)),
        "exit code {}: {all}",
        ran.code
    );
}

fn build_object(api_version: &str, kind: &str, name: &str, field: &str, content: Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, field: content})
}

fn annotate(mut object: Value, annotations: Value) -> Value {
    object["metadata"]["annotations"] = annotations;
    object
}

fn build_secret(key: &str, value: &str) -> Value {
    build_object(
        "v1",
        "Secret",
        "login",
        "stringData",
        json!({key: value, "OTHER": "made-up"}),
    )
}

fn build_pods(name: &str, image: &str, reads_login: bool) -> Value {
    let variable =
        json!({"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "login", "key": "KEY"}}});
    let container = json!({"name": "main", "image": image, "env": Vec::from_iter(reads_login.then_some(variable))});
    json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}})
}

fn build_workload(kind: &str, name: &str, image: &str, reads_login: bool) -> Value {
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": build_pods(name, image, reads_login)});
    build_object("apps/v1", kind, name, "spec", spec)
}

fn build_web(image: &str) -> Value {
    build_workload("Deployment", "web", image, false)
}

fn build_job(name: &str, annotations: Value) -> Value {
    let mut template = build_pods(name, "tool:1", true);
    template["spec"]["restartPolicy"] = "Never".into();
    annotate(
        build_object(
            "batch/v1",
            "Job",
            name,
            "spec",
            json!({"activeDeadlineSeconds": 8, "template": template}),
        ),
        annotations,
    )
}

#[test]
fn an_old_result_of_a_job_is_named_with_the_command_that_runs_it_again() {
    let server = Server::start();
    let describe = |key, value| [build_secret(key, value), build_job("migrate", json!({}))];
    let remedy = "`marea rerun shop Job/migrate`";
    expect(
        &server.send("diff", "shop", &describe("KYE", "1")),
        0,
        &["Job/migrate: reads the key `KEY`, which Secret/login"],
    );
    expect(&server.apply("shop", &describe("KYE", "1")), 1, &[]);
    expect(
        &server.apply("shop", &describe("KEY", "1")),
        1,
        &["the failure of an earlier revision", remedy],
    );
    expect(&server.run("wait shop"), 1, &["revision 2 is FAILED"]);
    expect(
        &server.run("rerun shop Job/migrate --wait"),
        0,
        &["has failed revision 2"],
    );
    expect(
        &server.apply("shop", &describe("KEY", "2")),
        0,
        &["ran before Secret/login changed", remedy],
    );
    let rerun = server.run("rerun shop migrate --wait");
    assert!(
        rerun.code == 0 && !rerun.err.contains("ran before"),
        "{}",
        rerun.err
    );

    let refused = server.run("rerun shop Job/seed -o json");
    let document: Value = serde_json::from_str(&refused.out).unwrap();
    assert_eq!(
        [&document["code"], &document["exit_code"]],
        [&json!("no-such-job"), &json!(1)]
    );
    let misused: Value =
        serde_json::from_str(&server.run("rerun shop Pod/web -o json").out).unwrap();
    assert_eq!(misused["exit_code"], 2);
}

#[test]
fn a_revert_passes_over_a_repeated_release_and_a_generated_secret() {
    let server = Server::start();
    let describe = |image, password| {
        [
            annotate(
                build_secret("KEY", password),
                json!({"marea.dev/update": "never"}),
            ),
            build_workload("Deployment", "web", image, true),
        ]
    };
    ok(server.apply("shop", &describe("web:1", "first")));
    ok(server.send("diff --exit-code", "shop", &describe("web:1", "second")));
    expect(
        &server.apply("shop", &describe("web:2", "second")),
        0,
        &["undo: "],
    );
    assert!(!ok(server.apply("shop", &describe("web:2", "third"))).contains("undo: "));
    expect(
        &server.run("revert shop --dry-run"),
        0,
        &[
            "revision 1",
            r#""web:2" → "web:1""#,
            "unchanged Secret/login",
        ],
    );
    expect(
        &server.run("revert shop --wait"),
        0,
        &["revert to revision 1"],
    );
}

#[test]
fn a_take_over_is_an_upgrade_and_its_undo_keeps_the_objects() {
    let server = Server::start();
    let running = [build_secret("KEY", "1"), build_web("web:1")];
    ok(server.apply("earlier", &running));
    expect(
        &server.run("delete earlier --dry-run"),
        0,
        &["- delete    Deployment/web"],
    );
    expect(
        &server.run("delete earlier --keep-objects --dry-run"),
        0,
        &["keep      Deployment/web"],
    );
    ok(server.run("delete earlier --keep-objects --wait"));
    let hooks = [("seed", "post-install"), ("migrate", "pre-upgrade")]
        .map(|(name, hook)| build_job(name, json!({"helm.sh/hook": hook})));
    let moved = server.send(
        "apply --wait --take-over",
        "shop",
        &[running, hooks].concat(),
    );
    expect(&moved, 0, &["delete --keep-objects shop"]);
    let status = ok(server.run("status shop"));
    assert!(
        status.contains("Job/migrate") && !status.contains("Job/seed"),
        "{status}"
    );
}

#[test]
fn a_setting_that_another_task_needs_is_neither_pruned_nor_deleted() {
    let server = Server::start();
    let other = build_object("v1", "ConfigMap", "other", "data", json!({}));
    ok(server.apply("base", &[build_secret("KEY", "1"), other.clone()]));
    ok(server.apply(
        "shop",
        &[build_workload("Deployment", "web", "web:1", true)],
    ));
    let user = "Deployment/web of another task";
    expect(
        &server.apply("base", &[build_secret("KYE", "1"), other.clone()]),
        1,
        &["Secret/login: would lose the key `KEY`", user],
    );
    ok(server.send(
        "diff --exit-code",
        "base",
        &[build_secret("KEY", "1"), other.clone()],
    ));
    expect(
        &server.apply("base", &[other]),
        0,
        &["Secret/login: is no longer in the files, but is kept", user],
    );
    expect(
        &server.run("delete base --dry-run"),
        0,
        &["Secret/login: stays, because", user],
    );
    expect(
        &server.run("delete base --wait"),
        0,
        &["Secret/login: stays, because", user],
    );
}

#[test]
fn a_promotion_warns_about_a_database_and_can_leave_it_alone() {
    let server = Server::start();
    let describe = |stage: &str, web, database| {
        [("Deployment", "web", web), ("StatefulSet", "db", database)].map(|(kind, name, image)| {
            build_workload(kind, &format!("{stage}-{name}"), image, false)
        })
    };
    ok(server.apply("staging", &describe("staging", "web:2", "postgres:17")));
    ok(server.apply("shop", &describe("shop", "web:1", "postgres:16")));
    expect(
        &server.send(
            "apply --wait --no-check",
            "staging",
            &[json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}})],
        ),
        1,
        &[],
    );
    let warnings = [
        "warning: StatefulSet/shop-db has data",
        "warning: task staging runs revision 1",
    ];
    expect(&server.run("promote staging shop --dry-run"), 0, &warnings);
    expect(
        &server.run("promote staging shop --only mail"),
        1,
        &["`mail` names no object"],
    );
    ok(server.run("promote staging shop --only Deployment/shop-web --wait"));
    ok(server.send(
        "diff --exit-code",
        "shop",
        &describe("shop", "web:2", "postgres:16"),
    ));
}

#[test]
fn a_pipeline_waits_for_a_canary_and_learns_that_it_had_no_traffic() {
    let server = Server::start();
    let rollout = json!({"marea.dev/rollout": "canary", "marea.dev/canary-for": "manual", "marea.dev/overlap-for": "0s"});
    ok(server.apply("shop", &[annotate(build_web("web:1"), rollout.clone())]));
    expect(
        &server.send("apply", "shop", &[annotate(build_web("web:2"), rollout)]),
        0,
        &["wait shop"],
    );
    let status: Value =
        serde_json::from_str(&ok(server.run("wait shop --for canary -o json"))).unwrap();
    assert_eq!(status["trial_step"], "Canary");
    expect(&server.run("wait shop --timeout 1s"), 3, &["marea approve"]);
    ok(server.run("approve shop"));
    expect(&server.run("wait shop"), 0, &["canary_without_traffic"]);
}

#[test]
fn a_canary_is_refused_if_the_service_of_its_pods_is_in_another_task() {
    let server = Server::start();
    let spec = json!({"selector": {"app": "web"}, "ports": [{"port": 80}]});
    ok(server.apply(
        "edge",
        &[build_object("v1", "Service", "web", "spec", spec)],
    ));
    let describe = |image| {
        [annotate(
            build_web(image),
            json!({"marea.dev/rollout": "canary"}),
        )]
    };
    ok(server.apply("shop", &describe("web:1")));

    expect(
        &server.apply("shop", &describe("web:2")),
        1,
        &["Service/web is not in this revision"],
    );
    ok(server.send("diff --exit-code", "shop", &describe("web:1")));
}

#[test]
fn a_key_stays_while_another_task_mounts_it_as_a_file() {
    let server = Server::start();
    ok(server.apply("base", &[build_secret("KEY", "1")]));
    let mut web = build_web("web:1");
    let pod = &mut web["spec"]["template"]["spec"];
    pod["volumes"] = json!([{"name": "login", "secret": {"secretName": "login"}}]);
    pod["containers"][0]["volumeMounts"] =
        json!([{"name": "login", "mountPath": "/key", "subPath": "KEY"}]);
    ok(server.apply("shop", &[web]));

    let renamed = server.apply("base", &[build_secret("KYE", "1")]);
    expect(&renamed, 1, &["would lose the key `KEY`"]);
}
