//! Manifests of a computation that consists of one command: a coordinator, and workers with their scaling rule.

use manifests::{
    annotations::{COMPUTATION, FROM, NEEDS, PRIORITY, QUEUE_LABEL, REPLACE, UPLOAD},
    parse_objects, to_yaml,
};
use serde_json::{Value, json};
use task_model::SourceFile;

use super::{
    DEFAULT_MAX_WORKERS, Installation, RunSpec, placement::list_lost_node_tolerations,
    resources::read_amount,
};
use crate::{
    Workers,
    manifest_files::NO_PROGRESS_DEADLINE,
    pod::encode_resources,
    scaling_rule::{name_workers, write_demand_rules},
};

/// Environment variable with the [`RunSpec`] as JSON.
pub const SPEC_VARIABLE: &str = "MAREA_SPEC";
/// Environment variable with the size of a worker, from 0.
pub const SIZE_VARIABLE: &str = "MAREA_WORKER_SIZE";
/// Environment variable with the name of a worker's queue in Kueue; empty without Kueue.
pub const QUEUE_VARIABLE: &str = "MAREA_WORKER_QUEUE";
/// Folder in which the runner writes: its programs and certificates in the init container, the files of the pieces
/// in a worker.
pub const RUNNER_FOLDER: &str = "/marea";
/// Folder in which a worker finds the programs. Read-only, because a piece could otherwise replace the runner with a
/// program that gets the credentials at the next start.
pub const PROGRAM_FOLDER: &str = "/marea-runner";
/// Number of times that the coordinator may be killed, be evicted, or fail to reach a server.
const COORDINATOR_RETRIES: u32 = 100;
const COORDINATOR_MEMORY: &str = "512Mi";
/// User of the commands by default. Stock images run as root, which most tenants may not use.
const DEFAULT_USER: u32 = 1_000;
/// User of Marea's images.
const RUNNER_USER: u32 = 65_532;

/// Returns the coordinator's file, and then that of the workers.
pub(super) fn write_manifests(spec: &RunSpec, installation: &Installation) -> Vec<SourceFile> {
    let workers = spec
        .run
        .options
        .workers
        .or(Workers::new(1, DEFAULT_MAX_WORKERS).ok())
        .expect("the default is valid");

    let coordinator = format!(
        "# Coordinator: puts one message per piece into the queue `work`, and collects the results. The task ends with it.
# It reserves as little as possible, so that it also starts on a cluster that the workers have filled.
{}",
        to_yaml(&encode_coordinator(spec, installation))
    );

    let sizes: Vec<String> = (0..spec.count_sizes())
        .map(|size| to_yaml(&encode_workers(spec, installation, workers, size)))
        .collect();
    let worker = format!(
        "# Workers: an init container copies the runner into the pod, which then runs one piece after the other. Further
# Deployments have more memory, and get only the pieces that need it.
{}{}",
        sizes.join("---\n"),
        write_demand_rules(&spec.run.name, workers, spec.count_sizes())
    );

    let files = [("coordinator.yaml", coordinator), ("worker.yaml", worker)];
    files
        .map(|(name, content)| SourceFile {
            name: name.to_owned(),
            content,
        })
        .into()
}

/// Returns true for the manifests of a revision without workers, which has kept the complete start of the one before.
pub fn is_repetition(files: &[SourceFile]) -> bool {
    matches!(files, [only] if only.name == "coordinator.yaml")
}

/// Returns the lowest requests that the namespace accepts.
fn encode_least_requests(installation: &Installation) -> Value {
    let least = |resource: &str| {
        installation
            .limits
            .min
            .get(resource)
            .map_or("0", String::as_str)
    };
    json!({"cpu": least("cpu"), "memory": least("memory")})
}

