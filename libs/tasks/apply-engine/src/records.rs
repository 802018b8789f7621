//! Records of a task that the engine needs between steps. They are in the `data` of the task's parent, so they are
//! deleted with the task. Checks and most applies get them without an extra request.
//!
//! A message cannot carry them, because queues can be purged and two checks may run at once. Redis can lose its last
//! writes. Applying `n` new objects takes `n` reads and `n + 2` writes. The first accepted revision of a task without
//! Jobs needs no records, and saves one write.
//!
//! A task can return to any of its revisions, so the record of a Job is kept as long as the task. It also remembers an
//! earlier success; otherwise no revert could become healthy after a failed rerun. A Job and its record carry the time
//! of the command that started it, so a repeated step of a rerun does not start a third run.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use task_model::annotations::SPEC_HASH;
use task_model::annotations::STARTED_BY;

use crate::{
    desired::{DesiredObject, ObjectKey},
    task::{CHECKED_ANNOTATION, NEW_SETTINGS_ANNOTATION},
    view,
};

/// Key of the records in the parent's `data`.
pub(crate) const DATA_KEY: &str = "state";

/// Maximum size of the records in JSON. Kubernetes limits the parent's `data` to 1 MiB. The rest is for [`Intents`] to
/// create up to 500 Jobs.
const MAX_RECORDS_BYTES: usize = (1 << 20) - (96 << 10);

/// Maximum size of a [`JobRecord`] in JSON, with the hash in its key, but without the name of the Job.
const MAX_JOB_RECORD_BYTES: usize = 140;

/// Records of a task in a namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApplyRecords {
    /// Version of each object after its last apply, called a mark in the stored JSON.
    #[serde(default, rename = "marks")]
    pub applied_versions: BTreeMap<ObjectKey, AppliedVersion>,
    /// Every `kind: Job` that was created, by name and hash of its spec.
    #[serde(default)]
    jobs: BTreeMap<String, JobRecord>,
    /// Intents whose Job was not created, because no request was sent, or because the API server refused the request.
    #[serde(default, rename = "idle", skip_serializing_if = "BTreeMap::is_empty")]
    pub unused_intents: Intents,
}

/// Key of the intents in the parent's `data`.
pub(crate) const INTENTS_KEY: &str = "starting";

/// Intents to create a `kind: Job` with a TTL: the time at which each creation began, by [`job_record_key`], to which
/// a repeated run adds the uid of the one before. Written with the parent, before the Job. After a crash, a Job that has
/// an intent but neither exists nor has a record may have run.
pub(crate) type Intents = BTreeMap<String, Timestamp>;

/// Reads the intents from a parent.
pub(crate) fn read_intents(parent: &Value) -> Intents {
    serde_json::from_str(parent["data"][INTENTS_KEY].as_str().unwrap_or("{}")).unwrap_or_default()
}

/// Identifies a `kind: Job` with this spec in a namespace.
pub(crate) fn job_record_key(name: &str, spec_hash: &str) -> String {
    format!("{name}/{spec_hash}")
}

/// Record of a `kind: Job` that was created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JobRecord {
    pub uid: String,
    /// True if the Job completed, false if it failed, `None` until the end is seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complete: Option<bool>,
    /// Why the end of a deleted Job is missing.
    #[serde(default, rename = "gone", skip_serializing_if = "Option::is_none")]
    pub missing_end: Option<MissingEnd>,
    /// A resourceVersion at which the Job still existed. 0 if unknown, or no longer needed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub version: u64,
    /// Time of the command that has started the Job, in milliseconds. 0 if unknown.
    #[serde(default, rename = "by", skip_serializing_if = "is_zero")]
    pub stamp: u64,
    /// True if an earlier run with this spec has succeeded.
    #[serde(default, rename = "passed", skip_serializing_if = "std::ops::Not::not")]
    pub has_succeeded_before: bool,
    /// True if the Job has read new values from the copies of a trial.
    #[serde(default, rename = "tried", skip_serializing_if = "std::ops::Not::not")]
    pub has_tried_settings: bool,
}

