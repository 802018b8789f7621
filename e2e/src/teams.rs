//! Checks an installation with fair shares, on which the teams `alpha` and `beta` compete for eight workers.

mod adding;
mod manifests;
mod shares;
mod usage;

use std::{fs, path::Path, process::Command};

use serde_json::Value;
use testkit::{cache_folder, workspace};

pub use self::adding::check_team_without_shares;
use self::usage::PodWatch;
use crate::{
    installer::{TAG, list_pod_ids},
    step,
    user::{Ran, User, assert_says, await_ok, run},
};

/// Number of workers for which the capacity has room. Each requests 100m, the default in a tenant's namespace.
const CAPACITY: usize = 8;

/// Somebody with a token.
struct Person<'a> {
    user: &'a User,
    /// Name of the tenant, and of its namespace.
    tenant: &'static str,
    token: String,
}

impl<'a> Person<'a> {
    fn administrator(user: &'a User) -> Self {
        Self {
            user,
            tenant: "admin",
            token: user.cluster.read_token("marea-admin"),
        }
    }

    fn command(&self, words: &str) -> Command {
        let mut command = self.user.command("marea", words);
        command.env("MAREA_TOKEN", &self.token);
        command
    }

    async fn marea(&self, words: &str) -> Ran {
        run(self.command(words)).await
    }

    async fn ask_marea(&self, words: &str) -> Value {
        let printed = self
            .marea(&format!("{words} --output json"))
            .await
            .expect_success();
        serde_json::from_str(&printed)
            .unwrap_or_else(|error| panic!("marea {words}: {error}\n{printed}"))
    }

    /// Runs kubectl in the tenant's namespace.
    async fn kubectl(&self, words: &str) -> String {
        self.user
            .kubectl(&format!("--namespace {} {words}", self.tenant))
            .await
    }
}

pub async fn check_teams(user: &User, programs: &Path) {
    user.cluster.load_marea(programs, TAG);
    step(
        "one command installs Marea and Kueue",
        install_with_kueue(user),
    )
    .await;

    let (alpha, beta) = step(
        "one command adds a team, or changes it",
        adding::add_teams(user),
    )
    .await;
    step(
        "the pods of an extra kind keep the limit and are measured",
        manifests::check_extra_kind(user),
    )
    .await;
    step(
        "a run without options keeps shares and teams",
        check_second_run(user),
    )
    .await;

    let watch = PodWatch::start(user);
    step(
        "a short run gets past a full cluster",
        shares::check_short_run(&alpha, &beta),
    )
    .await;
    step(
        "each team has its share",
        shares::check_weights(&alpha, &beta),
    )
    .await;
    step(
        "priority orders only a team's own runs",
        shares::check_priority(&alpha, &beta),
    )
    .await;
    step(
        "status and queue say what waits",
        shares::check_queue(&alpha, &beta),
    )
    .await;

    step(
        "pods from manifests wait for Kueue",
        manifests::check_admission(&alpha, &beta),
    )
    .await;
    step(
        "users cannot set the labels of Kueue",
        manifests::check_own_labels(&alpha),
    )
    .await;

    step(
        "a team gets the whole cluster back",
        shares::end_competition(&alpha, &beta),
    )
    .await;

    step("the services are killed", usage::kill_services(&alpha)).await;
    step(
        "the preempted run is exact",
        shares::check_long_result(&alpha),
    )
    .await;
    step(
        "usage matches the times of the pods",
        usage::check_usage(&watch, [&alpha, &beta]),
    )
    .await;

    step(
        "a server comes before its team's workers",
        manifests::check_server_first(&alpha),
    )
    .await;
}

async fn install_with_kueue(user: &User) {
    let release = fs::read_to_string(workspace().join("k8s/fair-share/release/kustomization.yaml"));
    let release = release.expect("it is in the repository");
    let version = release
        .split('/')
        .find(|part| part.starts_with("v0."))
        .expect("its URL has the version");
    let folder = cache_folder().join(format!("kueue-{version}"));
    let manifests = folder.join("manifests.yaml");
    assert!(
        manifests.exists(),
        "{} is missing; run libs/testing/testkit/servers/kueue.sh",
        manifests.display()
    );
    user.cluster
        .node
        .load_program(&format!("localhost/kueue:{version}"), &folder.join("kueue"));

    let options =
        format!("--tag {TAG} --timeout 400 --fair-share --capacity cpu={CAPACITY}00m --kueue");
    let mut install = user.script("k8s/install", &options);
    install.arg(manifests);
    let ran = run(install).await;
    assert_says(&ran.err, &format!("The tenants share cpu={CAPACITY}00m"));
    assert!(!ran.err.to_lowercase().contains("warning"), "{}", ran.err);
    ran.expect_success();
    user.log_in(user.cluster.read_token("marea-demo"));
}

async fn check_second_run(user: &User) {
    await_ok("the pods that k8s/team has replaced are gone", async || {
        let pods = user
            .kubectl("get pods -o jsonpath={.items[?(@.metadata.deletionTimestamp)].metadata.name}")
            .await;
        if pods.is_empty() { Ok(()) } else { Err(pods) }
    })
    .await;

    let read_state = async || {
        let queues = user
            .kubectl("get clusterqueues -o jsonpath={.items[*].spec}")
            .await;
        let quotas = user
            .kubectl("get resourcequotas --all-namespaces -o jsonpath={.items[*].spec}")
            .await;
        (queues, quotas, list_pod_ids(user).await)
    };
    let before = read_state().await;

    let ran = run(user.script("k8s/install", &format!("--tag {TAG}"))).await;
    assert_says(&ran.err, &format!("The tenants share cpu={CAPACITY}00m"));
    ran.expect_success();
    assert_eq!(read_state().await, before);
}
