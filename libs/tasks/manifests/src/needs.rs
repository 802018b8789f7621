//! Gives pods access to the servers that their object asks for with `marea.dev/needs`.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use task_model::{SourceFile, TaskId, TaskServer, credentials_secret_name};

use crate::{
    object::Object,
    policy::annotations::{NEEDS, NEEDS_LABEL_PREFIX, parse_needs},
    report::Report,
};

/// Returns the servers that an object asks for.
pub fn find_needs(object: &Object) -> BTreeSet<TaskServer> {
    object
        .annotation(NEEDS)
        .and_then(|field| parse_needs(field.text()?))
        .unwrap_or_default()
}

/// Adds the credentials to the environment of every container, and the labels by which NetworkPolicies select the pods.
/// `template` is a Pod or a pod template that has labels already.
pub fn add_credentials(template: &mut Value, needs: &BTreeSet<TaskServer>, task: TaskId) {
    for need in needs {
        template["metadata"]["labels"][format!("{NEEDS_LABEL_PREFIX}{need}")] = "true".into();
    }
    let credentials = json!({"secretRef": {"name": credentials_secret_name(task)}});
    for list in ["initContainers", "containers"] {
        let containers = template["spec"].get_mut(list).and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten() {
            match &mut container["envFrom"] {
                // Later entries override earlier ones, so the user's own variables win.
                Value::Array(sources) => sources.insert(0, credentials.clone()),
                missing => *missing = json!([credentials]),
            }
        }
    }
}

/// Warns about an object without pods that asks for a server, if no pod of the task gets the credentials.
pub fn warn_unused_needs(files: &[SourceFile], objects: &[Object], report: &mut Report) {
    let with_pods = objects
        .iter()
        .filter(|object| object.kind.template.is_some());
    let used = with_pods.flat_map(find_needs).collect::<BTreeSet<_>>();
    for object in objects
        .iter()
        .filter(|object| !find_needs(object).is_subset(&used))
    {
        let Some(field) = object.annotation(NEEDS) else {
            continue;
        };
        object.enter(files, report);
        let message = format!(
            "no pod gets these credentials; write {NEEDS} on the Deployment or Job that uses them"
        );
        report.warn(&field, "annotation_unused", message);
    }
}
