//! Compares the objects of two revisions, and prints unified diffs.

use std::collections::BTreeMap;

use cli_base::{
    CommandResult,
    ui::{Tone, Ui, escape_controls},
};
use serde::Serialize;
use serde_json::Value;
use task_model::{ObjectRef, Rendered};

use crate::text_diff;

/// Object that differs between two revisions.
#[derive(Debug, Serialize)]
pub struct DifferingObject {
    #[serde(flatten)]
    pub object: ObjectRef,
    /// Unified diff of its manifests.
    diff: String,
}

/// Returns the objects that differ between two rendered revisions.
pub fn compare_revisions(old: &Rendered, new: &Rendered) -> Vec<DifferingObject> {
    let old = format_objects(old);
    let new = format_objects(new);
    let names = old
        .keys()
        .chain(new.keys())
        .collect::<std::collections::BTreeSet<_>>();
    let differs = names.into_iter().map(|name| DifferingObject {
        object: name.clone(),
        diff: diff_object(name, old.get(name), new.get(name)),
    });
    differs.filter(|one| !one.diff.is_empty()).collect()
}

/// Joins the diffs of all objects.
pub fn join_diffs(objects: &[DifferingObject]) -> String {
    objects.iter().map(|one| one.diff.as_str()).collect()
}

fn format_objects(rendered: &Rendered) -> BTreeMap<ObjectRef, String> {
    rendered
        .objects
        .iter()
        .map(|o| {
            (
                object_reference(&o.manifest),
                manifests::to_yaml(&o.manifest),
            )
        })
        .collect()
}

fn object_reference(manifest: &Value) -> ObjectRef {
    let text = |pointer| {
        manifest
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    ObjectRef {
        namespace: text("/metadata/namespace"),
        api_version: text("/apiVersion"),
        kind: text("/kind"),
        name: text("/metadata/name"),
    }
}

fn diff_object(name: &ObjectRef, old: Option<&String>, new: Option<&String>) -> String {
    let before = old.map_or("", String::as_str);
    let after = new.map_or("", String::as_str);
    if before == after {
        return String::new();
    }
    let side = |text: Option<&String>| {
        if text.is_some() {
            name.to_string()
        } else {
            "/dev/null".to_owned()
        }
    };
    text_diff::format_diff(before, after, Some((&side(old), &side(new))))
}

/// Prints a unified diff, in color on a terminal and with long lines shortened.
pub fn print_diff(indent: &str, diff: &str, ui: &mut Ui) -> CommandResult {
    for line in text_diff::shorten_lines(diff) {
        let tone = match line.as_bytes().first() {
            Some(b'+') => Tone::Good,
            Some(b'-') => Tone::Bad,
            Some(b'@') => Tone::Dim,
            _ => Tone::Plain,
        };
        let line = ui.paint(tone, escape_controls(&line));
        ui.print_line(format_args!("{indent}{line}"))?;
    }
    Ok(())
}
