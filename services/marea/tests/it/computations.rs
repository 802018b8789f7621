//! Commands for computations.

use std::{fs, path::Path, time::Duration};

use axum::{Json, Router, routing::get};
use jiff::Timestamp;
use manifests::parse_objects;
use serde_json::Value;
use task_model::{
    Fact, FactBody, Revision, SourceFile, TaskId, fact::CommandKind, status::compute_status,
};

use crate::program::{CONFIG, Ran, Up, command, folder, marea, ok};

/// Time limit, far above what an idle machine needs.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Arguments of a computation named `pi`.
const PI: [&str; 12] = [
    "run",
    "pi",
    "--image",
    "swj:1",
    "--split",
    "split",
    "--work",
    "work",
    "--join",
    "join",
    "--workers",
    "2..4",
];

fn up() -> (tempfile::TempDir, Up) {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    (dir, up)
}

#[test]
fn a_computation_runs_and_runs_again_as_a_new_revision() {
    let (_dir, up) = up();
    let first = ok(up.run(&[&PI[..], &["--wait"]].concat()));
    assert!(
        first.contains("the cluster is simulated") && !first.contains(" result pi"),
        "{first}"
    );
    assert!(ok(up.run(&["get", "pi"])).contains("kind: Job\nmetadata:\n  name: pi-splitter\n"));
    ok(up.run(&[&PI[..], &["--set", "SAMPLES=2", "--wait"]].concat()));
    let missing = up.run(&["result", "pi"]);
    assert!(
        missing.code == 1 && missing.err.contains(" status pi`"),
        "{}",
        missing.err
    );
    assert!(
        missing.err.contains("no program ran") && missing.err.contains("--kube-context"),
        "{}",
        missing.err
    );
    let rotated = ok(up.run(&["rotate", "pi", "--wait"]));
    assert!(
        rotated.contains("DONE") && !rotated.contains("undo"),
        "old credentials do not come back: {rotated}"
    );
    assert!(
        rotated.contains("revision 2 with new credentials"),
        "{rotated}"
    );
    let rotated = ok(up.run(&["rotate", "pi"]));
    assert!(
        rotated.contains("revision 4, with new credentials"),
        "{rotated}"
    );
}

#[tokio::test]
async fn the_rule_of_a_computation_has_a_simulated_queue_on_the_simulated_cluster() {
    let (_dir, up) = up();
    ok(up.run(&PI));
    let has_decided = || async {
        let listed = ok(up.run(&["scaling", "list"]));
        if listed.contains("0 messages waiting (simulated)") {
            Ok(())
        } else {
            Err(listed)
        }
    };
    testkit::until("a decision", TIMEOUT, has_decided)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    assert!(!ok(up.run(&["scaling", "list"])).contains("missing"));
}

#[tokio::test]
async fn the_form_says_that_the_cluster_is_simulated() {
    let (_dir, up) = up();
    let answer = testkit::http()
        .get(format!("{}/upload/computation", up.server))
        .send()
        .await
        .expect("answered");
    let form = answer.text().await.expect("a page");
    assert!(
        form.contains("no program runs") && form.contains("marea up --kube-context NAME"),
        "{form}"
    );
}

#[test]
fn a_computation_replaces_no_other_task_and_keeps_the_limit_of_its_tenant() {
    let (_dir, up) = up();
    let (_files, path) = folder("pi", CONFIG);
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let taken = up.run(&PI);
    assert!(
        taken.code == 1 && taken.err.contains("the task `pi` runs no computation"),
        "{}",
        taken.err
    );
    let arguments = PI.map(|argument| match argument {
        "pi" => "e",
        "2..4" => "2..1000",
        other => other,
    });
    let many = up.run(&arguments);
    assert!(
        many.code == 1 && many.err.contains("`workers`: 1000 workers are more than"),
        "{}",
        many.err
    );
    assert_eq!(ok(up.run(&["list", "-o", "name"])), "pi\n");
}

