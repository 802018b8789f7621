//! Warns about annotations of Helm and Argo CD that have no effect, or less than in these tools.

use schema::kinds::Kind;

use super::{
    hook::{
        ARGO_HOOK, ARGO_OPTIONS, ARGO_WAVE, HELM_HOOK, HELM_WEIGHT, Hook, RECREATE_OPTIONS,
        is_recreated_job, split_list,
    },
    keep::{FLUX_APPLY, HELM_POLICY, KEEP_ANNOTATIONS},
};
use crate::{field::Field, object::Object, policy::annotations::refuse_never_mark, report::Report};

const HELM_DELETE_POLICY: &str = "helm.sh/hook-delete-policy";
const ARGO_DELETE_POLICY: &str = "argocd.argoproj.io/hook-delete-policy";
const KNOWN_KEYS: [&str; 8] = [
    HELM_HOOK,
    HELM_WEIGHT,
    HELM_POLICY,
    HELM_DELETE_POLICY,
    ARGO_HOOK,
    ARGO_WAVE,
    ARGO_OPTIONS,
    ARGO_DELETE_POLICY,
];
const PREFIXES: [&str; 2] = ["helm.sh/", "argocd.argoproj.io/"];
/// Annotations that only say where an object comes from.
const DESCRIPTIVE_KEYS: [&str; 2] = ["helm.sh/chart", "argocd.argoproj.io/tracking-id"];
/// Option of Argo CD that asks for what Marea always does.
const SERVER_SIDE_APPLY: &str = "ServerSideApply=true";
/// Policies that delete a hook only when it runs again.
const BEFORE_CREATION: [&str; 2] = ["before-hook-creation", "BeforeHookCreation"];
const UNUSED: &str = "annotation_unused";

/// Warns about the annotations of an object that is applied.
pub fn warn_unused_annotations(object: &Object, report: &mut Report) {
    let hook = Hook::of(&object.root());
    for (i, metadata) in object.all_metadata().iter().enumerate() {
        let mut misplaced = metadata.map("labels");
        let annotations = metadata.map("annotations");
        // The object's own metadata comes first.
        if i == 0 {
            for (key, field) in annotations {
                if let Some(message) = describe_unused(object, hook.as_ref(), key, &field, report) {
                    report.warn(&field, UNUSED, message);
                }
                if key == FLUX_APPLY && would_be_updated(object, &field) {
                    refuse_never_mark(key, &field, report);
                }
            }
        } else {
            misplaced.extend(annotations);
        }

        for (key, field) in misplaced
            .into_iter()
            .filter(|(key, _)| KNOWN_KEYS.contains(key))
        {
            report.warn(
                &field,
                UNUSED,
                format!("{key} has an effect only in the object's own metadata.annotations"),
            );
        }
    }

    if let Some(hook) = hook {
        warn_unused_events(&hook, report);
    }
}

/// Returns true if Flux would create an object only once, whereas Marea would update it.
fn would_be_updated(object: &Object, policy: &Field<'_>) -> bool {
    let text = policy.text().unwrap_or_default();
    text.eq_ignore_ascii_case("IfNotPresent")
        && !matches!(object.kind.id, Kind::ConfigMap | Kind::Secret)
}

/// Warns about those events of a hook at which nothing happens.
pub fn warn_unused_events(hook: &Hook<'_>, report: &mut Report) {
    let unused = hook.list_unused_events();
    let mut messages = Vec::new();
    if !unused.is_empty() {
        messages.push(format!("Marea never runs hooks for {}", unused.join(", ")));
    }
    messages.extend(hook.describe_unknown(report));
    if !messages.is_empty() {
        report.warn(&hook.field, UNUSED, messages.join("; "));
    }
}

/// Returns why one of the object's own annotations has no effect.
fn describe_unused(
    object: &Object,
    hook: Option<&Hook<'_>>,
    key: &str,
    field: &Field<'_>,
    report: &Report,
) -> Option<String> {
    let text = field.text().unwrap_or_default();
    let replaced_by =
        |other: &str| format!("{key} has no effect, because the object also has {other}");

    match key {
        HELM_HOOK | ARGO_HOOK if split_list(text).next().is_none() => {
            Some(format!("{key} is empty; remove it"))
        }
        HELM_HOOK => hook
            .is_some_and(|hook| !hook.is_helm)
            .then(|| replaced_by(ARGO_HOOK)),
        ARGO_HOOK => None,
        HELM_WEIGHT | HELM_DELETE_POLICY | ARGO_DELETE_POLICY if hook.is_none() => Some(format!(
            "{key} has no effect on an object that is not a hook; remove it"
        )),
        HELM_WEIGHT | ARGO_WAVE if text.parse::<i64>().is_err() => Some(format!(
            "{key} has no effect: expected a whole number, in quotes"
        )),
        HELM_WEIGHT => {
            let wave = object.annotation(ARGO_WAVE)?.text()?.parse::<i64>().ok()?;
            (text.parse::<i64>() != Ok(wave)).then(|| replaced_by(ARGO_WAVE))
        }
        ARGO_WAVE => None,
        HELM_DELETE_POLICY | ARGO_DELETE_POLICY => {
            let deletes_at_end = split_list(text).any(|policy| !BEFORE_CREATION.contains(&policy));
            (deletes_at_end && !object.kind.id.can_complete())
                .then(|| format!("{key} has no effect: a hook stays like any other object"))
        }
        HELM_POLICY | ARGO_OPTIONS => describe_unused_option(object, key, text, report),
        _ if PREFIXES.iter().any(|prefix| key.starts_with(prefix))
            && !DESCRIPTIVE_KEYS.contains(&key) =>
        {
            Some(format!(
                "{key} has no effect in Marea{}",
                document::format_suggestion(key, KNOWN_KEYS)
            ))
        }
        _ => None,
    }
}

/// Describes the first policy or option that has no effect.
fn describe_unused_option(
    object: &Object,
    key: &str,
    text: &str,
    report: &Report,
) -> Option<String> {
    let keeping = KEEP_ANNOTATIONS
        .into_iter()
        .filter(|(own, _)| *own == key)
        .map(|(_, option)| option);
    let keeping = keeping.collect::<Vec<_>>();

    let unused = split_list(text).find(|&option| {
        let has_effect = keeping
            .iter()
            .chain([&SERVER_SIDE_APPLY])
            .any(|known| known.eq_ignore_ascii_case(option));
        let runs_job = is_recreated_job(object) && RECREATE_OPTIONS.contains(&option);
        !has_effect && !runs_job
    })?;

    Some(format!(
        "{} has no effect in Marea, which follows only `{}`",
        report.quote(unused),
        keeping.join("`, `")
    ))
}
