//! Renders trees of objects as nested lists. The style sheet draws the lines between their cards.

use document::text::format_sentence;
use jiff::Timestamp;
use manifests::rollouts::{COPY_SUFFIX, RolloutStrategy};
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use task_model::{Health, PodFailure, TaskId, object::NOT_PRUNED};

use super::{
    format_count,
    health::{health_badge, health_tone},
    message::render_message,
    object_tree::TreeNode,
    topology::{ObjectKey, has_pods},
};
use crate::time::render_age;

/// Maximum number of hosts or further targets on one card.
const MAX_NAMES: usize = 3;

/// Renders the nodes of one task.
pub(super) struct TreeView {
    pub task: TaskId,
    /// True if the task has several namespaces, so that each card names its own.
    pub shows_namespaces: bool,
    pub now: Timestamp,
}

impl TreeView {
    /// Renders the trees. Healthy objects that neither run pods nor get requests follow in a compact list.
    pub(super) fn render(&self, trees: &[TreeNode]) -> Html {
        let (others, main): (Vec<_>, Vec<_>) = trees.iter().partition(|tree| is_supporting(tree));

        html! {
            @if !main.is_empty() {
                ul.tree #tree aria-labelledby="objects" { @for tree in &main { (self.render_node(tree)) } }
            }
            @if !others.is_empty() {
                @if !main.is_empty() { h3 #other-objects { "Other objects" } }
                ul.objects data-key="others" { @for object in &others { (self.render_node(object)) } }
            }
        }
    }

    fn render_node(&self, node: &TreeNode) -> Html {
        html! {
            li data-key={ (node.key.namespace) "/" (node.key.format()) } {
                (self.render_card(node))
                @if !node.children.is_empty() {
                    ul {
                        @for child in &node.children { (self.render_node(child)) }
                        @if node.omitted_pods > 0 {
                            li { div.object.soft { (format_count(node.omitted_pods, "more pod")) } }
                        }
                    }
                }
            }
        }
    }

    fn render_card(&self, node: &TreeNode) -> Html {
        let key = &node.key;
        let targets: Vec<_> = node.other_targets.iter().map(ObjectKey::format).collect();

        html! {
            div.object data-tone=[node.health.map(health_tone)] {
                p.kind {
                    span { (key.kind) } " "
                    @match node.health {
                        Some(health) => (health_badge(health)),
                        None => span.health title="This step of the rollout does not check it" { "Not checked" },
                    }
                }
                p {
                    strong {
                        @if has_page(node) { a href=(self.locate_page(key)) title="Events and live YAML" { (key.name) } }
                        @else { (key.name) }
                    }
                    @match node.copy_for {
                        Some(RolloutStrategy::Canary { .. }) => { " " span.badge { "canary" } }
                        Some(RolloutStrategy::BlueGreen) => { " " span.badge { "new version" } }
                        None => {}
                    }
                    @if has_log(node) { " " (render_log_link(self.task, &key.format())) }
                }
                @if self.shows_namespaces && node.is_applied { p.hint { "Namespace " (key.namespace) } }
                @if !node.hosts.is_empty() { p.hint { (join_names(&node.hosts)) } }
                @if !targets.is_empty() { p.hint { "Routes to " (join_names(&targets)) } }
                @if let Some(created) = node.created {
                    p.hint { "Created " (render_age(created, self.now)) ", " (format_count(node.restarts, "restart")) }
                }
                (self.render_state(node))
            }
        }
    }

    /// Renders the cause of a failure in plain words, and the cluster's message.
    fn render_state(&self, node: &TreeNode) -> Html {
        let is_unhealthy = node.health.is_some_and(|health| health != Health::Healthy);
        let failure = if is_unhealthy {
            PodFailure::classify(&node.reason, &node.message)
        } else {
            None
        };
        let is_explained_below = failure.is_some() && has_pod_with_reason(node, &node.reason);
        let message = join_reason(&node.reason, &node.message);

        html! {
            @if let Some(failure) = failure { p.cause.bad { (format_sentence(&failure.to_string())) } }
            @if !message.is_empty() && !is_explained_below { p.hint { (render_message(&message)) } }
            @if is_unhealthy {
                @if let Some(since) = node.since { p.hint { "Changed " (render_age(since, self.now)) } }
            }
        }
    }

    fn locate_page(&self, key: &ObjectKey) -> String {
        format!(
            "/tasks/{}/object?object={}&namespace={}",
            self.task,
            utf8_percent_encode(&key.format(), NON_ALPHANUMERIC),
            utf8_percent_encode(&key.namespace, NON_ALPHANUMERIC)
        )
    }
}

/// Renders the link to the logs of `Kind/name`.
pub(super) fn render_log_link(task: TaskId, object: &str) -> Html {
    let path = format!(
        "/tasks/{task}/logs?object={}",
        utf8_percent_encode(object, NON_ALPHANUMERIC)
    );

    html! { a href=(path) aria-label={ "Logs of " (object) } { "Logs" } }
}

/// Returns true for an object of the task's manifests, as opposed to the temporary ones of a trial.
fn has_page(node: &TreeNode) -> bool {
    node.is_applied && node.reason != NOT_PRUNED && !node.key.name.ends_with(COPY_SUFFIX)
}

/// Returns true if the API serves logs for a node. It does not for the Job of a CronJob.
fn has_log(node: &TreeNode) -> bool {
    node.key.kind == "Pod" || (node.is_applied && has_pods(&node.key.kind))
}

fn is_supporting(tree: &TreeNode) -> bool {
    let gets_requests = tree.key.is_route() || tree.key.kind == "Service";

    tree.children.is_empty()
        && tree.health == Some(Health::Healthy)
        && !gets_requests
        && !has_pods(&tree.key.kind)
}

fn has_pod_with_reason(node: &TreeNode, reason: &str) -> bool {
    node.children.iter().any(|child| {
        (child.key.kind == "Pod" && child.reason == reason) || has_pod_with_reason(child, reason)
    })
}

fn join_names(names: &[String]) -> String {
    if names.len() <= MAX_NAMES {
        return names.join(", ");
    }

    format!(
        "{} and {} more",
        names[..MAX_NAMES].join(", "),
        names.len() - MAX_NAMES
    )
}

/// Joins the cluster's word for a state with its message. Either one may be empty, or repeat the other.
fn join_reason(reason: &str, message: &str) -> String {
    let reason = if reason.eq_ignore_ascii_case(message) {
        ""
    } else {
        reason
    };
    let separator = if reason.is_empty() || message.is_empty() {
        ""
    } else {
        ": "
    };

    format!("{reason}{separator}{message}")
}
