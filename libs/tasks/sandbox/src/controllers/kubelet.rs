//! The scheduler and the kubelet: move pods through their [`stages`](super::stages).

use std::iter;

use jiff::SignedDuration;
use schema::image::find_image_fault;
use serde_json::{Value, json};

use super::{
    KUBELET, Memory, Reconciliation, SIMULATED, View, claims, is_terminating, new_condition, pods,
    report_event,
    stages::{self, Effect, Outcome, PodState, Stage},
    time_after,
};
use crate::{
    api::{Call, DeleteOptions, Propagation, Verb, format_time},
    json::{at, flag, int, items, put, text},
    resource::resource_of_kind,
    store::Key,
};

const NODE_NAME: &str = "sandbox-node-0";
/// Interval between checks for an object that a pod needs and that is missing.
const RECHECK_DELAY: SignedDuration = SignedDuration::from_secs(1);

fn pod_state(pod: &Value) -> PodState {
    match text(pod, "status.phase") {
        _ if is_terminating(pod) => PodState::Deleted,
        "Succeeded" | "Failed" => PodState::Ended,
        _ if text(pod, "spec.nodeName").is_empty() => PodState::Unscheduled,
        "Running"
            if items(pod, "status.containerStatuses")
                .iter()
                .any(is_backing_off) =>
        {
            PodState::BackOff
        }
        "Running" => PodState::Running,
        _ => PodState::Scheduled,
    }
}

fn is_backing_off(status: &Value) -> bool {
    at(status, "state.waiting.reason") == "CrashLoopBackOff"
}

pub(super) fn reconcile(view: View, key: &Key, pod: &Value, memory: &mut Memory) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let state = pod_state(pod);
    let outcome = stages::requested_outcome(pod);
    let Some(stage) = stages::next_stage(state, outcome, stages::ends_by_itself(pod)) else {
        return plan;
    };

    let uid = text(pod, "metadata.uid");
    let since = memory.start_waiting(uid, stage.name, view.now());
    let due = time_after(
        since,
        stages::stage_delay(stage, pod, restart_count(pod), view.context.seed),
    );
    if due > view.now() {
        plan.reconcile_at(due);
        return plan;
    }

    if matches!(stage.effect, Effect::Running | Effect::Starting)
        && let Some((reason, message)) =
            find_invalid_image(pod).or_else(|| find_missing(view, key, pod))
    {
        plan.reconcile_at(view.now() + RECHECK_DELAY);
        set_waiting(view, &mut plan, (key, pod), (reason, &message));
        return plan;
    }

    // After the next crash, the pod waits for the same stages again.
    if matches!(state, PodState::BackOff | PodState::Running)
        && let Some(stages) = memory.waiting_since.get_mut(uid)
    {
        stages.retain(|name, _| !matches!(*name, "pod-crash" | "pod-restart"));
    }

    enter_stage(view, &mut plan, (key, pod), stage, outcome);
    plan
}

fn enter_stage(
    view: View,
    plan: &mut Reconciliation,
    (key, pod): (&Key, &Value),
    stage: &Stage,
    outcome: Outcome,
) {
    match stage.effect {
        Effect::Gone => {
            let deletion = DeleteOptions {
                grace: Some(0),
                ..DeleteOptions::with_uid(text(pod, "metadata.uid"), Propagation::Background)
            };
            plan.push_call(Call::new(Verb::Delete(deletion), key, KUBELET));
        }
        Effect::Bound => bind_pod(view, plan, key, pod),
        Effect::Unschedulable => mark_unschedulable(view, plan, key, pod),
        Effect::PullFailed => {
            let image = items(pod, "spec.containers")
                .first()
                .map(|c| text(c, "image").to_owned())
                .unwrap_or_default();
            set_waiting(
                view,
                plan,
                (key, pod),
                (
                    "ImagePullBackOff",
                    &format!("Back-off pulling image {image:?}"),
                ),
            );
        }
        Effect::Running => set_running(view, plan, key, pod, true),
        Effect::Starting => set_running(view, plan, key, pod, false),
        Effect::Complete => set_ended(view, plan, (key, pod), (0, "Completed")),
        Effect::Crashed if outcome == Outcome::OutOfMemory => {
            set_ended(view, plan, (key, pod), (137, "OOMKilled"))
        }
        Effect::Crashed => set_ended(view, plan, (key, pod), (1, "Error")),
    }
}

