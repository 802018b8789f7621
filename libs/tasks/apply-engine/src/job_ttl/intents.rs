//! Records that a `kind: Job` with a TTL is about to be created. Such a Job can run, end and be deleted before the
//! creation is recorded. So that no Job runs twice, the parent names the Job before any object is written.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use task_model::Problem;

use super::ends::{JobEndFinder, parse_event_reason};
use crate::{
    StepError,
    api::{Accept, object_path},
    desired::{DesiredObject, ObjectPair, Rerun},
    jobs::{find_command_time, find_job_limit_problem, runs_again},
    parent,
    records::{ApplyRecords, Intents, JobRecord, TaskNamespace, job_record_key, read_intents},
    task_api::TaskApi,
    view,
};

/// Jobs with a TTL that are about to be created in a namespace.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingJobs {
    pub intents: Intents,
    /// Jobs that were created, but not recorded, by [`job_record_key`].
    pub unrecorded: Vec<(String, JobRecord)>,
}

/// Records read from a parent.
#[derive(Default)]
struct ParentRecords {
    records: ApplyRecords,
    intents: Intents,
}

/// Result of the search for an earlier run of a Job.
enum EarlierRun {
    /// The Job did not run, or may run again.
    None,
    /// The Job was created, but not recorded. It still exists, or its events show that it ran.
    Unrecorded {
        began: Timestamp,
        job: JobRecord,
    },
    Unknown(Problem),
}

/// Problem code of a `kind: Job` whose result is unknown, or that may have run before a crash and left no trace.
pub const JOB_OUTCOME_UNKNOWN: &str = "job_outcome_unknown";

/// Tolerance for event times, which come from another clock and have whole seconds.
const EVENT_TIME_TOLERANCE: SignedDuration = SignedDuration::from_secs(10);

/// Largest difference between the clocks of two replicas.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(10);

/// Finds the Jobs that have to run, and the earlier runs of the others.
pub(crate) struct JobIntents {
    pub cluster: TaskApi,
    pub job_ends: JobEndFinder,
    pub is_first_revision: bool,
}

impl JobIntents {
    /// Returns the Jobs with a TTL that this apply may create, by namespace.
    ///
    /// # Errors
    /// [`StepError::Failed`] if a Job may have run already, or if a parent has no room to record all new Jobs.
    pub(crate) async fn find_pending_jobs(
        &self,
        pairs: &[ObjectPair],
    ) -> Result<BTreeMap<String, PendingJobs>, StepError> {
        let parents = self.read_parents(pairs).await?;
        let mut problems: Vec<_> = parents
            .iter()
            .filter_map(|(namespace, parent)| {
                let jobs = pairs
                    .iter()
                    .map(|(desired, _)| desired)
                    .filter(|desired| desired.is_job());
                find_job_limit_problem(
                    jobs.filter(|job| job.object.namespace == *namespace),
                    &parent.records,
                )
            })
            .collect();

        let mut pending_jobs = BTreeMap::<String, PendingJobs>::new();
        for (desired, live) in pairs {
            let Some(ttl) = read_ttl(desired) else {
                continue;
            };

            let namespace = &desired.object.namespace;
            let parent = &parents[namespace];
            let record = parent
                .records
                .job(&desired.object.name, &desired.spec_hash());
            let key = job_record_key(&desired.object.name, &desired.spec_hash());
            let intent = match record {
                None => key.clone(),
                Some(last) if runs_again(desired, live.as_ref(), record) => {
                    format!("{key}/{}", last.uid)
                }
                Some(_) => continue,
            };

            let pending = pending_jobs.entry(namespace.clone()).or_default();
            match self
                .find_earlier_run(desired, live.as_ref(), ttl, parent, &intent)
                .await?
            {
                EarlierRun::None => drop(pending.intents.insert(intent, self.cluster.now())),
                EarlierRun::Unrecorded { began, job } => {
                    // The intent stays until the Job is recorded, because this process may crash, too.
                    pending.intents.insert(intent, began);
                    pending.unrecorded.push((key, job));
                }
                EarlierRun::Unknown(problem) => problems.push(problem),
            }
        }

        if problems.is_empty() {
            Ok(pending_jobs)
        } else {
            Err(StepError::Failed(problems))
        }
    }

    /// Reads the parents of the namespaces where Jobs have a TTL or may be created. Not needed for Jobs of a first
    /// revision without a TTL, because there is always room to record these.
    async fn read_parents(
        &self,
        pairs: &[ObjectPair],
    ) -> Result<BTreeMap<String, ParentRecords>, StepError> {
        let mut parents = BTreeMap::new();
        for (desired, live) in pairs {
            let namespace = &desired.object.namespace;
            let needs_parent = read_ttl(desired).is_some()
                || !self.is_first_revision && may_create_job(desired, live.as_ref());
            if needs_parent && !parents.contains_key(namespace) {
                parents.insert(
                    namespace.clone(),
                    self.read_parent_records(namespace).await?,
                );
            }
        }
        Ok(parents)
    }

    async fn read_parent_records(&self, namespace: &str) -> Result<ParentRecords, StepError> {
        let path = object_path(parent::kind(), namespace, &self.cluster.task.manager());
        let parent = self.cluster.get_object(&path, Accept::Object).await?;
        Ok(parent
            .map(|p| ParentRecords {
                records: ApplyRecords::read(&p),
                intents: read_intents(&p),
            })
            .unwrap_or_default())
    }

