//! Completes the objects of a revision with what its command and the revisions before it mean for them. Pure.

use std::collections::BTreeMap;

use domain::{ObjectRef, Rendered};
use serde_json::Value;

use crate::{
    WriteRules,
    desired::{DesiredObject, ObjectPair, desired_objects},
    dropped_settings::list_emptied_settings,
};

/// What a revision has to undo of the unpruned revisions before it.
#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// Optional settings that the revision drops and still names.
    pub emptied_settings: Vec<DesiredObject>,
    /// Earlier manifests of the objects that the revision changes.
    manifests: BTreeMap<ObjectRef, Vec<Value>>,
}

impl Succession {
    pub(crate) fn new(current: &Rendered, earlier: &[Rendered]) -> Self {
        if earlier.is_empty() {
            return Self::default();
        }
        let now: BTreeMap<_, _> = desired_objects(current).into_iter().map(|new| (new.object, new.manifest)).collect();
        let mut manifests = BTreeMap::<_, Vec<_>>::new();
        for DesiredObject { object, manifest, .. } in earlier.iter().flat_map(desired_objects) {
            if now.get(&object).is_some_and(|new| *new != manifest) {
                manifests.entry(object).or_default().push(manifest);
            }
        }
        Self { emptied_settings: list_emptied_settings(current, earlier), manifests }
    }

    /// Prepares objects that have just been read for all decisions about them.
    pub(crate) fn complete_objects(&self, pairs: &mut [ObjectPair], rules: &WriteRules) {
        for (desired, live) in pairs {
            rules.mark_object(desired);
            desired.keep_values(live.as_ref());
            desired.earlier = self.manifests.get(&desired.object).cloned().unwrap_or_default();
        }
    }

    /// Takes the emptied settings out of `pairs`.
    pub(crate) fn take_emptied(&self, pairs: &mut Vec<ObjectPair>) -> Vec<ObjectPair> {
        let is_emptied = |object: &ObjectRef| self.emptied_settings.iter().any(|emptied| emptied.object == *object);
        pairs.extract_if(.., |(desired, _)| is_emptied(&desired.object)).collect()
    }
}
