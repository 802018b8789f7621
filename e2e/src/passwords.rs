//! Changes all passwords under load, with the commands of `docs/operation/passwords.md`.

use std::path::Path;

use crate::{
    installer::{TAG, check_first_run, install, list_pod_ids, read_secrets},
    load::run_under_load,
    step,
    user::{User, assert_says, await_ok, read_commands, run},
};

/// Secret and key of each password, beginning with that of RabbitMQ, Redis and MongoDB.
const PASSWORDS: [(&str, &str); 4] = [
    ("stores", "password"),
    ("stores", "s3-secret"),
    ("task-servers", "password"),
    ("marea-platform", "internal-token"),
];
/// Number of pieces of the computation that runs while the servers for tasks restart. Each takes a second.
const PIECES: usize = 60;

pub async fn check_passwords(user: &User, programs: &Path) {
    user.cluster.load_marea(programs, TAG);
    user.cluster.load_stand_ins("mongosh");
    step("one command installs Marea", check_first_run(user)).await;
    let old = read_passwords(user).await;
    let changes = Box::pin(follow_guide(user, &old[0]));
    step(
        "the passwords change under load",
        run_under_load(user, "passwords", changes),
    )
    .await;

    let decoded = "go-template={{range.items}}{{range.data}}{{.|base64decode}}{{end}}{{end}}";
    let secrets = user.kubectl(&format!("get secrets -o {decoded}")).await;
    for (place, password) in PASSWORDS.iter().zip(&old) {
        assert!(
            !secrets.contains(password),
            "a Secret has the old password of {place:?}"
        );
    }
    step(
        "the restarted stores accept only the new password",
        check_logins(user, &old[0]),
    )
    .await;
    step(
        "k8s/install keeps the new passwords",
        check_next_installation(user),
    )
    .await;
}

pub async fn read_passwords(user: &User) -> Vec<String> {
    let mut passwords = vec![];
    for (secret, key) in PASSWORDS {
        let template = format!(r#"go-template={{{{index .data "{key}" | base64decode}}}}"#);
        let mut command = user.command(
            "kubectl",
            &format!("--namespace marea get secret {secret} -o"),
        );
        command.arg(template);
        passwords.push(run(command).await.expect_success());
    }
    passwords
}

async fn follow_guide(user: &User, old: &str) {
    step("a change stops halfway", interrupt_change(user)).await;
    for command in read_commands("passwords.md", "One cluster") {
        let change = step(&command, async {
            user.run_in_repository(&command).await.expect_success()
        });
        match command.rsplit(' ').next() {
            Some("task-servers") => run_during_computation(user, change).await,
            Some("internal-token") => run_during_internal_requests(user, change).await,
            Some("stores") => {
                change.await;
                check_logins(user, old).await;
            }
            _ => drop(change.await),
        }
    }
}

/// Lets a change fail after the stores have the new password. The guide's first command has to complete it.
async fn interrupt_change(user: &User) {
    let ran = user
        .run_in_repository("k8s/change-password stores --timeout 3")
        .await;
    assert_says(&ran.err, "Restarting the services");
    assert_says(&ran.err, "run k8s/change-password stores again");
    assert_says(
        &user.run_in_repository("k8s/change-password s3").await.err,
        "first run k8s/change-password stores",
    );
}

async fn run_during_computation(user: &User, change: impl Future<Output = String>) {
    let start =
        format!("marea run slow --range 1..{PIECES} --image busybox:1 --workers 1 --detach");
    user.run_in_repository(&format!("cd && {start} -- sh -c 'sleep 1; echo $0' {{}}"))
        .await
        .expect_success();
    await_ok("a worker runs", async || {
        let pods = user
            .kubectl("--namespace demo get pods --field-selector status.phase=Running")
            .await;
        pods.contains("worker").then_some(()).ok_or(pods)
    })
    .await;

    change.await;
    user.marea("wait slow --timeout 5m").await.expect_success();

    let expected: Vec<_> = (1..=PIECES).map(|number| number.to_string()).collect();
    assert_eq!(
        user.marea("result slow")
            .await
            .expect_success()
            .lines()
            .collect::<Vec<_>>(),
        expected
    );
}

/// Reads a result again and again, which the services get from cluster-applier with the internal token.
async fn run_during_internal_requests(user: &User, change: impl Future<Output = String>) {
    let request = async {
        loop {
            user.marea("result slow").await.expect_success();
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        _ = change => {}
        () = request => {}
    }
}

pub async fn check_logins(user: &User, old: &str) {
    let new = &read_passwords(user).await[0];
    for login in [
        "rabbitmq-0 -- rabbitmqctl authenticate_user marea PASSWORD",
        "redis-0 -- valkey-cli -e AUTH PASSWORD",
        "mongodb-0 -- mongosh --quiet admin --username marea --password PASSWORD --eval 1",
    ] {
        let log_in = async |password: &str| {
            run(user.command(
                "kubectl",
                &format!(
                    "--namespace marea exec {}",
                    login.replace("PASSWORD", password)
                ),
            ))
            .await
        };

        log_in(new).await.expect_success();
        assert_ne!(
            log_in(old).await.code,
            Some(0),
            "the old password works: {login}"
        );
    }
}

async fn check_next_installation(user: &User) {
    let before = (read_secrets(user).await, list_pod_ids(user).await);
    let ran = install(user, &format!("--tag {TAG}")).await;
    assert!(!ran.err.contains("Warning"), "{}", ran.err);
    ran.expect_success();
    assert_eq!((read_secrets(user).await, list_pod_ids(user).await), before);
}