fn restart_count(pod: &Value) -> i64 {
    items(pod, "status.containerStatuses")
        .iter()
        .map(|s| int(s, "restartCount", 0))
        .max()
        .unwrap_or(0)
}

/// Updates the pod's status if it differs.
fn update_status(
    plan: &mut Reconciliation,
    key: &Key,
    pod: &Value,
    fields: &[(&str, Value)],
    conditions: Vec<Value>,
) {
    let mut new = pod.clone();
    let mut kept: Vec<Value> = items(pod, "status.conditions").to_vec();
    kept.retain(|c| {
        conditions
            .iter()
            .all(|n| text(n, "type") != text(c, "type"))
    });
    kept.extend(conditions);
    kept.sort_by(|a, b| text(a, "type").cmp(text(b, "type")));

    put(&mut new, "status.conditions", kept);
    fields
        .iter()
        .for_each(|(field, value)| put(&mut new, &format!("status.{field}"), value.clone()));

    if &new != pod {
        plan.push_call(
            Call::new(Verb::Update, key, KUBELET)
                .with_body(new)
                .with_subresource("status"),
        );
    }
}

fn bind_pod(view: View, plan: &mut Reconciliation, key: &Key, pod: &Value) {
    if !items(pod, "spec.schedulingGates").is_empty() {
        let reason = (
            "SchedulingGated",
            "Scheduling is blocked due to non-empty scheduling gates",
        );
        let condition = new_condition(pod, "PodScheduled", "False", reason, view.now());
        return update_status(plan, key, pod, &[], vec![condition]);
    }

    if let Some(name) = claims::claims_of_pod(pod).find(|name| {
        view.store
            .get(&claims::claim_key(&key.namespace, name))
            .is_none()
    }) {
        let message = format!("persistentvolumeclaim {name:?} not found");
        plan.reconcile_at(view.now() + RECHECK_DELAY);
        return wait_for_node(view, plan, key, pod, &message);
    }

    let mut new = pod.clone();
    put(&mut new, "spec.nodeName", NODE_NAME);
    let scheduled = new_condition(pod, "PodScheduled", "True", ("", ""), view.now());
    let mut conditions: Vec<Value> = items(pod, "status.conditions").to_vec();
    conditions.retain(|c| text(c, "type") != "PodScheduled");
    conditions.push(scheduled);
    put(&mut new, "status.conditions", conditions);

    let bind = Call::new(Verb::Update, key, "kube-scheduler")
        .with_body(new)
        .with_subresource("binding");
    plan.push_call(bind);
}

fn mark_unschedulable(view: View, plan: &mut Reconciliation, key: &Key, pod: &Value) {
    wait_for_node(
        view,
        plan,
        key,
        pod,
        "0/1 nodes are available: the pod's annotation says so",
    );
}

fn wait_for_node(view: View, plan: &mut Reconciliation, key: &Key, pod: &Value, message: &str) {
    if super::find_condition(pod, "PodScheduled").is_none() {
        plan.push_call(report_event(
            view,
            (key, pod),
            "Warning",
            ("FailedScheduling", message),
            "default-scheduler",
        ));
    }
    let condition = new_condition(
        pod,
        "PodScheduled",
        "False",
        ("Unschedulable", message),
        view.now(),
    );
    update_status(plan, key, pod, &[], vec![condition]);
}

/// Returns the reason and message for a pod with an image name that the kubelet cannot parse.
fn find_invalid_image(pod: &Value) -> Option<(&'static str, String)> {
    let mut containers = items(pod, "spec.initContainers")
        .iter()
        .chain(items(pod, "spec.containers"));
    containers.find_map(|container| {
        let image = text(container, "image");
        let fault = find_image_fault(image)?;
        Some((
            "InvalidImageName",
            format!("the image name {image:?} {fault}"),
        ))
    })
}

