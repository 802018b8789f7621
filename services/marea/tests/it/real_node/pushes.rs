//! Three pushes to the sample chart lead to the right history and events, and lose no request, although Marea and two
//! copies of `marea follow` are killed at random. One copy is the sample Deployment.

use std::{fs, path::Path, process::Command, time::Duration};

use serde_json::{Value, json};
use testkit::{
    BUSYBOX_IMAGE, InstallationOptions, LOOPBACK_ADDRESS, NodeInstallation, Process, free_port,
    in_own_network, until,
};
use tokio_util::sync::CancellationToken;

use super::{
    PATIENCE, User,
    rollouts::{fetch_page, send_requests},
};
use crate::{
    program::{ADMIN, command, ok},
    team::{commit_all, prepend_programs, receiver::Receiver, run_git},
};

/// Maximum number of kills while the test waits for one event, so that each revision ends in time.
const MAX_KILLS: u32 = 6;

#[test]
#[ignore = "long"]
fn three_pushes_are_released_and_announced_despite_kills() {
    in_own_network(async || {
        let [helm, git] = testkit::find_programs(["helm", "git"])?;
        let variables = vec![
            ("MAREA_ADMIN_TOKEN", ADMIN.to_owned()),
            ("MAREA_NOTIFY_HOSTS", "127.0.0.1".to_owned()),
        ];
        let installation = NodeInstallation::start_with(InstallationOptions {
            variables,
            ..Default::default()
        })
        .await?;
        let mut user = User::new(&installation);
        user.kubectl("create namespace team");
        user.variables = vec![("MAREA_TOKEN", ADMIN.to_owned())];
        ok(user.run("tenant set team --namespace team", &[]).await);
        let token = ok(user
            .run(
                "token create --tenant team --scope read --scope write --note follow",
                &[],
            )
            .await);
        user.variables = vec![
            ("MAREA_TOKEN", token.trim().to_owned()),
            ("PATH", prepend_programs(&[helm.clone(), git])),
        ];
        Box::pin(push_three_times(&user, &helm)).await;
        Some(())
    });
}

async fn push_three_times(user: &User<'_>, helm: &Path) {
    let receiver = Receiver::start().await;
    ok(user
        .run("notify add", &[&format!("{}/all", receiver.url)])
        .await);
    let (_daemon, address) = serve_repository(user);
    let push = |version: u32, status: u32, message: &str| {
        let values = json!({"image": BUSYBOX_IMAGE, "version": version, "status": status, "canaryFor": "manual"});
        user.write("clone/chart/values.yaml", values.to_string());
        let commit = commit_all(&user.path("clone"), message);
        run_git(&user.path("clone"), &["push", "--quiet", &address, "main"]);
        commit
    };
    let mut commits = vec![push(1, 200, "Open the shop")];
    // The sample installs the chart alone, which shows that it works.
    start_sample(user, &address, helm);
    let mut events = vec!["shop revision.done 1"];
    receiver.await_events("/all", &events, PATIENCE).await;
    let mut follow = command(&user.installation.url);
    follow.args([
        "follow", &address, "--path", "chart", "--name", "shop", "--every", "1s", "--repair",
    ]);
    follow
        .envs(user.variables.clone())
        .env("TMPDIR", user.folder.path());
    let follower = Process::start("marea follow", follow, &user.path("follow.log"));

    let url = format!(
        "http://{}/",
        user.kubectl("get service shop --namespace team --output jsonpath={.spec.clusterIP}")
    );
    until("the shop answers", PATIENCE, || {
        fetch_page(testkit::http().get(&url))
    })
    .await
    .expect("in time");
    let stop = CancellationToken::new();
    let requests = tokio::spawn(send_requests(url, stop.clone()));
    let mut expect = async |more: &[&'static str]| {
        events.extend(more);
        await_despite_kills(
            user,
            &follower,
            receiver.await_events("/all", &events, 2 * PATIENCE),
        )
        .await;
    };
    commits.push(push(2, 200, "Good"));
    expect(&["shop canary.waiting 2"]).await;
    ok(user.run("approve shop", &[]).await);
    expect(&["shop revision.done 2"]).await;
    commits.push(push(3, 500, "Bad"));
    expect(&["shop revision.failed 3", "shop revision.reverted 3"]).await;
    commits.push(push(3, 200, "Corrected"));
    expect(&["shop canary.waiting 4"]).await;
    ok(user.run("approve shop", &[]).await);
    expect(&["shop revision.done 4"]).await;
    user.kubectl("scale deployment shop --namespace team --replicas 3");
    events.extend([
        "shop task.unhealthy 4",
        "shop revision.done 5",
        "shop task.recovered 5",
    ]);
    receiver.await_events("/all", &events, PATIENCE).await;
    stop.cancel();

    assert_eq!(
        user.kubectl("get deployment shop --namespace team --output jsonpath={.spec.replicas}"),
        "2"
    );
    let selector = "involvedObject.name=shop-migration,reason=Completed";
    let migrations = user.kubectl(&format!(
        "get events --namespace team --field-selector {selector} --output name"
    ));
    assert_eq!(
        migrations.lines().count(),
        4,
        "expected one migration for each commit, and none for the repair"
    );
    assert_history(user, &commits).await;
    let answers = requests.await.expect("the client does not panic");
    let failures: Vec<_> = answers
        .iter()
        .filter_map(|answer| answer.as_ref().err())
        .collect();
    assert!(
        failures.is_empty(),
        "{} of {} requests failed: {failures:#?}",
        failures.len(),
        answers.len()
    );
    assert!(
        answers
            .iter()
            .flatten()
            .any(|page| page.starts_with("version 2 from shop-trial-"))
    );
    assert!(
        answers
            .iter()
            .flatten()
            .rev()
            .take(20)
            .all(|page| page.starts_with("version 3"))
    );
    println!(
        "{} requests, and none failed; {} posts for {} events",
        answers.len(),
        receiver.list_requests("/all").len(),
        events.len()
    );
}

