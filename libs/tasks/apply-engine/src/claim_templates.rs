//! Explains why a StatefulSet cannot be changed in place, mostly because of changed `volumeClaimTemplates`. The API
//! server does not name the field. The usual advice does not fit: under another name, the StatefulSet would start with
//! empty volumes, and deleting it first would stop all pods. Pure.

use schema::quantity::Quantity;
use serde_json::Value;
use task_model::Problem;

use crate::{desired::DesiredObject, view};

/// Fields of the spec that cannot change, besides `volumeClaimTemplates`.
const IMMUTABLE_FIELDS: [&str; 3] = ["serviceName", "podManagementPolicy", "selector"];

/// Returns why the API server refuses the new spec, and a remedy that keeps the pods and their data. Names the field if
/// the `live` object is known.
pub(crate) fn explain_refusal(desired: &DesiredObject, live: Option<&Value>) -> Problem {
    let differs = live.and_then(|live| first_difference(&live["spec"], &desired.manifest["spec"]));
    let name = &desired.object.name;
    let namespace = &desired.object.namespace;
    let recreate = format!(
        "delete the StatefulSet but not its pods (`kubectl delete statefulset {name} -n {namespace} --cascade=orphan`) \
         and apply again"
    );

    let (field, message) = match differs {
        Some(Difference { field, size: Some((from, to)) }) => {
            let claims = format!("a StatefulSet cannot change the size of existing claims (from {from} to {to})");
            let advice = if Quantity::parse(&to) < Quantity::parse(&from) {
                format!("a claim cannot shrink: restore {from}")
            } else {
                format!("to keep the data, enlarge the PersistentVolumeClaims themselves, then {recreate}")
            };
            (field, format!("{claims}; {advice}"))
        }
        Some(Difference { field, .. }) if field.starts_with("spec.selector") => (
            field,
            "the selector of a StatefulSet cannot change; restore the old one, or give the StatefulSet another name"
                .into(),
        ),
        Some(Difference { field, .. }) => (
            field,
            format!("this field of a StatefulSet cannot change in place; to change it and keep the data, {recreate}"),
        ),
        None => (
            "spec".to_owned(),
            format!(
                "volumeClaimTemplates, serviceName, podManagementPolicy and selector of a StatefulSet cannot change in \
                 place; to keep the data, enlarge the PersistentVolumeClaims themselves if their size changed, then \
                 {recreate}"
            ),
        ),
    };

    Problem::error("immutable_field", message).at(field)
}

/// Changed field. For the size of a claim, also the old and the new size.
struct Difference {
    field: String,
    size: Option<(String, String)>,
}

fn first_difference(live: &Value, new: &Value) -> Option<Difference> {
    let old = view::list(live, "/volumeClaimTemplates");
    let templates = view::list(new, "/volumeClaimTemplates");
    for (i, template) in templates.iter().enumerate() {
        let path = format!("spec.volumeClaimTemplates[{i}]");
        let Some(before) = old.get(i) else {
            return Some(Difference {
                field: path,
                size: None,
            });
        };

        let size = |claim: &Value| claim.pointer("/spec/resources/requests/storage").map(text);
        if let (Some(from), Some(to)) = (size(before), size(template))
            && Quantity::parse(&from) != Quantity::parse(&to)
        {
            let field = format!("{path}.spec.resources.requests.storage");
            return Some(Difference {
                field,
                size: Some((from, to)),
            });
        }

        if let Some(field) = first_changed_field(&path, before, template) {
            return Some(Difference { field, size: None });
        }
    }

    if old.len() > templates.len() {
        return Some(Difference {
            field: "spec.volumeClaimTemplates".to_owned(),
            size: None,
        });
    }

    let fixed = IMMUTABLE_FIELDS
        .iter()
        .find_map(|key| first_changed_field(&format!("spec.{key}"), &live[*key], new.get(*key)?));
    fixed.map(|field| Difference { field, size: None })
}

/// Returns the first field of `new` that differs from the live object. Fields that only the live object has were filled
/// in by the API server.
pub(crate) fn first_changed_field(path: &str, live: &Value, new: &Value) -> Option<String> {
    match (live, new) {
        (Value::Object(live), Value::Object(new)) => new.iter().find_map(|(key, value)| {
            first_changed_field(
                &format!("{path}.{key}"),
                live.get(key).unwrap_or(&Value::Null),
                value,
            )
        }),
        (Value::Array(live), Value::Array(new)) if live.len() == new.len() => live
            .iter()
            .zip(new)
            .enumerate()
            .find_map(|(i, (a, b))| first_changed_field(&format!("{path}[{i}]"), a, b)),
        (a, b) => {
            let a = text(a);
            let b = text(b);
            let same = a == b
                || Quantity::parse(&a).is_some_and(|amount| Some(amount) == Quantity::parse(&b));
            (!same).then(|| path.to_owned())
        }
    }
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