/// Returns the reason and message for a pod that waits for a missing ConfigMap or Secret, or for a missing key of one.
fn find_missing(view: View, key: &Key, pod: &Value) -> Option<(&'static str, String)> {
    let explain = |kind: &str, source: &Value| -> Option<String> {
        let name = ["name", "secretName"]
            .iter()
            .map(|f| text(source, f))
            .find(|n| !n.is_empty())?;
        let entry = text(source, "key");
        let message = match view
            .store
            .get(&Key::new(resource_of_kind(kind), &key.namespace, name))
        {
            None => format!("{} {name:?} not found", kind.to_lowercase()),
            Some(object) if !entry.is_empty() && object["data"].get(entry).is_none() => {
                format!(
                    "couldn't find key {entry} in {kind} {}/{name}",
                    key.namespace
                )
            }
            Some(object) => {
                let mut mounted = items(source, "items").iter().map(|item| text(item, "key"));
                let missing = mounted.find(|entry| {
                    object["data"].get(entry).is_none() && object["binaryData"].get(entry).is_none()
                })?;
                format!("the volume references non-existent key {missing} of {kind} {name}")
            }
        };
        (!flag(source, "optional")).then_some(message)
    };

    let explain_any = |parent: &Value, config_map: &str, secret: &str| {
        explain("ConfigMap", at(parent, config_map))
            .or_else(|| explain("Secret", at(parent, secret)))
    };

    let mut volumes = items(pod, "spec.volumes")
        .iter()
        .flat_map(|v| iter::once(v).chain(items(v, "projected.sources")));
    if let Some(message) = volumes.find_map(|volume| explain_any(volume, "configMap", "secret")) {
        return Some(("ContainerCreating", message));
    }

    let containers = || {
        items(pod, "spec.initContainers")
            .iter()
            .chain(items(pod, "spec.containers"))
    };
    let from = containers()
        .flat_map(|c| items(c, "envFrom"))
        .find_map(|e| explain_any(e, "configMapRef", "secretRef"));
    from.or_else(|| {
        let mut variables = containers().flat_map(|c| items(c, "env"));
        variables
            .find_map(|e| explain_any(e, "valueFrom.configMapKeyRef", "valueFrom.secretKeyRef"))
    })
    .map(|message| ("CreateContainerConfigError", message))
}

/// Returns the statuses of the pod's containers, all in one state.
fn container_statuses(
    pod: &Value,
    state: &Value,
    ready: bool,
    restarts: i64,
    last: &Value,
) -> Value {
    let statuses = items(pod, "spec.containers").iter().map(|c| {
        json!({
            "name": text(c, "name"), "image": text(c, "image"), "imageID": "", "ready": ready, "started": ready,
            "restartCount": restarts, "state": state, "lastState": last,
        })
    });
    statuses.collect()
}

fn readiness_conditions(view: View, pod: &Value, ready: bool, reason: &str) -> Vec<Value> {
    let status = if ready { "True" } else { "False" };
    let condition = |kind: &str, status: &str, reason: &str| {
        new_condition(pod, kind, status, (reason, ""), view.now())
    };
    let mut conditions = vec![
        condition("Initialized", "True", ""),
        condition("Ready", status, reason),
        condition("ContainersReady", status, reason),
    ];

    if !reason.is_empty() && !matches!(reason, "PodCompleted" | "PodFailed") {
        let names: Vec<&str> = items(pod, "spec.containers")
            .iter()
            .map(|c| text(c, "name"))
            .collect();
        let message = format!(
            "containers with unready status: [{}] {SIMULATED}",
            names.join(" ")
        );
        conditions[1..]
            .iter_mut()
            .for_each(|c| c["message"] = message.clone().into());
    }
    conditions
}

fn set_waiting(
    view: View,
    plan: &mut Reconciliation,
    (key, pod): (&Key, &Value),
    (reason, message): (&str, &str),
) {
    let state = json!({"waiting": {"reason": reason, "message": format!("{message} {SIMULATED}")}});
    if items(pod, "status.containerStatuses")
        .iter()
        .all(|s| at(s, "state") != &state)
    {
        let kind = match reason {
            "ImagePullBackOff" | "CreateContainerConfigError" => "Failed",
            "InvalidImageName" => "InspectFailed",
            _ => "FailedMount",
        };
        plan.push_call(report_event(
            view,
            (key, pod),
            "Warning",
            (kind, message),
            KUBELET,
        ));
    }

    let statuses = container_statuses(pod, &state, false, 0, &json!({}));
    update_status(
        plan,
        key,
        pod,
        &[("containerStatuses", statuses)],
        readiness_conditions(view, pod, false, "ContainersNotReady"),
    );
}

