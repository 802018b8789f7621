//! Checks that `k8s/install` takes over an installation that was made by hand, and upgrades it.
//!
//! Docker, kind, k3d and minikube cannot run without a registry. Stand-ins record how the script calls them.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::Path,
};

use serde_json::json;
use testkit::workspace;

use crate::{
    formats,
    installer::{TAG, install, list_pod_ids, read_secrets},
    load::{cast, count_ballots, read_state, run_under_load, run_under_load_from},
    step,
    user::{Ran, User, assert_says, await_ok, run},
};

/// Beginning of the id that the stand-in for Docker reports for each image, and so the tag of the new images.
const NEW_TAG: &str = "0123456789ab";
/// Token of the administrator of the old installation.
const ADMIN_TOKEN: &str =
    "mrt_00000000000a_000000000000000000000000000000000000000000000000000000000000000a";
/// Computation whose result must survive the upgrade.
const COMPUTATION: &str = "run numbers --range 1..3 --image busybox:1 --timeout 5m -- echo";

pub async fn check_upgrades(user: &User, old_programs: &Path, new_programs: &Path) {
    for name in user.cluster.load_marea(old_programs, "dev") {
        user.cluster.node.tag_image(
            &format!("localhost/marea/{name}:dev"),
            &format!("docker.io/marea/{name}:dev"),
        );
    }
    let programs = user.cluster.load_marea(new_programs, NEW_TAG);
    for name in &programs {
        let image = format!("localhost/marea/{name}");
        user.cluster
            .node
            .tag_image(&format!("{image}:{NEW_TAG}"), &format!("{image}:{TAG}"));
    }
    // It has to work with both versions.
    user.use_command_line(old_programs.join("marea"));
    step("Marea is installed by hand", install_by_hand(user)).await;
    let secrets = read_secrets(user).await;
    step(
        "a change of format does all waiting work once",
        Box::pin(check_change_of_format(user)),
    )
    .await;

    let upgrade = async {
        let (ran, calls) = install_with_stand_ins(user, "kind-lab", "").await;
        assert_says(&ran.err, "the stores keep the public passwords");
        ran.expect_success();
        let compiled = programs.join(" ");
        for name in &programs {
            assert_says(
                &calls,
                &format!(
                    "PROGRAMS={compiled} --build-arg BIN={name} --tag localhost/marea/{name}:build"
                ),
            );
            assert_says(
                &calls,
                &format!("kind load docker-image --name lab localhost/marea/{name}:{NEW_TAG}\n"),
            );
        }
    };
    let upgrade = Box::pin(formats::check_pod_by_pod(user, "marea", upgrade));
    step(
        "the same format is replaced pod by pod",
        run_under_load(user, "upgrade", upgrade),
    )
    .await;
    step(
        "passwords, tokens and results are kept",
        check_kept_data(user, &secrets),
    )
    .await;
    step("k3d and minikube get the images", check_other_loaders(user)).await;
    step("a newer format is refused", check_newer_format(user)).await;
}

/// Upgrades while the queues hold votes and tasks, and more of them arrive.
async fn check_change_of_format(user: &User) {
    user.kubectl("set env deployment/entrypoint MAREA_CURRENCY=CHF")
        .await;
    user.kubectl("rollout status deployment/entrypoint --timeout 6m")
        .await;
    let counted = count_ballots(user, "bands").await;
    formats::fill_queues(user).await;

    let upgrade = async {
        let ran = install(user, &format!("--tag {TAG}")).await;
        assert_says(&ran.err, "the old services stop before the new ones start");
        ran.expect_success();
    };
    let upgrade = formats::check_change_of_format(user, "marea", upgrade);
    run_under_load_from(user, counted + formats::WAITING_VOTES, "format", upgrade).await;

    formats::check_waiting_tasks(user).await;
    assert_says(
        &user.kubectl("set env deployment/entrypoint --list").await,
        "MAREA_CURRENCY=CHF",
    );
}

async fn check_newer_format(user: &User) {
    user.kubectl("label --overwrite deployment/entrypoint marea.dev/format=99")
        .await;
    let pods = list_pod_ids(user).await;
    assert_says(
        &install(user, &format!("--tag {TAG}")).await.err,
        "has the stored format 99",
    );
    assert_eq!(list_pod_ids(user).await, pods);
}

/// Applies the overlay with its public passwords and no format, creates the other Secrets with kubectl, and stores some data.
async fn install_by_hand(user: &User) {
    let host = "task-servers.marea";
    let password = "0123456789abcdef".repeat(4);
    user.kubectl(&format!(
        "apply --server-side -f {}",
        workspace().join("k8s/base/namespace.yaml").display()
    ))
    .await;

    for secret in [
        format!("marea-admin token={ADMIN_TOKEN}"),
        format!("task-servers password={password}"),
        format!(
            "marea-tasks rabbitmq=amqp://{host}:5672 rabbitmq-admin=http://marea:{password}@{host}:15672 \
             storage=s3://tasks storage-iam=http://{host}:7071 secret={password} \
             storage-options=aws_endpoint=http://{host}:7070,aws_access_key_id=marea,aws_secret_access_key={password}"
        ),
    ] {
        user.kubectl(&format!(
            "create secret generic {}",
            secret.replace(' ', " --from-literal=")
        ))
        .await;
    }

    let overlay = user.cluster.home().join("overlay");
    fs::create_dir(&overlay).expect("a folder of our own is writable");
    symlink(
        workspace().join("k8s/overlays/single"),
        overlay.join("single"),
    )
    .expect("a folder of our own is writable");
    let kustomization =
        json!({"resources": ["single"], "patches": formats::describe_patches_without_format()});
    user.write("overlay/kustomization.yaml", &kustomization.to_string());

    user.cluster.kubectl("apply --server-side -k overlay");
    user.kubectl(
        "wait --for condition=Available deployment --selector marea.dev/part=service --timeout 6m",
    )
    .await;
    user.kubectl("rollout status statefulset/task-servers deployment/front --timeout 6m")
        .await;

    let administer = async |words: &str| {
        let mut command = user.command("marea", words);
        command
            .env("MAREA_SERVER", user.cluster.find_front())
            .env("MAREA_TOKEN", ADMIN_TOKEN);
        run(command).await.expect_success()
    };
    administer("tenant set demo --namespace demo --service-account marea-runner --max-tasks 400")
        .await;
    user.log_in(
        administer("token create --tenant demo --scope read --scope write")
            .await
            .trim()
            .to_owned(),
    );

    assert_eq!(user.marea(COMPUTATION).await.expect_success(), "1\n2\n3\n");
    cast(user, (0..100).map(|number| format!("old-{number}"))).await;
    assert_eq!(count_ballots(user, "bands").await, 100);
}

