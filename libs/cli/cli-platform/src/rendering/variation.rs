//! Compares two renderings, and marks the values that a chart generates, so that the server notices when they change.

use std::path::PathBuf;

use manifests::annotations::{GENERATED, UPDATE};
use serde_json::Value;
use task_model::Problem;

use super::{RenderedFile, lookups::Lookups, parse_documents, parse_text};

/// Objects that differ between two renderings and that a revision would change, with their templates.
#[derive(Default)]
pub(super) struct Variation(Vec<(PathBuf, Value)>);

impl Variation {
    /// Gives each setting in `files` that differs from the one in `again` an annotation with the differing keys.
    pub(super) fn mark_generated(
        files: &mut [RenderedFile],
        again: &[RenderedFile],
        lookups: &Lookups,
    ) -> Self {
        let others: Vec<_> = again
            .iter()
            .flat_map(|file| parse_documents(&file.content))
            .collect();
        let mut varying = vec![];

        for file in files {
            let mut parsed = parse_text(&file.content);
            let mut is_marked = false;
            for object in &mut parsed.objects {
                if others.contains(object) || manifests::is_never_updated(object) {
                    continue;
                }
                let keys = list_generated_keys(object, &others);
                if !keys.is_empty()
                    && matches!(
                        object["metadata"]["annotations"],
                        Value::Null | Value::Object(_)
                    )
                {
                    object["metadata"]["annotations"][GENERATED] = keys.join(",").into();
                    // No revert may apply a stand-in, even if the mark has left the cluster by then.
                    if lookups.has_stand_in(object) {
                        object["metadata"]["annotations"][UPDATE] = "never".into();
                    }
                    is_marked = true;
                }
                varying.push((file.path.clone(), object.clone()));
            }

            // The check refuses a file that is not complete.
            if is_marked && parsed.is_complete {
                file.content = parsed
                    .objects
                    .iter()
                    .map(|object| format!("---\n{}", manifests::to_yaml(object)))
                    .collect();
            }
        }
        Self(varying)
    }

    pub(super) fn exists(&self) -> bool {
        !self.0.is_empty()
    }

    /// Leaves out the settings that the chart will find again, and the objects that may have their checksums.
    pub(super) fn list_warnings(&self, lookups: &Lookups) -> Vec<Problem> {
        let keeps_values = self.0.iter().any(|(_, object)| lookups.will_keep(object));
        let is_lasting = |object: &Value| {
            if is_setting(object) {
                !lookups.will_keep(object)
            } else {
                !keeps_values
            }
        };

        let lasting = self.0.iter().filter(|(_, object)| is_lasting(object));
        lasting
            .map(|(template, object)| Problem {
                file: template.display().to_string(),
                ..describe_object(object)
            })
            .collect()
    }
}

fn is_setting(object: &Value) -> bool {
    object["kind"] == "Secret" || object["kind"] == "ConfigMap"
}

fn list_generated_keys(object: &Value, others: &[Value]) -> Vec<String> {
    let is_same = |other: &&Value| {
        other["kind"] == object["kind"]
            && ["name", "namespace"]
                .iter()
                .all(|key| other["metadata"][key] == object["metadata"][key])
    };
    let Some(other) = others.iter().find(is_same) else {
        return vec![];
    };
    if !is_setting(object) || !object["metadata"].is_object() {
        return vec![];
    }

    let mut keys = vec![];
    for map in ["data", "stringData", "binaryData"] {
        let values = object[map].as_object().into_iter().flatten();
        keys.extend(
            values
                .filter(|(key, value)| other[map][key] != **value)
                .map(|(key, _)| key.clone()),
        );
    }
    keys
}

fn describe_object(object: &Value) -> Problem {
    let [kind, name] = [&object["kind"], &object["metadata"]["name"]]
        .map(|text| text.as_str().unwrap_or_default());
    let problem = match kind {
        "Secret" => Problem::warning(
            "secret_varies",
            "its values differ between two renderings, so every revision would change them; to keep the first ones, add \
             the annotation `marea.dev/update: never` here or in the cluster, or set them with --values",
        ),
        _ => Problem::warning(
            "object_varies",
            "it differs between two renderings, so every revision would change it; remove random values and times from \
             the template, because Marea replaces pods by itself when their settings change",
        ),
    };
    problem.on(format_args!("{kind}/{name}"))
}
