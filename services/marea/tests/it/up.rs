use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
    time::{Duration, Instant},
};

use testkit_base::user::prepare_kill;

use crate::program::{CONFIG, Ran, Up, command, folder, marea, ok};

/// Time limit, far above what an idle machine needs.
const TIMEOUT: Duration = Duration::from_secs(120);

const APP: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'nginx:1.27'}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {a: 'first'}
";

fn ephemeral() -> (tempfile::TempDir, Up) {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    (dir, up)
}

#[test]
fn an_ephemeral_process_leaves_no_files() {
    let (dir, up) = ephemeral();
    let left = || {
        let entries = std::fs::read_dir(dir.path())
            .expect("a folder")
            .map(|entry| entry.expect("an entry").path());
        entries.filter(|path| path.is_dir()).count()
    };
    ok(up.run(&[
        "vote",
        "bands",
        "name=Alux",
        "album=Leyenda",
        "year=1989",
        "rank=5",
    ]));
    assert_eq!(left(), 1);
    assert_eq!(up.interrupt(), 0);
    assert_eq!(left(), 0);
}

#[test]
fn a_task_is_applied_changed_reverted_and_deleted() {
    let (_dir, up) = ephemeral();
    let (files, path) = folder("shop", APP);
    let output = ok(up.run(&["apply", "-f", &path, "--wait"]));
    for line in [
        "PENDING              1 file, 2 objects",
        "Deployment/web       ready 2/2",
        "DONE                 2 of 2 objects healthy",
    ] {
        assert!(output.contains(line), "{output}");
    }
    assert_eq!(ok(up.run(&["list", "-o", "name"])), "shop\n");
    assert!(ok(up.run(&["get", "shop", "--rendered"])).contains("marea.dev/task: "));
    assert_eq!(ok(up.run(&["get", "shop"])).trim(), APP.trim());
    std::fs::write(
        files.path().join("shop/app.yaml"),
        APP.replace("first", "second"),
    )
    .expect("written");
    let diff = ok(up.run(&["diff", "-f", &path]));
    assert!(
        diff.contains("~ update    ConfigMap/settings") && diff.contains("\"first\" → \"second\""),
        "{diff}"
    );
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    ok(up.run(&["revert", "shop", "--wait"]));
    assert!(ok(up.run(&["get", "shop", "--rendered"])).contains("a: first"));
    assert!(ok(up.run(&["status", "shop", "--events"])).contains("task.applied"));
    assert!(ok(up.run(&["delete", "shop", "--wait"])).contains("ROLLED_BACK"));
    let status: serde_json::Value =
        serde_json::from_str(&ok(up.run(&["status", "shop", "-o", "json"]))).expect("JSON");
    assert_eq!(
        (&status["state"], &status["desired_revision"]),
        (&"ROLLED_BACK".into(), &4.into())
    );
    // A deleted task's name is free again.
    ok(up.run(&["apply", "-f", &path, "--wait"]));
}

