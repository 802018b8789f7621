//! The page of one object: its pods, its events, and its YAML as the cluster has it.

use client::PodStatus;
use jiff::Timestamp;
use maud::{Html, html};
use task_model::{
    TaskStatus,
    api::{LiveObject, ObjectEvent},
};

use super::{
    format_count, format_number,
    frame::{Frame, NavigationItem},
    health::health_badge,
    object_tree::find_pod_health,
    tree_view::render_log_link,
};
use crate::{account::Account, time::render_age};

/// Maximum number of pods in the table. The least healthy ones are kept.
const MAX_PODS: usize = 200;

/// Renders the page.
pub fn render_live_object(
    task: &TaskStatus,
    live: &LiveObject,
    now: Timestamp,
    signed_in: Option<&Account>,
) -> Html {
    let title = live.object.to_string();
    let status = task
        .objects
        .iter()
        .find(|status| status.object.is_same(&live.object));

    let content = html! {
        p { a href={ "/tasks/" (task.id) } { "← Task " (task.name) } }
        h1 { (title) }
        dl.facts {
            @if let Some(status) = status { div { dt { "Health" } dd { (health_badge(status.health)) } } }
            @if !live.object.namespace.is_empty() { div { dt { "Namespace" } dd { (live.object.namespace) } } }
            div { dt { "Read" } dd { (render_age(now, now)) } }
        }
        @if !live.pods.is_empty() { h2 #pods { "Pods" } (render_pods(task, &live.pods, now)) }
        h2 #events { "Events" }
        @if live.events.is_empty() { p.soft { "None. Kubernetes usually keeps events for an hour." } }
        @else { (render_events(live, now)) }
        h2 #yaml { "Live YAML" }
        @match &live.manifest {
            Some(manifest) => {
                p.hint {
                    @if live.object.kind == "Secret" { "A Secret shows only its name, its type and its keys." }
                    @else { "Without " code { "managedFields" } " and the values of Secrets." }
                }
                pre tabindex="0" { code { (manifests::to_yaml(manifest)) } }
            }
            None => p.soft { "The object does not exist in the cluster, or belongs to somebody else." },
        }
    };

    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

// The roles keep each table a table for screen readers on phones, where each row is a card.
fn render_pods(task: &TaskStatus, pods: &[PodStatus], now: Timestamp) -> Html {
    let mut pods: Vec<_> = pods.iter().collect();
    pods.sort_by_key(|pod| std::cmp::Reverse(find_pod_health(pod)));

    html! {
        div.scroll tabindex="0" role="region" aria-labelledby="pods" {
            table.cards role="table" {
                @if pods.len() > MAX_PODS { caption { "The " (MAX_PODS) " least healthy of " (format_number(pods.len() as u64)) } }
                (render_headings(&["Pod", "Health", "State", "Restarts", "Created", "Node", "Log"]))
                tbody role="rowgroup" {
                    @for pod in pods.iter().take(MAX_PODS) {
                        tr role="row" {
                            th.message scope="row" role="rowheader" { (pod.name) }
                            td role="cell" { (health_badge(find_pod_health(pod))) }
                            td role="cell" { @if pod.reason.is_empty() { (pod.phase) } @else { (pod.reason) } }
                            td role="cell" data-label="restarts" { (pod.restarts) }
                            td role="cell" data-label="created" { @if let Some(time) = pod.created { (render_age(time, now)) } }
                            td role="cell" data-label="node" { (pod.node) }
                            td role="cell" { (render_log_link(task.id, &format!("Pod/{}", pod.name))) }
                        }
                    }
                }
            }
        }
    }
}

fn render_events(live: &LiveObject, now: Timestamp) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-labelledby="events" {
            table.cards role="table" {
                caption {
                    "Newest first"
                    @if live.omitted_events > 0 { "; without " (format_count(live.omitted_events, "older event")) }
                }
                (render_headings(&["Reason", "Last seen", "Count", "Object", "Message"]))
                tbody role="rowgroup" { @for event in &live.events { (render_event(event, now)) } }
            }
        }
    }
}

fn render_event(event: &ObjectEvent, now: Timestamp) -> Html {
    html! {
        tr role="row" {
            th.bad[event.warning] scope="row" role="rowheader" { @if event.warning { "Warning: " } (event.reason) }
            td role="cell" { @if let Some(time) = event.time { (render_age(time, now)) } }
            td role="cell" data-label="count" { (event.count) }
            td.message role="cell" { (event.object) }
            td.message role="cell" { (event.message) }
        }
    }
}

fn render_headings(titles: &[&str]) -> Html {
    html! {
        thead role="rowgroup" { tr role="row" { @for title in titles { th scope="col" role="columnheader" { (title) } } } }
    }
}
