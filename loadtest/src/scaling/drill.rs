//! Upgrades Marea while users work: replaces every service, with old and new processes side by side, and then drains a
//! node.

use std::{collections::BTreeSet, path::Path, time::Duration};

use anyhow::{Result, ensure};

use super::{
    cluster::Cluster,
    observe::SERVICES,
    scaler::Scaler,
    study::{RequestStats, run_locust},
};

/// Number of simulated users.
const USERS: u32 = 40;
/// Pods per service, the minimum in the base.
const PODS: &str = "2";
/// Tag of the overlay's images, which are this build.
const OWN_TAG: &str = "dev";
/// Tag of the other build's images.
const OTHER_TAG: &str = "other";
/// Time limit for a rollout.
const ROLLOUT_TIMEOUT: &str = "--timeout=180s";
/// Time limit for finishing all accepted work.
const END_TIMEOUT: Duration = Duration::from_secs(120);
/// Tasks per page.
const PAGE: usize = 200;

/// Runs the drill for this many seconds of load, which must be longer than the upgrade. With a folder of another
/// build's programs, each service starts as that build and is replaced by this one. Both need the same stored format.
///
/// # Errors
/// Fails if something does not start, a rollout does not finish, or work is lost.
pub async fn measure(seconds: u32, think: &str, other: Option<&Path>) -> Result<()> {
    let cluster = Box::pin(Cluster::start(Scaler::None)).await?;
    if let Some(other) = other {
        switch_build(&cluster, other).await?;
    }

    let before = count_votes(&cluster).await?;
    let (statistics, replaced) = tokio::try_join!(
        run_locust(&cluster, USERS, seconds, think),
        replace_services(&cluster, other.is_some())
    )?;

    let (requests, failures) = statistics.iter().fold((0, 0), |(n, bad), request| {
        (n + request.num_requests, bad + request.num_failures)
    });
    let votes = count_accepted(&statistics, "POST /votes");

    testkit::until("all accepted work to finish", END_TIMEOUT, || async {
        let counted = count_votes(&cluster).await? - before;
        let open = count_open_tasks(&cluster).await?;
        ensure!(counted == votes, "{counted} of {votes} votes were counted");
        ensure!(open == 0, "{open} tasks have not ended");
        Ok(())
    })
    .await
    .map_err(anyhow::Error::msg)?;

    println!(
        "replaced {replaced} processes and drained a node while {USERS} users sent {requests} requests: \
         {failures} failed, {} tasks ended, {votes} votes were counted, none was lost or counted twice",
        count_accepted(&statistics, "POST /yaml")
    );
    Ok(())
}

/// Switches every service to the build in this folder, under an image tag of its own.
async fn switch_build(cluster: &Cluster, other: &Path) -> Result<()> {
    let folder = std::fs::canonicalize(other)?;
    ensure!(
        folder.join("entrypoint").exists(),
        "{} has no programs of Marea",
        folder.display()
    );

    cluster.stack.pods.provide(OTHER_TAG, &folder);
    for service in SERVICES {
        set_tag(cluster, service, OTHER_TAG).await?;
    }
    wait_for_rollouts(cluster).await
}

async fn set_tag(cluster: &Cluster, service: &str, tag: &str) -> Result<()> {
    let image = format!("service=marea/{service}:{tag}");
    cluster
        .kubectl(&["set", "image", &format!("deployment/{service}"), &image])
        .await
}

/// Scales each service to two pods, replaces them one service at a time, and drains a node. If `is_switched`, they run
/// another build until then. Returns the number of processes, which must all be new.
async fn replace_services(cluster: &Cluster, is_switched: bool) -> Result<usize> {
    for service in SERVICES {
        cluster
            .kubectl(&[
                "scale",
                &format!("deployment/{service}"),
                "--replicas",
                PODS,
            ])
            .await?;
    }
    wait_for_rollouts(cluster).await?;
    let old: BTreeSet<String> = SERVICES
        .into_iter()
        .flat_map(|service| cluster.stack.pods.urls(service))
        .collect();
    for service in SERVICES {
        if is_switched {
            set_tag(cluster, service, OWN_TAG).await?;
        } else {
            cluster
                .kubectl(&["rollout", "restart", &format!("deployment/{service}")])
                .await?;
        }
        wait_for_rollout(cluster, service).await?;
    }

    let drain = [
        "drain",
        "node-0",
        "--ignore-daemonsets",
        "--delete-emptydir-data",
        "--force",
        ROLLOUT_TIMEOUT,
    ];
    cluster.kubectl(&drain).await?;
    wait_for_rollouts(cluster).await?;
    let new: Vec<String> = SERVICES
        .into_iter()
        .flat_map(|service| cluster.stack.pods.urls(service))
        .collect();
    ensure!(
        new.iter().all(|url| !old.contains(url)),
        "some of {old:?} still serve: {new:?}"
    );
    Ok(new.len())
}

async fn wait_for_rollouts(cluster: &Cluster) -> Result<()> {
    for service in SERVICES {
        wait_for_rollout(cluster, service).await?;
    }
    Ok(())
}

async fn wait_for_rollout(cluster: &Cluster, service: &str) -> Result<()> {
    cluster
        .kubectl(&[
            "rollout",
            "status",
            &format!("deployment/{service}"),
            ROLLOUT_TIMEOUT,
        ])
        .await
}

fn count_accepted(statistics: &[RequestStats], name: &str) -> u64 {
    let its = statistics.iter().filter(|request| request.name == name);
    its.map(|request| request.num_requests - request.num_failures)
        .sum()
}

async fn count_votes(cluster: &Cluster) -> Result<u64> {
    Ok(cluster.client.standings("bands", &[]).await?.totals.counted)
}

/// Returns the number of unfinished tasks.
async fn count_open_tasks(cluster: &Cluster) -> Result<usize> {
    let mut open = 0;
    let mut cursor = None::<String>;
    loop {
        let page = cluster
            .client
            .list_tasks(client::TaskFilter::default(), cursor.as_deref(), PAGE)
            .await?;
        open += page
            .tasks
            .iter()
            .filter(|task| !task.state.is_final())
            .count();
        match page.next {
            Some(next) => cursor = Some(next),
            None => return Ok(open),
        }
    }
}
