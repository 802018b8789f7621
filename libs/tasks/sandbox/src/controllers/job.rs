//! `kind: Job`.

use std::{collections::BTreeSet, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::{
    MANAGER, Reconciliation, View, delete_object, is_condition_true, is_terminating, new_condition,
    parse_time, pods, remove_finalizer, time_after,
};
use crate::{
    api::{Call, DeleteOptions, Propagation, Verb, format_time},
    json::{as_map, at, flag, get_or_insert, int, items, put, text},
    store::Key,
};

/// Finalizer of a Job's pods. It is removed when a pod is counted in the Job's status.
const TRACKING_FINALIZER: &str = "batch.kubernetes.io/job-tracking";
/// Conditions of a Job whose result is certain, while some of its pods are still ending.
const INTERIM_CONDITIONS: [&str; 2] = ["SuccessCriteriaMet", "FailureTarget"];
const COMPLETION_INDEX: &str = "batch.kubernetes.io/job-completion-index";

/// Pods of a Job, and their results.
struct PodResults<'a> {
    active: Vec<(&'a Key, &'a Arc<Value>)>,
    /// Pods that ended and are not counted in the status yet.
    ended: Vec<(&'a Key, &'a Arc<Value>)>,
    succeeded: i64,
    failed: i64,
    indexes: BTreeSet<i64>,
    last_failure: Option<Timestamp>,
}

pub(super) fn reconcile(view: View, key: &Key, object: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    if is_terminating(object) {
        release_pods(view, &mut plan, object);
        return plan;
    }
    if is_condition_true(object, "Complete") || is_condition_true(object, "Failed") {
        release_pods(view, &mut plan, object);
        expire_job(view, &mut plan, key, object);
        return plan;
    }

    let results = collect_results(view, object);
    let mut status = build_status(view, object, &results);
    if flag(object, "spec.suspend")
        || INTERIM_CONDITIONS
            .iter()
            .any(|kind| is_condition_true(object, kind))
    {
        release_pods(view, &mut plan, object);
    }

    if let Some((kind, reason, message)) = find_end(view, object, &results) {
        finish_job(
            view,
            &mut plan,
            object,
            &results,
            (kind, reason, message),
            &mut status,
        );
    } else {
        continue_job(view, &mut plan, (key, object), &results, &mut status);
    }

    plan.set_status(key, object, status);
    for (key, pod) in &results.ended {
        plan.calls
            .extend(remove_finalizer(key, pod, TRACKING_FINALIZER));
    }
    plan
}

/// Removes the finalizers of a Job's pods that are deleted or counted.
fn release_pods(view: View, plan: &mut Reconciliation, object: &Value) {
    for (key, pod) in view.controlled_objects("Pod", text(object, "metadata.uid")) {
        let counted = is_condition_true(object, "Complete") || is_condition_true(object, "Failed");
        if is_terminating(pod) || is_terminating(object) || (counted && pods::has_ended(pod)) {
            plan.calls
                .extend(remove_finalizer(key, pod, TRACKING_FINALIZER));
        }
    }
}

/// Deletes a finished Job after its time to live.
fn expire_job(view: View, plan: &mut Reconciliation, key: &Key, object: &Value) {
    let ended = items(object, "status.conditions")
        .iter()
        .filter_map(|c| parse_time(c, "lastTransitionTime"))
        .max();
    let Some((ttl, ended)) = at(object, "spec.ttlSecondsAfterFinished")
        .as_i64()
        .zip(ended)
    else {
        return;
    };
    let due = time_after(ended, SignedDuration::from_secs(ttl));
    if due > view.now() {
        return plan.reconcile_at(due);
    }
    let deletion = DeleteOptions::with_uid(text(object, "metadata.uid"), Propagation::Foreground);
    plan.push_call(Call::new(Verb::Delete(deletion), key, MANAGER));
}

fn completion_index(pod: &Value) -> Option<i64> {
    at(pod, "metadata.annotations")
        .get(COMPLETION_INDEX)?
        .as_str()?
        .parse()
        .ok()
}

