//! Gives the annotations of Helm and Argo CD their effect: leaves out hooks for other occasions, and translates order
//! and policies into Marea's own annotations, so that cluster-applier knows nothing of hooks.

mod generated_names;
mod guards;
mod hook;
mod keep;
mod order;
mod phases;
mod warnings;

pub use generated_names::name_generated_hooks;
pub use hook::Occasion;
use hook::{Hook, Phase};
pub use keep::{find_keep_annotation, is_never_updated, list_never_marks};
pub use phases::repeat_in_later_phases;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{ObjectRef, SourceFile, Tenant};
pub use warnings::warn_unused_annotations;

use crate::kinds::{KindDecision, decide_kind};
use crate::{
    complete::Additions,
    field::Field,
    growth::is_name_of_run,
    node::YamlNode,
    object::Object,
    policy::annotations::{ON_DELETE, RUN, WAIT},
    report::Report,
};

/// Code of the warning about an object that is not applied because of its hook.
const LEFT_OUT: &str = "hook_left_out";

/// Returns true if a manifest or a live object is a hook of Helm or Argo CD.
pub fn is_hook(object: &Value) -> bool {
    let events = [hook::HELM_HOOK, hook::ARGO_HOOK]
        .map(|key| object["metadata"]["annotations"][key].as_str());
    events
        .into_iter()
        .flatten()
        .any(|events| hook::split_list(events).next().is_some())
}

/// Returns the object if it is a hook that no revision runs, with a warning. Such an object needs no checks, so a chart
/// is not refused for a kind or a permission that only its tests or its uninstallation need.
pub fn find_unused_hook(
    node: &YamlNode,
    tenant: &Tenant,
    report: &mut Report,
) -> Option<ObjectRef> {
    let root = Field::root(node);
    let hook = Hook::of(&root)?;
    if hook.phase(Occasion::Install).is_some() || hook.phase(Occasion::Upgrade).is_some() {
        return None;
    }

    let object = identify_object(&root, tenant);
    report.enter_object(&object.kind, &object.name);
    let reason = hook.describe_unknown(report).unwrap_or_else(|| {
        "its hook is neither for installing nor for upgrading; to apply it, remove this".to_owned()
    });
    report.warn(
        &hook.field,
        LEFT_OUT,
        format!("the object is left out, because {reason}"),
    );
    Some(object)
}

/// Returns the occasion whose hooks run. If that of the revision would leave nothing to apply, the user has sent these
/// hooks alone in order to run them.
pub fn choose_occasion(objects: &[Object], occasion: Occasion) -> Occasion {
    match (
        objects
            .iter()
            .any(|object| find_phase(object, occasion).is_some()),
        occasion,
    ) {
        (true, _) => occasion,
        (false, Occasion::Install) => Occasion::Upgrade,
        (false, Occasion::Upgrade) => Occasion::Install,
    }
}

/// Takes out the hooks that run only on the other occasion, with a warning.
pub fn take_other_hooks(
    files: &[SourceFile],
    objects: &mut Vec<Object>,
    occasion: Occasion,
    tenant: &Tenant,
    report: &mut Report,
) -> Vec<ObjectRef> {
    let message = match occasion {
        Occasion::Install => {
            "this hook is for upgrades, so the object is left out until the task has been healthy once"
        }
        Occasion::Upgrade => {
            "this hook is for installing, and the task is installed, so the object is neither applied nor pruned; to \
             apply it, add pre-upgrade or post-upgrade"
        }
    };

    let mut left_out = Vec::new();
    objects.retain(|object| {
        let root = object.root();
        let Some(hook) = Hook::of(&root).filter(|hook| hook.phase(occasion).is_none()) else {
            return true;
        };

        object.enter(files, report);
        report.warn(&hook.field, LEFT_OUT, message);
        warnings::warn_unused_events(&hook, report);
        left_out.push(identify_object(&root, tenant));
        false
    });
    left_out
}

/// Adds the annotations of Marea that have the effect of the hooks, waves and policies. `values` are the objects as
/// applied.
pub fn add_annotations(
    files: &[SourceFile],
    objects: &[Object],
    values: &mut [Value],
    occasion: Occasion,
    tenant: &Tenant,
    added: &mut Additions,
    report: &mut Report,
) {
    for (object, value) in objects.iter().zip(values.iter_mut()) {
        refuse_unrepeatable_hook(files, object, report);

        let is_kept = find_keep_annotation(value).is_some();
        // A Pod counts as healthy once it is ready, but a hook has to end.
        let has_to_end = object.kind.id == Kind::Pod && Hook::of(&object.root()).is_some();
        let is_recreated = hook::is_recreated_job(object);
        for (key, text, is_wanted) in [
            (ON_DELETE, "keep", is_kept),
            (WAIT, "complete", has_to_end),
            (RUN, "each-revision", is_recreated),
        ] {
            if is_wanted && object.annotation(key).is_none() {
                value["metadata"]["annotations"][key] = text.into();
                added.add_shared(&format!("{key}: {text}"), &object.kind_and_name());
            }
        }
    }
    let steps = order::find_steps(files, objects, values, occasion, tenant);
    order::add_dependencies(files, objects, values, &steps, tenant, added, report);
}

/// Refuses a hook of an extra kind that would have to run again in each upgrade. Marea can replace only Jobs and Pods.
fn refuse_unrepeatable_hook(files: &[SourceFile], object: &Object, report: &mut Report) {
    let root = object.root();
    if object.kind.is_custom
        && is_name_of_run(object.kind.kind)
        && let Some(hook) = Hook::of(&root)
        && hook.phase(Occasion::Upgrade).is_some()
    {
        object.enter(files, report);
        let message = "Marea runs only Jobs and Pods again as hooks: remove this annotation, put `.Release.Revision` \
                       into the name, and order the object with marea.dev/depends-on";
        report.error(&hook.field, "hook_not_repeatable", message);
    }
}

/// Returns the phase in which an object is applied; `None` if it is a hook for another occasion.
fn find_phase(object: &Object, occasion: Occasion) -> Option<Phase> {
    Hook::of(&object.root()).map_or(Some(Phase::Main), |hook| hook.phase(occasion))
}

/// Returns the reference to an object that may not have been checked.
fn identify_object(root: &Field<'_>, tenant: &Tenant) -> ObjectRef {
    let text = |path: &[&str]| {
        root.get_path(path)
            .and_then(|field| field.text())
            .unwrap_or_default()
            .to_owned()
    };
    let decision = decide_kind(&text(&["apiVersion"]), &text(&["kind"]), tenant);
    let namespace = match text(&["metadata", "namespace"]) {
        _ if matches!(decision, KindDecision::Allowed(kind) if !kind.is_namespaced) => {
            String::new()
        }
        own if own.is_empty() => tenant.default_namespace().to_owned(),
        own => own,
    };

    ObjectRef {
        namespace,
        api_version: text(&["apiVersion"]),
        kind: text(&["kind"]),
        name: text(&["metadata", "name"]),
    }
}