#[test]
fn bad_input_is_wrong_usage_and_names_the_option() {
    let dir = tempfile::tempdir().expect("a folder");
    let large = dir.path().join("large.bin");
    fs::write(&large, vec![0; 1 << 20]).expect("written");
    for (option, value, expected) in [
        (
            "--image",
            "my image",
            "--image: `my image` contains a space",
        ),
        (
            "--workers",
            "0",
            "'--workers <N|MIN..MAX>': expected at least 1 worker",
        ),
        (
            "--workers",
            "9..3",
            "the minimum of 9 workers is above the maximum of 3",
        ),
        ("--split", "", "--split: the command is empty"),
        (
            "--join",
            "join 'a",
            "--join: `join 'a` has a quotation mark that is not closed",
        ),
        ("--cpu", "lots", "--cpu: `lots` is not an amount of cpu"),
        (
            "--memory",
            "100m",
            "--memory: `100m` is not an amount of memory",
        ),
        (
            "--time-limit",
            "soon",
            "--time-limit: `soon` is not a duration",
        ),
        (
            "--set",
            "1A=x",
            "--set 1A: `1A` is not the name of a variable",
        ),
        ("--set", "A", "expected NAME=VALUE"),
        ("--needs", "mysql", "expected rabbitmq, redis or storage"),
        (
            "--input",
            large.to_str().expect("UTF-8"),
            "--input: the input files have more than 900 KiB",
        ),
        (
            "--input",
            "/no/such/file",
            "--input: cannot read /no/such/file",
        ),
    ] {
        let mut arguments = PI.to_vec();
        match arguments.iter().position(|argument| *argument == option) {
            Some(position) => arguments[position + 1] = value,
            None => arguments.extend([option, value]),
        }
        let ran = marea(&arguments);
        assert!(
            ran.code == 2 && ran.err.contains(expected),
            "{option} {value}: {}",
            ran.err
        );
    }
    assert_eq!(marea(&["run", "Pi!"]).code, 2);
}

#[test]
fn the_command_for_exported_manifests_can_be_copied_into_a_shell() {
    let dir = tempfile::tempdir().expect("a folder");
    let folder = dir.path().join("my manifests").display().to_string();
    let printed = ok(marea(&[&PI[..], &["--export", &folder]].concat()));
    assert!(
        printed.contains(&format!(" apply -f '{folder}' --name pi --wait")),
        "{printed}"
    );
}

#[test]
fn exported_manifests_can_be_checked_and_applied() {
    let dir = tempfile::tempdir().expect("a folder");
    let folder = dir.path().join("pi").display().to_string();
    let export = || marea(&[&PI[..], &["--export", &folder]].concat());
    assert!(ok(export()).starts_with("wrote 4 files to"));
    let again = export();
    assert!(
        again.code == 2 && again.err.contains("settings.yaml exists already"),
        "{}",
        again.err
    );
    let checked = ok(marea(&["check", "--policy", "restricted", &folder]));
    assert!(
        checked.contains("ok: 4 files, 5 objects; 0 errors, 0 warnings"),
        "{checked}"
    );
    check_scaling_rule(dir.path());
    let (_dir, up) = up();
    ok(up.run(&["apply", "-f", &folder, "--wait"]));
    assert!(
        ok(up.run(&PI)).contains("revision 2"),
        "the exported files are those of a computation"
    );
    let joined = dir.path().join("joined.yaml");
    fs::write(&joined, ok(up.run(&["get", "pi"]))).expect("written");
    ok(up.run(&[
        "apply",
        "-f",
        joined.to_str().expect("UTF-8"),
        "--name",
        "pi",
    ]));
    assert!(
        ok(up.run(&PI)).contains("revision 4"),
        "so is the file that `get` prints"
    );
}

