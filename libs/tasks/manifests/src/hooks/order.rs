//! Translates phases, weights, waves and the task's own webhooks into `marea.dev/depends-on`.

use std::collections::{HashMap, HashSet};

use schema::kinds::Kind;
use schema::kinds::PodMode;
use schema::other_kinds::{DEFINITION, name_definition};
use serde_json::Value;
use task_model::{SourceFile, Tenant};

use super::guards::find_guards;
use super::hook::{ARGO_WAVE, HELM_WEIGHT, Hook, Occasion, Phase};
use crate::{
    complete::Additions,
    field::Field,
    object::Object,
    policy::annotations::{DEPENDS_ON, locate_dependency, parse_dependencies},
    report::Report,
    service_selectors::selects,
};

/// Number of objects that one object is made to wait for. The lists of a task grow with the square of its size.
const MAX_AWAITED_OBJECTS: usize = 100;
/// Code of the problem about an order that has no effect, or only in part.
const ORDER_IGNORED: &str = "order_ignored";

/// Place of an object in the order. Objects of the same step are applied together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Step<'o> {
    phase: Phase,
    wave: i64,
    /// Name of a Job or Pod that is a Helm hook, because Helm runs those of the same weight one by one, by name.
    name: &'o str,
}

impl<'o> Step<'o> {
    fn of(object: &'o Object, file: &SourceFile, occasion: Occasion) -> Self {
        // Helm installs the folder `crds` of a chart before its hooks.
        let has_folder = |name| file.name.split('/').any(|folder| folder == name);
        let is_chart_definition =
            object.kind.is(DEFINITION) && has_folder("crds") && !has_folder("templates");
        if is_chart_definition || object.kind.is("Namespace") {
            return Self {
                phase: Phase::Before,
                wave: i64::MIN,
                name: "",
            };
        }

        let number = |key: &str| object.annotation(key)?.text()?.parse::<i64>().ok();
        let hook = Hook::of(&object.root());
        let weight = hook.as_ref().and_then(|_| number(HELM_WEIGHT));
        let runs_alone =
            hook.as_ref().is_some_and(|hook| hook.is_helm) && object.kind.id.can_complete();
        Self {
            phase: hook
                .and_then(|hook| hook.phase(occasion))
                .unwrap_or(Phase::Main),
            wave: number(ARGO_WAVE).or(weight).unwrap_or(0),
            name: if runs_alone { object.name() } else { "" },
        }
    }
}

/// Returns the step of each object. An object that an earlier one needs moves to that step, because the two would
/// otherwise wait for each other. For the same reason, the added dependencies never form a cycle with the user's.
pub fn find_steps<'o>(
    files: &[SourceFile],
    objects: &'o [Object],
    values: &[Value],
    occasion: Occasion,
    tenant: &Tenant,
) -> Vec<Step<'o>> {
    let mut steps = objects
        .iter()
        .map(|object| Step::of(object, &files[object.file], occasion))
        .collect::<Vec<_>>();
    if steps.iter().min() == steps.iter().max() {
        return steps;
    }

    let keys = objects
        .iter()
        .map(|object| (object.namespace(tenant), object.kind.kind, object.name()));
    let indexes = keys.zip(0_usize..).collect::<HashMap<_, _>>();

    for start in sort_indexes(&steps) {
        let step = steps[start];
        let mut unvisited = vec![start];
        while let Some(i) = unvisited.pop() {
            let definition = name_definition(objects[i].kind);
            let mut needed = list_own_dependencies(&objects[i]);
            needed.push((DEFINITION, &definition));
            if objects[i].kind.may_have_pods() {
                collect_references("spec", &values[i]["spec"], &mut needed);
                // Whoever depends on a workload may reach it through a Service.
                let labels = &values[i]["spec"]["template"]["metadata"]["labels"];
                let services = objects.iter().zip(values).filter(|(other, value)| {
                    other.kind.id == Kind::Service && selects(value, labels)
                });
                needed.extend(services.map(|(service, _)| ("Service", service.name())));
            }

            for (kind, name) in needed {
                let mut places = locate_dependency(objects[i].namespace(tenant), kind).into_iter();
                let found = places
                    .find_map(|(namespace, kind)| indexes.get(&(namespace, kind, name)))
                    .copied();
                if let Some(later) = found.filter(|other| steps[*other] > step) {
                    steps[later] = step;
                    unvisited.push(later);
                }
            }
        }
    }

    steps
}

