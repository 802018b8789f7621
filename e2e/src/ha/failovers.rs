//! Kills the leading member of each store, and checks that Marea works without it.

use serde_json::json;

use super::members::{
    ask_mongodb, ask_redis, await_all_members, await_metric, list_quorum_queues, list_redis_masters,
};
use crate::{
    faults::kill_named_pods,
    load::read_state,
    step,
    user::{User, await_ok},
};

/// Votes that have to be counted while a member is down.
const VOTES_PER_OUTAGE: u64 = 500;

pub async fn kill_each_leader(user: &User) {
    await_progress(user, "before-kills").await;

    kill_member(user, &find_ballot_leader(user).await).await;
    kill_member(user, &find_fullest_master(user).await).await;

    let primary = await_ok("the primary", async || {
        ask_mongodb(user, "db.hello().primary.split('.')[0]").await
    })
    .await;
    kill_member(user, primary.trim()).await;
}

/// Returns the pod that leads the first queue of ballots.
async fn find_ballot_leader(user: &User) -> String {
    let queues = await_ok("the queues", async || {
        list_quorum_queues(user, "leader").await
    })
    .await;
    let queue = queues.iter().find(|queue| {
        let words: Vec<_> = queue["name"].as_str().expect("a name").split('.').collect();
        matches!(words[..], ["marea", "ballots", _, "0"])
    });

    let leader = queue.expect("a queue of ballots")["leader"]
        .as_str()
        .expect("it has a leader");
    leader
        .split(['@', '.'])
        .nth(1)
        .expect("the name of a node")
        .to_owned()
}

async fn find_fullest_master(user: &User) -> String {
    let mut sizes = vec![];
    for pod in await_ok("the masters", async || list_redis_masters(user).await).await {
        let keys = ask_redis(user, &pod, "dbsize").await.expect("it answers");
        sizes.push((keys.trim().parse::<u64>().expect("a number"), pod));
    }

    sizes.into_iter().max().expect("three masters").1
}

/// Keeps the pod away until Marea has worked without it. Otherwise, a quick restart could hide a missing failover.
async fn kill_member(user: &User, pod: &str) {
    user.kubectl("cordon node").await;
    kill_named_pods(user, &[pod.to_owned()]).await;

    step(
        &format!("Marea works without {pod}"),
        await_progress(user, &format!("without-{pod}")),
    )
    .await;
    await_metric(user, "count(up{job='ready-stores'})", 11).await;
    assert_eq!(
        user.kubectl(&format!("get pod {pod} -o jsonpath={{.status.phase}}"))
            .await,
        "Pending"
    );

    user.kubectl("uncordon node").await;
    step(&format!("{pod} joins again"), await_all_members(user)).await;
}

/// Waits until a new task is done, and the votes of the load are being counted.
async fn await_progress(user: &User, name: &str) {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    user.write("progress.yaml", &object.to_string());
    let apply = format!("apply -f progress.yaml --name {name} --no-check");
    await_ok("a task is accepted", async || {
        user.marea(&apply).await.into_result()
    })
    .await;
    await_ok("the task is DONE", async || {
        let state = read_state(user, name).await;
        if state == "DONE" {
            Ok(())
        } else {
            Err(state.to_string())
        }
    })
    .await;

    let read_count = async || {
        let standings = user.ask_marea("contest standings bands").await?;
        standings["totals"]["counted"]
            .as_u64()
            .ok_or(standings.to_string())
    };
    let before = await_ok("the standings", read_count).await;
    await_ok("votes are counted", async || {
        let counted = read_count().await?;
        if counted >= before + VOTES_PER_OUTAGE {
            Ok(())
        } else {
            Err(format!("{counted} after {before}"))
        }
    })
    .await;
}

/// The cluster has one node, so each pod of Redis only claims to be on a host: two masters on the same one.
pub async fn check_spreading(user: &User) {
    let masters = await_ok("the masters", async || list_redis_masters(user).await).await;
    let neighbours = &masters[..2];
    for pod in user.list_pods("redis").await {
        let host = if neighbours.contains(&pod) {
            "shared"
        } else {
            &pod
        };
        ask_redis(user, &pod, &format!("config set availability-zone {host}"))
            .await
            .expect("it answers");
    }

    await_ok("a replica takes over", async || {
        let masters = list_redis_masters(user).await?;
        if neighbours.iter().all(|pod| masters.contains(pod)) {
            Err(format!("{masters:?}"))
        } else {
            Ok(())
        }
    })
    .await;
}
