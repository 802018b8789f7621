//! Converts HorizontalPodAutoscalers from `autoscaling/v1` to `autoscaling/v2`, the version that the API server stores,
//! so that all other checks handle only one version.

use serde_json::{Map, Value, json};
use task_model::Problem;

use crate::{
    field::Field,
    node::{Data, MapEntry, YamlNode},
    report::Report,
    schema_check,
};

/// API version that this module converts.
pub const API_VERSION: &str = "autoscaling/v1";

/// Annotation with the metrics that v1 has no field for, as written by `kubectl get hpa.v1.autoscaling`.
const METRICS_ANNOTATION: &str = "autoscaling.alpha.kubernetes.io/metrics";
/// Annotation with the scaling behavior.
const BEHAVIOR_ANNOTATION: &str = "autoscaling.alpha.kubernetes.io/behavior";
/// Annotations with status fields.
const STATUS_ANNOTATIONS: [&str; 2] = [
    "autoscaling.alpha.kubernetes.io/conditions",
    "autoscaling.alpha.kubernetes.io/current-metrics",
];

/// Returns the object as `autoscaling/v2`. Reports an invalid v1 object and returns `None`.
pub fn convert(mut object: YamlNode, report: &mut Report) -> Option<YamlNode> {
    let errors_before = report.error_count();
    check_v1(&Field::root(&object), report);
    if report.error_count() > errors_before {
        return None;
    }

    let (metrics, behavior) = take_annotations(&mut object, report);
    if let Some(version) = object.entry_mut("apiVersion") {
        version.value.data = Data::String("autoscaling/v2".to_owned());
    }

    let spec = object.entry_mut("spec").map(|entry| &mut entry.value)?;
    let target = spec
        .remove("targetCPUUtilizationPercentage")
        .filter(|entry| !entry.value.is_null());
    let at = target
        .as_ref()
        .or(metrics.as_ref())
        .map_or(spec.at, |entry| entry.at);
    let mut all = metrics.map_or_else(Vec::new, |entry| entry.value.items().to_vec());
    all.extend(target.map(|entry| create_cpu_metric(&entry)));
    if !all.is_empty() {
        spec.push(MapEntry {
            key: "metrics".to_owned(),
            at,
            value: YamlNode {
                data: Data::List(all),
                at,
            },
        });
    }

    if let Some(behavior) = behavior {
        spec.push(behavior);
    }
    Some(object)
}

fn check_v1(root: &Field<'_>, report: &mut Report) {
    for key in ["metrics", "behavior"] {
        if let Some(field) = root.get_path(&["spec", key]) {
            let message =
                format!("`{key}` is a field of autoscaling/v2: write `apiVersion: autoscaling/v2`");
            report.error(&field, "unknown_field", message);
        }
    }
    let kind = schema::schema_of_kind("autoscaling", "v1", "HorizontalPodAutoscaler")
        .expect("extract.py extracts this kind");
    schema_check::check_schema(root, kind, report);
    if root.get("spec").is_none() {
        report.error(
            &root.absent("spec"),
            "missing_field",
            "a HorizontalPodAutoscaler needs `spec`",
        );
    }
}

/// Returns the metric that replaces `targetCPUUtilizationPercentage`.
fn create_cpu_metric(percentage: &MapEntry) -> YamlNode {
    let target = json!({"type": "Utilization", "averageUtilization": percentage.value.to_json()});
    YamlNode::from_json(
        &json!({"type": "Resource", "resource": {"name": "cpu", "target": target}}),
        percentage.at,
    )
}

/// Removes the annotations that stand for fields, and returns those fields: `metrics` and `behavior`.
fn take_annotations(
    object: &mut YamlNode,
    report: &mut Report,
) -> (Option<MapEntry>, Option<MapEntry>) {
    let annotations = object
        .entry_mut("metadata")
        .and_then(|metadata| metadata.value.entry_mut("annotations"));
    let Some(annotations) = annotations.map(|entry| &mut entry.value) else {
        return (None, None);
    };
    STATUS_ANNOTATIONS
        .iter()
        .for_each(|key| drop(annotations.remove(key)));

    let mut take = |key: &str, name: &str, convert: fn(&Value) -> Value| {
        let entry = annotations.remove(key)?;
        let Ok(value) = serde_json::from_str::<Value>(entry.value.text().unwrap_or_default())
        else {
            let problem = Problem::warning(
                "annotation_value",
                "the value is not JSON; Kubernetes ignores it",
            );
            report.push(entry.at, problem.at(format!("metadata.annotations[{key}]")));
            return None;
        };
        Some(MapEntry {
            key: name.to_owned(),
            at: entry.at,
            value: YamlNode::from_json(&convert(&value), entry.at),
        })
    };

    let metrics = take(METRICS_ANNOTATION, "metrics", |all| {
        all.as_array()
            .into_iter()
            .flatten()
            .map(convert_metric)
            .collect()
    });
    (
        metrics,
        take(BEHAVIOR_ANNOTATION, "behavior", lowercase_initials),
    )
}

/// Converts a metric from the form in v1's annotation to v2.
fn convert_metric(old: &Value) -> Value {
    let kind = old["type"].as_str().unwrap_or_default();
    let key = lowercase_initial(kind);
    let source = &old[&key];
    let target = |kind: &str, field: &str, old: &str| json!({"type": kind, field: source[old]});
    let average = || target("AverageValue", "averageValue", "targetAverageValue");
    let named = |selector: &str| {
        without_nulls([
            ("name", &source["metricName"]),
            ("selector", &source[selector]),
        ])
    };

    let new = match key.as_str() {
        "resource" | "containerResource" => {
            let target = match &source["targetAverageUtilization"] {
                Value::Null => average(),
                _ => target(
                    "Utilization",
                    "averageUtilization",
                    "targetAverageUtilization",
                ),
            };
            without_nulls([
                ("name", &source["name"]),
                ("container", &source["container"]),
                ("target", &target),
            ])
        }
        "pods" => json!({"metric": named("selector"), "target": average()}),
        "external" => {
            let target = if source["targetValue"].is_null() {
                average()
            } else {
                target("Value", "value", "targetValue")
            };
            json!({"metric": named("metricSelector"), "target": target})
        }
        "object" => {
            let target = match &source["averageValue"] {
                Value::Null => target("Value", "value", "targetValue"),
                _ => target("AverageValue", "averageValue", "averageValue"),
            };
            json!({"describedObject": source["target"], "metric": named("selector"), "target": target})
        }
        _ => source.clone(),
    };

    json!({"type": kind, key: new})
}

fn without_nulls<const N: usize>(fields: [(&str, &Value); N]) -> Value {
    let present = fields.into_iter().filter(|(_, value)| !value.is_null());
    Value::Object(
        present
            .map(|(key, value)| (key.to_owned(), value.clone()))
            .collect::<Map<_, _>>(),
    )
}

/// Converts the field names of the behavior annotation, which uses Go's spelling (`ScaleUp`).
fn lowercase_initials(value: &Value) -> Value {
    match value {
        Value::Object(map) => {
            let fields = map
                .iter()
                .map(|(key, value)| (lowercase_initial(key), lowercase_initials(value)));
            Value::Object(fields.collect())
        }
        Value::Array(items) => items.iter().map(lowercase_initials).collect(),
        scalar => scalar.clone(),
    }
}

fn lowercase_initial(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| {
        first.to_lowercase().chain(letters).collect()
    })
}