/// Sets the status of running containers. Containers that crash at once are never ready.
fn set_running(view: View, plan: &mut Reconciliation, key: &Key, pod: &Value, ready: bool) {
    let now = format_time(view.now());
    let is_restart = pod_state(pod) == PodState::BackOff;
    let restarts = restart_count(pod) + i64::from(is_restart);
    let last = match items(pod, "status.containerStatuses").first() {
        Some(status) if is_restart => at(status, "lastState").clone(),
        _ => json!({}),
    };
    let statuses = container_statuses(
        pod,
        &json!({"running": {"startedAt": now}}),
        ready,
        restarts,
        &last,
    );

    let mut fields = vec![
        ("phase", "Running".into()),
        ("containerStatuses", statuses),
        ("hostIP", "192.0.2.1".into()),
    ];
    if text(pod, "status.startTime").is_empty() {
        let number = crate::api::hash_text(text(pod, "metadata.uid")) % 62_000;
        let ip = format!("10.244.{}.{}", number / 250, number % 250 + 2);
        fields.extend([
            ("startTime", now.clone().into()),
            ("podIPs", json!([{"ip": ip}])),
            ("podIP", ip.into()),
        ]);
    }

    let initial = items(pod, "spec.initContainers");
    if !initial.is_empty() {
        let ended =
            json!({"exitCode": 0, "reason": "Completed", "startedAt": now, "finishedAt": now});
        let statuses = initial.iter().map(|c| {
            json!({
                "name": text(c, "name"), "image": text(c, "image"), "imageID": "", "ready": true,
                "restartCount": 0, "state": {"terminated": ended}, "lastState": {},
            })
        });
        fields.push(("initContainerStatuses", statuses.collect()));
    }

    let reason = if ready { "" } else { "ContainersNotReady" };
    update_status(
        plan,
        key,
        pod,
        &fields,
        readiness_conditions(view, pod, ready, reason),
    );
}

/// Sets the status of ended containers: the pod is over, or restarts them after a back-off.
fn set_ended(
    view: View,
    plan: &mut Reconciliation,
    (key, pod): (&Key, &Value),
    (code, reason): (i64, &str),
) {
    let now = format_time(view.now());
    let started = items(pod, "status.containerStatuses")
        .first()
        .map(|s| text(s, "state.running.startedAt").to_owned());
    let terminated = json!({"terminated": {
        "exitCode": code, "reason": reason, "startedAt": started.unwrap_or_else(|| now.clone()), "finishedAt": now,
        "message": "simulated",
    }});
    let restarts = restart_count(pod);

    if code != 0 && text(pod, "spec.restartPolicy") != "Never" {
        let message = format!("back-off restarting failed container {SIMULATED}");
        let state = json!({"waiting": {"reason": "CrashLoopBackOff", "message": message}});
        let statuses = container_statuses(pod, &state, false, restarts, &terminated);
        let event = ("BackOff", "Back-off restarting failed container");
        plan.push_call(report_event(view, (key, pod), "Warning", event, KUBELET));
        return update_status(
            plan,
            key,
            pod,
            &[("containerStatuses", statuses)],
            readiness_conditions(view, pod, false, "ContainersNotReady"),
        );
    }

    let (phase, why) = if code == 0 {
        ("Succeeded", "PodCompleted")
    } else {
        ("Failed", "PodFailed")
    };
    let statuses = container_statuses(pod, &terminated, false, restarts, &json!({}));
    let fields = [("phase", phase.into()), ("containerStatuses", statuses)];
    update_status(
        plan,
        key,
        pod,
        &fields,
        readiness_conditions(view, pod, false, why),
    );
    debug_assert!(!pods::has_ended(pod), "a pod ends once");
}
