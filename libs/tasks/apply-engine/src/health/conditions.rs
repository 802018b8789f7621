//! Health of extra kinds, which Marea knows only by the conventions for `status.conditions` and `observedGeneration`.
//! Pure.

use jiff::{SignedDuration, Timestamp};
use schema::other_kinds::{DEFINITION, find_kubernetes_kind};
use serde_json::Value;
use task_model::annotations;

use super::{
    WAITING,
    assessment::{Assessment, MISSING, Phase},
};
use crate::view::{annotation, condition, int, is_true, text};

#[cfg(test)]
mod tests;

/// Conditions that end an object's work with a failure.
const FAILED: [&str; 2] = ["Failed", "Stalled"];
/// Conditions that end an object's work with success.
const COMPLETE: [&str; 3] = ["Complete", "Completed", "Succeeded"];
/// Conditions of objects that serve until they are deleted. The first that an object has counts.
const READY: [&str; 6] = [
    "Ready",
    "Available",
    "Healthy",
    "Established",
    "Programmed",
    "Accepted",
];
/// Conditions that show trouble or unfinished work, whatever the others say.
const UNSETTLED: [&str; 2] = ["Degraded", "Reconciling"];

/// Message about an object whose controller has not written a status.
pub(crate) const NO_STATUS: &str = "its controller has not reported a status yet";

/// Time that a controller gets to report a first status. Many kinds never have one.
const FIRST_STATUS_TIMEOUT: SignedDuration = SignedDuration::from_secs(5);

/// Assesses an object by its conditions. An object without any of the known conditions is healthy, unless its work is
/// expected to end.
pub(super) fn assess_conditions(live: &Value, now: Timestamp) -> Assessment {
    if let Some(kind) = find_kubernetes_kind(text(live, "/apiVersion"), text(live, "/kind")) {
        return assess_kubernetes_kind(kind.kind, live);
    }

    if lags_behind(&live["status"], live) {
        return Assessment::progress(
            "",
            "its controller has not processed the newest version yet",
        );
    }
    if live["kind"] == "Rollout" && text(live, "/apiVersion").starts_with("argoproj.io/") {
        return assess_argo_rollout(live);
    }
    if let Some(failure) = find_failure(live) {
        return failure;
    }

    match find_true(live, &COMPLETE) {
        Some(complete) => Assessment::current(text(complete, "/type"), "complete"),
        None => assess_unfinished(live, now),
    }
}

/// Of Kubernetes' further kinds, only two have to become ready.
fn assess_kubernetes_kind(kind: &str, live: &Value) -> Assessment {
    let names: &[&str] = match kind {
        DEFINITION => &["NamesAccepted", "Established"],
        "APIService" => &["Available"],
        _ => return Assessment::current("", "applied"),
    };

    match names
        .iter()
        .map(|name| condition(live, name))
        .find(|found| !is_true(*found))
    {
        None => Assessment::current("", "ready"),
        Some(unready) => assess_readiness(unready.unwrap_or(&Value::Null), live),
    }
}

/// Only the phase counts: the old pods keep a Rollout `Available`, and it is `Completed` even without pods.
fn assess_argo_rollout(live: &Value) -> Assessment {
    let phase = text(live, "/status/phase");
    let message = crate::problems::shorten(text(live, "/status/message"));
    match phase {
        "Healthy" => Assessment::current("", "ready"),
        "Degraded" => Assessment::failed(phase, format!("failed: {message}")),
        "Paused" => Assessment::new(Phase::Unbounded, phase, format!("paused: {message}")),
        _ => Assessment::progress(
            "",
            format!("not ready: {message}").trim_end_matches([':', ' ']),
        ),
    }
}

