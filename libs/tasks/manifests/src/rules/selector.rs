//! Validates label selectors, and checks that workload selectors match their template.

use super::{check_syntax_at, metadata};
use crate::{field::Field, names, report::Report};

/// Checks the labels and expressions of a selector.
pub fn check(selector: &Field<'_>, report: &mut Report) {
    metadata::check_labels(selector, "matchLabels", report);
    for expression in selector.list("matchExpressions") {
        if let Some(key) = expression.get("key") {
            check_syntax_at(
                &key,
                key.text().unwrap_or_default(),
                names::check_qualified_name,
                report,
            );
        }

        let values = expression.list("values");
        values.iter().for_each(|v| {
            check_syntax_at(
                v,
                v.text().unwrap_or_default(),
                names::check_label_value,
                report,
            )
        });

        match expression.text_of("operator") {
            Some("In" | "NotIn") if values.is_empty() => {
                report.error(
                    &expression.get_or_absent("values"),
                    "missing_field",
                    "In and NotIn need values",
                );
            }
            Some("Exists" | "DoesNotExist") if !values.is_empty() => {
                report.error(
                    &expression.get_or_absent("values"),
                    "one_only",
                    "Exists and DoesNotExist do not accept values",
                );
            }
            _ => {}
        }
    }
}

/// Checks that a workload's selector is not empty and matches its template.
pub fn check_template_selector(spec: &Field<'_>, report: &mut Report) {
    let (Some(selector), Some(template)) = (spec.get("selector"), spec.get("template")) else {
        return;
    };
    check(&selector, report);
    let empty =
        selector.map("matchLabels").is_empty() && selector.list("matchExpressions").is_empty();
    if empty {
        report.error(
            &selector,
            "selector",
            "the selector is empty; add the template's labels under matchLabels",
        );
    } else if let Some(reason) = find_mismatch(&selector, &template) {
        report.error(&selector, "selector", reason);
    }
}

fn find_mismatch(selector: &Field<'_>, template: &Field<'_>) -> Option<String> {
    let labels = template.get_path(&["metadata", "labels"]);
    let value = |key: &str| {
        labels
            .as_ref()
            .and_then(|l| l.node.entry(key))
            .map(|e| e.value.text().unwrap_or_default())
    };

    for (key, field) in selector.map("matchLabels") {
        let wanted = field.text().unwrap_or_default();
        let found = value(key);
        if found != Some(wanted) {
            let found = found.map_or_else(
                || "does not have it".to_owned(),
                |found| format!("has `{key}: {found}`"),
            );
            return Some(format!(
                "the selector requires the label `{key}: {wanted}`, but the template {found}; change one of them"
            ));
        }
    }

    let all = selector.list("matchExpressions").iter().all(|expression| {
        let found = expression.text_of("key").and_then(value);
        let listed = expression.list("values").iter().any(|v| v.text() == found);
        match expression.text_of("operator") {
            Some("In") => listed,
            Some("NotIn") => !listed,
            Some("Exists") => found.is_some(),
            Some("DoesNotExist") => found.is_none(),
            _ => true,
        }
    });
    (!all).then(|| {
        "matchExpressions do not match the template's labels; change one of them".to_owned()
    })
}
