//! Matches Services with pods, and warns about selectors that are probably misspelled.

use schema::kinds::Kind;
use serde_json::Value;
use task_model::{SourceFile, Tenant};

use crate::{field::Field, object::Object, report::Report};

/// Number of objects up to which selectors are checked, because each Service is compared with all pods.
const MAX_COMPARED_OBJECTS: usize = 200;
/// Minimum length of a value that counts as misspelled. Short values often differ by one letter on purpose.
const MIN_VALUE_LENGTH: usize = 3;

/// Labels of a pod, or those that a selector requires.
type Labels<'n> = Vec<(&'n str, Field<'n>)>;

/// Returns true if a Service leads to pods with these labels.
pub fn selects(service: &Value, labels: &Value) -> bool {
    let selector = service["spec"]["selector"]
        .as_object()
        .filter(|selector| !selector.is_empty());
    selector.is_some_and(|selector| selector.iter().all(|(key, value)| labels[key] == *value))
}

/// Warns about each Service that selects no pod of the task, but would if the value of one label were spelled like that
/// of a pod. Any other selector may be meant for pods of another task.
pub fn warn_misspelled_selectors(
    files: &[SourceFile],
    objects: &[Object],
    tenant: &Tenant,
    report: &mut Report,
) {
    if objects.len() > MAX_COMPARED_OBJECTS {
        return;
    }

    for service in objects
        .iter()
        .filter(|object| object.kind.id == Kind::Service)
    {
        let selector = service
            .root()
            .get("spec")
            .map(|spec| spec.map("selector"))
            .unwrap_or_default();
        let neighbours = objects
            .iter()
            .filter(|other| other.namespace(tenant) == service.namespace(tenant));
        let pods: Vec<Labels<'_>> = neighbours.filter_map(read_pod_labels).collect();

        let Some((field, meant)) = find_misspelled_label(&selector, &pods) else {
            continue;
        };
        service.enter(files, report);
        report.warn(
            &field,
            "selects_no_pod",
            format!("no pod of this task has this label; did you mean `{meant}`?"),
        );
    }
}

/// Returns the labels of an object's pods; `None` if it has no pods.
fn read_pod_labels(object: &Object) -> Option<Labels<'_>> {
    Some(
        object
            .template()?
            .get("metadata")
            .map(|metadata| metadata.map("labels"))
            .unwrap_or_default(),
    )
}

/// Returns the label whose value is probably misspelled, and the value that a pod has. `None` if a pod is selected.
fn find_misspelled_label<'n>(
    selector: &Labels<'n>,
    pods: &[Labels<'n>],
) -> Option<(Field<'n>, &'n str)> {
    let mut misspelled = None;
    for labels in pods {
        let value = |key: &str| {
            labels
                .iter()
                .find(|(name, _)| *name == key)
                .and_then(|(_, field)| field.text())
        };
        let different: Vec<_> = selector
            .iter()
            .filter(|(key, field)| value(key) != field.text())
            .collect();

        match different.as_slice() {
            [] => return None,
            [(key, field)] => {
                let near = field
                    .text()
                    .zip(value(key))
                    .filter(|(wanted, found)| is_misspelled(wanted, found));
                misspelled = misspelled.or(near.map(|(_, found)| (field.clone(), found)));
            }
            _ => {}
        }
    }

    misspelled
}

/// Values with digits, such as `v1` and `v2`, differ on purpose.
fn is_misspelled(wanted: &str, found: &str) -> bool {
    let is_word = |value: &str| {
        value.len() >= MIN_VALUE_LENGTH && !value.contains(|c: char| c.is_ascii_digit())
    };
    is_word(wanted) && is_word(found) && document::find_nearest(wanted, [found]).is_some()
}
