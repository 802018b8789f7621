//! Holds objects back until the objects that they depend on are healthy or complete. Pure.

use std::collections::BTreeMap;

use serde_json::Value;
use task_model::ObjectRef;

use crate::{
    desired::{DesiredObject, ObjectPair},
    health::{Assessment, Phase, WAITING},
    records::{TaskNamespace, find_job_record},
};

/// Readiness of a revision's objects, by namespace and `Kind/name`.
#[derive(Debug)]
pub(crate) struct ReadyObjects(BTreeMap<(String, String), bool>);

impl ReadyObjects {
    /// Begins with a revision's objects, of which none is ready.
    pub(crate) fn new(pairs: &[ObjectPair]) -> Self {
        Self(
            pairs
                .iter()
                .map(|(desired, _)| (Self::key(&desired.object), false))
                .collect(),
        )
    }

    /// Records that others may rely on an object.
    pub(crate) fn mark_ready(&mut self, object: &ObjectRef) {
        self.0.insert(Self::key(object), true);
    }

    fn key(object: &ObjectRef) -> (String, String) {
        (object.namespace.clone(), object.to_string())
    }

    /// Returns the objects that `desired` waits for, as `Kind/name`. Ignores names that the revision does not have.
    pub(crate) fn find_unready(&self, desired: &DesiredObject) -> Vec<String> {
        let mut unready = vec![];
        for (kind, name) in desired.dependencies() {
            let mut places =
                manifests::annotations::locate_dependency(&desired.object.namespace, kind)
                    .into_iter();
            if places.find_map(|(namespace, kind)| {
                self.0
                    .get(&(namespace.to_owned(), format!("{kind}/{name}")))
            }) == Some(&false)
            {
                unready.push(format!("{kind}/{name}"));
            }
        }

        unready
    }
}

/// Returns true if the object does not have to wait: it has no dependencies, or an apply has already written this
/// version. After that, the object is not held back again, even if a dependency becomes unhealthy.
pub(crate) fn need_not_wait(
    desired: &DesiredObject,
    live: Option<&Value>,
    task_namespaces: &BTreeMap<String, TaskNamespace>,
) -> bool {
    if desired.dependencies().is_empty() {
        return true;
    }
    if desired.is_outdated {
        return false;
    }

    let is_written = live.is_some_and(|live| desired.has_spec_of(live));
    is_written || find_job_record(desired, task_namespaces).is_some()
}

/// Marks held-back objects as waiting, because their live versions belong to an earlier revision and say nothing about
/// this one. Returns the objects whose dependencies are ready, so that the next apply writes them.
pub(crate) fn hold_back(
    pairs: &[ObjectPair],
    task_namespaces: &BTreeMap<String, TaskNamespace>,
    assessments: &mut [Assessment],
) -> Vec<ObjectRef> {
    let mut ready = ReadyObjects::new(pairs);
    let mut held = vec![];
    let mut due = vec![];
    for ((desired, live), assessment) in pairs.iter().zip(assessments) {
        if !need_not_wait(desired, live.as_ref(), task_namespaces) {
            held.push((desired, live, assessment));
        } else if assessment.phase == Phase::Current
            && (!desired.is_outdated || desired.is_setting())
        {
            ready.mark_ready(&desired.object);
        }
    }

    for (desired, live, assessment) in held {
        let unready = ready.find_unready(desired);
        if !unready.is_empty() {
            // No deadline yet: it begins when the object is applied.
            *assessment = Assessment::new(
                Phase::Unbounded,
                WAITING,
                format!("waits for {}", unready.join(", ")),
            );
            continue;
        }

        if live.is_some() {
            *assessment = Assessment::new(Phase::Unbounded, WAITING, "is about to be applied");
        }
        due.push(desired.object.clone());
    }

    due
}
