//! CronJobs.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use schema::cron::Schedule;
use serde_json::{Value, json};

use super::{
    MANAGER, Reconciliation, View, controller_reference, delete_object, is_condition_true,
    is_terminating, parse_time,
};
use crate::{
    api::{Call, Verb, format_time},
    json::{at, flag, int, put, text},
    resource::resource_of_kind,
    store::Key,
};

type Jobs<'a> = Vec<(&'a Key, &'a Arc<Value>)>;

pub(super) fn reconcile(view: View, key: &Key, object: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    if is_terminating(object) {
        return plan;
    }

    let jobs = view.controlled_objects("Job", text(object, "metadata.uid"));
    let active: Jobs = jobs
        .iter()
        .filter(|(_, job)| !has_ended(job))
        .copied()
        .collect();
    delete_old_jobs(&mut plan, object, &jobs);

    let mut last = parse_time(object, "status.lastScheduleTime");
    if let Some((due, next)) = find_due(view, object, last) {
        plan.reconcile_at(next);
        if let Some(due) = due {
            last = start_job(&mut plan, (key, object), &active, due).or(last);
        }
    }

    let mut status = json!({});
    if !active.is_empty() {
        status["active"] = active
            .iter()
            .map(|(key, job)| to_reference(key, job))
            .collect();
    }
    if let Some(last) = last {
        status["lastScheduleTime"] = format_time(last).into();
    }

    let succeeded = jobs
        .iter()
        .filter_map(|(_, job)| parse_time(job, "status.completionTime"))
        .max();
    if let Some(succeeded) = succeeded.or_else(|| parse_time(object, "status.lastSuccessfulTime")) {
        status["lastSuccessfulTime"] = format_time(succeeded).into();
    }

    plan.set_status(key, object, status);
    plan
}

fn has_ended(job: &Value) -> bool {
    is_condition_true(job, "Complete") || is_condition_true(job, "Failed")
}

fn to_reference(key: &Key, job: &Value) -> Value {
    json!({
        "kind": "Job", "apiVersion": "batch/v1", "namespace": &*key.namespace, "name": &*key.name,
        "uid": text(job, "metadata.uid"), "resourceVersion": text(job, "metadata.resourceVersion"),
    })
}

/// Returns the time that is due now, if any, and the next one.
fn find_due(
    view: View,
    object: &Value,
    last: Option<Timestamp>,
) -> Option<(Option<Timestamp>, Timestamp)> {
    if flag(object, "spec.suspend") {
        return None;
    }

    let schedule = Schedule::parse(text(object, "spec.schedule")).ok()?;
    let zone = TimeZone::get(text(object, "spec.timeZone")).unwrap_or(TimeZone::UTC);
    let from = last.or_else(|| parse_time(object, "metadata.creationTimestamp"))?;
    let next = schedule.next_time(view.now(), &zone)?;

    // Only the latest of several missed times is started.
    let mut due = schedule.next_time(from, &zone).filter(|t| *t <= view.now());
    while let Some(later) = due
        .and_then(|t| schedule.next_time(t, &zone))
        .filter(|t| *t <= view.now())
    {
        due = Some(later);
    }

    let grace = at(object, "spec.startingDeadlineSeconds")
        .as_i64()
        .map(SignedDuration::from_secs);
    let due = due.filter(|t| grace.is_none_or(|grace| view.now().duration_since(*t) <= grace));
    Some((due, next))
}

fn start_job(
    plan: &mut Reconciliation,
    (key, object): (&Key, &Value),
    active: &Jobs,
    due: Timestamp,
) -> Option<Timestamp> {
    match text(object, "spec.concurrencyPolicy") {
        "Forbid" if !active.is_empty() => return None,
        "Replace" => active
            .iter()
            .for_each(|(key, job)| plan.push_call(delete_object(key, job))),
        _ => {}
    }

    let name = format!("{}-{}", key.name, due.as_second() / 60);
    let template = at(object, "spec.jobTemplate");
    let mut job = json!({"metadata": at(template, "metadata"), "spec": at(template, "spec")});
    put(&mut job, "metadata.name", name.clone());
    put(
        &mut job,
        "metadata.ownerReferences",
        controller_reference(key, object),
    );
    let annotations =
        crate::json::as_map(crate::json::get_or_insert(&mut job, "metadata.annotations"));
    annotations.insert(
        "batch.kubernetes.io/cronjob-scheduled-timestamp".to_owned(),
        format_time(due).into(),
    );

    plan.push_call(
        Call::new(
            Verb::Create,
            &Key::new(resource_of_kind("Job"), &key.namespace, &name),
            MANAGER,
        )
        .with_body(job),
    );
    Some(due)
}

fn delete_old_jobs(plan: &mut Reconciliation, object: &Value, jobs: &Jobs) {
    for (kind, field) in [
        ("Complete", "spec.successfulJobsHistoryLimit"),
        ("Failed", "spec.failedJobsHistoryLimit"),
    ] {
        let mut finished: Jobs = jobs
            .iter()
            .filter(|(_, job)| is_condition_true(job, kind) && !is_terminating(job))
            .copied()
            .collect();
        finished.sort_by_key(|(_, job)| text(job, "status.startTime").to_owned());
        let keep = usize::try_from(int(object, field, 1)).unwrap_or(0);
        let surplus = finished.len().saturating_sub(keep);
        finished
            .iter()
            .take(surplus)
            .for_each(|(key, job)| plan.push_call(delete_object(key, job)));
    }
}
