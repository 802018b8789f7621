//! Decides whether a `kind: Job` is applied, kept, replaced or refused. Pure.

use serde_json::Value;
use task_model::annotations::STARTED_BY;
use task_model::{Problem, record::FinishedJob, trial::STEP_ANNOTATION};

use crate::{
    desired::{DesiredObject, Rerun, is_kept},
    health::{Assessment, Phase},
    records::{ApplyRecords, JobRecord, MissingEnd},
    setting_references::list_settings,
    settings::{SettingNumbers, find_last_change},
    task::Task,
    view,
};

/// Reason shown for a Job that has succeeded once, and failed when it ran again.
const RERUN_FAILED: &str = "RerunFailed";
/// Numbers of changes below this one are no times, because 0.5.0 counted from 1.
const MIN_STAMP: u64 = 1_000_000_000;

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
pub(crate) fn decide(
    desired: &DesiredObject,
    live: Option<&Value>,
    record: Option<&JobRecord>,
) -> JobAction {
    let is_repeated = runs_again(desired, live, record);
    let record = record.filter(|_| !is_repeated);
    let Some(live) = live else {
        // The Job ran and was deleted, by its TTL or by a person.
        return if record.is_some() {
            JobAction::Keep
        } else {
            JobAction::Apply
        };
    };
    let uid = || view::text(live, "/metadata/uid").to_owned();
    let replace = || JobAction::Replace { uid: uid() };
    match (desired.has_spec_of(live), view::job_result(live)) {
        (true, _) if is_repeated => replace(),
        // They read other copies of a trial, and a template cannot change.
        (true, _)
            if view::annotation(live, STEP_ANNOTATION)
                != view::annotation(&desired.manifest, STEP_ANNOTATION)
                || !view::annotation(live, STEP_ANNOTATION).is_empty()
                    && list_settings(live) != list_settings(&desired.manifest) =>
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

/// Returns the last run of a Job with this spec. The record may be older than the live Job.
fn find_last_run(
    desired: &DesiredObject,
    live: Option<&Value>,
    record: Option<&JobRecord>,
) -> Option<JobRecord> {
    let Some(live) = live.filter(|live| desired.has_spec_of(live)) else {
        return record.cloned();
    };
    let run = JobRecord::from_live(live);
    // 0.5.0 wrote no stamp, and may have begun this command.
    let created = view::time(live, "/metadata/creationTimestamp").unwrap_or_default();
    let is_own = run.stamp == 0 && created.as_second().unsigned_abs() >= desired.stamp / 1000;
    Some(if is_own {
        JobRecord {
            stamp: desired.stamp,
            ..run
        }
    } else {
        run
    })
}

/// Returns true if the command has yet to start a Job that an earlier command has run. A run in progress ends first.
pub(crate) fn runs_again(
    desired: &DesiredObject,
    live: Option<&Value>,
    record: Option<&JobRecord>,
) -> bool {
    let is_running =
        || live.is_some_and(|live| desired.has_spec_of(live) && view::job_result(live).is_none());
    let earlier = || find_last_run(desired, live, record).filter(|run| run.stamp != desired.stamp);
    match desired.rerun {
        Rerun::Never | Rerun::NeverUnproven => false,
        Rerun::IfBefore(stamp) => earlier().is_some_and(|run| run.stamp < stamp) && !is_running(),
        Rerun::IfFailed => earlier().is_some_and(|run| run.has_failed()),
        Rerun::Always => earlier().is_some() && (!is_running() || desired.may_be_replaced()),
    }
}

/// Marks a Job that is about to be written with the command that has started it.
pub(crate) fn write_stamp(desired: &DesiredObject, live: Option<&Value>, manifest: &mut Value) {
    let started = live
        .filter(|live| desired.has_spec_of(live))
        .map(|live| JobRecord::from_live(live).stamp);
    let stamp = started.unwrap_or(desired.stamp);
    if desired.is_job() && stamp > 0 {
        manifest["metadata"]["annotations"][STARTED_BY] = stamp.to_string().into();
    }
}

/// Counts the success of a Job even after a later run has failed. Otherwise no revert could become healthy.
pub(crate) fn assess_earlier_success(
    desired: &DesiredObject,
    live: Option<&Value>,
    record: Option<&JobRecord>,
) -> Option<Assessment> {
    let record =
        record.filter(|record| desired.rerun == Rerun::Never && record.has_ever_succeeded())?;
    let has_failed = find_last_run(desired, live, Some(record))?.has_failed();
    has_failed.then(|| {
        Assessment::new(
            Phase::Current,
            RERUN_FAILED,
            "complete in an earlier run; its last run failed",
        )
    })
}

/// Returns a warning if the result of an earlier command is kept, although that run has failed or had other settings.
pub(crate) fn describe_old_result(
    desired: &DesiredObject,
    live: Option<&Value>,
    record: Option<&JobRecord>,
    numbers: &SettingNumbers,
    task: &Task,
) -> Option<Problem> {
    let keeps_result = desired.is_job() && desired.stamp > 0 && !runs_again(desired, live, record);
    let run = keeps_result
        .then(|| find_last_run(desired, live, record))?
        .filter(|run| run.stamp != desired.stamp)?;
    let remedy = format!(
        "to run it again: `marea rerun {} {}`",
        task.name, desired.object
    );
    let warning = match find_last_change(desired, numbers) {
        // Its error has the remedy.
        _ if run.missing_end == Some(MissingEnd::Deleted) && !run.has_ever_succeeded() => {
            return None;
        }
        _ if run.has_failed() => Problem::warning(
            "job_failed_earlier",
            format!("this is the failure of an earlier revision; {remedy}"),
        ),
        _ if desired.rerun == Rerun::Always => {
            let text = "still runs for an earlier revision; to start it again, add `marea.dev/replace: \"true\"`";
            Problem::warning("job_still_running", text)
        }
        Some((changed, setting)) if changed > run.stamp.max(MIN_STAMP) => Problem::warning(
            "job_settings_changed",
            format!("ran before {setting} changed, and does not run again; {remedy}"),
        ),
        last if run.has_tried_settings
            && last
                .as_ref()
                .is_none_or(|(changed, _)| *changed < run.stamp) =>
        {
            Problem::warning(
                "job_settings_changed",
                format!("ran with the settings of a trial that was given up; {remedy}"),
            )
        }
        _ => return None,
    };
    Some(desired.locate_problem(warning))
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
    let first = new_jobs
        .first()
        .filter(|_| !records.has_room_for(&new_jobs))?;
    Some(first.locate_problem(Problem::error("too_many_jobs", TOO_MANY_JOBS)))
}

/// Converts the record of an ended Job for the outcome of its revision.
pub(crate) fn to_finished_job(job: &JobRecord, spec_hash: String) -> Option<FinishedJob> {
    Some(FinishedJob {
        uid: job.uid.clone(),
        spec_hash,
        complete: job.complete?,
    })
}