fn collect_results<'a>(view: View<'a>, object: &Value) -> PodResults<'a> {
    let all = view.controlled_objects("Pod", text(object, "metadata.uid"));
    // A pod that is deleted before it ends counts as failed, unless the Job itself deletes it.
    let given_up = flag(object, "spec.suspend")
        || INTERIM_CONDITIONS
            .iter()
            .any(|kind| is_condition_true(object, kind));
    let has_ended = |pod: &Value| pods::has_ended(pod) || (is_terminating(pod) && !given_up);
    let ended: Vec<_> = all
        .iter()
        .filter(|(_, pod)| has_ended(pod) && is_tracked(pod))
        .copied()
        .collect();

    let succeeded = |pod: &Value| text(pod, "status.phase") == "Succeeded";
    let failures = all
        .iter()
        .filter(|(_, pod)| has_ended(pod) && !succeeded(pod));
    let mut indexes: BTreeSet<i64> = parse_indexes(text(object, "status.completedIndexes"));
    indexes.extend(
        ended
            .iter()
            .filter(|(_, pod)| succeeded(pod))
            .filter_map(|(_, pod)| completion_index(pod)),
    );

    PodResults {
        active: all
            .iter()
            .filter(|(_, pod)| pods::is_active(pod))
            .copied()
            .collect(),
        succeeded: int(object, "status.succeeded", 0) + pods::count_pods(&ended, succeeded),
        failed: int(object, "status.failed", 0) + pods::count_pods(&ended, |pod| !succeeded(pod)),
        last_failure: failures.filter_map(|(_, pod)| finish_time(pod)).max(),
        indexes,
        ended,
    }
}

fn is_tracked(pod: &Value) -> bool {
    items(pod, "metadata.finalizers")
        .iter()
        .any(|f| f == TRACKING_FINALIZER)
}

fn finish_time(pod: &Value) -> Option<Timestamp> {
    let statuses = items(pod, "status.containerStatuses").iter();
    statuses
        .filter_map(|s| parse_time(s, "state.terminated.finishedAt"))
        .max()
}

fn parse_indexes(text: &str) -> BTreeSet<i64> {
    text.split(',').filter_map(parse_range).flatten().collect()
}

fn parse_range(text: &str) -> Option<std::ops::RangeInclusive<i64>> {
    let (from, to) = text.split_once('-').unwrap_or((text, text));
    Some(from.parse().ok()?..=to.parse().ok()?)
}

fn format_indexes(indexes: &BTreeSet<i64>) -> String {
    let mut ranges: Vec<(i64, i64)> = Vec::new();
    for index in indexes {
        match ranges.last_mut() {
            Some((_, end)) if *end + 1 == *index => *end = *index,
            _ => ranges.push((*index, *index)),
        }
    }
    ranges
        .iter()
        .map(|(from, to)| {
            if from == to {
                from.to_string()
            } else {
                format!("{from}-{to}")
            }
        })
        .collect::<Vec<_>>()
        .join(",")
}

fn build_status(view: View, object: &Value, results: &PodResults) -> Value {
    let mut status = json!({"uncountedTerminatedPods": {}, "terminating": 0});
    let started = text(object, "status.startTime");
    if !flag(object, "spec.suspend") {
        let start = if started.is_empty() {
            format_time(view.now())
        } else {
            started.to_owned()
        };
        status["startTime"] = start.into();
    }

    let numbers = [
        ("active", i64::try_from(results.active.len()).unwrap_or(0)),
        ("succeeded", results.succeeded),
        ("failed", results.failed),
    ];
    for (field, number) in numbers.into_iter().filter(|(_, n)| *n > 0) {
        status[field] = number.into();
    }
    status["ready"] = pods::count_pods(&results.active, pods::is_ready).into();
    if text(object, "spec.completionMode") == "Indexed" && !results.indexes.is_empty() {
        status["completedIndexes"] = format_indexes(&results.indexes).into();
    }

    let held: Vec<Value> = items(object, "status.conditions").to_vec();
    if !held.is_empty() {
        status["conditions"] = held.into();
    }
    status
}

/// Returns the final condition if the Job is over.
fn find_end(
    view: View,
    object: &Value,
    results: &PodResults,
) -> Option<(&'static str, &'static str, &'static str)> {
    let restarts: i64 = results
        .active
        .iter()
        .flat_map(|(_, pod)| items(pod, "status.containerStatuses"))
        .map(|s| int(s, "restartCount", 0))
        .sum();

    let limit = int(object, "spec.backoffLimit", 6);
    let completions = at(object, "spec.completions").as_i64();
    let succeeded = match completions {
        Some(wanted) if text(object, "spec.completionMode") == "Indexed" => {
            i64::try_from(results.indexes.len()).is_ok_and(|n| n >= wanted)
        }
        Some(wanted) => results.succeeded >= wanted,
        None => results.succeeded > 0 && results.active.is_empty(),
    };

    let deadline = at(object, "spec.activeDeadlineSeconds")
        .as_i64()
        .zip(parse_time(object, "status.startTime"));
    let late = deadline
        .is_some_and(|(s, start)| view.now().duration_since(start) >= SignedDuration::from_secs(s));

    if succeeded {
        Some((
            "Complete",
            "CompletionsReached",
            "Reached expected number of succeeded pods",
        ))
    } else if results.failed > limit || (restarts > limit && limit > 0) {
        Some((
            "Failed",
            "BackoffLimitExceeded",
            "Job has reached the specified backoff limit",
        ))
    } else if late && !flag(object, "spec.suspend") {
        Some((
            "Failed",
            "DeadlineExceeded",
            "Job was active longer than specified deadline",
        ))
    } else {
        None
    }
}