/// The Job has no `podFailurePolicy`, because Kubernetes would then never replace a pod on a lost node. So a coordinator
/// also succeeds if its run fails, and `cluster-applier` reads the outcome.
fn encode_coordinator(spec: &RunSpec, installation: &Installation) -> Value {
    let run = &spec.run;
    let limits = &installation.limits;
    let lower = limits
        .max
        .get("memory")
        .filter(|max| read_amount(max) < read_amount(COORDINATOR_MEMORY));
    let higher = limits
        .min
        .get("memory")
        .filter(|min| read_amount(min) > read_amount(COORDINATOR_MEMORY));
    let memory = lower.or(higher).map_or(COORDINATOR_MEMORY, String::as_str);

    let container = json!({
        "name": "coordinator",
        "image": installation.runner_image,
        "args": ["coordinate"],
        "env": [encode_spec(spec)],
        "resources": {"requests": encode_least_requests(installation), "limits": {"memory": memory}},
        "securityContext": encode_container_security(),
        "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
    });

    let mut job = json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {
            "name": format!("{}-run", run.name),
            "annotations": {NEEDS: "rabbitmq, storage", REPLACE: "true", UPLOAD: run.options.upload},
        },
        "spec": {
            "backoffLimit": COORDINATOR_RETRIES,
            "template": {"spec": {
                "restartPolicy": "Never",
                "securityContext": encode_pod_security(RUNNER_USER),
                "tolerations": list_lost_node_tolerations(),
                "containers": [container],
                "volumes": [{"name": "tmp", "emptyDir": {}}],
            }},
        },
    });

    if let Some(task) = spec.earlier_task {
        job["metadata"]["annotations"][FROM] = task.to_string().into();
    }
    if let Some(limit) = run.options.parse_time_limit() {
        job["spec"]["activeDeadlineSeconds"] = limit.as_secs().into();
    }
    job
}

fn encode_workers(
    spec: &RunSpec,
    installation: &Installation,
    workers: Workers,
    size: u8,
) -> Value {
    let name = name_workers(&spec.run.name, size);
    let labels = json!({"app.kubernetes.io/name": name});
    // Idle workers end within seconds, so these protect only busy ones.
    let annotations = json!({"cluster-autoscaler.kubernetes.io/safe-to-evict": "false", "karpenter.sh/do-not-disrupt": "true"});

    let mut deployment = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "annotations": {NEEDS: "rabbitmq, storage", COMPUTATION: "command"}},
        "spec": {
            "replicas": if size == 0 { workers.min() } else { 0 },
            // `Recreate` would wait for ever for the pods on a lost node.
            "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": "100%"}},
            "progressDeadlineSeconds": NO_PROGRESS_DEADLINE,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels, "annotations": annotations},
                "spec": encode_worker_pod(spec, installation, size),
            },
        },
    });

    if let Some(priority) = spec.run.options.priority {
        deployment["metadata"]["annotations"][PRIORITY] = priority.as_str().into();
    }
    deployment
}