    async fn find_earlier_run(
        &self,
        desired: &DesiredObject,
        live: Option<&Value>,
        ttl: u64,
        parent: &ParentRecords,
        intent: &str,
    ) -> Result<EarlierRun, StepError> {
        let unused = parent.records.unused_intents.get(intent);
        let Some(began) = parent
            .intents
            .get(intent)
            .filter(|at| unused != Some(at))
            .copied()
        else {
            return Ok(EarlierRun::None);
        };

        if let Some(job) = live
            .filter(|live| desired.has_spec_of(live))
            .map(JobRecord::from_live)
        {
            // The run before is deleted first.
            let is_replaced = parent.records.has_job(&job.uid);
            return Ok(if is_replaced {
                EarlierRun::None
            } else {
                EarlierRun::Unrecorded { began, job }
            });
        }

        // This command asks for a run of its own, whatever became of that of an earlier one.
        let is_of_earlier_command =
            desired.rerun == Rerun::Always && began + CLOCK_TOLERANCE < find_command_time(desired);
        if is_of_earlier_command
            || desired.may_be_replaced()
            || !may_have_run(began, ttl, self.cluster.now())
        {
            return Ok(EarlierRun::None);
        }

        Ok(
            match self
                .find_run_in_events(desired, began, &parent.records)
                .await?
            {
                Some(job) => EarlierRun::Unrecorded { began, job },
                None => EarlierRun::Unknown(outcome_unknown_problem(desired, began, ttl)),
            },
        )
    }

    /// Finds a deleted Job in the events of the last hour.
    async fn find_run_in_events(
        &self,
        desired: &DesiredObject,
        began: Timestamp,
        records: &ApplyRecords,
    ) -> Result<Option<JobRecord>, StepError> {
        let listed = self.job_ends.list_job_events(desired).await?;
        let events: Vec<_> = listed
            .iter()
            .filter(|event| {
                first_seen(event).is_some_and(|at| at >= began - EVENT_TIME_TOLERANCE)
                    && !records.has_job(view::text(event, "/involvedObject/uid"))
            })
            .collect();

        let complete = events
            .iter()
            .find_map(|e| parse_event_reason(view::text(e, "/reason")));
        let uid = events
            .first()
            .map(|e| view::text(e, "/involvedObject/uid").to_owned());
        Ok(uid.map(|uid| JobRecord {
            complete,
            stamp: desired.stamp,
            ..JobRecord::unfinished(uid, 0)
        }))
    }
}

/// Returns the seconds after which a finished `kind: Job` is deleted. `None` if the Job stays.
fn read_ttl(desired: &DesiredObject) -> Option<u64> {
    if !desired.is_job() {
        return None;
    }
    desired
        .manifest
        .pointer("/spec/ttlSecondsAfterFinished")
        .and_then(Value::as_u64)
}

/// Returns true if an apply may create this object, and the object is a `kind: Job`.
fn may_create_job(desired: &DesiredObject, live: Option<&Value>) -> bool {
    desired.is_job() && live.is_none_or(|live| !desired.has_spec_of(live))
}

/// Returns true if the request that creates an object must not be repeated after it got no response, because the object
/// is a Job that may have run and been deleted. The next apply first looks for traces of a run.
pub(crate) fn is_created_at_most_once(desired: &DesiredObject) -> bool {
    read_ttl(desired).is_some()
}

/// Returns true if a missing Job may have run since `began`. A Job that ends at once is deleted after `ttl` seconds.
/// Until then, its absence proves that the Job was never created.
pub(super) fn may_have_run(began: Timestamp, ttl: u64, now: Timestamp) -> bool {
    let stays = SignedDuration::from_secs(i64::try_from(ttl).unwrap_or(i64::MAX));
    now.duration_since(began).saturating_add(CLOCK_TOLERANCE) >= stays
}

/// Records the intents that had no effect: no Job was created, and no unanswered request may have created one.
pub(crate) fn record_unused_intents(
    task_namespace: &mut TaskNamespace,
    is_unconfirmed: impl Fn(&str) -> bool,
) {
    let TaskNamespace {
        records, intents, ..
    } = task_namespace;
    let unused = intents.iter().filter(|(key, _)| {
        let (name, rest) = key.split_once('/').unwrap_or((key, ""));
        let (spec_hash, replaced) = rest.split_once('/').unwrap_or((rest, ""));
        records
            .job(name, spec_hash)
            .is_none_or(|job| job.uid == replaced)
            && !is_unconfirmed(name)
    });
    records.unused_intents = unused.map(|(key, at)| (key.clone(), *at)).collect();
}

/// Returns the time when an event was first seen.
fn first_seen(event: &Value) -> Option<Timestamp> {
    let texts = [
        "/firstTimestamp",
        "/eventTime",
        "/metadata/creationTimestamp",
    ]
    .map(|at| view::text(event, at));
    texts.into_iter().find_map(|text| text.parse().ok())
}

fn outcome_unknown_problem(desired: &DesiredObject, began: Timestamp, ttl: u64) -> Problem {
    let text = format!(
        "may have run already and is not run again: its creation began at {began:.0}, it does not exist now, and a Job \
         is deleted {ttl} s after its end. To run it anyway, use `marea rerun`, or change \
         its spec. To avoid this, set a higher `ttlSecondsAfterFinished`"
    );
    desired.locate_problem(Problem::error(JOB_OUTCOME_UNKNOWN, text))
}
