//! Manifests of a computation that consists of one command: a coordinator, and workers with their scaling rule.

use domain::SourceFile;
use manifests::{
    annotations::{COMPUTATION, FROM, NEEDS, REPLACE, UPLOAD},
    parse_objects, to_yaml,
};
use serde_json::{Value, json};

use super::{DEFAULT_MAX_WORKERS, RunSpec};
use crate::{
    Workers,
    manifest_files::NO_PROGRESS_DEADLINE,
    pod::encode_resources,
    scaling_rule::{RUNNER_IDLE_TIME, write_queue_rule},
};

/// Environment variable with the [`RunSpec`] as JSON.
pub const SPEC_VARIABLE: &str = "MAREA_SPEC";
/// Folder in which the runner writes: its program and certificates in the init container, the files of the pieces
/// in a worker.
pub const RUNNER_FOLDER: &str = "/marea";
/// Folder in which a worker finds the program. Read-only, because a piece could otherwise replace it with one that
/// gets the credentials at the next start.
const PROGRAM_FOLDER: &str = "/marea-runner";
/// Exit code with which the coordinator reports a failed computation. After any other failure it starts again.
pub const FAILED_EXIT_CODE: u8 = 3;
/// Number of times that the coordinator may be killed or fail to reach a server.
const COORDINATOR_RETRIES: u32 = 50;
/// User of the commands by default. Stock images run as root, which most tenants may not use.
const DEFAULT_USER: u32 = 1_000;
/// User of Marea's images.
const RUNNER_USER: u32 = 65_532;

pub(super) fn write_manifests(spec: &RunSpec, runner_image: &str) -> Vec<SourceFile> {
    let workers = spec.run.workers.or(Workers::new(1, DEFAULT_MAX_WORKERS).ok()).expect("the default is valid");
    let coordinator = format!(
        "# Coordinator: puts one message per piece into the queue `work`, and collects the results. The task is DONE when
# it has ended. It reserves nothing, so that it also starts on a cluster that the workers have filled.
{}",
        to_yaml(&encode_coordinator(spec, runner_image))
    );
    let worker = format!(
        "# Workers: an init container copies the runner into the pod, which then runs one piece after the other.\n{}{}",
        to_yaml(&encode_worker(spec, runner_image, workers)),
        // After a lost connection, a worker holds a placeholder from another queue.
        write_queue_rule(&spec.run.name, workers, RUNNER_IDLE_TIME, "'*'")
    );
    let files = [("coordinator.yaml", coordinator), ("worker.yaml", worker)];
    files.map(|(name, content)| SourceFile { name: name.to_owned(), content }).into()
}

fn encode_coordinator(spec: &RunSpec, runner_image: &str) -> Value {
    let run = &spec.run;
    let container = json!({
        "name": "coordinator",
        "image": runner_image,
        "args": ["coordinate"],
        "env": [encode_spec(spec)],
        "resources": {"requests": {"cpu": "0", "memory": "0"}, "limits": {"memory": "512Mi"}},
        "securityContext": encode_container_security(),
        "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
    });
    let mut job = json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {
            "name": format!("{}-run", run.name),
            "annotations": {NEEDS: "rabbitmq, storage", REPLACE: "true", UPLOAD: run.upload},
        },
        "spec": {
            "backoffLimit": COORDINATOR_RETRIES,
            "podFailurePolicy": {"rules": [
                {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [FAILED_EXIT_CODE]}},
                {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]},
            ]},
            "template": {"spec": {
                "restartPolicy": "Never",
                "securityContext": encode_pod_security(RUNNER_USER),
                "containers": [container],
                "volumes": [{"name": "tmp", "emptyDir": {}}],
            }},
        },
    });
    if let Some(task) = spec.earlier_task {
        job["metadata"]["annotations"][FROM] = task.to_string().into();
    }
    if let Some(limit) = run.time_limit.as_deref().and_then(document::duration::parse) {
        job["spec"]["activeDeadlineSeconds"] = limit.as_secs().into();
    }
    job
}

fn encode_worker(spec: &RunSpec, runner_image: &str, workers: Workers) -> Value {
    let (run, name) = (&spec.run, format!("{}-worker", spec.run.name));
    let installer = json!({
        "name": "install-runner",
        "image": runner_image,
        "args": ["install"],
        // A pod reserves the larger of this and the worker's amounts.
        "resources": {"requests": {"cpu": "0", "memory": "0"}},
        "securityContext": encode_container_security(),
        "volumeMounts": [{"name": "runner", "mountPath": RUNNER_FOLDER}],
    });
    let worker = json!({
        "name": "worker",
        "image": run.image,
        "command": [format!("{PROGRAM_FOLDER}/runner"), "work"],
        "env": [encode_spec(spec), {"name": "SSL_CERT_FILE", "value": format!("{PROGRAM_FOLDER}/certificates.pem")}],
        "resources": encode_resources(run.cpu.as_deref(), run.memory.as_deref(), run.gpu),
        "securityContext": encode_container_security(),
        "volumeMounts": [
            {"name": "runner", "mountPath": PROGRAM_FOLDER, "readOnly": true},
            {"name": "marea", "mountPath": RUNNER_FOLDER},
            {"name": "tmp", "mountPath": "/tmp"},
        ],
    });
    let labels = json!({"app.kubernetes.io/name": name});
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "annotations": {NEEDS: "rabbitmq, storage", COMPUTATION: "command"}},
        "spec": {
            "replicas": workers.min(),
            "strategy": {"type": "Recreate"},
            "progressDeadlineSeconds": NO_PROGRESS_DEADLINE,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "enableServiceLinks": false,
                    "securityContext": encode_pod_security(run.user.unwrap_or(DEFAULT_USER)),
                    "initContainers": [installer],
                    "containers": [worker],
                    "volumes": (["runner", "marea", "tmp"].map(|name| json!({"name": name, "emptyDir": {}}))),
                },
            },
        },
    })
}

fn encode_spec(spec: &RunSpec) -> Value {
    // Kubernetes would replace `$(NAME)` and `$$` in the value. JSON has a dollar sign only within strings.
    let json = serde_json::to_string(spec).expect("a spec has only string keys").replace('$', "\\u0024");
    json!({"name": SPEC_VARIABLE, "value": json})
}

fn encode_pod_security(user: u32) -> Value {
    json!({"runAsNonRoot": user != 0, "runAsUser": user, "seccompProfile": {"type": "RuntimeDefault"}})
}

fn encode_container_security() -> Value {
    json!({"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}})
}

/// Returns the spec in the manifests of a task; `None` if it runs no such computation.
pub fn read_run_spec(files: &[SourceFile]) -> Option<RunSpec> {
    let files = files.iter().filter(|file| file.content.contains(SPEC_VARIABLE));
    let job = files.flat_map(|file| parse_objects(file).objects).find(|object| object["kind"] == "Job")?;
    let variables = job["spec"]["template"]["spec"]["containers"][0]["env"].as_array()?;
    let spec = variables.iter().find(|variable| variable["name"] == SPEC_VARIABLE)?;
    serde_json::from_str(spec["value"].as_str()?).ok()
}