fn encode_worker_pod(spec: &RunSpec, installation: &Installation, size: u8) -> Value {
    let run = &spec.run;
    let mut volumes: Vec<Value> = ["runner", "marea", "tmp"]
        .map(|name| json!({"name": name, "emptyDir": {}}))
        .into();
    // The container runtime's own has 64 MiB. This one counts as memory of the worker.
    volumes.push(json!({"name": "shm", "emptyDir": {"medium": "Memory"}}));
    let mut mounts = vec![
        json!({"name": "runner", "mountPath": PROGRAM_FOLDER, "readOnly": true}),
        json!({"name": "marea", "mountPath": RUNNER_FOLDER}),
        json!({"name": "tmp", "mountPath": "/tmp"}),
        json!({"name": "shm", "mountPath": "/dev/shm"}),
    ];

    let user = run.options.user.unwrap_or(DEFAULT_USER);
    let writes_to_mount = run.list_mounts().any(|mount| !mount.is_read_only);
    let mut claims = vec![];
    for mount in run.list_mounts() {
        // A pod does not start if it has one claim as two volumes.
        let number = claims
            .iter()
            .position(|claim| *claim == mount.claim)
            .unwrap_or(claims.len());
        let name = format!("mount-{number}");

        if number == claims.len() {
            let mut source = json!({"claimName": mount.claim});
            // Otherwise `fsGroup` would change the group of its files, too.
            if writes_to_mount
                && run
                    .list_mounts()
                    .all(|other| other.claim != mount.claim || other.is_read_only)
            {
                source["readOnly"] = true.into();
            }
            volumes.push(json!({"name": name, "persistentVolumeClaim": source}));
            claims.push(mount.claim);
        }
        mounts.push(json!({"name": name, "mountPath": mount.path, "readOnly": mount.is_read_only}));
    }

    let installer = json!({
        "name": "install-runner",
        "image": installation.runner_image,
        "args": if spec.has_packages { &["install", "uv"][..] } else { &["install"] },
        // A pod reserves the larger of this and the worker's amounts.
        "resources": {"requests": encode_least_requests(installation)},
        "securityContext": encode_container_security(),
        "volumeMounts": [{"name": "runner", "mountPath": RUNNER_FOLDER}],
    });

    let worker = json!({
        "name": "worker",
        "image": run.image,
        "command": [format!("{PROGRAM_FOLDER}/runner"), "work"],
        "env": [
            encode_spec(spec),
            {"name": SIZE_VARIABLE, "value": size.to_string()},
            {"name": QUEUE_VARIABLE, "valueFrom": {"fieldRef": {"fieldPath": format!("metadata.labels['{QUEUE_LABEL}']")}}},
        ],
        "resources": encode_worker_resources(spec, installation, size),
        "securityContext": encode_container_security(),
        "volumeMounts": mounts,
    });

    let mut pod = json!({
        "enableServiceLinks": false,
        "securityContext": encode_pod_security(user),
        "initContainers": [installer],
        "containers": [worker],
        "volumes": volumes,
    });

    // A new volume belongs to root. The policy spares each further worker a walk through all of its files.
    if writes_to_mount && user != 0 {
        pod["securityContext"]["fsGroup"] = user.into();
        pod["securityContext"]["fsGroupChangePolicy"] = "OnRootMismatch".into();
    }
    if run.asks_registry() {
        pod["containers"][0]["imagePullPolicy"] = "Always".into();
    }
    if let Some(name) = &run.options.pull_secret {
        pod["imagePullSecrets"] = json!([{"name": name}]);
    }

    run.place_worker(&mut pod, installation.prefers_spot);
    pod
}

fn encode_worker_resources(spec: &RunSpec, installation: &Installation, size: u8) -> Value {
    let run = &spec.run;
    let memory = spec.find_memory(size);
    let mut resources = Value::from(encode_resources(
        run.options.cpu.as_deref(),
        run.options.memory.as_ref().and(memory),
        run.options.gpu,
    ));
    if let Some(memory) = memory {
        resources["requests"]["memory"] = memory.into();
    }

    let defaults = &installation.default_requests;
    for (resource, default) in [("cpu", &defaults.cpu), ("memory", &defaults.memory)] {
        let min = installation
            .limits
            .min
            .get(resource)
            .filter(|min| read_amount(min) > read_amount(default));
        if let Some(min) = min
            && resources["requests"][resource].is_null()
        {
            resources["requests"][resource] = min.as_str().into();
        }
    }

    if let Some(disk) = &run.options.disk {
        resources["requests"]["ephemeral-storage"] = disk.as_str().into();
        resources["limits"]["ephemeral-storage"] = disk.as_str().into();
    }
    resources
}

fn encode_spec(spec: &RunSpec) -> Value {
    // Kubernetes would replace `$(NAME)` and `$$` in the value. JSON has a dollar sign only within strings.
    let json = serde_json::to_string(spec)
        .expect("a spec has only string keys")
        .replace('$', "\\u0024");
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
    let files = files
        .iter()
        .filter(|file| file.content.contains(SPEC_VARIABLE));
    find_run_spec(
        &files
            .flat_map(|file| parse_objects(file).objects)
            .find(|object| object["kind"] == "Job")?,
    )
}

/// Returns the spec in the manifest of a coordinator; `None` for any other object.
pub fn find_run_spec(job: &Value) -> Option<RunSpec> {
    if job["kind"] != "Job" {
        return None;
    }
    read_pod_spec(&job["spec"]["template"])
}

/// Returns the spec of a coordinator's or a worker's pod.
pub fn read_pod_spec(pod: &Value) -> Option<RunSpec> {
    let containers = pod["spec"]["containers"].as_array()?.iter();
    let mut variables = containers
        .filter_map(|container| container["env"].as_array())
        .flatten();
    serde_json::from_str(
        variables.find(|variable| variable["name"] == SPEC_VARIABLE)?["value"].as_str()?,
    )
    .ok()
}
