//! Follows the README through `make stack`.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use serde_json::Value;
use testkit::{HANG_TIMEOUT, TIMED_OUT, assert_in_time, await_within, require_linux, workspace};
use tokio::time::sleep;

use crate::{logs, running::RunningStack};

/// Time in which a load must have added replicas.
const RISE_LIMIT: Duration = Duration::from_secs(120);
/// Pause between two looks, each of which starts programs.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// Tasks that are on their way while pods are deleted. Locust's own may be deleted before they are `DONE`.
const TASKS: usize = 20;

#[tokio::test]
#[ignore = "long"]
async fn the_readme_scales_the_stack_up_and_down_and_loses_nothing() {
    require_linux!("make stack");
    let stack = RunningStack::start().await;
    assert!(
        stack.output.contains("the nodes, and so the pods of tasks"),
        "{}",
        stack.output
    );
    // Installs Locust, so that this does not count as load.
    stack.run("make load ARGS=--version").await;

    let shop = check_task(&stack).await;
    let rejected = send_task(
        &stack,
        "wrong",
        "{apiVersion: v1, kind: Nothing, metadata: {name: a}}",
    )
    .await;
    let foreign = stack
        .run("curl -sS localhost:8080/tasks -H host:marea.example")
        .await;
    assert!(foreign.contains("only requests to localhost"), "{foreign}");

    let votes = read_commands("Count votes");
    let mut accepted = check_scaling(&stack, &votes[0], &["tally"]).await;
    let standings = stack.run(&votes[1]).await;
    assert!(
        standings.contains(&format!(" {accepted} votes")),
        "{standings}"
    );

    let tasks = read_commands("Watch it scale")
        .into_iter()
        .find(|command| command.contains("--tasks"))
        .unwrap();
    accepted += check_scaling(
        &stack,
        &tasks,
        &["yaml-manager", "cluster-applier", "status-worker"],
    )
    .await;
    let standings = read_json(&stack, "curl -sS localhost:8080/contests/bands/standings").await;
    assert_eq!(
        standings["totals"]["counted"], accepted,
        "{}",
        standings["totals"]
    );

    stack.run("marea contest close bands").await;
    let lines = logs::read_lines(&stack.log_folder());
    stack.interrupt().await;
    logs::check_in_opensearch(&lines, &shop, &rejected).await;
}

/// Returns the commands in a section of the README.
fn read_commands(heading: &str) -> Vec<String> {
    let readme = std::fs::read_to_string(workspace().join("README.md")).expect("the README");
    let section = readme
        .split("\n## ")
        .find(|section| section.starts_with(heading))
        .expect("it has the section");
    let blocks = section
        .split("```")
        .filter_map(|block| block.strip_prefix("sh\n"));
    blocks.flat_map(str::lines).map(str::to_owned).collect()
}

/// Applies the README's task, and returns its id.
async fn check_task(stack: &RunningStack) -> String {
    for command in read_commands("Apply manifests") {
        stack.run(&command).await;
    }
    stack.run("marea wait shop").await;
    for command in read_commands("Follow a repository") {
        stack.run(&command).await;
    }

    let status = read_json(stack, "curl -sS localhost:8080/status/shop").await;
    assert_eq!(
        (&status["state"], &status["live_revision"]),
        (&"DONE".into(), &2.into()),
        "{status}"
    );
    let id = status["id"].as_str().expect("a task has an id");

    assert!(stack.run("marea logs shop").await.contains("simulated"));
    assert!(
        stack
            .run("kubectl logs --selector app.kubernetes.io/name=entrypoint")
            .await
            .contains(id)
    );
    id.to_owned()
}

/// Runs a load. `ingest` and one of the consumers must gain replicas, and lose them afterwards. Deletes pods in between.
/// Returns the number of accepted votes.
async fn check_scaling(stack: &RunningStack, load: &str, consumers: &[&str]) -> u64 {
    let disturb = async {
        let rise = await_within("more replicas", HANG_TIMEOUT, await_rise(stack, consumers)).await;

        let mut tasks = vec![];
        for number in 0..TASKS {
            let name = format!("{}-{number}", consumers[0]);
            let manifest =
                format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}");
            tasks.push(send_task(stack, &name, &manifest).await);
            if number == 0 {
                delete_pods(stack, consumers).await;
            }
        }
        (rise, tasks)
    };
    let (output, (rise, tasks)) = tokio::join!(run_load(stack, load), disturb);
    println!("{output}\n`{load}`: more replicas after {rise:.0?}");

    let ended = Instant::now();
    for id in tasks {
        stack.run(&format!("marea wait {id}")).await;
        assert_eq!(
            read_json(stack, &format!("curl -sS localhost:8080/status/{id}")).await["state"],
            "DONE"
        );
    }
    await_within(
        "one replica of each service",
        HANG_TIMEOUT,
        await_fall(stack),
    )
    .await;
    println!(
        "one replica of each service after another {:.0?}",
        ended.elapsed()
    );

    let accepted = output
        .split_once("ballots for bands: ")
        .and_then(|(_, rest)| rest.split(' ').next());
    let accepted = accepted.expect("the load reports its votes");
    assert!(
        output.contains(&format!("{accepted} accepted, {accepted} counted\n")),
        "{output}"
    );
    assert_in_time("more replicas", rise, RISE_LIMIT);
    accepted.replace(',', "").parse().expect("a number")
}

