//! Keeps hooks from making a plan look like a change: they run with each revision, but are no reason for one. Pure.

use manifests::is_hook;
use serde_json::Value;
use task_model::{
    ObjectRef, Rendered,
    annotations::{DEPENDS_ON, SPEC_HASH},
    api::{Change, ChangeKind, DryRunResult},
};

use crate::view;

/// Shows as unchanged the hooks that the `live` revision already had, and objects that only wait for other hooks than
/// in the installation. The summary of the plan still names the hooks that run.
pub fn hide_repeated_hooks(plan: &mut DryRunResult, rendered: &Rendered, live: &Rendered) {
    // Hooks for only one of the two occasions.
    let has_other_order =
        rendered.left_out != live.left_out || has_hooks_in_other_phases(rendered, live);

    for change in &mut plan.changes {
        let is_hidden = match change.change {
            ChangeKind::Create | ChangeKind::Replace => list_phases(&change.object, rendered)
                .any(|hook| is_known_hook(hook, rendered, live)),
            ChangeKind::Update => has_other_order && changes_only_order(change),
            ChangeKind::Unchanged | ChangeKind::Delete | ChangeKind::Keep => false,
        };
        if is_hidden {
            change.change = ChangeKind::Unchanged;
            change.fields.clear();
        }
    }
}

/// Returns the manifests of a hook: its own, and those of its other phases, which come from the same place in the files.
fn list_phases<'a>(object: &ObjectRef, rendered: &'a Rendered) -> impl Iterator<Item = &'a Value> {
    let own = rendered
        .objects
        .iter()
        .find(|own| view::object_ref(&own.manifest) == *object);
    let phases = rendered.objects.iter().filter(move |other| {
        own.is_some_and(|own| {
            (&own.file, own.document, own.line) == (&other.file, other.document, other.line)
                && own.manifest["spec"] == other.manifest["spec"]
        })
    });
    phases
        .map(|phase| &phase.manifest)
        .filter(|manifest| is_hook(manifest))
}

fn is_known_hook(hook: &Value, rendered: &Rendered, live: &Rendered) -> bool {
    let object = &view::object_ref(hook);
    match find_manifest(object, live) {
        Some(earlier) if view::is_job(hook) && earlier["spec"] == hook["spec"] => true,
        _ => live.left_out.contains(object) && rendered.left_out != live.left_out,
    }
}

/// Returns true if a hook such as `post-install,pre-upgrade` waits for other objects than before.
fn has_hooks_in_other_phases(rendered: &Rendered, live: &Rendered) -> bool {
    let manifests = rendered.objects.iter().map(|object| &object.manifest);
    manifests.filter(|manifest| is_hook(manifest)).any(|hook| {
        find_manifest(&view::object_ref(hook), live).is_some_and(|earlier| {
            view::annotation(earlier, DEPENDS_ON) != view::annotation(hook, DEPENDS_ON)
        })
    })
}

fn changes_only_order(change: &Change) -> bool {
    let is_order = |key: &str| key == DEPENDS_ON || key == SPEC_HASH;
    !change.fields.is_empty()
        && change.fields.iter().all(|field| {
            match field.field.strip_prefix("metadata.annotations") {
                // The object has no other annotations.
                Some("") => {
                    let maps = field
                        .from
                        .iter()
                        .chain(&field.to)
                        .filter_map(Value::as_object);
                    maps.flat_map(|map| map.keys()).all(|key| is_order(key))
                }
                Some(key) => is_order(key.trim_matches(['[', '"', ']'])),
                None => false,
            }
        })
}

fn find_manifest<'a>(object: &ObjectRef, rendered: &'a Rendered) -> Option<&'a Value> {
    let mut manifests = rendered.objects.iter().map(|object| &object.manifest);
    manifests.find(|manifest| view::object_ref(manifest) == *object)
}