/// Assesses an object that neither failed nor is complete.
fn assess_unfinished(live: &Value, now: Timestamp) -> Assessment {
    let has_status = live["status"]
        .as_object()
        .is_some_and(|status| !status.is_empty());
    let wait = annotation(live, annotations::WAIT);
    if wait == "started" && has_status {
        return Assessment::current("Started", "started");
    }
    if let Some(unsettled) = find_true(live, &UNSETTLED) {
        let message = format!(
            "{}: {}",
            text(unsettled, "/type").to_lowercase(),
            crate::problems::shorten(text(unsettled, "/message"))
        );
        return Assessment::progress(read_reason(unsettled), message.trim_end_matches([':', ' ']));
    }

    let ready = READY.iter().find_map(|name| condition(live, name));
    if wait != "complete"
        && let Some(ready) = ready
    {
        return assess_readiness(ready, live);
    }
    let has_end = COMPLETE.iter().any(|name| condition(live, name).is_some());
    let ends = has_end || wait == "complete" || is_job(text(live, "/kind"));
    match (has_status, ends) {
        (true, true) => Assessment::new(Phase::Unbounded, "Running", "running"),
        (false, _) if ends || is_new(live, now) => Assessment::progress("", NO_STATUS),
        _ => Assessment::current("", "applied"),
    }
}

fn assess_readiness(ready: &Value, live: &Value) -> Assessment {
    if is_true(Some(ready)) && !lags_behind(ready, live) {
        return Assessment::current("", "ready");
    }
    let message = match text(ready, "/message") {
        "" => "not ready".to_owned(),
        message => format!("not ready: {}", crate::problems::shorten(message)),
    };
    Assessment::progress(read_reason(ready), message)
}

/// Returns the failure that an object reports. `Succeeded` is false only after the end, for example in Tekton. Argo
/// reports a failed Workflow as `Completed` and gives the result in the phase.
fn find_failure(live: &Value) -> Option<Assessment> {
    let failed = find_true(live, &FAILED).or_else(|| {
        condition(live, "Succeeded").filter(|c| c["status"] == "False" && !lags_behind(c, live))
    });
    if let Some(failed) = failed {
        let message = format!(
            "failed: {}",
            crate::problems::shorten(text(failed, "/message"))
        );
        return Some(Assessment::failed(read_reason(failed), message));
    }
    let phase = text(live, "/status/phase");
    matches!(phase, "Failed" | "Error").then(|| {
        let message = format!(
            "failed: {}",
            crate::problems::shorten(text(live, "/status/message"))
        );
        Assessment::failed(phase, message)
    })
}

/// Returns the reason of a condition, unless it is one by which this crate recognizes objects that are not applied yet.
fn read_reason(condition: &Value) -> &str {
    let reason = text(condition, "/reason");
    if [MISSING, WAITING].contains(&reason) {
        ""
    } else {
        reason
    }
}

/// Returns the first condition that is true for the newest version of the object.
fn find_true<'a>(live: &'a Value, names: &[&str]) -> Option<&'a Value> {
    let mut found = names.iter().filter_map(|name| condition(live, name));
    found.find(|condition| is_true(Some(condition)) && !lags_behind(condition, live))
}

/// Returns true if a status or condition belongs to an earlier version of the object. If it names no version, it counts
/// as up to date.
fn lags_behind(report: &Value, live: &Value) -> bool {
    // Argo Rollouts writes the number as text.
    let observed = report["observedGeneration"]
        .as_i64()
        .or_else(|| text(report, "/observedGeneration").parse().ok());
    observed.is_some_and(|observed| observed < int(live, "/metadata/generation"))
}

/// Returns true if the name of a kind shows that the work of its objects ends, for example `JobSet` or `PyTorchJob`.
fn is_job(kind: &str) -> bool {
    kind.ends_with("Job") || kind.ends_with("JobSet")
}

fn is_new(live: &Value, now: Timestamp) -> bool {
    let created = text(live, "/metadata/creationTimestamp").parse::<Timestamp>();
    created.is_ok_and(|created| now.duration_since(created) < FIRST_STATUS_TIMEOUT)
}
