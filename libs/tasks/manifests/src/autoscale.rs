//! Adds a HorizontalPodAutoscaler for each worker: a Deployment or StatefulSet that is marked as a worker or named like
//! one. A worker that the task scales by other means gets none. Rendering adds no other objects.

use schema::{
    autoscalers::{is_autoscaler, resolve_scaled_kind},
    kinds::Kind,
};
use serde_json::{Value, json};
use task_model::{SourceFile, Tenant};

use crate::{
    complete::{Additions, RenderContext},
    field::Field,
    files,
    object::Object,
    policy::annotations::{AUTOSCALE, CPU_PERCENT, MAX_REPLICAS, MIN_REPLICAS, ROLE},
    report::Report,
    scaling_rules::ScaledWorkload,
};

const COMPONENT_LABEL: &str = "app.kubernetes.io/component";
/// Default target for average CPU use, in per cent of the requests.
const DEFAULT_CPU_PERCENT: u32 = 70;
/// Default ratio of maximum to minimum replicas.
const DEFAULT_MAX_FACTOR: u32 = 5;

/// Limits and target of an autoscaler.
struct AutoscalerSettings {
    min_replicas: u32,
    max_replicas: u32,
    cpu_percent: u32,
}

/// Creates the autoscalers of a task's workers. `values` are the objects as applied, and `scaled` the workloads that
/// the task's own rules scale.
pub fn create_autoscalers(
    files: &[SourceFile],
    objects: &[Object],
    values: &[Value],
    scaled: &[ScaledWorkload],
    context: &RenderContext<'_>,
    added: &mut Additions,
    report: &mut Report,
) -> Vec<Value> {
    let mut autoscalers = Vec::new();
    for i in find_workers(objects) {
        let worker = &objects[i];
        if scaled
            .iter()
            .any(|workload| workload.matches(worker, context.tenant))
        {
            continue;
        }

        report.enter_file(&files::displayed_name(&files[worker.file].name));
        report.enter_object(worker.kind.kind, worker.name());
        if let Some(settings) = find_settings(worker, &values[i], objects, context.tenant, report) {
            let name = find_free_name(worker, objects, &autoscalers, context.tenant);
            added.add_line(format!(
                "HPA {name}: {} to {} pods, {} % CPU",
                settings.min_replicas, settings.max_replicas, settings.cpu_percent
            ));
            autoscalers.push(create_manifest(worker, &name, &settings, context));
        }
    }

    report.leave_object();
    autoscalers
}

/// Finds the workers: objects with the label or annotation, or otherwise the only Deployment named `worker` or
/// `*-worker`.
fn find_workers(objects: &[Object]) -> Vec<usize> {
    let find_indexes = |is: &dyn Fn(&Object) -> bool| {
        (0..objects.len())
            .filter(|i| is(&objects[*i]))
            .collect::<Vec<_>>()
    };
    let marked = find_indexes(&|o| o.kind.id.is_scalable() && is_marked_worker(o));
    if !marked.is_empty() {
        return marked;
    }
    let named = |o: &Object| {
        o.kind.id == Kind::Deployment && (o.name() == "worker" || o.name().ends_with("-worker"))
    };
    let named = find_indexes(&named);
    if named.len() == 1 { named } else { vec![] }
}

fn is_marked_worker(object: &Object) -> bool {
    let text = |map: &str, key: &str| metadata_entry(object, map, key).and_then(|f| f.text());
    text("labels", COMPONENT_LABEL) == Some("worker")
        || text("labels", ROLE) == Some("worker")
        || text("annotations", ROLE) == Some("worker")
}

fn metadata_entry<'o>(object: &'o Object, map: &str, key: &str) -> Option<Field<'o>> {
    object.root().get_path(&["metadata", map, key])
}

/// Returns a number from an annotation, whose syntax is already checked.
fn annotation_number(object: &Object, key: &str) -> Option<u32> {
    metadata_entry(object, "annotations", key)?
        .text()?
        .parse()
        .ok()
}

fn find_settings(
    worker: &Object,
    value: &Value,
    objects: &[Object],
    tenant: &Tenant,
    report: &mut Report,
) -> Option<AutoscalerSettings> {
    let opted_out =
        metadata_entry(worker, "annotations", AUTOSCALE).is_some_and(|f| f.text() == Some("false"));
    if opted_out || objects.iter().any(|o| is_autoscaler_of(o, worker, tenant)) {
        return None;
    }

    let settings = read_settings(worker, tenant, report)?;
    if !has_cpu_requests(value) {
        let spec = worker.pod_spec()?;
        let message = "no autoscaler was added: not every container has a CPU request; add resources.requests.cpu";
        report.warn(&spec.get_or_absent("containers"), "no_autoscaler", message);
        return None;
    }
    Some(settings)
}