/// Sets the interim condition while pods are left, then the final one.
fn finish_job(
    view: View,
    plan: &mut Reconciliation,
    object: &Value,
    results: &PodResults,
    (kind, reason, message): (&str, &str, &str),
    status: &mut Value,
) {
    let interim = if kind == "Complete" {
        "SuccessCriteriaMet"
    } else {
        "FailureTarget"
    };

    let mut conditions: Vec<Value> = items(object, "status.conditions").to_vec();
    let mut set = |kind: &str| {
        conditions.retain(|c| text(c, "type") != kind);
        let mut condition = new_condition(object, kind, "True", (reason, message), view.now());
        condition["lastProbeTime"] = condition["lastTransitionTime"].clone();
        conditions.push(condition);
    };

    set(interim);
    let rest = results
        .active
        .iter()
        .filter(|(_, pod)| !is_terminating(pod));
    let rest: Vec<Call> = rest.map(|(key, pod)| delete_object(key, pod)).collect();
    let done = rest.is_empty();
    plan.calls.extend(rest);

    if done {
        set(kind);
        if kind == "Complete" {
            status["completionTime"] = format_time(view.now()).into();
        }
    }
    status["conditions"] = conditions.into();
}

fn continue_job(
    view: View,
    plan: &mut Reconciliation,
    owner: (&Key, &Value),
    results: &PodResults,
    status: &mut Value,
) {
    let object = owner.1;
    let suspended = flag(object, "spec.suspend");
    if suspended || super::find_condition(object, "Suspended").is_some() {
        let (value, reason, message) = if suspended {
            ("True", "JobSuspended", "Job suspended")
        } else {
            ("False", "JobResumed", "Job resumed")
        };
        let mut condition =
            new_condition(object, "Suspended", value, (reason, message), view.now());
        condition["lastProbeTime"] = condition["lastTransitionTime"].clone();
        let mut conditions: Vec<Value> = items(object, "status.conditions").to_vec();
        conditions.retain(|c| text(c, "type") != "Suspended");
        conditions.push(condition);
        status["conditions"] = conditions.into();
    }

    if suspended {
        plan.calls.extend(
            results
                .active
                .iter()
                .map(|(key, pod)| delete_object(key, pod)),
        );
        return;
    }

    if let Some(seconds) = at(object, "spec.activeDeadlineSeconds").as_i64() {
        let start = parse_time(object, "status.startTime").unwrap_or(view.now());
        plan.reconcile_at(time_after(start, SignedDuration::from_secs(seconds)));
    }

    // Failed pods are replaced after 10 s, 20 s, 40 s and so on, at most 10 min.
    let doubled = u32::try_from(results.failed.clamp(1, 7) - 1).unwrap_or(0);
    let wait = SignedDuration::from_secs((10 * 2_i64.pow(doubled)).min(600));
    if let Some(due) = results
        .last_failure
        .map(|t| t + wait)
        .filter(|due| results.failed > 0 && *due > view.now())
    {
        return plan.reconcile_at(due);
    }

    create_pods(view, plan, owner, results);
}

fn create_pods(view: View, plan: &mut Reconciliation, owner: (&Key, &Value), results: &PodResults) {
    let (key, object) = owner;
    let left = at(object, "spec.completions")
        .as_i64()
        .map_or(i64::MAX, |c| c - results.succeeded);
    let left = if at(object, "spec.completions").is_null() && results.succeeded > 0 {
        0
    } else {
        left
    };
    let active = i64::try_from(results.active.len()).unwrap_or(0);
    let missing = int(object, "spec.parallelism", 1).min(left) - active;

    let indexed = text(object, "spec.completionMode") == "Indexed";
    let taken: BTreeSet<i64> = results
        .active
        .iter()
        .filter_map(|(_, pod)| completion_index(pod))
        .collect();
    let completions = int(object, "spec.completions", 0);
    let mut free = (0..completions).filter(|i| !taken.contains(i) && !results.indexes.contains(i));

    for nth in 0..missing.max(0) {
        let mut template = at(object, "spec.template").clone();
        put(
            &mut template,
            "metadata.finalizers",
            json!([TRACKING_FINALIZER]),
        );

        let mut name = format!("{}-", key.name);
        if indexed {
            let Some(index) = free.next() else { return };
            name = format!("{name}{index}-");
            for field in ["metadata.annotations", "metadata.labels"] {
                as_map(get_or_insert(&mut template, field))
                    .insert(COMPLETION_INDEX.to_owned(), index.to_string().into());
            }
        }

        plan.push_call(pods::create_pod(
            view,
            owner,
            &template,
            &name,
            usize::try_from(nth).unwrap_or(0),
        ));
    }
}
