//! CustomResourceDefinitions that a revision has next to their objects. Pure.

use std::collections::BTreeSet;

use schema::other_kinds::{DEFINITION, name_definition};

use crate::desired::ObjectPair;

/// Marks the objects whose definition the revision creates or changes.
pub(crate) fn mark_new_definitions(pairs: &mut [ObjectPair]) {
    let new: BTreeSet<_> = pairs
        .iter()
        .filter(|(desired, live)| {
            desired.kind.is(DEFINITION)
                && !live.as_ref().is_some_and(|live| desired.has_spec_of(live))
        })
        .map(|(definition, _)| definition.object.name.clone())
        .collect();

    for (desired, _) in pairs {
        desired.has_new_definition =
            desired.kind.is_custom && new.contains(&name_definition(desired.kind));
    }
}