/// Why the end of a deleted `kind: Job` is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MissingEnd {
    /// The Job was deleted while it was running.
    Deleted,
    /// The end is unknown and cannot be found out.
    Unseen,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_zero(n: &u64) -> bool {
    *n == 0
}

impl JobRecord {
    /// Records a Job whose end is not known yet.
    pub(crate) fn unfinished(uid: impl Into<String>, version: u64) -> Self {
        Self {
            uid: uid.into(),
            complete: None,
            missing_end: None,
            version,
            stamp: 0,
            has_succeeded_before: false,
            has_tried_settings: false,
        }
    }

    /// Records a live Job.
    pub(crate) fn from_live(live: &Value) -> Self {
        let complete = view::job_result(live);
        let stamp = view::annotation(live, STARTED_BY)
            .parse()
            .unwrap_or_default();
        let has_tried_settings = !view::annotation(live, NEW_SETTINGS_ANNOTATION).is_empty();
        Self {
            complete,
            stamp,
            has_tried_settings,
            ..Self::unfinished(
                view::text(live, "/metadata/uid"),
                view::resource_version(live),
            )
        }
    }

    /// Returns true if this run fails a revision, which a run without a known result does, too.
    pub(crate) fn has_failed(&self) -> bool {
        self.complete == Some(false) || self.missing_end.is_some()
    }

    /// Returns true if this run or an earlier one has completed.
    pub(crate) fn has_ever_succeeded(&self) -> bool {
        self.has_succeeded_before || self.complete == Some(true)
    }

    /// Returns true if the end is not known yet.
    pub(crate) fn lacks_end(&self) -> bool {
        self.complete.is_none() && self.missing_end.is_none()
    }
}

/// State of the task in a namespace.
#[derive(Default)]
pub(crate) struct TaskNamespace {
    pub parent: Value,
    pub records: ApplyRecords,
    /// Jobs that this apply may create.
    pub intents: Intents,
}

/// Returns the record of a `kind: Job`, if there is one.
pub(crate) fn find_job_record<'a>(
    desired: &DesiredObject,
    task_namespaces: &'a BTreeMap<String, TaskNamespace>,
) -> Option<&'a JobRecord> {
    if !desired.is_job() {
        return None;
    }

    let task_namespace = task_namespaces.get(&desired.object.namespace)?;
    task_namespace
        .records
        .job(&desired.object.name, &desired.spec_hash())
}

/// Version of an object after this task's last write. Reveals whether a stale process wrote later as the same manager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedVersion {
    uid: String,
    /// Generation, or the resourceVersion of kinds that have no generation.
    version: String,
    /// Time of the manager's last change in whole seconds, by the clock of the API server.
    #[serde(default)]
    time: String,
}

impl ApplyRecords {
    /// Reads the records from a parent. Invalid records count as empty, so every object is applied again.
    pub(crate) fn read(parent: &Value) -> Self {
        let text = parent["data"][DATA_KEY].as_str().unwrap_or("{}");
        serde_json::from_str(text).unwrap_or_default()
    }

    /// Converts the records to JSON. If they are too large, leaves out the versions of objects, which only reveal stale
    /// writers.
    pub(crate) fn to_json(&self) -> String {
        let serialize = |records: &Self| serde_json::to_string(records).expect("string keys only");
        let json = serialize(self);
        if json.len() <= MAX_RECORDS_BYTES {
            return json;
        }
        serialize(&Self {
            applied_versions: BTreeMap::new(),
            ..self.clone()
        })
    }

    /// Returns true if the parent has room for the records of these new Jobs.
    pub(crate) fn has_room_for(&self, new_jobs: &[&DesiredObject]) -> bool {
        let known = serde_json::to_string(&self.jobs)
            .expect("string keys only")
            .len();
        let new: usize = new_jobs
            .iter()
            .map(|job| job.object.name.len() + MAX_JOB_RECORD_BYTES)
            .sum();
        known + new <= MAX_RECORDS_BYTES
    }

    /// Returns true if there are records of Jobs.
    pub(crate) fn has_jobs(&self) -> bool {
        !self.jobs.is_empty() || !self.unused_intents.is_empty()
    }

    /// Returns the record of a Job with this spec.
    pub(crate) fn job(&self, name: &str, spec_hash: &str) -> Option<&JobRecord> {
        self.jobs.get(&job_record_key(name, spec_hash))
    }

