use std::{path::PathBuf, time::Duration};

use k8s_openapi::api::{
    apps::v1::Deployment,
    batch::v1::Job,
    core::v1::{ConfigMap, Pod, Secret},
};
use kube::api::{Api, DeleteParams, ListParams, PostParams};
use serde_json::{Value, json};
use testkit::{Kubernetes, KubernetesOptions, PodRunner, until};

const SOON: Duration = Duration::from_secs(90);
const NAMESPACE: &str = "programs";

/// Fails once, and then checks its variables and files.
const JOB: &str = r#"
[ -e started ] || { touch started; exit 1; }
[ "$FROM_MAP-$FROM_SECRET-$1" = a-b-a ] && [ "$(cat "$2")" = text ]
"#;
/// Runs until it is stopped.
const SERVER: &str = "trap 'echo stopped; exit' TERM; echo started; while :; do sleep 0.1; done";

fn object<T: serde::de::DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).expect("an object of this kind")
}

async fn start_cluster() -> Option<(Kubernetes, PodRunner)> {
    let options = KubernetesOptions {
        ends_pods: false,
        ..KubernetesOptions::default()
    };
    let cluster = Kubernetes::start(options).await?;
    cluster.create_namespace(NAMESPACE).await;
    let runner = PodRunner::start(
        &cluster,
        NAMESPACE,
        &[("shell:1", PathBuf::from("/bin/sh"))],
    )
    .await;
    Some((cluster, runner))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn programs_of_pods_run_restart_and_stop_like_containers() {
    let Some((cluster, runner)) = start_cluster().await else {
        return;
    };
    let client = cluster.client().await;
    check_job(&client)
        .await
        .unwrap_or_else(|e| panic!("{e}\n{}", runner.tails()));
    check_server(&client, &runner)
        .await
        .unwrap_or_else(|e| panic!("{e}\n{}", runner.tails()));
}

async fn check_job(client: &kube::Client) -> Result<(), String> {
    let (maps, secrets): (Api<ConfigMap>, Api<Secret>) = (
        Api::namespaced(client.clone(), NAMESPACE),
        Api::namespaced(client.clone(), NAMESPACE),
    );
    let map =
        object(json!({"metadata": {"name": "map"}, "data": {"FROM_MAP": "a", "file": "text"}}));
    maps.create(&PostParams::default(), &map)
        .await
        .expect("created");
    let secret =
        object(json!({"metadata": {"name": "secret"}, "stringData": {"FROM_SECRET": "b"}}));
    secrets
        .create(&PostParams::default(), &secret)
        .await
        .expect("created");
    let container = json!({"name": "main", "image": "shell:1", "args": ["-c", JOB, "job", "$(FROM_MAP)", "/input/file"],
        "envFrom": [{"configMapRef": {"name": "map"}}, {"secretRef": {"name": "secret"}}],
        "volumeMounts": [{"name": "input", "mountPath": "/input"}]});
    let pod = json!({"restartPolicy": "OnFailure", "containers": [container],
        "volumes": [{"name": "input", "configMap": {"name": "map"}}]});
    let jobs: Api<Job> = Api::namespaced(client.clone(), NAMESPACE);
    let job = object(json!({"metadata": {"name": "once"}, "spec": {"template": {"spec": pod}}}));
    jobs.create(&PostParams::default(), &job)
        .await
        .expect("created");
    let complete = || async {
        let status = jobs
            .get("once")
            .await
            .map_err(|e| e.to_string())?
            .status
            .unwrap_or_default();
        if status.succeeded == Some(1) {
            Ok(())
        } else {
            Err(format!("{status:?}"))
        }
    };
    until("the Job to complete", SOON, complete).await
}

async fn check_server(client: &kube::Client, runner: &PodRunner) -> Result<(), String> {
    let (deployments, pods): (Api<Deployment>, Api<Pod>) = (
        Api::namespaced(client.clone(), NAMESPACE),
        Api::namespaced(client.clone(), NAMESPACE),
    );
    let container = json!({"name": "main", "image": "shell:1", "args": ["-c", SERVER]});
    let template =
        json!({"metadata": {"labels": {"app": "server"}}, "spec": {"containers": [container]}});
    let spec = json!({"replicas": 1, "selector": {"matchLabels": {"app": "server"}}, "template": template});
    let deployment = object(json!({"metadata": {"name": "server"}, "spec": spec}));
    deployments
        .create(&PostParams::default(), &deployment)
        .await
        .expect("created");
    let starts = |pod: &str| runner.log(pod).matches("started").count();
    let running = || async {
        let running = runner.running();
        running
            .iter()
            .find(|pod| starts(pod) == 1)
            .cloned()
            .ok_or(format!("{running:?}"))
    };
    let pod = until("the server to start", SOON, running).await?;
    runner.kill(&pod);
    let restarted = || async {
        (starts(&pod) == 2)
            .then_some(())
            .ok_or_else(|| runner.log(&pod))
    };
    until("the killed server to start again", SOON, restarted).await?;

    deployments
        .delete("server", &DeleteParams::default())
        .await
        .expect("deleted");
    let gone = || async {
        let left = pods
            .list(&ListParams::default().labels("app=server"))
            .await
            .map_err(|e| e.to_string())?;
        if left.items.is_empty() {
            Ok(())
        } else {
            Err(format!("{} left", left.items.len()))
        }
    };
    until("the pod to be removed", SOON, gone).await?;
    if runner.log(&pod).ends_with("stopped\n") {
        Ok(())
    } else {
        Err(runner.log(&pod))
    }
}