/// Runs `k8s/install` on a context of this name. Also returns the calls of the stand-ins, one per line.
async fn install_with_stand_ins(user: &User, context: &str, options: &str) -> (Ran, String) {
    let folder = user.cluster.home().join("stand-ins");
    let calls = user.cluster.home().join("calls");
    fs::create_dir_all(&folder).expect("a folder of our own is writable");
    user.write("calls", "");

    let script = format!(
        r#"#!/bin/sh
echo "${{0##*/}} $*" >>~/calls
case "${{0##*/}} $1 $2" in
  'docker image inspect') echo sha256:{NEW_TAG}cdef ;;
  'docker exec '*) [ ! -e ~/imports-fail ] ;;
  'minikube image load') cat >/dev/null ;;
  'minikube image ls') [ -e ~/imports-fail ] || sed -n 's/^docker save //p' ~/calls ;;
esac
"#
    );
    for program in ["docker", "kind", "k3d", "minikube"].map(|name| folder.join(name)) {
        fs::write(&program, &script).expect("a folder of our own is writable");
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("it is our file");
    }

    let current = user.kubectl("config current-context").await;
    user.kubectl(&format!("config rename-context {current} {context}"))
        .await;

    let mut command = user.command("bash", "-c");
    command
        .arg(r#"PATH=~/stand-ins:$PATH exec "$@""#)
        .arg("bash")
        .arg(workspace().join("k8s/install"));
    command.args(options.split_whitespace());
    (
        run(command).await,
        fs::read_to_string(calls).expect("it was created"),
    )
}

async fn check_kept_data(user: &User, old_secrets: &str) {
    let secrets = read_secrets(user).await;
    let find = |listed: &str, name: &str| {
        let line = listed
            .lines()
            .find(|line| line.split(' ').next() == Some(name));
        line.map(|line| line[name.len()..].trim().to_owned())
    };

    for name in old_secrets
        .lines()
        .filter_map(|line| line.split(' ').next())
    {
        // Kustomize appends ten characters.
        let plain = name
            .rsplit_once('-')
            .filter(|(_, hash)| hash.len() == 10)
            .map_or(name, |(plain, _)| plain);
        assert_eq!(
            find(&secrets, plain),
            find(old_secrets, name),
            "{name} has changed"
        );
    }

    let images = user
        .kubectl("get deployments --selector marea.dev/part=service -o jsonpath={..image}")
        .await;
    assert!(
        images.split(' ').all(|image| image.ends_with(NEW_TAG)),
        "{images}"
    );

    let mut tenant = user.command("marea", "tenant show demo --output json");
    tenant.env("MAREA_TOKEN", ADMIN_TOKEN);
    assert_says(&run(tenant).await.expect_success(), ": 400");

    assert_eq!(read_state(user, "numbers").await, "DONE");
    assert_eq!(
        user.marea("result numbers").await.expect_success(),
        "1\n2\n3\n"
    );
    assert_eq!(
        user.marea(&COMPUTATION.replace("1..3", "1..4"))
            .await
            .expect_success(),
        "1\n2\n3\n4\n"
    );
}

async fn check_other_loaders(user: &User) {
    let pods = await_ok("the old pods have ended", async || {
        let pods = user.kubectl("get pods").await;
        if pods.contains("Terminating") {
            Err(pods)
        } else {
            Ok(list_pod_ids(user).await)
        }
    })
    .await;

    let expect_call = async |context: &str, options: &str, call: &str| {
        let (ran, calls) = install_with_stand_ins(user, context, options).await;
        ran.expect_success();
        assert_says(
            &calls,
            &format!("{call} localhost/marea/runner:{NEW_TAG}\n"),
        );
    };

    expect_call("k3d-lab", "", "k3d image import --cluster lab").await;
    expect_call("remote", "--registry localhost/marea", "docker push").await;

    user.kubectl("label node node minikube.k8s.io/name=lab")
        .await;
    expect_call("lab", "", "docker save").await;
    let calls = fs::read_to_string(user.cluster.home().join("calls")).expect("it was created");
    assert_says(&calls, "minikube image load --profile lab -\n");
    assert_says(&calls, "docker build --platform linux/");

    user.write("imports-fail", "");
    for (context, loader) in [("k3d-lab", "k3d"), ("lab", "minikube")] {
        assert_says(
            &install_with_stand_ins(user, context, "").await.0.err,
            &format!("{loader} has not imported"),
        );
    }

    assert_eq!(
        list_pod_ids(user).await,
        pods,
        "the same images have replaced pods"
    );
}