    /// Records a live Job.
    pub(crate) fn record_job(&mut self, name: &str, live: &Value) {
        let key = job_record_key(name, view::annotation(live, SPEC_HASH));
        let mut job = JobRecord::from_live(live);
        if let Some(known) = self
            .jobs
            .get(&key)
            .filter(|known| known.uid == job.uid && known.complete == job.complete)
        {
            // Keeps the record unchanged, because a new version alone is not worth a write.
            job.version = known.version;
        }
        // The spec of a check names its revision and step, so no earlier one comes back.
        if !view::annotation(live, CHECKED_ANNOTATION).is_empty() {
            self.jobs
                .retain(|earlier, _| !earlier.starts_with(&job_record_key(name, "")));
        }
        self.put_job(key, job);
    }

    /// Replaces the record of a Job.
    pub(crate) fn put_job(&mut self, key: String, mut job: JobRecord) {
        job.has_succeeded_before = self.jobs.get(&key).is_some_and(|known| {
            known.has_succeeded_before || (known.uid != job.uid && known.has_ever_succeeded())
        });
        if job.complete.is_some() {
            job.version = 0;
        }
        self.jobs.insert(key, job);
    }

    /// Returns true if a Job with this uid was created, with any spec.
    pub(crate) fn has_job(&self, uid: &str) -> bool {
        self.jobs.values().any(|job| job.uid == uid)
    }

    /// Records the ends of live Jobs, and runs that a crash has left unrecorded. Returns true if a record changed.
    pub(crate) fn record_job_ends<'a>(&mut self, live: impl Iterator<Item = &'a Value>) -> bool {
        let mut changed = false;
        for object in live {
            let name = view::text(object, "/metadata/name");
            let uid = view::text(object, "/metadata/uid");
            let hash = view::annotation(object, SPEC_HASH);
            if !hash.is_empty() && self.job(name, hash).is_none_or(|known| known.uid != uid) {
                self.record_job(name, object);
                changed = true;
            }

            let Some(complete) = view::job_result(object) else {
                continue;
            };
            for job in self
                .jobs
                .values_mut()
                .filter(|job| job.uid == uid && job.complete.is_none())
            {
                job.complete = Some(complete);
                job.version = 0;
                changed = true;
            }
        }

        changed
    }
}

impl AppliedVersion {
    pub(crate) fn from_live(live: &Value, manager: &str) -> Self {
        let generation = view::int(live, "/metadata/generation");
        let version = match generation {
            0 => view::text(live, "/metadata/resourceVersion").to_owned(),
            generation => generation.to_string(),
        };
        let time = find_apply_entry(live, manager)
            .map(|e| view::text(e, "/time").to_owned())
            .unwrap_or_default();
        Self {
            uid: view::text(live, "/metadata/uid").to_owned(),
            version,
            time,
        }
    }

    /// Returns true if the manager wrote again: the time of its last change differs, or no other manager can have
    /// caused the new version. The time alone is not enough, because it has whole seconds. An object that is being
    /// deleted never counts.
    pub(crate) fn was_overwritten(&self, live: &Value, manager: &str) -> bool {
        let now = Self::from_live(live, manager);
        // A deletion raises the generation, and no manager records that.
        if now.uid != self.uid || now.version == self.version || view::is_terminating(live) {
            return false;
        }
        now.time != self.time || is_only_writer(live, manager)
    }
}

/// Returns true if only `manager` can have caused a new version. Writers of a status change the resourceVersion, but
/// not the generation.
fn is_only_writer(live: &Value, manager: &str) -> bool {
    let has_generation = view::int(live, "/metadata/generation") > 0;
    let mut entries = view::list(live, "/metadata/managedFields").iter();
    entries.all(|e| e["manager"] == manager || (has_generation && e["subresource"] == "status"))
}

/// Returns the manager's entry for server-side applies.
fn find_apply_entry<'a>(live: &'a Value, manager: &str) -> Option<&'a Value> {
    let entries = view::list(live, "/metadata/managedFields").iter();
    entries
        .into_iter()
        .find(|e| e["manager"] == manager && e["operation"] == "Apply")
}
