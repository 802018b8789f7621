//! The section with the objects of a task. A large task has counts by kind, and only its unhealthy branches.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use jiff::Timestamp;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use task_model::{Health, TaskStatus};

use super::{
    format_count,
    health::health_badge,
    object_tree::{TreeNode, retain_branches},
    topology::{ObjectKey, has_pods},
    tree_view::TreeView,
};

/// Largest number of objects that other pages of a task list without folding or counting them.
pub(super) const MANY_OBJECTS: usize = 30;
/// Largest number of objects that are shown with their pods, and without a summary.
const MAX_OBJECTS_WITH_PODS: usize = 60;
/// Maximum number of unhealthy objects below the summary.
const MAX_UNHEALTHY_OBJECTS: usize = 12;
/// Value of the parameter `objects` that lists every object.
const ALL_OBJECTS: &str = "all";
/// Columns of the summary.
const HEALTHS: [Health; 3] = [Health::Degraded, Health::Progressing, Health::Healthy];

/// Choice of objects that the page of a large task lists: `all`, or a kind. `None` shows a summary.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectChoice(pub Option<String>);

impl ObjectChoice {
    fn as_str(&self) -> Option<&str> {
        self.0.as_deref().filter(|chosen| !chosen.is_empty())
    }

    /// Returns the query that keeps the choice, with a trailing `&`; empty without a choice.
    pub fn query(&self) -> String {
        self.as_str()
            .map(|chosen| format!("objects={}&", utf8_percent_encode(chosen, NON_ALPHANUMERIC)))
            .unwrap_or_default()
    }
}

/// Returns true if the page of a task lists pods. Those of a large task would take too long to read.
pub fn lists_pods(task: &TaskStatus) -> bool {
    task.objects.len() <= MAX_OBJECTS_WITH_PODS
        && task
            .objects
            .iter()
            .any(|status| has_pods(&status.object.kind))
}

/// Renders the section.
pub(super) fn render_objects(
    task: &TaskStatus,
    trees: Vec<TreeNode>,
    chosen: &ObjectChoice,
    now: Timestamp,
) -> Html {
    let Some(first) = task.objects.first() else {
        return html! { p.soft { "The task has no objects in the cluster." } };
    };

    let namespace = &first.object.namespace;
    let shows_namespaces = task
        .objects
        .iter()
        .any(|status| status.object.namespace != *namespace);
    let view = TreeView {
        task: task.id,
        shows_namespaces,
        now,
    };
    let healthy = task
        .objects
        .iter()
        .filter(|status| status.health == Health::Healthy)
        .count();

    html! {
        p.hint {
            (healthy) " of " (format_count(task.objects.len(), "object")) " healthy"
            @if !shows_namespaces { ", in the namespace " (namespace) }
        }
        @if task.objects.len() <= MAX_OBJECTS_WITH_PODS {
            (view.render(&trees))
        } @else {
            (render_summary(task, chosen))
            @match chosen.as_str() {
                Some(chosen) => (render_chosen(task, trees, chosen, &view)),
                None => (render_unhealthy(task, trees, &view)),
            }
            p.hint { "Pods are not listed for tasks with more than " (MAX_OBJECTS_WITH_PODS) " objects." }
        }
    }
}

/// Renders all objects, or those of one kind with their parents.
fn render_chosen(
    task: &TaskStatus,
    mut trees: Vec<TreeNode>,
    chosen: &str,
    view: &TreeView,
) -> Html {
    retain_branches(&mut trees, &|node| {
        chosen == ALL_OBJECTS || node.key.kind == chosen
    });

    html! {
        h3 #listed { @if chosen == ALL_OBJECTS { "All objects" } @else { "Kind: " (chosen) } }
        (view.render(&trees))
        p { a href={ "/tasks/" (task.id) "#objects" } { "Show the summary" } }
    }
}

/// Renders the least healthy objects with their parents.
fn render_unhealthy(task: &TaskStatus, mut trees: Vec<TreeNode>, view: &TreeView) -> Html {
    let mut unhealthy: Vec<_> = task
        .objects
        .iter()
        .filter(|status| status.health != Health::Healthy)
        .collect();
    unhealthy.sort_by_key(|status| (Reverse(status.health), status.reason.is_empty()));

    let shown: BTreeSet<_> = unhealthy
        .iter()
        .take(MAX_UNHEALTHY_OBJECTS)
        .map(|status| ObjectKey::from(&status.object))
        .collect();
    retain_branches(&mut trees, &|node| shown.contains(&node.key));

    html! {
        @if !unhealthy.is_empty() {
            h3 #unhealthy {
                @if shown.len() < unhealthy.len() { "First " (shown.len()) " of " }
                (format_count(unhealthy.len(), "unhealthy object"))
            }
            (view.render(&trees))
        }
        p { a href={ "/tasks/" (task.id) "?objects=" (ALL_OBJECTS) "#objects" } { "Show all objects" } }
    }
}

/// Renders a table of counts by kind and health. Each kind links to its objects.
fn render_summary(task: &TaskStatus, chosen: &ObjectChoice) -> Html {
    let mut kinds = BTreeMap::<&str, BTreeMap<Health, usize>>::new();
    for status in &task.objects {
        *kinds
            .entry(&status.object.kind)
            .or_default()
            .entry(status.health)
            .or_default() += 1;
    }

    html! {
        div.scroll tabindex="0" role="region" aria-label="Objects by kind" #kinds {
            table {
                thead {
                    tr {
                        th scope="col" { "Kind" }
                        @for health in HEALTHS { th.number scope="col" { (health_badge(health)) } }
                    }
                }
                tbody {
                    @for (kind, counts) in kinds {
                        tr {
                            th scope="row" {
                                a href={ "/tasks/" (task.id) "?objects=" (kind) "#objects" }
                                    aria-current=[(chosen.as_str() == Some(kind)).then_some("true")] { (kind) }
                            }
                            @for health in HEALTHS {
                                td.number { @if let Some(count) = counts.get(&health) { (count) } @else { span.soft { "–" } } }
                            }
                        }
                    }
                }
            }
        }
    }
}
