//! Completes the objects of a revision with what its command and the revisions before it mean for them. Pure.

use std::collections::BTreeMap;

use manifests::is_never_updated;
use serde_json::Value;
use task_model::{ObjectRef, Options, Rendered};

use crate::{
    Task, WriteRules,
    desired::{DesiredObject, ObjectPair, desired_objects},
    dropped_settings::list_emptied_settings,
    ignored_fields::IgnoredHistory,
    setting_references::list_references,
};

/// What a revision has to undo of the unpruned revisions before it.
#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// Optional settings that the revision drops and still names.
    pub emptied_settings: Vec<DesiredObject>,
    /// Manifests of the live revision for the objects that change. A failed revision may never have written its own, so
    /// a field that only it has may be somebody else's.
    manifests: BTreeMap<ObjectRef, Value>,
    pub ignored: IgnoredHistory,
}

impl Succession {
    pub(crate) fn new(
        current: &Rendered,
        earlier: &[Rendered],
        live: Option<&Rendered>,
        options: &Options,
    ) -> Self {
        if earlier.is_empty() {
            return Self::default();
        }

        let index = |revision| {
            desired_objects(revision)
                .into_iter()
                .map(|desired| (desired.object, desired.manifest))
        };
        let now: BTreeMap<_, _> = index(current).collect();
        let manifests = live
            .into_iter()
            .flat_map(index)
            .filter(|(object, old)| {
                now.get(object)
                    .is_some_and(|new| new != old && !is_never_updated(new))
            })
            .collect();

        Self {
            emptied_settings: if options.prunes() {
                list_emptied_settings(current, earlier)
            } else {
                vec![]
            },
            manifests,
            ignored: IgnoredHistory::new(current, earlier, live),
        }
    }

    /// Prepares objects that have just been read for all decisions about them.
    pub(crate) fn complete_objects(
        &self,
        pairs: &mut [ObjectPair],
        rules: &WriteRules,
        task: &Task,
    ) {
        for (desired, live) in pairs {
            rules.mark_object(desired);
            if !desired.keep_values(live.as_ref(), task) {
                desired.earlier = self.manifests.get(&desired.object).cloned();
            }
            self.ignored.keep_live_fields(desired, live.as_ref());
        }
    }

    /// Takes the emptied settings out of `pairs`.
    pub(crate) fn take_emptied(&self, pairs: &mut Vec<ObjectPair>) -> Vec<ObjectPair> {
        pairs
            .extract_if(.., |(desired, _)| {
                self.emptied_settings
                    .iter()
                    .any(|emptied| emptied.object == desired.object)
            })
            .collect()
    }
}

/// Returns true if a check needs [`Session::replacing`](crate::Session::replacing), because a workload that waits for
/// others may have to restart for a setting that only earlier revisions have.
pub fn has_late_restarts(rendered: &Rendered) -> bool {
    let all = desired_objects(rendered);
    let mut waiting = all
        .iter()
        .filter(|desired| desired.kind.id.has_rollouts() && !desired.dependencies().is_empty());
    waiting.any(|workload| {
        let mut optional = list_references(&workload.manifest)
            .into_iter()
            .filter(|read| read.is_optional);
        optional.any(|read| all.iter().all(|own| own.object != read.setting))
    })
}
