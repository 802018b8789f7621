//! Index of a watch: a digest of each object's health and writers. Pure.

use std::{
    collections::{BTreeSet, HashMap},
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use schema::kinds::{AllowedKind, Kind};
use serde_json::Value;
use task_model::TaskKey;

use crate::{
    health::{self, Phase},
    job_ttl::finished_jobs::FinishedJobs,
    parent,
    task::read_task_key,
    view,
};

/// Digests of health by uid.
pub(super) struct HealthIndex {
    kind: &'static AllowedKind,
    digests: HashMap<String, (TaskKey, u64)>,
    /// True if the first list arrived.
    listed: bool,
    finished_jobs: FinishedJobs,
}

/// Digest of one object.
struct ObjectDigest {
    uid: String,
    entry: (TaskKey, u64),
    is_healthy: bool,
}

impl HealthIndex {
    /// Creates an empty index, which records the ends of Jobs in `finished_jobs`.
    pub(super) fn new(kind: &'static AllowedKind, finished_jobs: FinishedJobs) -> Self {
        Self {
            kind,
            digests: HashMap::new(),
            listed: false,
            finished_jobs,
        }
    }

    /// Returns false for kinds of which only edits and deletions matter. Their metadata shows both.
    pub(super) fn follows_health(&self) -> bool {
        (self.kind.id.is_active() && self.kind.may_have_pods()) || self.kind.is("APIService")
    }

    /// Replaces all objects. Returns the tasks whose objects changed, appeared or disappeared. For the first list,
    /// returns the tasks with unhealthy objects, because these objects may have failed while there was no watch.
    pub(super) fn replace(&mut self, objects: &[Value]) -> BTreeSet<TaskKey> {
        let first = !std::mem::replace(&mut self.listed, true);
        let mut before = std::mem::take(&mut self.digests);
        let mut changed = BTreeSet::new();

        for object in objects {
            self.record_end(object);
            let Some(ObjectDigest {
                uid,
                entry,
                is_healthy,
            }) = self.digest_object(object)
            else {
                continue;
            };

            let known = before.remove(&uid);
            if known.as_ref() != Some(&entry) && !(first && is_healthy) {
                changed.insert(entry.0.clone());
                changed.extend(known.map(|(task, _)| task));
            }
            self.digests.insert(uid, entry);
        }

        changed.extend(before.into_values().map(|(task, _)| task));
        changed
    }

    /// Adds or updates an object. If its digest has changed, returns its task, and the one that has handed it over.
    pub(super) fn set_object(&mut self, object: &Value) -> BTreeSet<TaskKey> {
        self.record_end(object);
        let Some(ObjectDigest { uid, entry, .. }) = self.digest_object(object) else {
            return BTreeSet::new();
        };

        match self.digests.insert(uid, entry.clone()) {
            Some(before) if before != entry => BTreeSet::from([before.0, entry.0]),
            None if self.follows_health() => BTreeSet::from([entry.0]),
            _ => BTreeSet::new(),
        }
    }

    /// Removes an object. Returns its task if the object was known.
    pub(super) fn remove_object(&mut self, object: &Value) -> Option<TaskKey> {
        self.record_end(object);
        self.digests
            .remove(view::text(object, "/metadata/uid"))
            .map(|(task, _)| task)
    }

    /// Records the end of a Job. A `DELETED` event still has the conditions.
    fn record_end(&self, object: &Value) {
        if self.kind.id == Kind::Job
            && let Some(complete) = view::job_result(object)
        {
            self.finished_jobs
                .record(view::text(object, "/metadata/uid"), complete);
        }
    }

    /// Returns the digest of an object. `None` if the labels do not name a task; another writer may have changed them.
    fn digest_object(&self, object: &Value) -> Option<ObjectDigest> {
        let key = read_task_key(object)?;
        let uid = view::text(object, "/metadata/uid").to_owned();
        let manager = format!("marea-{}", key.id);

        let mut hasher = DefaultHasher::new();
        let mut has_other_writer = false;
        if view::controller(object).is_none() {
            let writers = view::list(object, "/metadata/managedFields")
                .iter()
                .filter(|entry| entry["subresource"] != "status");
            for entry in writers {
                entry.hash(&mut hasher);
                has_other_writer |=
                    entry["manager"] != manager && entry["manager"] != "kube-controller-manager";
            }
        }

        if !self.follows_health() {
            let digest = ObjectDigest {
                uid,
                entry: (key, hasher.finish()),
                is_healthy: !has_other_writer,
            };
            return (!parent::is_parent(object, &manager)).then_some(digest);
        }

        let mut typed = object.clone();
        typed["kind"] = self.kind.kind.into();
        typed["apiVersion"] = self.kind.api_version().into();
        let assessment = health::assess(&typed, &[]);
        let problem = health::find_pod_problem(object).map(|problem| problem.reason);
        let is_healthy = assessment.phase == Phase::Current
            && problem.is_none()
            && !health::is_new_pod(&typed)
            && !has_other_writer;

        (
            &assessment.reason,
            &assessment.message,
            problem,
            view::int(object, "/metadata/generation"),
        )
            .hash(&mut hasher);
        // A restarted worker of a computation waits for a check, although its pod may never have looked unready.
        for container in view::list(object, "/status/containerStatuses") {
            container["containerID"].hash(&mut hasher);
        }

        Some(ObjectDigest {
            uid,
            entry: (key, hasher.finish()),
            is_healthy,
        })
    }
}
