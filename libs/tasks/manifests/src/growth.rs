//! Finds what a revision asks for in addition to an earlier one: Jobs, and requests. A spent budget allows neither.

use std::collections::BTreeMap;

use serde_json::Value;
use task_model::{Rendered, SourceFile, api::Reserved};

use crate::{
    annotations::SCALING_RULES,
    parse_objects, read_reserved,
    reservation::{list_items, read_amount},
    rollouts::is_check,
};

/// Fields by which an object of an extra kind shows that its operator starts pods.
const POD_FIELDS: [&str; 6] = [
    "containers",
    "image",
    "instances",
    "parallelism",
    "replicas",
    "resources",
];
/// Suffixes of such an object's fields that hold numbers of pods or amounts of resources.
const AMOUNT_FIELDS: [&str; 8] = [
    "completions",
    "cores",
    "instances",
    "limits",
    "memory",
    "parallelism",
    "replicas",
    "requests",
];
/// Replicas that KEDA allows without `maxReplicaCount`.
const KEDA_MAX_REPLICAS: f64 = 100.0;
/// Sums of fractions differ in their last digits.
const TOLERANCE: f64 = 1e-9;

/// Describes each way in which `next` needs more than `earlier`. Other changes, such as a new image for a server, are
/// not listed.
pub fn list_growth(earlier: &Rendered, next: &Rendered) -> Vec<String> {
    let before: BTreeMap<_, _> = list_objects(earlier)
        .map(|object| (identify(object), object))
        .collect();
    let mut found: Vec<_> = list_objects(next)
        .filter_map(|object| {
            let id @ (kind, _, name) = identify(object);
            let is_extra = is_extra(next, object);
            let reason = explain_growth(before.get(&id).copied(), object, is_extra)?;
            Some(format!("{kind}/{name} {reason}"))
        })
        .collect();

    let sums = sum_servers(earlier).into_iter().zip(sum_servers(next));
    let raised = sums.flat_map(|(old, new)| {
        [
            ("CPU", new.cpu - old.cpu),
            ("memory", new.gib - old.gib),
            ("GPUs", new.gpu - old.gpu),
        ]
    });
    let mut raised: Vec<_> = raised
        .filter(|(_, more)| *more > TOLERANCE)
        .map(|(resource, _)| resource)
        .collect();
    raised.sort_unstable();
    raised.dedup();

    if !raised.is_empty() {
        found.push(format!(
            "its pods may request more {}",
            raised.join(" and ")
        ));
    }
    found
}

fn list_objects(rendered: &Rendered) -> impl Iterator<Item = &Value> {
    rendered.objects.iter().map(|object| &object.manifest)
}

/// Returns kind, namespace and name.
fn identify(object: &Value) -> (&str, &str, &str) {
    let fields = [
        &object["kind"],
        &object["metadata"]["namespace"],
        &object["metadata"]["name"],
    ];
    fields
        .map(|field| field.as_str().unwrap_or_default())
        .into()
}

fn is_extra(rendered: &Rendered, object: &Value) -> bool {
    rendered
        .extra_kinds
        .iter()
        .any(|extra| object["kind"] == extra.kind)
}

/// Returns true if the name of an extra kind says that its objects run once.
pub(crate) fn is_name_of_run(kind: &str) -> bool {
    ["Job", "JobSet", "Run", "Workflow"]
        .iter()
        .any(|end| kind.ends_with(end))
}

fn explain_growth(old: Option<&Value>, new: &Value, is_extra: bool) -> Option<&'static str> {
    let kind = identify(new).0;
    let spec = &new["spec"];
    let runs_once = match kind {
        "Job" => true,
        "Pod" => !is_server(new),
        _ => is_extra && is_name_of_run(kind),
    };
    let is_cron = kind == "CronJob" && spec["suspend"] != true;
    if !(runs_once || is_cron || is_extra && has_pod_field(spec)) {
        return None;
    }

    // A check belongs to the trial of each revision.
    let was_check = old.is_some_and(is_check);
    let Some(old) = old
        .map(|old| &old["spec"])
        .filter(|old| !is_cron || old["suspend"] != true)
    else {
        return Some("would start new pods");
    };
    if runs_once && (was_check != is_check(new) || !was_check && old != spec) {
        return Some("would run again, because it has changed");
    }
    let read_deadline = |spec: &Value| spec["activeDeadlineSeconds"].as_u64().unwrap_or(u64::MAX);
    if was_check && read_deadline(spec) > read_deadline(old) {
        return Some("may run longer");
    }
    if is_cron && old["schedule"] != spec["schedule"] {
        return Some("has another schedule");
    }

    let [old, new] = [old, spec].map(sum_amounts);
    new.iter()
        .any(|(field, amount)| *amount > old.get(field).unwrap_or(&0.0) + TOLERANCE)
        .then_some("requests more")
}

