//! Decides whether a `kind: Job` is applied, kept, replaced or refused. Pure.

use domain::{Problem, record::FinishedJob, trial::STEP_ANNOTATION};
use serde_json::Value;

use crate::{
    desired::{DesiredObject, is_kept},
    records::{ApplyRecords, JobRecord},
    view,
};

/// Action for a `kind: Job`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum JobAction {
    Apply,
    /// Do nothing, because a Job with this spec already ran.
    Keep,
    /// Delete this Job, then apply.
    Replace {
        uid: String,
    },
    /// Delete this Job, which has another spec, and apply nothing, because the desired Job already ran.
    Delete {
        uid: String,
    },
    /// Fail, because the Job is running with another spec.
    Refuse,
}

/// Decides from the whole live object and from the record of an earlier Job with the same spec.
pub(crate) fn decide(desired: &DesiredObject, live: Option<&Value>, record: Option<&JobRecord>) -> JobAction {
    let Some(live) = live else {
        // The Job ran and was deleted, by its TTL or by a person.
        return if record.is_some() { JobAction::Keep } else { JobAction::Apply };
    };
    let uid = || view::text(live, "/metadata/uid").to_owned();
    let replace = || JobAction::Replace { uid: uid() };
    match (desired.has_spec_of(live), view::job_result(live)) {
        // One of both reads the copies of a trial, and a template cannot change.
        (true, _)
            if view::annotation(live, STEP_ANNOTATION) != view::annotation(&desired.manifest, STEP_ANNOTATION) =>
        {
            JobAction::Keep
        }
        // The Job does not run again: its spec is the same, so only its metadata changes.
        (true, Some(_)) if desired.is_kept() != is_kept(live) => JobAction::Apply,
        (true, Some(_)) => JobAction::Keep,
        (true, None) => JobAction::Apply,
        // A revert to a revision whose Job already ran.
        (false, _) if record.is_some() => JobAction::Delete { uid: uid() },
        (false, Some(_)) => replace(),
        (false, None) if desired.may_be_replaced() => replace(),
        (false, None) => JobAction::Refuse,
    }
}

/// Message about a `kind: Job` that the task's parent has no room to record.
const TOO_MANY_JOBS: &str = "exceeds the number of Jobs that a task can run in one namespace, about 7000 in all \
    revisions: send new Jobs as another task";

/// Returns a problem if the parent has no room to record the new ones among these Jobs, which are all in its namespace.
pub(crate) fn find_job_limit_problem<'a>(
    jobs: impl Iterator<Item = &'a DesiredObject>,
    records: &ApplyRecords,
) -> Option<Problem> {
    let is_new = |job: &&DesiredObject| records.job(&job.object.name, &job.spec_hash()).is_none();
    let new_jobs: Vec<_> = jobs.filter(is_new).collect();
    let first = new_jobs.first().filter(|_| !records.has_room_for(&new_jobs))?;
    Some(first.locate_problem(Problem::error("too_many_jobs", TOO_MANY_JOBS)))
}

/// Converts the record of an ended Job for the outcome of its revision.
pub(crate) fn to_finished_job(job: &JobRecord, spec_hash: String) -> Option<FinishedJob> {
    Some(FinishedJob { uid: job.uid.clone(), spec_hash, complete: job.complete? })
}
