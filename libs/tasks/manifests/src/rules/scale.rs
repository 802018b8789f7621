//! Validates HorizontalPodAutoscalers and PodDisruptionBudgets.

use super::{check_child_syntax, check_not_empty, resources, selector, workload};
use crate::{field::Field, names, report::Report};

pub fn check_autoscaler(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else {
        return report.error(
            &root.absent("spec"),
            "missing_field",
            "a HorizontalPodAutoscaler needs `spec`",
        );
    };

    let least = spec.get("minReplicas");
    let most = spec.get("maxReplicas");
    if let (Some(least), Some(most)) = (least.and_then(|f| f.int()), most)
        && most.int().is_some_and(|m| m < least)
    {
        report.error(&most, "out_of_range", "expected at least minReplicas");
    }

    if let Some(target) = spec.get("scaleTargetRef") {
        check_child_syntax(&target, "kind", names::check_path_segment, report);
        check_child_syntax(&target, "name", names::check_path_segment, report);
        if target.get("apiVersion").is_none() {
            let field = target.absent("apiVersion");
            report.error(
                &field,
                "missing_field",
                "expected a group and version, for example apps/v1",
            );
        }
    }
    if let Some(version) = spec
        .get_path(&["scaleTargetRef", "apiVersion"])
        .filter(|v| !v.text().is_some_and(|t| t.contains('/')))
    {
        report.error(
            &version,
            "unknown_value",
            "expected a group and version, for example apps/v1",
        );
    }

    for direction in ["scaleUp", "scaleDown"] {
        let Some(rules) = spec.get_path(&["behavior", direction]) else {
            continue;
        };
        if let Some(policies) = rules.get("policies").filter(|p| p.node.is_empty()) {
            report.error(
                &policies,
                "missing_field",
                "expected at least one policy; add it or remove the list",
            );
        }
    }

    for metric in spec.list("metrics") {
        let (source, values): (&'static str, &[&'static str]) = match metric.text_of("type") {
            Some("Resource") => ("resource", &["averageUtilization", "averageValue"]),
            Some("ContainerResource") => {
                ("containerResource", &["averageUtilization", "averageValue"])
            }
            Some("Pods") => ("pods", &["averageValue"]),
            Some("Object") => ("object", &["value", "averageValue"]),
            Some("External") => ("external", &["value", "averageValue"]),
            _ => continue,
        };
        match metric.get(source) {
            None => report.error(
                &metric.absent(source),
                "missing_field",
                format!("a metric of this type needs `{source}`"),
            ),
            Some(source) => check_source(&source, values, report),
        }
    }
}

/// Checks the source of a metric. `values` are the fields that its target may use.
fn check_source(source: &Field<'_>, values: &[&'static str], report: &mut Report) {
    if let Some(metric) = source.get("metric") {
        check_child_syntax(&metric, "name", names::check_path_segment, report);
    }
    check_child_syntax(source, "container", names::check_label, report);
    check_child_syntax(source, "name", names::check_qualified_name, report);

    let object = source.get("describedObject");
    if let Some(object) = &object {
        check_not_empty(object, "kind", report);
        check_child_syntax(object, "name", names::check_path_segment, report);
    }

    let Some(target) = source.get("target") else {
        return;
    };
    if object.is_some() {
        warn_unused_value(&target, report);
    }

    let given = values
        .iter()
        .filter_map(|key| target.get(key))
        .collect::<Vec<_>>();
    match given.as_slice() {
        [] => {
            let message = format!("a target of this metric needs {}", values.join(" or "));
            report.error(&target.absent(values[0]), "missing_field", message);
        }
        [_, second] if object.is_none() => {
            let message = format!("{} exclude each other; keep one", values.join(" and "));
            report.error(second, "one_only", message);
        }
        _ => {}
    }

    for field in ["value", "averageValue"]
        .iter()
        .filter_map(|key| target.get(key))
    {
        if resources::parse_amount(&field).is_some_and(|a| a.is_negative() || a.is_zero()) {
            report.error(&field, "out_of_range", "expected more than 0");
        }
    }
}

/// Warns if the target of an `Object` metric has the type `Value` but only an `averageValue`, or the reverse. The API
/// server accepts such a target, but the autoscaler reads only the field that the type names. For all other metrics,
/// the autoscaler ignores the type.
fn warn_unused_value(target: &Field<'_>, report: &mut Report) {
    let (used, other) = match target.text_of("type") {
        Some("Value") => ("value", "averageValue"),
        Some("AverageValue") => ("averageValue", "value"),
        _ => return,
    };
    if let Some(field) = target.get(other)
        && target.get(used).is_none()
    {
        let message =
            format!("a target of this type needs `{used}`; rename the field or change the type");
        report.warn(&field, "ignored", message);
    }
}

pub fn check_budget(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else { return };
    for key in ["minAvailable", "maxUnavailable"] {
        workload::check_percentage(&spec, key, report);
    }
    if let Some(found) = spec.get("selector") {
        selector::check(&found, report);
    }
}
