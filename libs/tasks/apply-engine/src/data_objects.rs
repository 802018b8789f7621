//! Recognizes the objects whose content no manifest can restore: volume claims, and the generated passwords of their
//! data. Also reads the marks that keep other objects. Pure.

use manifests::{find_keep_annotation, is_never_updated};
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{
    Rendered,
    annotations::{GENERATED, KEEP_WHEN_DELETED, KEEP_WHEN_PRUNED, ON_DELETE},
};

use crate::view;

/// Returns true for a volume claim.
pub(crate) fn is_claim(object: &Value) -> bool {
    view::kind(object) == Kind::PersistentVolumeClaim
}

/// Returns true for a StatefulSet that creates volume claims.
pub(crate) fn has_claim_templates(object: &Value) -> bool {
    view::kind(object) == Kind::StatefulSet
        && !view::list(object, "/spec/volumeClaimTemplates").is_empty()
}

/// Returns true if a revision has volume claims, or creates them.
pub(crate) fn has_volumes(revision: &Rendered) -> bool {
    let mut manifests = revision.objects.iter().map(|object| &object.manifest);
    manifests.any(|manifest| is_claim(manifest) || has_claim_templates(manifest))
}

/// Returns true for a Secret with values that a chart has generated, or that keeps its first values.
pub(crate) fn is_generated_secret(object: &Value) -> bool {
    view::kind(object) == Kind::Secret
        && (is_never_updated(object) || !view::annotation(object, GENERATED).is_empty())
}

/// Returns the annotation and the value that keep an object on an `occasion`, which is [`KEEP_WHEN_PRUNED`] or
/// [`KEEP_WHEN_DELETED`]. A mark for only one of them overrides those of other tools, but protects data in both.
pub(crate) fn find_keep_mark(
    object: &Value,
    occasion: &str,
) -> Option<(&'static str, &'static str)> {
    let value = view::annotation(object, ON_DELETE);
    let Some(only) = [KEEP_WHEN_PRUNED, KEEP_WHEN_DELETED]
        .into_iter()
        .find(|only| *only == value)
    else {
        return find_keep_annotation(object);
    };

    (only == occasion || is_claim(object) || is_generated_secret(object))
        .then_some((ON_DELETE, only))
}