fn read_settings(
    worker: &Object,
    tenant: &Tenant,
    report: &mut Report,
) -> Option<AutoscalerSettings> {
    let root = worker.root();
    let replicas = root.get_path(&["spec", "replicas"]);
    let own = replicas
        .as_ref()
        .and_then(|f| f.int())
        .map_or(1, |n| u32::try_from(n).unwrap_or(0));
    let min_replicas = annotation_number(worker, MIN_REPLICAS).unwrap_or(own);
    let max_replicas = annotation_number(worker, MAX_REPLICAS).unwrap_or_else(|| {
        min_replicas
            .saturating_mul(DEFAULT_MAX_FACTOR)
            .min(tenant.max_replicas)
    });

    let spec = root.get_or_absent("spec");
    let min_field = metadata_entry(worker, "annotations", MIN_REPLICAS)
        .or(replicas)
        .unwrap_or_else(|| spec.clone());
    let max_field = metadata_entry(worker, "annotations", MAX_REPLICAS);

    if min_replicas == 0 {
        let message = "no autoscaler was added: Kubernetes does not scale from replicas: 0; set marea.dev/min-replicas";
        report.warn(&min_field, "no_autoscaler", message);
        return None;
    }
    if let Some(field) = &max_field
        && max_replicas > tenant.max_replicas
    {
        let message = format!(
            "autoscalers of this tenant are limited to {} pods; use a lower value",
            tenant.max_replicas
        );
        report.error(field, "annotation_value", message);
        return None;
    }
    if max_replicas < min_replicas {
        match max_field {
            Some(field) => {
                report.error(
                    &field,
                    "annotation_value",
                    format!("expected at least {min_replicas}, the minimum number of pods"),
                );
            }
            None => report.warn(
                &min_field,
                "no_autoscaler",
                format!(
                    "no autoscaler was added: {min_replicas} pods are more than the tenant's limit for autoscalers \
                     ({max_replicas})"
                ),
            ),
        }
        return None;
    }

    Some(AutoscalerSettings {
        min_replicas,
        max_replicas,
        cpu_percent: annotation_number(worker, CPU_PERCENT).unwrap_or(DEFAULT_CPU_PERCENT),
    })
}

/// Returns true if the object is an autoscaler for the worker. The user's own autoscaler takes precedence.
fn is_autoscaler_of(object: &Object, worker: &Object, tenant: &Tenant) -> bool {
    if !is_autoscaler(object.kind.group, object.kind.kind) {
        return false;
    }
    let Some(target) = object.root().get_path(&["spec", "scaleTargetRef"]) else {
        return false;
    };
    let kind = resolve_scaled_kind(target.text_of("kind").unwrap_or_default());
    let name = target.text_of("name");
    object.namespace(tenant) == worker.namespace(tenant)
        && kind == worker.kind.kind
        && name == Some(worker.name())
}

/// Returns the worker's name, with a suffix if another autoscaler has it: one of the task's own, or one in `added`.
fn find_free_name(worker: &Object, objects: &[Object], added: &[Value], tenant: &Tenant) -> String {
    let namespace = worker.namespace(tenant);
    let own = objects
        .iter()
        .filter(|o| o.kind.id == Kind::HorizontalPodAutoscaler && o.namespace(tenant) == namespace);
    let added = added
        .iter()
        .filter(|hpa| hpa["metadata"]["namespace"] == namespace)
        .filter_map(|hpa| hpa["metadata"]["name"].as_str());
    let taken: Vec<&str> = own.map(Object::name).chain(added).collect();
    let mut name = worker.name().to_owned();
    while taken.contains(&name.as_str()) {
        name.push_str("-auto");
    }
    name
}

/// Returns true if the pod or every long-running container has a CPU request. A limit is enough, because Kubernetes
/// uses the limit if there is no request.
fn has_cpu_requests(value: &Value) -> bool {
    let spec = &value["spec"]["template"]["spec"];
    let requests = |v: &Value| {
        ["requests", "limits"]
            .iter()
            .any(|k| v["resources"][*k].get("cpu").is_some())
    };
    let list = |key: &str| spec[key].as_array().cloned().unwrap_or_default();
    let sidecars = list("initContainers")
        .into_iter()
        .filter(|c| c["restartPolicy"] == "Always");
    requests(spec)
        || list("containers")
            .into_iter()
            .chain(sidecars)
            .all(|c| requests(&c))
}

fn create_manifest(
    worker: &Object,
    name: &str,
    settings: &AutoscalerSettings,
    context: &RenderContext<'_>,
) -> Value {
    let labels = context
        .labels()
        .into_iter()
        .map(|(k, v)| (k.to_owned(), Value::from(v)));
    let target = json!({"type": "Utilization", "averageUtilization": settings.cpu_percent});

    json!({
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {
            "name": name,
            "namespace": worker.namespace(context.tenant),
            "labels": Value::Object(labels.collect()),
        },
        "spec": {
            "scaleTargetRef": {"apiVersion": worker.kind.api_version(), "kind": worker.kind.kind, "name": worker.name()},
            "minReplicas": settings.min_replicas,
            "maxReplicas": settings.max_replicas,
            "metrics": [{
                "type": "Resource",
                "resource": {"name": "cpu", "target": target},
            }],
        },
    })
}