fn has_pod_field(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_pod_field),
        Value::Object(fields) => fields
            .iter()
            .any(|(name, value)| POD_FIELDS.contains(&name.as_str()) || has_pod_field(value)),
        _ => false,
    }
}

/// Returns the amounts in a spec by the path of their field. The items of a list add up.
fn sum_amounts(spec: &Value) -> BTreeMap<String, f64> {
    let mut sums = BTreeMap::new();
    let mut pending = vec![(String::new(), spec, false)];

    while let Some((path, value, is_amount)) = pending.pop() {
        match value {
            Value::Array(items) => {
                pending.extend(items.iter().map(|item| (path.clone(), item, is_amount)))
            }
            Value::Object(fields) => {
                for (name, value) in fields {
                    // A limit counts only where it stands for the request.
                    if name == "limits"
                        && let Some(requests) = fields.get("requests")
                        && let Some(limits) = value.as_object()
                        && limits.keys().all(|key| !requests[key].is_null())
                    {
                        continue;
                    }

                    let names_amount = AMOUNT_FIELDS
                        .iter()
                        .any(|end| name.to_lowercase().ends_with(end));
                    let name = if name == "limits" { "requests" } else { name };
                    pending.push((format!("{path}.{name}"), value, is_amount || names_amount));
                }
            }
            _ if is_amount => {
                *sums.entry(path).or_default() += read_amount(value).unwrap_or_default()
            }
            _ => {}
        }
    }
    sums
}

/// Returns true for an object whose pods run until they are deleted.
fn is_server(object: &Value) -> bool {
    match identify(object).0 {
        "Deployment" | "StatefulSet" => true,
        "Pod" => object["spec"]["restartPolicy"]
            .as_str()
            .is_none_or(|policy| policy == "Always"),
        _ => false,
    }
}

/// Returns what all servers reserve at the least, and at the most.
fn sum_servers(rendered: &Rendered) -> [Reserved; 2] {
    let bounds: Vec<_> = list_objects(rendered)
        .flat_map(list_replica_bounds)
        .collect();
    let [mut least, mut most] = [Reserved::default(); 2];
    for server in list_objects(rendered).filter(|object| is_server(object)) {
        let pod = read_reserved(server["spec"].get("template").unwrap_or(server));
        let replicas = server["spec"]["replicas"].as_f64().unwrap_or(1.0);
        let own = || {
            bounds
                .iter()
                .filter(|bound| bound.workload == identify(server).2)
        };
        least.add_times(pod, own().map(|bound| bound.min).fold(replicas, f64::max));
        most.add_times(pod, own().map(|bound| bound.max).fold(replicas, f64::max));
    }
    [least, most]
}

/// The numbers of replicas between which something scales a workload.
struct ReplicaBounds {
    workload: String,
    min: f64,
    max: f64,
}

/// Returns the bounds in an autoscaler, also one of KEDA, or in a ConfigMap with scaling rules.
fn list_replica_bounds(object: &Value) -> Vec<ReplicaBounds> {
    let read = |workload: &Value, min: &Value, max: &Value| ReplicaBounds {
        workload: workload["name"].as_str().unwrap_or_default().to_owned(),
        min: min.as_f64().unwrap_or_default(),
        max: max.as_f64().unwrap_or_default(),
    };

    let spec = &object["spec"];
    if let Some(workload) = spec.get("scaleTargetRef") {
        if object["kind"] != "ScaledObject" {
            return vec![read(workload, &spec["minReplicas"], &spec["maxReplicas"])];
        }
        let max = spec["maxReplicaCount"]
            .as_f64()
            .unwrap_or(KEDA_MAX_REPLICAS);
        return vec![read(workload, &spec["minReplicaCount"], &max.into())];
    }

    if object["metadata"]["labels"][SCALING_RULES].is_null() {
        return vec![];
    }

    let files = object["data"].as_object();
    let mut bounds = vec![];
    for (name, text) in files.into_iter().flatten() {
        let file = SourceFile {
            name: name.clone(),
            content: text.as_str().unwrap_or_default().to_owned(),
        };
        for rule in parse_objects(&file)
            .objects
            .iter()
            .flat_map(|document| list_items(&document["rules"]))
        {
            let limits = list_items(&rule["schedule"]).chain([&rule["replicas"]]);
            bounds.extend(
                limits.map(|limits| read(&rule["workload"], &limits["min"], &limits["max"])),
            );
        }
    }
    bounds
}

#[cfg(test)]
mod tests;
