//! Checks `k8s/install --ha`, and the commands of `docs/operation/high-availability.md`.

mod failovers;
mod members;

use std::path::Path;

use serde_json::Value;

use self::members::await_all_members;
use crate::{
    alerts::Webhook,
    installer::{TAG, check_first_run_with, install, list_pod_ids, read_secrets},
    load::{count_ballots, run_under_load},
    passwords::{check_logins, read_passwords},
    step,
    user::{User, assert_says, await_ok, read_commands},
};

const GUIDE: &str = "high-availability.md";

pub async fn check_ha(user: &User, programs: &Path) {
    user.cluster.load_marea(programs, TAG);
    user.cluster.load_stand_ins("mongosh");
    user.cluster.load_stand_ins("monitoring");
    let webhook = Webhook::start().await;

    let options = format!("--ha --timeout 1200 --alerts {}", webhook.build_url("ha"));
    step(
        "one command installs Marea",
        check_first_run_with(user, &options),
    )
    .await;
    step("the stores have all members", await_all_members(user)).await;
    step("each service has two pods", check_replicas(user)).await;
    step("Prometheus sees all members", check_prometheus(user)).await;
    step("later runs keep the choice", check_later_runs(user)).await;
    print_memory(user).await;

    // On a busy machine, the load lasts long enough to fill the usual quota.
    user.kubectl(r#"--namespace demo patch quota tenant --patch {"spec":{"hard":{"count/configmaps":"5000"}}}"#).await;
    // Further pods would only take the CPU that an audit needs to settle.
    user.kubectl(r#"patch hpa tally --patch {"spec":{"maxReplicas":2}}"#)
        .await;

    let kills = Box::pin(failovers::kill_each_leader(user));
    step(
        "killed members lose nothing",
        run_under_load(user, "kills", kills),
    )
    .await;
    print_memory(user).await;
    step(
        "two masters of Redis do not stay on one host",
        failovers::check_spreading(user),
    )
    .await;
    step(
        "the password changes under load",
        run_under_load(user, "password", change_password(user)),
    )
    .await;

    let counted = count_ballots(user, "bands").await;
    step(
        "the stores return with new addresses and keys",
        follow_guide(user, "Change the keys"),
    )
    .await;
    step(
        "members with empty volumes join again",
        follow_guide(user, "Replace a lost volume"),
    )
    .await;
    assert_eq!(count_ballots(user, "bands").await, counted);

    let add_team = async {
        assert_says(
            &user
                .run_in_repository("k8s/team lab")
                .await
                .expect_success(),
            "mrt_",
        )
    };
    step(
        "one command adds a team",
        run_under_load(user, "team", add_team),
    )
    .await;
}

async fn check_replicas(user: &User) {
    let columns = "--no-headers -o custom-columns=:.metadata.name,:.status.readyReplicas";
    let services = user
        .kubectl(&format!(
            "get deployments --selector marea.dev/part=service {columns}"
        ))
        .await;
    let front = user
        .kubectl(&format!("get deployment front {columns}"))
        .await;

    assert_eq!(services.lines().count(), 9, "{services}");
    for line in services.lines().chain(front.lines()) {
        let ready = line
            .split_whitespace()
            .nth(1)
            .and_then(|ready| ready.parse::<u32>().ok());
        assert!(ready >= Some(2), "{line}");
    }
}

async fn check_prometheus(user: &User) {
    members::await_metric(user, "sum(up{job='rabbitmq'})", 3).await;
    members::await_metric(user, "sum(up{job='ready-stores'})", 12).await;
    members::await_metric(user, "count(marea:service_backlog:min)", 4).await;
}

async fn check_later_runs(user: &User) {
    let before = (read_secrets(user).await, list_pod_ids(user).await);

    let refused = install(user, "--tag other --no-ha --alerts off").await;
    assert_says(&refused.err, "--no-ha cannot convert its data");
    assert_eq!(refused.code, Some(1));

    let repeated = install(user, &format!("--tag {TAG}")).await;
    assert_says(
        &repeated.err,
        "mongodb on node, rabbitmq on node, redis on node",
    );
    repeated.expect_success();

    assert_eq!((read_secrets(user).await, list_pod_ids(user).await), before);
}

/// Prints the working set of the pods, which the guide quotes.
async fn print_memory(user: &User) {
    let summary = user
        .kubectl("get --raw /api/v1/nodes/node/proxy/stats/summary?only_cpu_and_memory=true")
        .await;
    let summary: Value = serde_json::from_str(&summary).expect("JSON");
    let pods = summary["pods"].as_array().expect("a list of pods");

    for prefix in ["rabbitmq-", "redis-", "mongodb-", ""] {
        let bytes: u64 = pods
            .iter()
            .filter(|pod| pod["podRef"]["namespace"] == "marea")
            .filter(|pod| {
                pod["podRef"]["name"]
                    .as_str()
                    .is_some_and(|name| name.starts_with(prefix))
            })
            .filter_map(|pod| pod["memory"]["workingSetBytes"].as_u64())
            .sum();
        println!("the pods {prefix}* use {} MiB", bytes >> 20);
    }
}

async fn change_password(user: &User) {
    let old = read_passwords(user).await;
    user.run_in_repository("k8s/change-password stores")
        .await
        .expect_success();
    check_logins(user, &old[0]).await;

    // The replicas have to log in again.
    for pod in user.list_pods("redis").await {
        members::ask_redis(user, &pod, "client kill type replica")
            .await
            .expect("it has the new password");
    }
    await_all_members(user).await;
}

async fn follow_guide(user: &User, heading: &str) {
    user.run_in_repository(&read_commands(GUIDE, heading).join("\n"))
        .await
        .expect_success();
    await_all_members(user).await;

    await_ok("marea doctor succeeds", async || {
        user.marea("doctor").await.into_result()
    })
    .await;
}
