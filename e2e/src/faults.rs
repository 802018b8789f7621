//! Kills the pods of an installation.

use std::fs;

use crate::user::{User, await_ok};

/// Marea's services, its proxy, and its stores.
const WORKLOADS: [&str; 14] = [
    "deployment/entrypoint",
    "deployment/yaml-manager",
    "deployment/cluster-applier",
    "deployment/status-worker",
    "deployment/ingest",
    "deployment/tally",
    "deployment/console",
    "deployment/autoscaler",
    "deployment/versions",
    "deployment/front",
    "statefulset/rabbitmq",
    "statefulset/redis",
    "statefulset/mongodb",
    "statefulset/s3",
];

/// Kills the pods of one workload after the other, without a chance to finish their work, and waits for new ones.
pub async fn kill_each_pod(user: &User) {
    for workload in WORKLOADS {
        kill_pods(user, workload).await;
    }
    await_ok("marea doctor succeeds", async || {
        let ran = user.marea("doctor").await;
        (ran.code == Some(0)).then_some(()).ok_or(ran.out)
    })
    .await;
}

/// Kills the pods of a workload, such as `deployment/tally`, and waits for a new one.
pub async fn kill_pods(user: &User, workload: &str) {
    let name = workload.split_once('/').expect("a kind and a name").1;
    kill_named_pods(user, &user.list_pods(name).await).await;
    await_ok(&format!("{name} has a new pod"), async || {
        let ready = user
            .kubectl(&format!(
                "get {workload} -o jsonpath={{.status.readyReplicas}}"
            ))
            .await;
        (!ready.is_empty())
            .then_some(())
            .ok_or("none is ready".to_owned())
    })
    .await;
}

/// Kills all processes of these pods, and deletes the pods.
pub async fn kill_named_pods(user: &User, pods: &[String]) {
    let node = &user.cluster.node;
    let mut processes = node.find_processes("");
    // Not by their variables, which some servers overwrite to change their title.
    processes.retain(|process| {
        let host = fs::read_to_string(format!("/proc/{}/root/etc/hostname", process.pid))
            .unwrap_or_default();
        pods.iter().any(|pod| pod == host.trim())
    });
    assert!(!processes.is_empty(), "no process of {pods:?}");
    processes
        .iter()
        .for_each(|process| node.kill_process(process.pid));
    user.kubectl(&format!("delete pod {} --grace-period 1", pods.join(" ")))
        .await;
}