/// Serves an empty repository, and copies the chart into the folder `clone`. Returns the server and the address.
fn serve_repository(user: &User<'_>) -> (Process, String) {
    run_git(
        &user.path(""),
        &[
            "init",
            "--quiet",
            "--bare",
            "--initial-branch",
            "main",
            "shop.git",
        ],
    );
    let chart = testkit::workspace().join("docs/samples/shop-chart");
    for name in [
        "Chart.yaml",
        "templates/web.yaml",
        "templates/migration.yaml",
        "templates/check.yaml",
    ] {
        user.write(
            format!("clone/chart/{name}"),
            fs::read(chart.join(name)).expect("a file of the sample"),
        );
    }
    let port = free_port();
    // `git daemon` would leave this program running when it is killed.
    let mut daemon = Command::new(
        Path::new(run_git(&user.path(""), &["--exec-path"]).trim()).join("git-daemon"),
    );
    daemon.args([
        "--listen=127.0.0.1",
        "--export-all",
        "--enable=receive-pack",
        &format!("--port={port}"),
    ]);
    daemon.arg(format!("--base-path={}", user.path("").display()));
    (
        Process::start("git daemon", daemon, &user.path("daemon.log")),
        format!("git://{LOOPBACK_ADDRESS}:{port}/shop.git"),
    )
}

/// Applies the sample. Its image cannot be pulled, so the pod gets the programs of this machine.
fn start_sample(user: &User<'_>, repository: &str, helm: &Path) {
    let sample = testkit::workspace().join("docs/samples/follow.yaml");
    user.kubectl(&format!(
        "apply --warnings-as-errors --filename {}",
        sample.display()
    ));
    user.kubectl(
        "label namespace marea-follow --overwrite pod-security.kubernetes.io/enforce=privileged",
    );
    user.kubectl(&format!(
        "create secret generic shop --namespace marea-follow --from-literal token={}",
        user.variables[0].1
    ));
    let marea = testkit::binary("marea");
    let mounts = [
        (Path::new("/usr"), "/usr"),
        (Path::new("/lib"), "/lib"),
        (Path::new("/lib64"), "/lib64"),
        (Path::new("/etc/ssl"), "/etc/ssl"),
        (helm, "/tools/helm"),
        (&marea, "/tools/marea"),
    ];
    let mounts = mounts
        .iter()
        .filter(|(source, _)| source.exists())
        .enumerate();
    let (volumes, mounts): (Vec<_>, Vec<_>) = mounts
        .map(|(number, (source, target))| {
            let name = format!("host-{number}");
            let volume = json!({"name": name, "hostPath": {"path": source.canonicalize().expect("it exists")}});
            (volume, json!({"name": name, "mountPath": target, "readOnly": true}))
        })
        .unzip();
    let container = json!({
        "name": "follow", "image": BUSYBOX_IMAGE, "volumeMounts": mounts,
        "args": [repository, "--path", "chart", "--name", "shop", "--every", "1s", "--repair"],
        "env": [
            {"name": "MAREA_SERVER", "value": user.installation.url.replace("127.0.0.1", LOOPBACK_ADDRESS)},
            {"name": "PATH", "value": "/tools:/usr/bin:/bin"},
        ],
    });
    let patch =
        json!({"spec": {"template": {"spec": {"containers": [container], "volumes": volumes}}}});
    let patch = user.folder.write("patch.json", &patch.to_string());
    user.kubectl(&format!(
        "patch deployment shop --namespace marea-follow --patch-file {}",
        patch.display()
    ));
}

/// Kills `marea up` and both followers at random until the future has ended.
async fn await_despite_kills(
    user: &User<'_>,
    follower: &Process,
    awaited: impl Future<Output = ()>,
) {
    let NodeInstallation { marea, node, .. } = user.installation;
    let mut awaited = std::pin::pin!(awaited);
    for kills in 0..MAX_KILLS {
        let pause = Duration::from_millis(rand::random_range(
            100..if kills == 0 { 2_000 } else { 10_000 },
        ));
        if tokio::time::timeout(pause, &mut awaited).await.is_ok() {
            return;
        }
        follower.kill();
        follower.restart();
        if kills == 0 {
            node.find_processes("--repair")
                .iter()
                .for_each(|process| node.kill_process(process.pid));
        }
        marea.kill();
        marea.restart();
        user.installation.await_ready().await;
        eprintln!("{}: killed Marea and `follow`", jiff::Timestamp::now());
    }
    awaited.await;
}

async fn assert_history(user: &User<'_>, commits: &[String]) {
    let history: Value =
        serde_json::from_str(&ok(user.run("history shop -o json", &[]).await)).expect("JSON");
    let row = |entry: &Value| {
        json!(["state", "reverted_to", "commit", "message", "action"].map(|key| &entry[key]))
    };
    let rows: Vec<_> = history["revisions"]
        .as_array()
        .expect("a list")
        .iter()
        .rev()
        .map(row)
        .collect();
    let expected = [
        json!(["DONE", null, commits[0], "Open the shop", "apply"]),
        json!(["DONE", null, commits[1], "Good", "apply"]),
        json!(["FAILED", 2, commits[2], "Bad", "apply"]),
        json!(["DONE", null, commits[3], "Corrected", "apply"]),
        json!(["DONE", null, commits[3], null, "repair of revision 4"]),
    ];
    assert_eq!(rows, expected);
    assert_eq!(history["follows"]["commit"], commits[3]);
}
