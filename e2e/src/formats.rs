//! Checks an upgrade that changes the stored format, and one that does not.

use std::{collections::BTreeSet, time::Duration};

use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::{
    load::{cast, read_state},
    user::{User, await_ok},
};

/// Label with the stored format.
const FORMAT: &str = "marea.dev/format";
/// Number of votes that wait in the queues.
pub const WAITING_VOTES: u64 = 500;
/// Services that consume a queue, each with the tasks that wait for it.
const WAITING_TASKS: [(&str, [&str; 2]); 2] = [
    ("cluster-applier", ["checked-1", "checked-2"]),
    ("yaml-manager", ["unchecked-1", "unchecked-2"]),
];
/// Pause between two lists of the pods. A pod takes more than 5 s to stop.
const LIST_PAUSE: Duration = Duration::from_millis(500);

/// A pod of a service.
#[derive(Debug)]
struct Pod {
    service: String,
    /// Empty without the label.
    format: String,
    has_node: bool,
    is_serving: bool,
}

/// Returns patches that remove everything about formats from the services, as in the manifests of 0.7.0.
pub fn describe_patches_without_format() -> [Value; 2] {
    let container =
        json!({"name": "service", "env": [{"name": "MAREA_STORED_FORMAT", "$patch": "delete"}]});
    let spec = json!({"template": {"spec": {"containers": [container]}}});
    let variable = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "any"}, "spec": spec});

    let paths = [
        "/metadata/labels/marea.dev~1format",
        "/spec/template/metadata/labels/marea.dev~1format",
        "/spec/template/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution",
    ];
    let removals = json!(paths.map(|path| json!({"op": "remove", "path": path})));

    let target = json!({"kind": "Deployment", "labelSelector": "marea.dev/part=service"});
    [variable, removals].map(|patch| json!({"target": target, "patch": patch.to_string()}))
}

/// Leaves votes and tasks in the queues. Their consumers stay down until an upgrade replaces their images.
pub async fn fill_queues(user: &User) {
    for (service, tasks) in WAITING_TASKS {
        break_service(user, service).await;
        for name in tasks {
            let container = json!({"name": "work", "image": "busybox:1", "command": ["true"]});
            let spec = json!({"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}});
            let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec});
            user.write(&format!("{name}.yaml"), &job.to_string());
            user.marea(&format!("apply -f {name}.yaml --name {name}"))
                .await
                .expect_success();
        }
        await_messages(user, &format!("marea.{service}"), tasks.len()).await;
    }

    break_service(user, "tally").await;
    cast(
        user,
        (0..WAITING_VOTES).map(|number| format!("waiting-{number}")),
    )
    .await;
    await_messages(user, "marea.ballots.votes", 1).await;
}

async fn break_service(user: &User, service: &str) {
    user.kubectl(&format!("scale deployment/{service} --replicas 0"))
        .await;
    await_ok("the consumer has stopped", async || {
        let pods = user.list_pods(service).await;
        if pods.is_empty() {
            Ok(())
        } else {
            Err(pods.join(" "))
        }
    })
    .await;
    user.kubectl(&format!(
        "set image deployment/{service} service=localhost/missing"
    ))
    .await;
    user.kubectl(&format!("scale deployment/{service} --replicas 1"))
        .await;
}

/// Waits until the queues whose names begin like this have at least this many messages.
async fn await_messages(user: &User, queues: &str, least: usize) {
    await_ok("the messages wait", async || {
        let listed = user
            .kubectl("exec rabbitmq-0 -- rabbitmqctl list_queues --silent name messages")
            .await;
        let depths = listed.lines().filter(|line| line.starts_with(queues));
        let waiting: usize = depths
            .filter_map(|line| line.split_whitespace().nth(1)?.parse::<usize>().ok())
            .sum();
        if waiting >= least {
            Ok(())
        } else {
            Err(listed)
        }
    })
    .await;
}

/// Checks that each task that has waited is done, and that its Job has run once.
pub async fn check_waiting_tasks(user: &User) {
    for name in WAITING_TASKS.iter().flat_map(|(_, tasks)| tasks) {
        await_ok(&format!("{name} is DONE"), async || {
            let state = read_state(user, name).await;
            if state == "DONE" {
                Ok(())
            } else {
                Err(state.to_string())
            }
        })
        .await;

        let phases = format!(
            "--namespace demo get pods --selector job-name={name} -o jsonpath={{..status.phase}}"
        );
        assert_eq!(
            user.kubectl(&phases).await,
            "Succeeded",
            "the pods of {name}"
        );
    }
}

/// Runs an upgrade, and checks that the new pods wait until the last old one is gone.
pub async fn check_change_of_format(
    user: &User,
    namespace: &str,
    upgrade: impl Future<Output = ()>,
) {
    let mut has_waited = false;
    watch_pods(user, namespace, upgrade, |pods| {
        let started: BTreeSet<_> = pods
            .iter()
            .filter(|pod| pod.has_node)
            .map(|pod| &pod.format)
            .collect();
        assert!(started.len() <= 1, "two formats run together: {pods:#?}");
        has_waited |= pods
            .iter()
            .any(|pod| !started.is_empty() && !started.contains(&pod.format));
    })
    .await;
    assert!(has_waited, "no new pod has waited for an old one");
}

/// Runs an upgrade, and checks that each service serves all the time.
pub async fn check_pod_by_pod(user: &User, namespace: &str, upgrade: impl Future<Output = ()>) {
    watch_pods(user, namespace, upgrade, |pods| {
        for Pod { service, .. } in pods {
            assert!(
                pods.iter()
                    .any(|pod| pod.service == *service && pod.is_serving),
                "{service} is down: {pods:#?}"
            );
        }
    })
    .await;
}

async fn watch_pods(
    user: &User,
    namespace: &str,
    work: impl Future<Output = ()>,
    mut check: impl FnMut(&[Pod]),
) {
    let list_services =
        "get deployments --selector marea.dev/part=service -o jsonpath={.items[*].metadata.name}";
    let services = user
        .kubectl(&format!("--namespace {namespace} {list_services}"))
        .await
        .replace(' ', ",");
    let selector = format!("app.kubernetes.io/name in ({services})");

    let end = CancellationToken::new();
    let working = async {
        Box::pin(work).await;
        end.cancel();
    };
    let watching = async {
        while !end.is_cancelled() {
            check(&list_pods(user, namespace, &selector).await);
            tokio::time::sleep(LIST_PAUSE).await;
        }
    };
    tokio::join!(working, watching);
}

async fn list_pods(user: &User, namespace: &str, selector: &str) -> Vec<Pod> {
    let mut command = user.command(
        "kubectl",
        &format!("--namespace {namespace} get pods -o json --selector"),
    );
    command.arg(selector);
    let listed: Value =
        serde_json::from_str(&crate::user::run(command).await.expect_success()).expect("JSON");

    let mut pods = vec![];
    for pod in listed["items"].as_array().expect("pods") {
        let (metadata, status) = (&pod["metadata"], &pod["status"]);
        // The scheduler does not wait for a pod whose containers have ended.
        if status["phase"] == "Succeeded" || status["phase"] == "Failed" {
            continue;
        }
        pods.push(Pod {
            service: metadata["labels"]["app.kubernetes.io/name"]
                .as_str()
                .expect("a name")
                .to_owned(),
            format: metadata["labels"][FORMAT]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            has_node: pod["spec"]["nodeName"].is_string(),
            is_serving: metadata["deletionTimestamp"].is_null()
                && status["containerStatuses"][0]["started"] == true,
        });
    }
    pods
}
