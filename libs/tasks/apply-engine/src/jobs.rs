//! Decides whether a `kind: Job` is applied, kept, replaced or refused. Only [`predecessors`] sends requests.

mod hook_plans;
mod predecessors;

pub use hook_plans::hide_repeated_hooks;
use jiff::Timestamp;
pub(crate) use predecessors::Predecessors;
use serde_json::Value;
use task_model::annotations::{SPEC_HASH, STARTED_BY, WAIT};
use task_model::{Problem, record::FinishedJob, trial::STEP_ANNOTATION};

use crate::{
    desired::{DesiredObject, Rerun, is_kept},
    fair_share::is_queued_job,
    health::{Assessment, Phase},
    records::{ApplyRecords, JobRecord},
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
    /// Delete this Job, then apply. If it runs, the revision has first waited for its [`Predecessors`].
    Replace {
        uid: String,
    },
    /// Delete this Job, which has another spec, and apply nothing, because the desired Job already ran.
    Delete {
        uid: String,
    },
    /// Fail, because the Job has to be replaced, but may never end.
    Refuse,
}

/// Decides from the whole live object and from the record of an earlier Job with the same spec.
pub(crate) fn decide(
    desired: &DesiredObject,
    live: Option<&Value>,
    record: Option<&JobRecord>,
) -> JobAction {
    let is_repeated = runs_again(desired, live, record);
    let record = if is_repeated { None } else { record };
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
        (true, None) if may_never_end(live) && is_due_after(desired, live) => JobAction::Refuse,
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
        // A hook Pod that 0.7.0 has run has neither a hash nor a record.
        (false, Some(_))
            if desired.rerun == Rerun::Never
                && live["kind"] == "Pod"
                && view::annotation(live, SPEC_HASH).is_empty() =>
        {
            JobAction::Keep
        }
        (false, None) if may_never_end(live) && !desired.may_be_replaced() => JobAction::Refuse,
        (false, _) => replace(),
    }
}

/// Returns true for an unfinished Job that somebody has suspended, or whose end no revision waits for.
fn may_never_end(live: &Value) -> bool {
    let is_suspended = live["spec"]["suspend"] == true && !is_queued_job(live);
    is_suspended || view::annotation(live, WAIT) == "started"
}

/// Returns true if the command has to start a Job again after this live run with the same spec.
fn is_due_after(desired: &DesiredObject, live: &Value) -> bool {
    desired.rerun == Rerun::Always
        && find_last_run(desired, Some(live), None).is_some_and(|run| run.stamp != desired.stamp)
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
        Rerun::IfBefore(stamp) => {
            earlier().is_some_and(|run| run.stamp < stamp || run.has_failed()) && !is_running()
        }
        Rerun::Always => earlier().is_some() && (!is_running() || desired.may_be_replaced()),
    }
}

/// Returns the time of the command that writes or checks an object. The start of 1970 outside a command.
pub(crate) fn find_command_time(desired: &DesiredObject) -> Timestamp {
    Timestamp::from_millisecond(desired.stamp.cast_signed()).unwrap_or_default()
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
    let keeps_result = desired.is_job()
        && desired.stamp > 0
        && desired.rerun != Rerun::Always
        && !runs_again(desired, live, record);
    let run = keeps_result
        .then(|| find_last_run(desired, live, record))?
        .filter(|run| run.stamp != desired.stamp)?;

    let remedy = if desired.object.kind == "Job" {
        format!(
            "to run it again: `marea rerun {} {}`",
            task.name, desired.object
        )
    } else {
        "to run it again, apply the files".to_owned()
    };

    let warning = match find_last_change(desired, numbers) {
        // Its error has the remedy.
        _ if run.missing_end.is_some() && !run.has_ever_succeeded() => {
            return None;
        }
        _ if run.has_failed() => Problem::warning(
            "job_failed_earlier",
            format!("this is the failure of an earlier revision; {remedy}"),
        ),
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
    let new_jobs: Vec<_> = jobs
        .filter(|job| records.job(&job.object.name, &job.spec_hash()).is_none())
        .collect();
    let first = new_jobs.first()?;
    if records.has_room_for(&new_jobs) {
        return None;
    }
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