/// Runs `make load`, which must succeed. On a busy machine, Marea refuses requests with 503 when it misses a deadline.
async fn run_load(stack: &RunningStack, load: &str) -> String {
    stack.try_run(load).await.unwrap_or_else(|output| {
        let faults = [
            "MISSING", "LOST", "FAILED", "REJECTED", "PENDING", "APPLYING", ": 502 ",
        ];
        let is_late = output.contains(": 503 ") && !faults.iter().any(|word| output.contains(word));
        panic!(
            "{}`{load}` failed:\n{output}",
            if is_late { TIMED_OUT } else { "" }
        )
    })
}

/// Deletes the oldest pod of `ingest`, and of each consumer. It spares a single `status-worker`, because the load's
/// requests for states would fail.
async fn delete_pods(stack: &RunningStack, consumers: &[&str]) {
    let ready = stack
        .run("kubectl get pods --sort-by .metadata.creationTimestamp | awk '/1\\/1/ { print $1 }'")
        .await;

    let mut command = "kubectl delete pod --wait=false --ignore-not-found".to_owned();
    for service in consumers.iter().chain(&["ingest"]) {
        let pods: Vec<_> = ready
            .lines()
            .filter(|pod| pod.starts_with(service))
            .collect();
        if *service != "status-worker" || pods.len() > 1 {
            command += &format!(" {}", pods[0]);
        }
    }
    println!("{}", stack.run(&command).await);
}

async fn await_rise(stack: &RunningStack, consumers: &[&str]) -> Duration {
    let began = Instant::now();
    let mut risen = BTreeSet::new();

    while !(risen.contains("ingest") && consumers.iter().any(|consumer| risen.contains(*consumer)))
    {
        sleep(LOOK_INTERVAL).await;
        for (service, replicas) in read_replicas(stack).await {
            if replicas.iter().all(|count| *count > 1) {
                risen.insert(service);
            }
        }
    }
    began.elapsed()
}

async fn await_fall(stack: &RunningStack) {
    while read_replicas(stack)
        .await
        .values()
        .any(|replicas| *replicas != [1, 1])
    {
        sleep(LOOK_INTERVAL).await;
    }
}

/// Returns the replicas of each service that has an autoscaler: according to `kubectl get hpa`, and to `/system`.
async fn read_replicas(stack: &RunningStack) -> BTreeMap<String, [u64; 2]> {
    let autoscalers = read_json(stack, "kubectl get hpa -o json").await;
    let system = read_json(stack, "marea system -o json").await;

    let mut replicas = BTreeMap::new();
    for autoscaler in autoscalers["items"].as_array().expect("a list") {
        let name = autoscaler["metadata"]["name"].as_str().expect("a name");
        let service = system["services"]
            .as_array()
            .expect("a list")
            .iter()
            .find(|service| service["name"] == name);
        let counts = [
            &autoscaler["status"]["currentReplicas"],
            &service.expect("/system has it")["replicas"],
        ];
        replicas.insert(
            name.to_owned(),
            counts.map(|count| count.as_u64().unwrap_or_default()),
        );
    }

    assert_eq!(replicas.len(), 7, "{replicas:?}");
    replicas
}

/// Sends a task that must be accepted, and returns its id.
async fn send_task(stack: &RunningStack, name: &str, manifest: &str) -> String {
    let command = format!(
        "curl -sS 'localhost:8080/yaml?name={name}' -H content-type:application/yaml -d '{manifest}'"
    );
    let answer = read_json(stack, &command).await;
    answer["id"]
        .as_str()
        .unwrap_or_else(|| panic!("{answer}"))
        .to_owned()
}

async fn read_json(stack: &RunningStack, command: &str) -> Value {
    let output = stack.run(command).await;
    serde_json::from_str(&output).unwrap_or_else(|error| panic!("`{command}`: {error}\n{output}"))
}