#[tokio::test]
async fn a_timeout_is_exit_code_3_and_a_rejection_is_1() {
    let (_dir, up) = ephemeral();
    let stuck = APP.replace(
        "labels: {app: web}}\n    spec",
        "labels: {app: web}, annotations: {sandbox.marea.dev/outcome: ImagePullBackOff}}\n    spec",
    );
    let (_files, path) = folder("stuck", &stuck);
    let mut apply = command(&up.server);
    apply
        .args(["apply", "-f", &path, "--wait", "--timeout", "5s"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let began = Instant::now();
    let apply = apply.spawn().expect("started");
    let has_cause = async || {
        let status = up.run(&["status", "stuck", "-o", "json"]).out;
        if status.contains("ImagePull") {
            Ok(())
        } else {
            Err(status)
        }
    };
    testkit::until("the status has the cause", TIMEOUT, has_cause)
        .await
        .expect("in time");
    let known_after = began.elapsed();
    let ran: Ran = apply.wait_with_output().expect("ended").into();
    assert_eq!(ran.code, 3, "{}\n{}", ran.out, ran.err);
    if !ran.out.contains("ImagePull") {
        // The command can only show a cause that the server knew before the time-out.
        testkit::assert_in_time("finding the cause", known_after, Duration::from_secs(5));
    }
    assert!(
        ran.out.contains("ImagePull") && ran.err.contains("wait stuck"),
        "{}\n{}",
        ran.out,
        ran.err
    );
    assert!(
        ran.err.contains("fails at its --ready-deadline"),
        "{}",
        ran.err
    );
    let privileged = APP.replace(
        "image: 'nginx:1.27'",
        "image: 'nginx:1.27', securityContext: {privileged: true}",
    );
    let (_files, path) = folder("root", &privileged);
    let ran = up.run(&["apply", "-f", &path, "--wait"]);
    assert_eq!(ran.code, 1, "{}\n{}", ran.out, ran.err);
    assert!(
        ran.out.contains("REJECTED") && ran.err.contains("privileged"),
        "{}\n{}",
        ran.out,
        ran.err
    );
    assert_eq!(up.run(&["status", "none"]).code, 1);
    assert_eq!(up.run(&["revert", "root"]).code, 1);
}

#[test]
fn a_dry_run_changes_nothing() {
    let (_dir, up) = ephemeral();
    let (_files, path) = folder("shop", CONFIG);
    assert!(
        ok(up.run(&["apply", "-f", &path, "--dry-run"])).contains("+ create    ConfigMap/settings")
    );
    assert_eq!(ok(up.run(&["list", "-o", "name"])), "");
}

#[test]
fn commands_for_administrators_work() {
    let (_dir, up) = ephemeral();
    for items in ["tenant", "token"] {
        assert_eq!(ok(up.run(&[items, "list"])), format!("no {items}s\n"));
    }
    ok(up.run(&[
        "tenant",
        "set",
        "shop",
        "--namespace",
        "shop",
        "--policy",
        "restricted",
        "--allow",
        "nodePort",
    ]));
    assert!(ok(up.run(&["tenant", "list"])).contains("restricted  shop        nodePort"));
    let token = ok(up.run(&[
        "token",
        "create",
        "--tenant",
        "shop",
        "--scope",
        "read",
        "--expires",
        "1d",
    ]));
    assert!(token.starts_with("mrt_"), "{token}");
    let listed = ok(up.run(&["token", "list"]));
    assert!(
        listed.contains("shop") && !listed.contains(token.trim()),
        "{listed}"
    );
    let id = ok(up.run(&["token", "list", "-o", "name"]));
    ok(up.run(&["token", "revoke", id.trim()]));
    assert_eq!(ok(up.run(&["dead-letter", "list"])), "no dead letters\n");
    let shown = up.run(&["dead-letter", "show", "none"]);
    assert!(
        shown.code == 1 && shown.err.contains("there is no dead letter `none`"),
        "{}",
        shown.err
    );
    assert!(ok(up.run(&["doctor"])).contains("ok    ready"));
}

#[test]
fn the_sandbox_creates_the_namespaces_of_a_tenant() {
    let admin = format!("mrt_{}_{}", "a".repeat(12), "b".repeat(64));
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--admin-token", &admin],
    );
    let run = |token: &str, arguments: &[&str]| -> Ran {
        command(&up.server)
            .env("MAREA_TOKEN", token)
            .args(arguments)
            .output()
            .expect("started")
            .into()
    };
    let names = ["--namespace", "team-a", "--namespace", "team-a-jobs"];
    ok(run(
        &admin,
        &[&["tenant", "set", "team-a"][..], &names].concat(),
    ));
    let token = [
        "token", "create", "--tenant", "team-a", "--scope", "read", "--scope", "write",
    ];
    let token = ok(run(&admin, &token));
    let two = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n---\n\
               apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b, namespace: team-a-jobs}\n";
    let (_files, path) = folder("shop", two);
    ok(run(token.trim(), &["apply", "-f", &path, "--dry-run"]));
    let output = ok(run(token.trim(), &["apply", "-f", &path, "--wait"]));
    assert!(output.contains("2 of 2 objects healthy"), "{output}");
    let other = run(
        &admin,
        &["tenant", "set", "team-b", "--namespace", "team-a"],
    );
    assert!(
        other.code == 1
            && other
                .err
                .contains("`team-a` already belongs to tenant `team-a`"),
        "{} {}",
        other.code,
        other.err
    );
}

