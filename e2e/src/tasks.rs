//! Checks of tasks and computations.

use futures::future::join_all;
use serde_json::json;
use testkit::{BUSYBOX_IMAGE, Process, workspace};

use crate::{
    load::{count_ballots, read_state},
    user::{PATIENCE, User, assert_says, await_ok, run},
};

/// Result of the run that both installers suggest.
pub const SQUARES: &str = "1\n4\n9\n16\n25\n36\n49\n64\n81\n";
/// Number of tasks whose program exits at once.
const CRASHES: usize = 20;
/// Number of them that are applied at the same time.
const CONCURRENT_CRASHES: usize = 5;

/// Writes a Deployment that runs a script to `NAME.yaml`.
fn write_deployment(user: &User, name: &str, script: &str) {
    let labels = json!({"app": name});
    let resources = json!({"requests": {"cpu": "10m"}});
    let container = json!({"name": "app", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script], "resources": resources});
    let pod = json!({"terminationGracePeriodSeconds": 1, "containers": [container]});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}});
    user.write(&format!("{name}.yaml"), &deployment.to_string());
}

/// Runs the commands that an installer has printed, without any other setting. Returns their output, and the process
/// that forwards the port.
pub async fn run_printed_commands(user: &User, advice: &str) -> (String, Process) {
    let commands: Vec<&str> = advice
        .lines()
        .filter_map(|line| line.strip_prefix("  "))
        .collect();
    let (forward, others) = commands.split_first().expect("it prints commands");

    let shell = |script: &str| {
        let mut command = user.cluster.command("bash");
        command.args(["-ec", script]);
        command
    };

    let forwarder = Process::start(
        "port-forward",
        shell(forward),
        &user.cluster.home().join("forward.log"),
    );
    forwarder
        .await_ready(PATIENCE, || {
            user.http.get("http://127.0.0.1:8080/livez").send()
        })
        .await;

    let running = tokio::time::timeout(PATIENCE, run(shell(&others.join("\n"))));
    (running.await.expect("in time").expect_success(), forwarder)
}

/// Checks the commands that `k8s/install` has printed.
pub async fn check_printed_commands(user: &User, advice: &str) {
    let (output, _forwarder) = run_printed_commands(user, advice).await;
    assert_eq!(output, SQUARES);
    let page = user
        .http
        .get("http://127.0.0.1:8080/login")
        .send()
        .await
        .expect("the page answers");
    assert_says(&page.text().await.expect("text"), "Marea");
    check_votes_for_grafana(user).await;
}

/// Runs the README's commands that fill Grafana's panels. The port is forwarded already, and Grafana has no image here.
async fn check_votes_for_grafana(user: &User) {
    let readme = std::fs::read_to_string(workspace().join("README.md")).expect("the README");
    let block = readme
        .split("```")
        .find(|block| block.contains("pod/grafana-0"))
        .expect("it waits for Grafana");
    let commands: Vec<_> = block
        .lines()
        .skip(1)
        .filter(|line| !line.ends_with('&') && !line.contains(" wait "))
        .collect();

    let count = async || {
        [
            count_ballots(user, "bands").await,
            count_ballots(user, "olympics").await,
        ]
    };
    let before = count().await;

    let mut shell = user.cluster.command("bash");
    shell
        .args(["-ec", &commands.join("\n")])
        .current_dir(user.cluster.home());
    run(shell).await.expect_success();
    assert_eq!(count().await, before.map(|counted| counted + 1_000));
}

pub async fn check_life_of_a_task(user: &User) {
    write_deployment(user, "shop", "echo open since $((3 * 3)); exec sleep 1000");
    user.marea("apply -f shop.yaml --wait --timeout 5m")
        .await
        .expect_success();
    assert_eq!(read_state(user, "shop").await, "DONE");

    assert_says(
        &user.marea("logs shop").await.expect_success(),
        "open since 9",
    );
    await_ok("the version board shows the task", async || {
        let board = user.marea("versions").await.expect_success();
        board.contains("shop").then_some(()).ok_or(board)
    })
    .await;

    assert_says(
        &user
            .marea("delete shop --wait --timeout 5m")
            .await
            .expect_success(),
        "ROLLED_BACK",
    );
    assert_eq!(
        user.kubectl("--namespace demo get deployment shop --ignore-not-found")
            .await,
        ""
    );
}

/// Shows that the policies are enforced: a pod in another namespace reaches `front`, and that of a tenant does not.
pub async fn check_isolation(user: &User) {
    let closed = "front:8080 rabbitmq:5672 redis:6379 mongodb:27017 s3:7070 task-servers:5672 cluster-applier:8083";
    // Policies take a moment to know a new pod.
    let script = format!(
        "sleep 5; for peer in {closed}; do (
            host=${{peer%:*}}.marea.svc.cluster.local; nslookup $host >/dev/null || echo $peer is unknown
            if nc -w 3 $host ${{peer#*:}} -e true 2>/dev/null; then echo $peer is open; fi
        ) & done; wait; echo end"
    );

    let probe = async |namespace: &str| {
        let container =
            json!({"name": "probe", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script]});
        user.cluster
            .create_objects([json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "probe", "namespace": namespace},
            "spec": {"restartPolicy": "Never", "containers": [container]}})]);
        let succeeded = "--for jsonpath={.status.phase}=Succeeded --timeout 3m";
        user.kubectl(&format!(
            "--namespace {namespace} wait pod/probe {succeeded}"
        ))
        .await;
        user.kubectl(&format!("--namespace {namespace} logs probe"))
            .await
    };

    let (tenant, other) = tokio::join!(probe("demo"), probe("default"));
    assert_eq!(
        (tenant.as_str(), other.as_str()),
        ("end\n", "front:8080 is open\nend\n")
    );
}

pub async fn check_crashes(user: &User) {
    for first in (0..CRASHES).step_by(CONCURRENT_CRASHES) {
        let numbers = first..first + CONCURRENT_CRASHES;
        join_all(numbers.map(|number| check_crash(user, number))).await;
    }
}

async fn check_crash(user: &User, number: usize) {
    let name = format!("crash-{number}");
    write_deployment(user, &name, "echo no settings; exit 7");
    let ran = user
        .marea(&format!("apply -f {name}.yaml --wait --ready-deadline 40s"))
        .await;
    assert_eq!(
        (ran.code, read_state(user, &name).await),
        (Some(1), json!("FAILED")),
        "{}{}",
        ran.out,
        ran.err
    );
    assert_says(&ran.err, "with code 7");
    user.marea(&format!("delete {name} --wait"))
        .await
        .expect_success();
}
