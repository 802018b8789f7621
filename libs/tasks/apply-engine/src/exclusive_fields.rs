//! Finds mutually exclusive fields. When a manifest switches from one to another, the object may keep the default that
//! the API server set for the first. An apply does not remove the default, because no manager owns it. Pure.

use schema::{ListType, TypeSchema, ValueSchema};
use serde_json::{Map, Value};

use crate::{fields::Path, view};

/// End of the type's name, field, value, and the fields that this value excludes.
const EXCLUSIVE_FIELDS: [(&str, &str, &str, &[&str]); 2] = [
    (
        "apps.v1.DeploymentStrategy",
        "type",
        "Recreate",
        &["rollingUpdate"],
    ),
    (
        "apps.v1.StatefulSetUpdateStrategy",
        "type",
        "OnDelete",
        &["rollingUpdate"],
    ),
];

/// Returns the live fields that the manifest excludes and that no other manager owns.
pub(crate) fn stale_fields(
    kind: &TypeSchema,
    live: &Value,
    manager: &str,
    manifest: &Value,
) -> Vec<Path> {
    let entries = view::list(live, "/metadata/managedFields").iter();
    let others: Vec<_> = entries
        .filter(|entry| entry["manager"] != manager)
        .map(|entry| &entry["fieldsV1"])
        .collect();

    let mut search = StaleFieldSearch {
        path: vec!["f:spec".to_owned()],
        stale: vec![],
    };
    if let Some(spec) = kind.fields.get("spec") {
        search.walk(
            spec,
            &live["spec"],
            &manifest["spec"],
            &fields_below(&others, "f:spec"),
        );
    }
    search.stale
}

/// Fields of other managers below a field or list item.
fn fields_below<'a>(others: &[&'a Value], element: &str) -> Vec<&'a Value> {
    others
        .iter()
        .filter_map(|fields| fields.get(element))
        .collect()
}

struct StaleFieldSearch {
    path: Path,
    stale: Vec<Path>,
}

impl StaleFieldSearch {
    fn walk(&mut self, schema: &ValueSchema, live: &Value, manifest: &Value, others: &[&Value]) {
        match (live, manifest) {
            (Value::Object(live), Value::Object(manifest)) if !schema.atomic => {
                let Some(kind) = schema.referenced_type().filter(|kind| !kind.atomic) else {
                    return;
                };
                for name in excluded_fields(schema, kind, manifest) {
                    let field = format!("f:{name}");
                    if live.contains_key(&name)
                        && !manifest.contains_key(&name)
                        && fields_below(others, &field).is_empty()
                    {
                        self.stale
                            .push(self.path.iter().cloned().chain([field]).collect());
                    }
                }

                for (name, value) in manifest {
                    if let (Some(schema), Some(live)) = (kind.fields.get(name), live.get(name)) {
                        self.enter_field(format!("f:{name}"), schema, live, value, others);
                    }
                }
            }
            (Value::Array(live), Value::Array(manifest)) if schema.list == Some(ListType::Map) => {
                let Some(item) = &schema.items else { return };
                for value in manifest {
                    let key = list_item_key(schema, value);
                    if let Some(live) = live.iter().find(|live| list_item_key(schema, live) == key)
                    {
                        self.enter_field(
                            format!("k:{}", Value::Object(key)),
                            item,
                            live,
                            value,
                            others,
                        );
                    }
                }
            }
            _ => {}
        }
    }

    fn enter_field(
        &mut self,
        element: String,
        schema: &ValueSchema,
        live: &Value,
        manifest: &Value,
        others: &[&Value],
    ) {
        let others = fields_below(others, &element);
        self.path.push(element);
        self.walk(schema, live, manifest, &others);
        self.path.pop();
    }
}

/// Names of the fields that the manifest excludes.
fn excluded_fields(
    schema: &ValueSchema,
    kind: &TypeSchema,
    manifest: &Map<String, Value>,
) -> Vec<String> {
    let name = schema.reference.as_deref().unwrap_or_default();
    let chosen = EXCLUSIVE_FIELDS.iter().filter(|(of, field, value, _)| {
        name.ends_with(of) && manifest.get(*field).and_then(Value::as_str) == Some(value)
    });
    let mut excluded: Vec<String> = chosen
        .flat_map(|(.., fields)| fields.iter().map(ToString::to_string))
        .collect();

    if let Some(union) = &kind.union {
        excluded.extend(
            union
                .fields
                .iter()
                .filter(|field| !manifest.contains_key(*field))
                .cloned(),
        );
    }
    excluded
}

/// Key of a list item, with defaults for absent key fields.
fn list_item_key(schema: &ValueSchema, item: &Value) -> Map<String, Value> {
    let fields = schema
        .items
        .as_ref()
        .and_then(|item| item.referenced_type())
        .map(|kind| &kind.fields);
    schema
        .keys
        .iter()
        .filter_map(|key| {
            let value = match item.get(key) {
                Some(value) => value.clone(),
                None => fields?.get(key)?.default.clone()?,
            };
            Some((key.clone(), value))
        })
        .collect()
}