#[test]
fn each_part_can_have_an_image_of_its_own() {
    let dir = tempfile::tempdir().expect("a folder");
    let folder = dir.path().join("pi");
    let images = [
        "--split-image=divide:1",
        "--work-image=compute:2",
        "--join-image=unite:3",
    ];
    let export = [
        "run",
        "pi",
        "--workers=2",
        "--export",
        folder.to_str().expect("UTF-8"),
    ];
    ok(marea(&[&export[..], &images].concat()));
    for (file, image) in [
        ("splitter.yaml", "divide:1"),
        ("worker.yaml", "compute:2"),
        ("joiner.yaml", "unite:3"),
    ] {
        let manifests = fs::read_to_string(folder.join(file)).expect("exported");
        assert!(
            manifests.contains(&format!("image: {image}\n")),
            "{manifests}"
        );
    }
}

/// Checks the exported rule with the code of the autoscaler.
fn check_scaling_rule(dir: &Path) {
    let content = fs::read_to_string(dir.join("pi/worker.yaml")).expect("exported");
    let objects = parse_objects(&SourceFile {
        name: "worker.yaml".to_owned(),
        content,
    })
    .objects;
    let rules = objects[1]["data"]["rules.yaml"].as_str().expect("rules");
    let file = dir.join("rules.yaml");
    fs::write(&file, rules).expect("written");
    ok(marea(&[
        "scaling",
        "check",
        file.to_str().expect("UTF-8"),
        "--namespace",
        "default",
    ]));
}

/// Starts a server with a task whose newest revision is not applied yet, and whose result is a picture.
async fn serve_picture(revision: Revision, content: &'static str) -> String {
    let body = FactBody::Submitted {
        command: CommandKind::Apply,
        files: 1,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let (tenant, name) = (
        "local".parse().expect("a label"),
        "pi".parse().expect("a name"),
    );
    let fact = Fact {
        tenant,
        task: TaskId::new(),
        name,
        revision,
        time: Timestamp::now(),
        stamps: Default::default(),
        body,
    };
    let status = serde_json::to_value(compute_status(&[fact]).expect("a status")).expect("JSON");
    let headers = [
        ("content-type", "image/png"),
        ("content-disposition", "inline; filename=\"result.png\""),
    ];
    let result = move || async move { (headers, content) };
    let status = move || async move { Json::<Value>(status) };
    let router = Router::new()
        .route("/status/{id}", get(status))
        .route("/result/{id}", get(result));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_is_piped_or_saved_and_replaces_a_file_only_on_request() {
    let server = serve_picture(1, "a picture").await;
    let dir = tempfile::tempdir().expect("a folder");
    let result = |more: &[&str]| -> Ran {
        let mut command = command(&server);
        command
            .current_dir(dir.path())
            .args(["result", "pi"])
            .args(more)
            .output()
            .expect("started")
            .into()
    };
    let piped = result(&[]);
    assert_eq!((piped.out.as_str(), piped.err.as_str()), ("a picture", ""));
    assert_eq!(ok(result(&["-o", "-"])), "a picture");
    let file = dir.path().join("pi.png");
    fs::write(&file, "an older picture").expect("written");
    assert_eq!(ok(result(&["-o", "pi.png"])), "saved pi.png\n");
    assert_eq!(fs::read_to_string(&file).expect("saved"), "a picture");
    let names = fs::read_dir(dir.path()).expect("listed").count();
    assert_eq!(names, 1, "no temporary file is left");
    let absent = result(&["-o", "no/such/folder/pi.png"]);
    assert!(
        absent.code == 1 && absent.err.contains("cannot write no/such/folder/pi.png"),
        "{}",
        absent.err
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_during_the_next_run_comes_with_a_warning() {
    let server = serve_picture(2, "an earlier picture").await;
    let ran: Ran = command(&server)
        .args(["result", "pi"])
        .output()
        .expect("started")
        .into();
    assert!(
        ran.err
            .contains("warning: revision 2 of the task pi is PENDING"),
        "{}",
        ran.err
    );
    assert_eq!(ok(ran), "an earlier picture");
}
