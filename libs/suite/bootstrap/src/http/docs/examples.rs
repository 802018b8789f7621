//! Adds the examples in `examples.yaml` to an OpenAPI document.

use std::{collections::BTreeMap, mem};

use serde::Deserialize;
use serde_json::Value;
use utoipa::openapi::{
    OpenApi, PathItem, RefOr, Required,
    path::{Operation, ParameterBuilder},
};

const EXAMPLES: &str = include_str!("examples.yaml");
/// Prefix of the routes between services. They have no examples, but may have the id of a public operation.
const INTERNAL_PREFIX: &str = "/internal";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ExampleFile {
    /// Defaults by the prefix of the path.
    paths: BTreeMap<String, RequestExample>,
    /// Examples by operation id.
    operations: BTreeMap<String, RequestExample>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RequestExample {
    /// Values of parameters by name.
    parameters: BTreeMap<String, Value>,
    /// Bodies by media type.
    bodies: BTreeMap<String, Value>,
    /// Last paragraph of the description.
    note: Option<String>,
}

/// Adds examples to the parameters and to the bodies of all public operations.
pub(super) fn add_examples(api: &mut OpenApi) {
    let file: ExampleFile =
        serde_saphyr::from_str(EXAMPLES).expect("the examples are part of the program");

    for (path, item) in &mut api.paths.paths {
        if path.starts_with(INTERNAL_PREFIX) {
            continue;
        }

        // The keys are sorted, so the last matching prefix is the longest.
        let defaults = file
            .paths
            .iter()
            .rfind(|(prefix, _)| path.starts_with(prefix.as_str()))
            .map(|(_, example)| example);

        let PathItem {
            get,
            put,
            post,
            delete,
            ..
        } = item;
        for operation in [get, put, post, delete].into_iter().flatten() {
            let id = operation.operation_id.as_deref().unwrap_or_default();
            let own = file.operations.get(id);
            let examples: Vec<_> = own.into_iter().chain(defaults).collect();

            add_parameters(operation, own, defaults);
            add_bodies(operation, &examples);
            add_note(operation, &examples);
        }
    }
}

/// The page sends every example, so an optional parameter gets only one that is meant for this operation.
fn add_parameters(
    operation: &mut Operation,
    own: Option<&RequestExample>,
    defaults: Option<&RequestExample>,
) {
    for parameter in operation.parameters.iter_mut().flatten() {
        if let RefOr::T(parameter) = parameter {
            let defaults = if parameter.required == Required::True {
                defaults
            } else {
                None
            };
            let value = own
                .into_iter()
                .chain(defaults)
                .find_map(|example| example.parameters.get(&parameter.name));
            // Only the builder can set the example.
            *parameter = ParameterBuilder::from(mem::take(parameter))
                .example(value.cloned())
                .build();
        }
    }
}

fn add_bodies(operation: &mut Operation, examples: &[&RequestExample]) {
    let Some(RefOr::T(body)) = &mut operation.request_body else {
        return;
    };

    for (media_type, content) in &mut body.content {
        if let RefOr::T(content) = content {
            content.example = examples
                .iter()
                .find_map(|example| example.bodies.get(media_type))
                .cloned();
        }
    }
}

fn add_note(operation: &mut Operation, examples: &[&RequestExample]) {
    let note = examples
        .iter()
        .find_map(|example| example.note.as_deref())
        .unwrap_or_default();
    if note.is_empty() {
        return;
    }

    let description = operation.description.get_or_insert_default();
    if !description.is_empty() {
        description.push_str("\n\n");
    }
    description.push_str(note);
}
