//! Objects of a task. Long lists are summarized by kind, with the unhealthy objects below.

use std::{cmp::Reverse, collections::BTreeMap};

use client::ObjectPods;
use jiff::Timestamp;
use maud::{Markup, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use task_model::{Health, ObjectStatus, TaskStatus, object::group_unhealthy};

use super::{
    format_count, health_badge, health_word,
    message::render_message,
    pods::{has_pods, join_reason, render_log_link, render_pod_rows},
};
use crate::time::render_age;

/// Largest number of objects that are listed without a summary.
pub const MANY_OBJECTS: usize = 30;
/// Value of the parameter `objects` that lists every object.
const ALL_OBJECTS: &str = "all";

/// Choice of objects that the page of a large task lists: `all`, or a kind. `None` shows a summary.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectChoice(pub Option<String>);

impl ObjectChoice {
    /// Returns the query that keeps the choice, with a trailing `&`; empty without a choice.
    pub fn query(&self) -> String {
        let chosen = self.0.as_deref().filter(|chosen| !chosen.is_empty());
        chosen.map(|chosen| format!("objects={}&", utf8_percent_encode(chosen, NON_ALPHANUMERIC))).unwrap_or_default()
    }

    /// Returns the chosen objects, least healthy first; `None` for the summary.
    fn list<'o>(&self, objects: &'o [ObjectStatus]) -> Option<Vec<(&'o ObjectStatus, usize)>> {
        let chosen = self.0.as_deref().filter(|chosen| !chosen.is_empty())?;
        let fits = |object: &&ObjectStatus| chosen == ALL_OBJECTS || object.object.kind == chosen;
        let mut listed = objects.iter().filter(fits).map(|object| (object, 1)).collect::<Vec<_>>();
        listed.sort_by_key(|(object, _)| Reverse(severity(object.health)));
        Some(listed)
    }
}

/// Returns true if the page of a task lists pods. Those of a large task would take too long to read.
pub fn lists_pods(task: &TaskStatus) -> bool {
    task.objects.len() <= MANY_OBJECTS && task.objects.iter().any(|status| has_pods(&status.object))
}

/// Renders the section with the objects. Up to [`MANY_OBJECTS`] are listed with their pods.
pub fn render_objects(task: &TaskStatus, pods: &[ObjectPods], chosen: &ObjectChoice, now: Timestamp) -> Markup {
    let all = &task.objects;
    let healthy = all.iter().filter(|o| o.health == Health::Healthy).count();
    let caption = format!("{healthy} of {} healthy", format_count(all.len(), "object"));
    if all.is_empty() {
        return html! { p.soft { "The task has no objects in the cluster." } };
    }
    if all.len() <= MANY_OBJECTS {
        let rows = all.iter().map(|object| (object, 1)).collect::<Vec<_>>();
        return ObjectTable { task, pods, now }.render(&rows, &caption, "objects");
    }
    let summary = render_summary(task, chosen, &caption);
    let table = ObjectTable { task, pods: &[], now };
    let Some(listed) = chosen.list(all) else {
        let groups = group_unhealthy(all);
        return html! {
            (summary)
            @if !groups.is_empty() {
                h3 #unhealthy { (format_count(all.len() - healthy, "unhealthy object")) }
                (table.render(&groups, "One row per kind and reason", "unhealthy"))
            }
            p { a href={ "/tasks/" (task.id) "?objects=" (ALL_OBJECTS) "#objects" } { "Show every object" } }
        };
    };
    html! {
        (summary)
        h3 #listed { @match chosen.0.as_deref() { Some(ALL_OBJECTS) | None => "Every object", Some(kind) => { "Every " (kind) } } }
        (table.render(&listed, "Unhealthy objects first", "listed"))
        p { a href={ "/tasks/" (task.id) "#objects" } { "Show the summary" } }
    }
}

fn severity(health: Health) -> usize {
    match health {
        Health::Healthy => 0,
        Health::Progressing => 1,
        Health::Degraded => 2,
    }
}

/// Renders a table of counts by kind and health. Each kind links to its objects.
fn render_summary(task: &TaskStatus, chosen: &ObjectChoice, caption: &str) -> Markup {
    let mut kinds = BTreeMap::<&str, [usize; 3]>::new();
    for object in &task.objects {
        kinds.entry(&object.object.kind).or_default()[severity(object.health)] += 1;
    }
    let states = [Health::Healthy, Health::Progressing, Health::Degraded];
    html! {
        div.scroll tabindex="0" role="region" aria-label="Objects by kind" #kinds {
            table {
                caption { (caption) }
                thead {
                    tr {
                        th scope="col" { "Kind" }
                        @for state in states { th.number scope="col" { (health_word(state)) } }
                    }
                }
                tbody {
                    @for (kind, counts) in kinds {
                        tr {
                            th scope="row" {
                                a href={ "/tasks/" (task.id) "?objects=" (kind) "#objects" }
                                    aria-current=[(chosen.0.as_deref() == Some(kind)).then_some("true")] { (kind) }
                            }
                            @for (state, n) in states.into_iter().zip(counts) {
                                td.number { @if n > 0 { span class=(super::health_tone(state)) { (n) } } @else { span.soft { "–" } } }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Table of objects.
struct ObjectTable<'a> {
    task: &'a TaskStatus,
    /// Pods to list below their objects.
    pods: &'a [ObjectPods],
    now: Timestamp,
}

impl ObjectTable<'_> {
    /// Renders the table. A row for several alike objects shows the first one and their number.
    fn render(&self, rows: &[(&ObjectStatus, usize)], caption: &str, heading: &str) -> Markup {
        html! {
            div.scroll tabindex="0" role="region" aria-labelledby=(heading) #object-table {
                table.cards role="table" {
                    caption { (caption) }
                    thead role="rowgroup" {
                        tr role="row" {
                            th scope="col" role="columnheader" { "Object" }
                            th scope="col" role="columnheader" { "Namespace" }
                            th scope="col" role="columnheader" { "Health" }
                            th scope="col" role="columnheader" { "Message" }
                            th scope="col" role="columnheader" { "Since" }
                            th scope="col" role="columnheader" { "Log" }
                        }
                    }
                    tbody role="rowgroup" { @for (object, n) in rows { (self.render_row(object, *n)) } }
                }
            }
        }
    }

    fn render_row(&self, status: &ObjectStatus, n: usize) -> Markup {
        let object = &status.object;
        html! {
            tr role="row" {
                th scope="row" role="rowheader" { (object) @if n > 1 { " and " (n - 1) " more" } }
                td role="cell" { (object.namespace) }
                td role="cell" { (health_badge(status.health)) }
                td.message role="cell" { (render_message(&join_reason(&status.reason, &status.message))) }
                td role="cell" { @if let Some(since) = status.since { (render_age(since, self.now)) } }
                td role="cell" { @if n == 1 && has_pods(object) { (render_log_link(self.task, &object.to_string())) } }
            }
            (render_pod_rows(self.task, object, self.pods))
        }
    }
}
