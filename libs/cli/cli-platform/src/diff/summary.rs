//! Sums up a plan for people, and removes the fields that would bury its changes. Pure.

use client::{Change, DryRunResult, FieldChange};
use serde_json::Value;
use task_model::{
    annotations,
    api::{PlanSummary, describe_image_change},
};

/// Maximum number of names in a line.
const MAX_NAMES: usize = 6;
/// Parts of the paths of counters and hashes, which only follow other changes.
const BOOKKEEPING: [&str; 8] = [
    annotations::SPEC_HASH,
    annotations::STARTED_BY,
    annotations::SETTINGS_CHANGE,
    annotations::CREDENTIALS,
    "deployment.kubernetes.io/revision",
    "kubectl.kubernetes.io/last-applied-configuration",
    "annotations[\"checksum/",
    "controller-uid",
];
/// Fields that the cluster adds, with their values in JSON.
const DEFAULTS: [(&str, &str); 13] = [
    ("terminationMessagePath", "\"/dev/termination-log\""),
    ("terminationMessagePolicy", "\"File\""),
    ("imagePullPolicy", "\"IfNotPresent\""),
    ("protocol", "\"TCP\""),
    ("scheme", "\"HTTP\""),
    ("defaultMode", "420"),
    ("failureThreshold", "3"),
    ("periodSeconds", "10"),
    ("successThreshold", "1"),
    ("timeoutSeconds", "1"),
    ("apiVersion", "\"v1\""),
    ("creationTimestamp", "null"),
    ("resources", "{}"),
];

/// Returns the lines of the summary, each with its label.
pub(super) fn summarize_plan(plan: &DryRunResult) -> Vec<(&'static str, String)> {
    let count = |kinds: &[&str]| {
        plan.changes
            .iter()
            .filter(|change| kinds.contains(&change.change.as_str()))
            .count()
    };
    let counts = [
        (count(&["create"]), "created"),
        (count(&["update", "replace"]), "changed"),
        (count(&["delete"]), "deleted"),
        (count(&["unchanged", "keep"]), "unchanged"),
    ];
    let counts = counts
        .iter()
        .filter(|(number, _)| *number > 0)
        .map(|(number, verb)| format!("{number} {verb}"));
    let mut lines = vec![("objects", join_names(counts.collect(), "none"))];

    let mut images = Vec::new();
    for image in plan
        .changes
        .iter()
        .filter(|change| change.change != "create")
        .flat_map(list_new_images)
    {
        if !images.contains(&image) {
            images.push(image);
        }
    }
    if !images.is_empty() {
        lines.push(("images", join_names(images, "")));
    }

    let deleted: Vec<_> = plan
        .changes
        .iter()
        .filter(|change| change.change == "delete")
        .collect();
    if !deleted.is_empty() {
        lines.push((
            "deletes",
            join_names(
                deleted
                    .iter()
                    .map(|change| change.object.to_string())
                    .collect(),
                "",
            ),
        ));
    }

    lines.extend(plan.summary.iter().flat_map(describe_effects));
    lines
}

fn describe_effects(summary: &PlanSummary) -> [(&'static str, String); 3] {
    let checks = summary
        .checks
        .iter()
        .map(|check| format!("{check} (check)"));
    let trials = summary.trials.iter().map(|trial| {
        let approval = if trial.needs_approval {
            " until `marea approve`"
        } else {
            ""
        };
        format!("{} for {}{approval}", trial.rollout, trial.object)
    });

    let pods = match summary.replaced_pods.as_slice() {
        [] => "none are replaced".to_owned(),
        workloads => format!("replaced in {}", join_names(workloads.to_vec(), "")),
    };

    [
        ("pods", pods),
        (
            "jobs",
            join_names(
                summary.jobs.iter().cloned().chain(checks).collect(),
                "none run",
            ),
        ),
        ("trial", join_names(trials.collect(), "none")),
    ]
}

fn list_new_images(change: &Change) -> impl Iterator<Item = String> {
    let images = change
        .fields
        .iter()
        .filter(|field| field.field.ends_with("].image"));
    images.filter_map(|field| {
        Some(describe_image_change(
            field.from.as_ref().and_then(Value::as_str),
            field.to.as_ref()?.as_str()?,
        ))
    })
}

fn join_names(mut names: Vec<String>, if_empty: &str) -> String {
    if names.len() > MAX_NAMES {
        let more = names.split_off(MAX_NAMES - 1).len();
        names.push(format!("and {more} more"));
    }
    if names.is_empty() {
        if_empty.to_owned()
    } else {
        names.join(", ")
    }
}

/// Removes counters, hashes and defaults. An object keeps them if nothing else of it changes.
pub(super) fn remove_noise(change: &mut Change) {
    // Keys of ConfigMaps can have any name.
    let is_spec = |field: &FieldChange| field.field.starts_with("spec.");
    let is_noise = |field: &FieldChange| {
        let key = field.field.rsplit('.').next().unwrap_or_default();
        let is_default = match (&field.from, &field.to) {
            (None, Some(value)) | (Some(value), None) => is_spec(field) && is_default(key, value),
            _ => false,
        };
        is_default
            || (field.field.contains("metadata.")
                && BOOKKEEPING.iter().any(|part| field.field.contains(part)))
    };

    if !change.fields.iter().all(is_noise) {
        change.fields.retain(|field| !is_noise(field));
    }

    for field in change
        .fields
        .iter_mut()
        .filter(|field| is_spec(field) && (field.from.is_none() || field.to.is_none()))
    {
        field
            .from
            .iter_mut()
            .chain(&mut field.to)
            .for_each(remove_defaults);
    }
}

fn is_default(key: &str, value: &Value) -> bool {
    DEFAULTS
        .iter()
        .any(|(known, json)| *known == key && value.to_string().as_str() == *json)
}

fn remove_defaults(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|key, value| !is_default(key, value));
            fields.values_mut().for_each(remove_defaults);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_defaults),
        _ => {}
    }
}