/// Lets each object wait for the workloads of all earlier steps. The last of these steps is not enough, because an
/// object that has not changed counts as ready without waiting for its own dependencies.
pub fn add_dependencies(
    files: &[SourceFile],
    objects: &[Object],
    values: &mut [Value],
    steps: &[Step<'_>],
    tenant: &Tenant,
    added: &mut Additions,
    report: &mut Report,
) {
    let mut workloads = sort_indexes(steps);
    workloads.retain(|i| {
        objects[*i].kind.may_have_pods() && objects[*i].kind.id.pods() != PodMode::Scheduled
    });

    let guarding = list_guarding_workloads(objects, values, steps, tenant);
    for (((object, value), step), guarding) in objects.iter().zip(values).zip(steps).zip(guarding) {
        // Permissions never wait, because an earlier pod may need them without naming them.
        if object.kind.gives_permissions() {
            continue;
        }

        object.enter(files, report);
        let earlier = &workloads[..workloads.partition_point(|i| steps[*i] < *step)];
        let mut awaited = select_awaited(
            object,
            earlier.iter().map(|i| &objects[*i]).collect(),
            report,
        );
        awaited.extend(guarding.into_iter().map(|i| &objects[i]));

        let own = list_own_dependencies(object)
            .into_iter()
            .map(|(kind, name)| format!("{kind}/{name}"));
        let mut names = own
            .chain(
                awaited
                    .iter()
                    .map(|other| name_dependency(object, other, tenant)),
            )
            .collect::<Vec<_>>();
        let mut seen = HashSet::new();
        names.retain(|name| seen.insert(name.clone()));
        if !awaited.is_empty() {
            value["metadata"]["annotations"][DEPENDS_ON] = names.join(", ").into();
            added.add_shared(
                &format!("{DEPENDS_ON} for hooks, waves and webhooks"),
                &object.kind_and_name(),
            );
        }
    }
}

/// Returns for each object the workloads behind the task's webhooks that guard it. Leaves out those that may wait for
/// the object themselves.
fn list_guarding_workloads(
    objects: &[Object],
    values: &[Value],
    steps: &[Step<'_>],
    tenant: &Tenant,
) -> Vec<Vec<usize>> {
    let guards = find_guards(objects, values);
    let mut guarding = vec![vec![]; objects.len()];

    for (i, object) in objects.iter().enumerate() {
        if guards.iter().any(|guard| guard.workloads.contains(&i)) {
            continue;
        }
        let covering = guards
            .iter()
            .filter(|guard| guard.covers(object, object.namespace(tenant)));
        guarding[i] = covering
            .flat_map(|guard| guard.workloads.iter().copied())
            .filter(|workload| {
                steps[*workload] <= steps[i]
                    && list_own_dependencies(&objects[*workload]).is_empty()
            })
            .collect();
    }

    guarding
}

/// Returns the name by which `object` refers to `other`.
fn name_dependency(object: &Object, other: &Object, tenant: &Tenant) -> String {
    match other.namespace(tenant) {
        namespace if namespace.is_empty() || namespace == object.namespace(tenant) => {
            other.kind_and_name()
        }
        namespace => format!("{namespace}/{}", other.kind_and_name()),
    }
}

/// Returns those of the earlier workloads that an object can wait for, and reports the others.
fn select_awaited<'o>(
    object: &Object,
    mut awaited: Vec<&'o Object>,
    report: &mut Report,
) -> Vec<&'o Object> {
    let metadata = object.root().get_or_absent("metadata");
    if awaited.len() > MAX_AWAITED_OBJECTS {
        let message = format!(
            "the object can wait only for the first {MAX_AWAITED_OBJECTS} workloads that hooks and waves put before it; \
             split the task"
        );
        report_ignored_order(object, &metadata.get_or_absent("name"), message, report);
        awaited.truncate(MAX_AWAITED_OBJECTS);
    }
    awaited
}

/// Refuses an object whose pods would start too early, for example before a migration.
fn report_ignored_order(object: &Object, field: &Field<'_>, message: String, report: &mut Report) {
    if object.kind.may_have_pods() {
        report.error(field, ORDER_IGNORED, message);
    } else {
        report.warn(field, ORDER_IGNORED, message);
    }
}

/// Returns the indexes of the steps, earliest step first.
fn sort_indexes(steps: &[Step<'_>]) -> Vec<usize> {
    let mut indexes = (0..steps.len()).collect::<Vec<_>>();
    indexes.sort_by_key(|i| steps[*i]);
    indexes
}

/// Returns the kinds and names in the annotation that the user wrote.
fn list_own_dependencies(object: &Object) -> Vec<(&str, &str)> {
    object
        .annotation(DEPENDS_ON)
        .and_then(|field| parse_dependencies(field.text()?))
        .unwrap_or_default()
}

/// Adds the kinds and names of the ConfigMaps, Secrets and volume claims that pods need to start. Searches by the names
/// of fields, so that it also finds the pod templates of extra kinds.
fn collect_references<'v>(key: &str, value: &'v Value, found: &mut Vec<(&'v str, &'v str)>) {
    let reference = match key {
        "configMap" | "configMapRef" | "configMapKeyRef" => Some(("ConfigMap", &value["name"])),
        "secret" | "secretRef" | "secretKeyRef" | "nodePublishSecretRef" | "imagePullSecrets" => {
            Some(("Secret", &value["name"]))
        }
        "secretName" => Some(("Secret", value)),
        "claimName" => Some(("PersistentVolumeClaim", value)),
        _ => None,
    };
    found.extend(reference.and_then(|(kind, name)| Some((kind, name.as_str()?))));

    match value {
        Value::Array(items) => items
            .iter()
            .for_each(|item| collect_references(key, item, found)),
        Value::Object(fields) => fields
            .iter()
            .for_each(|(key, field)| collect_references(key, field, found)),
        _ => {}
    }
}
