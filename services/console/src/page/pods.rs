//! Pods of a task's objects, below the ReplicaSet or Job that created them.

use std::collections::BTreeMap;

use client::{ObjectPods, PodStatus};
use maud::{Markup, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schema::kinds::{Kind, PodMode};
use task_model::{Health, ObjectRef, TaskStatus};

use super::{health_badge, message::render_message};

/// Maximum number of pods per object.
const MAX_PODS: usize = 20;

/// Returns true if an object may have pods.
pub fn has_pods(object: &ObjectRef) -> bool {
    Kind::named(&object.kind).pods() != PodMode::None
}

/// Renders a link to the log of an object or pod, as `Kind/name`.
pub(super) fn render_log_link(task: &TaskStatus, object: &str) -> Markup {
    let path = format!("/tasks/{}/logs?object={}", task.id, utf8_percent_encode(object, NON_ALPHANUMERIC));
    html! { a href=(path) aria-label={ "Log of " (object) } { "Log" } }
}

/// Renders the pods of an object as rows of the table of objects.
pub(super) fn render_pod_rows(task: &TaskStatus, object: &ObjectRef, pods: &[ObjectPods]) -> Markup {
    let Some(found) = pods.iter().find(|found| found.status.object == *object) else { return html! {} };
    // A pod without a controller is the object itself.
    let created = found.pods.iter().filter(|pod| !pod.owner.is_empty());
    let mut owners = BTreeMap::<&str, Vec<&PodStatus>>::new();
    created.for_each(|pod| owners.entry(&pod.owner).or_default().push(pod));
    let own_name = object.to_string();
    html! {
        @for (owner, pods) in &owners {
            @let is_direct = *owner == own_name;
            @if !is_direct { (render_owner(owner, pods)) }
            (render_pods(task, pods, if is_direct { "child" } else { "grandchild" }))
        }
    }
}

/// Renders the row of a ReplicaSet, or of a Job that a CronJob created.
fn render_owner(owner: &str, pods: &[&PodStatus]) -> Markup {
    let healthy = pods.iter().filter(|pod| find_health(pod) == Health::Healthy).count();
    html! {
        tr data-key=(owner) role="row" {
            th.child scope="row" role="rowheader" { (owner) }
            td role="cell" {}
            td role="cell" {}
            td.message role="cell" { (healthy) " of its " (pods.len()) " pods ready" }
            td role="cell" {}
            td role="cell" {}
        }
    }
}

fn render_pods(task: &TaskStatus, pods: &[&PodStatus], level: &str) -> Markup {
    let mut shown = pods.to_vec();
    shown.sort_by_key(|pod| find_health(pod) == Health::Healthy);
    let more = shown.len().saturating_sub(MAX_PODS);
    shown.truncate(MAX_PODS);
    html! {
        @for pod in shown {
            @let name = format!("Pod/{}", pod.name);
            tr data-key=(name) role="row" {
                th class=(level) scope="row" role="rowheader" { (name) }
                td role="cell" {}
                td role="cell" { (health_badge(find_health(pod))) }
                td.message role="cell" {
                    // A ready pod runs, so its phase says nothing new.
                    @let has_phase = pod.reason.is_empty() && !pod.ready;
                    (render_message(&join_reason(if has_phase { &pod.phase } else { &pod.reason }, &pod.message)))
                }
                td role="cell" {}
                td role="cell" { (render_log_link(task, &name)) }
            }
        }
        @if more > 0 {
            tr role="row" { th class=(level) scope="row" role="rowheader" { "and " (more) " more" } td colspan="5" role="cell" {} }
        }
    }
}

/// Joins the cluster's word for a state with its message. Either one may be empty, or repeat the other.
pub(super) fn join_reason(reason: &str, message: &str) -> String {
    let reason = if reason.eq_ignore_ascii_case(message) { "" } else { reason };
    let separator = if reason.is_empty() || message.is_empty() { "" } else { ": " };
    format!("{reason}{separator}{message}")
}

fn find_health(pod: &PodStatus) -> Health {
    match (pod.ready || pod.phase == "Succeeded", pod.reason.is_empty()) {
        (true, _) => Health::Healthy,
        (false, true) => Health::Progressing,
        (false, false) => Health::Degraded,
    }
}