#[tokio::test]
async fn the_demo_completes_its_task_and_counts_its_ballots() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral", "--demo"]);
    let done = || async {
        let output = up.read_output();
        if output.contains("DONE                 6 of 6 objects healthy") {
            Ok(())
        } else {
            Err(output)
        }
    };
    testkit::until("the demo's task to be done", testkit::HANG_TIMEOUT, done)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    let output = up.read_output();
    assert!(
        output.contains("--server http://127.0.0.1:"),
        "what is printed reaches this server: {output}"
    );
    for (contest, noun) in [("bands", " votes"), ("olympics", " scores")] {
        let counted = || async {
            let output = ok(up.run(&["contest", "standings", contest]));
            let count = output
                .split_once(noun)
                .and_then(|(before, _)| before.rsplit(' ').next()?.parse::<u64>().ok());
            if count.is_some_and(|count| count > 0) {
                Ok(())
            } else {
                Err(output)
            }
        };
        testkit::until("ballots to be counted", TIMEOUT, counted)
            .await
            .unwrap_or_else(|e| panic!("{e} ({contest})"));
    }
    let scaled = || async {
        let explained = up.run(&["scaling", "explain", "worker"]);
        if explained.out.contains(" → ") {
            Ok(())
        } else {
            Err(explained.out + &explained.err)
        }
    };
    testkit::until("the rule of the demo to scale", TIMEOUT, scaled)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(up.interrupt(), 0);
}

#[tokio::test]
async fn hints_of_the_demo_name_no_files_outside_a_checkout() {
    // Cargo runs the tests in the folder of the package, where neither the samples nor the README exist.
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral", "--demo"]);
    let has_hints = || async {
        let printed = up.read_output();
        if printed.contains("Ctrl-C stops") {
            Ok(())
        } else {
            Err(printed)
        }
    };
    testkit::until("the demo's hints", testkit::HANG_TIMEOUT, has_hints)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    let printed = up.read_output();
    assert!(
        printed.contains(" get swj-demo") && printed.contains(" --help"),
        "{printed}"
    );
    assert!(
        !printed.contains("docs/samples") && !printed.contains("README"),
        "{printed}"
    );
}

#[tokio::test]
async fn a_deleted_task_of_the_demo_stays_deleted() {
    let dir = tempfile::tempdir().expect("a folder");
    let data = dir.path().join("data");
    let up = Up::start(&data, &["--demo"]);
    let deployed = || async {
        let shown = up.run(&["status", "checkout"]);
        if shown.code == 0 {
            Ok(())
        } else {
            Err(shown.err)
        }
    };
    testkit::until("the demo's service", TIMEOUT, deployed)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
    ok(up.run(&["delete", "checkout", "--wait"]));
    expect_no_deployment(&up).await;
    assert_eq!(up.interrupt(), 0);
    expect_no_deployment(&Up::start(&data, &["--demo"])).await;
}

/// Waits for longer than the demo pauses between two deployments, which is 2 s. Its service must still be deleted.
async fn expect_no_deployment(up: &Up) {
    tokio::time::sleep(Duration::from_secs(4)).await;
    let status = ok(up.run(&["status", "checkout", "-o", "json"]));
    let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
    assert_eq!(status["state"], "ROLLED_BACK", "{status:#}");
}

#[test]
fn listening_beyond_this_computer_without_tokens_is_refused() {
    let ran = marea(&["up", "--ephemeral", "--listen", "0.0.0.0:0"]);
    assert_eq!(ran.code, 2);
    assert!(
        ran.err.contains("--insecure") && ran.err.contains("--admin-token"),
        "{}",
        ran.err
    );
}

#[test]
fn an_idle_process_is_small() {
    let (_dir, up) = ephemeral();
    let Some(kibibytes) = up.read_memory() else {
        return;
    };
    // 14 to 15.2 MiB, depending on how many threads have started.
    assert!((1..=16 << 10).contains(&kibibytes), "{kibibytes} KiB");
}

#[test]
fn a_process_can_be_stopped_before_it_is_ready() {
    // Nothing listens on this port.
    let arguments = [
        "up",
        "--ephemeral",
        "--listen",
        "127.0.0.1:0",
        "--amqp",
        "amqp://127.0.0.1:1",
    ];
    let mut up = command("http://127.0.0.1:1");
    let mut up = up
        .args(arguments)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("started");
    let mut output = BufReader::new(up.stderr.take().expect("piped"))
        .lines()
        .map_while(Result::ok);
    assert!(
        output
            .by_ref()
            .any(|line| line.contains("no connection to the broker")),
        "it ended by itself"
    );
    let sent = prepare_kill()
        .arg(up.id().to_string())
        .status()
        .expect("kill runs");
    assert!(sent.success());
    let rest: Vec<String> = output.collect();
    assert!(up.wait().expect("it ends").success(), "{rest:#?}");
    assert!(
        rest.iter().any(|line| line.starts_with("stopping")),
        "{rest:#?}"
    );
}
