//! Horizontal pod autoscalers, by CPU. Pods report the usage in their annotation.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::{MANAGER, Memory, Reconciliation, View, new_condition, parse_time, pods};
use crate::{
    api::{Call, Verb, format_time},
    json::{at, int, items, put, text},
    names,
    resource::RESOURCES,
    store::Key,
};

/// Interval between evaluations, as in the real controller.
const SYNC_PERIOD: SignedDuration = SignedDuration::from_secs(15);
/// Relative distance from the target within which nothing changes.
const TOLERANCE: f64 = 0.1;
/// Seconds for which a lower recommendation must hold.
const DOWN_WINDOW: i64 = 300;

pub(super) fn reconcile(
    view: View,
    key: &Key,
    object: &Value,
    memory: &mut Memory,
) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let uid = text(object, "metadata.uid");
    let next = memory.evaluated.get(uid).map(|last| *last + SYNC_PERIOD);
    if let Some(next) = next.filter(|next| *next > view.now()) {
        plan.reconcile_at(next);
        return plan;
    }

    memory.evaluated.insert(uid.to_owned(), view.now());
    plan.reconcile_at(view.now() + SYNC_PERIOD);

    let kind = text(object, "spec.scaleTargetRef.kind");
    let name = text(object, "spec.scaleTargetRef.name");
    let resource = RESOURCES.iter().find(|r| r.kind == kind && r.scale);
    let found = resource
        .map(|r| Key::new(r, &key.namespace, name))
        .and_then(|k| Some((view.store.get(&k)?.clone(), k)));
    let Some((target, target_key)) = found else {
        let message = format!(
            "the HPA controller was unable to get the target's current scale: {kind} {name:?} not found"
        );
        let able = new_condition(
            object,
            "AbleToScale",
            "False",
            ("FailedGetScale", &message),
            view.now(),
        );
        let current = int(object, "status.currentReplicas", 0);
        plan.set_status(
            key,
            object,
            json!({"currentReplicas": current, "desiredReplicas": 0, "conditions": [able]}),
        );
        return plan;
    };

    let current = int(&target, "spec.replicas", 1);
    let used = cpu_usage(view, &target, &key.namespace);
    let goal = target_usage(object);
    let wanted = used.zip(goal).map_or(current, |(used, goal)| {
        recommend_replicas(current, used, goal)
    });
    let stable = stabilize_replicas(memory, uid, object, wanted, view.now());
    // A workload without replicas is switched off, and stays so.
    let desired = if current == 0 {
        0
    } else {
        limit_replicas(object, current, stable)
    };

    if desired != current {
        let mut scale = crate::api::scale_of(&target);
        put(&mut scale, "spec.replicas", desired);
        plan.push_call(
            Call::new(Verb::Update, &target_key, MANAGER)
                .with_body(scale)
                .with_subresource("scale"),
        );
    }

    let status = build_status(view, object, (current, desired), used);
    plan.set_status(key, object, status);
    plan
}

/// Returns the mean CPU usage of the target's ready pods in percent of their requests; `None` if no pod has the
/// annotation.
fn cpu_usage(view: View, target: &Value, namespace: &str) -> Option<f64> {
    let selected = pods::select_pods(view, namespace, at(target, "spec.selector"));
    let ready = selected.into_iter().filter(|pod| pods::is_ready(pod));
    let shares: Vec<f64> = ready.filter_map(|pod| read_reported_usage(pod)).collect();
    let count = u32::try_from(shares.len()).ok().filter(|n| *n > 0)?;
    Some(shares.iter().sum::<f64>() / f64::from(count))
}

fn read_reported_usage(pod: &Value) -> Option<f64> {
    at(pod, "metadata.annotations")
        .get(names::CPU)?
        .as_str()?
        .trim_end_matches('%')
        .parse()
        .ok()
}

fn target_usage(object: &Value) -> Option<f64> {
    let cpu = items(object, "spec.metrics")
        .iter()
        .find(|m| text(m, "resource.name") == "cpu")?;
    at(cpu, "resource.target.averageUtilization").as_f64()
}

fn recommend_replicas(current: i64, used: f64, goal: f64) -> i64 {
    let ratio = used / goal;
    if (ratio - 1.0).abs() <= TOLERANCE {
        return current;
    }
    let replicas = f64::from(u32::try_from(current).unwrap_or(0)) * ratio;
    // Converted through text, because a cast would truncate silently.
    format!("{:.0}", replicas.ceil()).parse().unwrap_or(current)
}

/// Returns the highest recommendation of the window, so that a step down waits until every higher one is outdated.
fn stabilize_replicas(
    memory: &mut Memory,
    uid: &str,
    object: &Value,
    wanted: i64,
    now: Timestamp,
) -> i64 {
    let window = int(
        object,
        "spec.behavior.scaleDown.stabilizationWindowSeconds",
        DOWN_WINDOW,
    );
    let from = now - SignedDuration::from_secs(window);

    let all = memory.recommended.entry(uid.to_owned()).or_default();
    all.retain(|(at, _)| *at >= from);
    all.push((now, wanted));
    all.iter()
        .map(|(_, replicas)| *replicas)
        .max()
        .unwrap_or(wanted)
}

/// Limits one step up to four pods or twice the current number, and the result to the autoscaler's bounds.
fn limit_replicas(object: &Value, current: i64, wanted: i64) -> i64 {
    let min = int(object, "spec.minReplicas", 1);
    let max = int(object, "spec.maxReplicas", 1);
    wanted
        .min((current * 2).max(current + 4))
        .clamp(min, max.max(min))
}

fn build_status(
    view: View,
    object: &Value,
    (current, desired): (i64, i64),
    used: Option<f64>,
) -> Value {
    let now = view.now();
    let condition = |kind: &str, status: &str, reason: &str, message: &str| {
        new_condition(object, kind, status, (reason, message), now)
    };

    let active = match used {
        _ if current == 0 => {
            let message = "scaling is disabled since the replica count of the target is zero";
            condition("ScalingActive", "False", "ScalingDisabled", message)
        }
        Some(_) => condition(
            "ScalingActive",
            "True",
            "ValidMetricFound",
            "the HPA was able to successfully calculate a replica count",
        ),
        None => condition(
            "ScalingActive",
            "False",
            "FailedGetResourceMetric",
            "no pod reports its CPU usage",
        ),
    };

    let bounded = desired == int(object, "spec.maxReplicas", 1)
        || desired == int(object, "spec.minReplicas", 1);
    let limited = if bounded {
        condition(
            "ScalingLimited",
            "True",
            "TooManyReplicas",
            "the desired replica count is at a bound",
        )
    } else {
        condition(
            "ScalingLimited",
            "False",
            "DesiredWithinRange",
            "the desired count is within the acceptable range",
        )
    };

    let able = condition(
        "AbleToScale",
        "True",
        "ReadyForNewScale",
        "recommended size matches current size",
    );

    let mut status = json!({
        "currentReplicas": current, "desiredReplicas": desired, "conditions": [able, active, limited],
    });
    if let Some(used) = used {
        let share: i64 = format!("{used:.0}").parse().unwrap_or(0);
        status["currentMetrics"] = json!([{
            "type": "Resource", "resource": {"name": "cpu", "current": {"averageUtilization": share, "averageValue": "0"}},
        }]);
    }

    let held = parse_time(object, "status.lastScaleTime").map(format_time);
    if let Some(scaled) = if desired == current {
        held
    } else {
        Some(format_time(now))
    } {
        status["lastScaleTime"] = scaled.into();
    }
    status
}
