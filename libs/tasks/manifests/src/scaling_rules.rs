//! Finds the workloads that a task scales by rules in ConfigMaps. Marea adds no `HorizontalPodAutoscaler` for these.
//!
//! Reads only the workload and mode of each rule. The service `autoscaler` knows all sources and strategies, and checks
//! the rest.

use document::{Reader, YamlValue};
use schema::kinds::Kind;
use task_model::{Problem, SourceFile, TaskId, Tenant, limits};

use crate::{node::Data, object::Object, policy::annotations::SCALING_RULES, report::Report};

/// Text in scaling rules that stands for the id of the task.
pub const TASK_ID_PLACEHOLDER: &str = "$(TASK_ID)";

/// Workload that a scaling rule names.
#[derive(Debug, PartialEq, Eq)]
pub struct ScaledWorkload {
    kind: String,
    namespace: String,
    name: String,
}

impl ScaledWorkload {
    /// Returns true if the object is this workload.
    pub fn matches(&self, object: &Object, tenant: &Tenant) -> bool {
        self.kind == object.kind.kind
            && self.namespace == object.namespace(tenant)
            && self.name == object.name()
    }
}

/// Replaces `$(TASK_ID)` in the task's scaling rules, so that they can name the task's virtual host and the Secret with
/// its credentials.
pub fn insert_task_id(objects: &mut [Object], task: TaskId) {
    let id = task.to_string();
    for map in objects.iter_mut().filter(|object| has_rules(object)) {
        let Some(Data::Map(entries)) = map
            .node
            .entry_mut("data")
            .map(|entry| &mut entry.value.data)
        else {
            continue;
        };
        for entry in entries {
            if let Data::String(text) = &mut entry.value.data {
                *text = text.replace(TASK_ID_PLACEHOLDER, &id);
            }
        }
    }
}

/// Returns the workloads that the task's rules scale. Reports rules that cannot be read.
pub fn find_scaled_workloads(
    files: &[SourceFile],
    objects: &[Object],
    tenant: &Tenant,
    report: &mut Report,
) -> Vec<ScaledWorkload> {
    let mut found = Vec::new();
    for map in objects.iter().filter(|object| has_rules(object)) {
        map.enter(files, report);
        for (_, field) in map.root().map("data") {
            match read_workloads(field.text().unwrap_or_default(), map.namespace(tenant)) {
                Ok(workloads) => found.extend(workloads),
                Err(problems) => problems.iter().for_each(|problem| {
                    let place = [&problem.object, &problem.field]
                        .into_iter()
                        .filter(|part| !part.is_empty());
                    let place: String = place.map(|part| format!("{part}: ")).collect();
                    let message = format!(
                        "line {} of the scaling rules: {place}{}",
                        problem.line, problem.message
                    );
                    report.error(&field, "invalid_rules", message);
                }),
            }
        }
    }

    report.leave_object();
    found
}

fn has_rules(object: &Object) -> bool {
    object.kind.id == Kind::ConfigMap
        && object
            .root()
            .get_path(&["metadata", "labels", SCALING_RULES])
            .is_some()
}

/// Returns the workloads of a rule file. `namespace` is the namespace of the ConfigMap.
fn read_workloads(text: &str, namespace: &str) -> Result<Vec<ScaledWorkload>, Vec<Problem>> {
    let roots = document::parse_documents(text, limits::MAX_BODY_BYTES)?;
    let mut reader = Reader::default();
    let mut found = Vec::new();

    for root in &roots {
        let Some(file) = reader.open_map(&YamlValue::root(root)) else {
            continue;
        };
        let rules = file
            .get("rules")
            .and_then(|rules| reader.list(rules))
            .unwrap_or_default();
        found.extend(
            rules
                .iter()
                .filter_map(|rule| read_workload(&mut reader, rule, namespace)),
        );
    }

    let problems = reader.into_problems();
    if problems.is_empty() {
        Ok(found)
    } else {
        Err(problems)
    }
}

/// Returns the workload that a rule scales. A rule that only observes scales no workload, and works next to another
/// autoscaler.
fn read_workload(
    reader: &mut Reader,
    rule: &YamlValue<'_>,
    namespace: &str,
) -> Option<ScaledWorkload> {
    let rule = reader.open_map(rule)?;
    if rule.get("mode").and_then(|mode| reader.text(mode)) == Some("observe") {
        return None;
    }

    let workload = reader.open_map(rule.get("workload")?)?;
    let mut read = |key: &str| {
        workload
            .get(key)
            .and_then(|value| reader.text(value))
            .map(str::to_owned)
    };
    Some(ScaledWorkload {
        kind: read("kind").unwrap_or_else(|| "Deployment".to_owned()),
        namespace: read("namespace").unwrap_or_else(|| namespace.to_owned()),
        name: read("name")?,
    })
}
