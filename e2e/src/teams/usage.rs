//! Compares `marea usage` with the times in the status of the pods.

use std::{collections::HashMap, fs};

use futures::future::join_all;
use jiff::Timestamp;
use testkit::Process;

use super::Person;
use crate::{
    faults::kill_pods,
    user::{User, await_ok},
};

/// Largest accepted difference, as a part of the pods' own figure.
const TOLERANCE: f64 = 0.05;
/// Requests of each pod except a coordinator: the defaults in a tenant's namespace.
const POD_CPU: f64 = 0.1;
const POD_GIB: f64 = 0.125;
/// Services that take part in runs and in their usage.
const SERVICES: [&str; 5] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
    "autoscaler",
];

/// Logs every change of the pods of tasks, also of those that are deleted before the end.
pub(super) struct PodWatch(Process);

impl PodWatch {
    pub(super) fn start(user: &User) -> Self {
        let fields = "{.metadata.namespace},{.metadata.uid},{.spec.containers[0].resources.requests.cpu},\
            {.status.startTime},{.status.containerStatuses[0].state.terminated.finishedAt},\
            {.status.initContainerStatuses[0].state.terminated.finishedAt}{'\\n'}";
        let words = format!(
            "get pods --all-namespaces --selector marea.dev/tenant --watch -o jsonpath={fields}"
        );
        Self(Process::start(
            "watch of pods",
            user.command("kubectl", &words),
            &user.cluster.home().join("pods.log"),
        ))
    }

    /// Returns the hours for which the pods of a namespace have run, without those that request nothing.
    fn count_hours(&self, namespace: &str) -> f64 {
        assert!(!self.0.has_ended(), "{}", self.0.tail());
        let log = fs::read_to_string(self.0.log()).expect("a file of our own is readable");
        let mut hours_by_pod = HashMap::new();
        for line in log.lines() {
            let fields: Vec<&str> = line.split(',').collect();
            let [own, uid, "100m", start, end, init_end] = fields[..] else {
                continue;
            };
            let parse = |time: &str| time.parse::<Timestamp>().ok();
            if let Some((start, end)) = parse(start).zip(parse(end).max(parse(init_end)))
                && own == namespace
            {
                hours_by_pod.insert(uid, end.duration_since(start).as_secs_f64() / 3600.0);
            }
        }
        hours_by_pod.values().sum()
    }
}

/// Kills the services at the same time. Then two workers of a team disappear while no service can see their end.
pub(super) async fn kill_services(team: &Person<'_>) {
    let user = team.user;
    join_all(SERVICES.map(async |name| kill_pods(user, &format!("deployment/{name}")).await)).await;

    user.kubectl("scale deployment cluster-applier --replicas 0")
        .await;
    await_ok("cluster-applier has ended", async || {
        let pods = user.list_pods("cluster-applier").await;
        if pods.is_empty() {
            Ok(())
        } else {
            Err(pods.join(" "))
        }
    })
    .await;
    let workers = Vec::from_iter(team.list_workers("long").await);
    assert!(workers.len() >= 2, "the run has ended too early");
    team.kubectl(&format!("delete pods {} {}", workers[0], workers[1]))
        .await;
    user.kubectl("scale deployment cluster-applier --replicas 1")
        .await;
}

pub(super) async fn check_usage(watch: &PodWatch, teams: [&Person<'_>; 2]) {
    for team in teams {
        await_ok("the pods have ended", async || {
            let pods = team
                .kubectl("get pods --field-selector status.phase!=Succeeded,status.phase!=Failed")
                .await;
            if pods.is_empty() { Ok(()) } else { Err(pods) }
        })
        .await;

        let summary = await_ok("usage matches the pods", async || {
            let hours = watch.count_hours(team.tenant);
            let report = team.ask_marea("usage").await;
            let compare = |resource: &str, per_pod: f64| {
                let reported = report["total"]["hours"][resource]
                    .as_f64()
                    .expect("a report has its total");
                reported / (hours * per_pod) - 1.0
            };
            let differences = [compare("cpu", POD_CPU), compare("gib", POD_GIB)];

            let summary = format!(
                "{}: {hours:.4} pod hours; usage differs by {differences:.4?}",
                team.tenant
            );
            if differences.iter().all(|part| part.abs() <= TOLERANCE) {
                Ok(summary)
            } else {
                Err(summary)
            }
        })
        .await;
        println!("{summary}");
    }

    let administrator = Person::administrator(teams[0].user);
    let report = administrator.ask_marea("usage --by tenant,task").await;
    let has_deleted_run = report["rows"].as_array().is_some_and(|rows| {
        rows.iter()
            .any(|row| row["tenant"] == "beta" && row["task"] == "rival")
    });
    assert!(has_deleted_run, "{report}");

    println!(
        "{}",
        administrator
            .marea("usage --by tenant,task")
            .await
            .expect_success()
    );
}
