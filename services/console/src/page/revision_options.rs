//! Form fields for the options of a revision.

use client::RevisionOptions;
use maud::{Html, html};
use task_model::{OnFailure, Revision};

/// Label of the checkbox for `confirm_prune`.
pub const CONFIRM_PRUNE_LABEL: &str = "Allow this revision to delete more than half of the objects";
/// Label of the checkbox for `prune_volumes`.
pub const PRUNE_VOLUMES_LABEL: &str =
    "Allow this revision to delete PersistentVolumeClaims and their data";
/// Label of the checkbox for `take_over`.
pub const TAKE_OVER_LABEL: &str =
    "Take over fields that were edited in the cluster, and objects that belong to no task";

/// Renders the notice that a form was not sent, because the task has got another revision since the form has shown `seen`.
pub fn render_newer_revision(task: &str, seen: Revision, latest: Revision) -> Html {
    html! {
        p.reason.bad #outdated role="alert" {
            "Nothing was sent, because somebody has sent revision " (latest) " meanwhile. "
            a href={ "/tasks/" (task) "/diff?from=" (seen) "&to=" (latest) } target="_blank" { "See what has changed" }
            ". If you send this form again, it replaces that revision."
        }
    }
}

/// Renders the inputs for the options that only new files have.
pub fn render_file_options(options: &RevisionOptions) -> Html {
    let inputs = [
        (
            "namespace",
            "Namespace",
            "For objects that name none. Empty: your tenant's first one.",
            &options.namespace,
        ),
        (
            "delete_after",
            "Delete the task after",
            "Such as 48h, counted from this revision. Empty: never.",
            &options.delete_after,
        ),
        (
            "ready_deadline",
            "Time to become healthy",
            "Such as 10m. Empty: the default.",
            &options.ready_deadline,
        ),
        (
            "stable_for",
            "Time that containers must stay up",
            "Such as 30s. Empty: the default.",
            &options.stable_for,
        ),
    ];

    html! {
        details open[options.namespace.is_some() || options.delete_after.is_some()] {
            summary { "Namespace, lifetime and deadlines" }
            div.stack {
                @for (name, label, hint, value) in inputs {
                    div {
                        label for=(name) { (label) }
                        p.hint id={ (name) "-hint" } { (hint) }
                        input id=(name) type="text" name=(name) value=[value] autocomplete="off" aria-describedby={ (name) "-hint" };
                    }
                }
            }
        }
    }
}

/// Renders the checkboxes. `prunes` is false for a new task, which has nothing to prune.
pub fn render_options(ticked: &RevisionOptions, prunes: bool) -> Html {
    html! {
        fieldset {
            legend { "Options" }
            (render_checkbox("on_failure", "revert", ticked.on_failure == Some(OnFailure::Revert),
                "Revert automatically if this revision does not become healthy"))
            @if prunes {
                (render_checkbox("confirm_prune", "true", ticked.confirm_prune, CONFIRM_PRUNE_LABEL))
                (render_checkbox("prune_volumes", "true", ticked.prune_volumes, PRUNE_VOLUMES_LABEL))
            }
            (render_checkbox("take_over", "true", ticked.take_over, TAKE_OVER_LABEL))
        }
    }
}

fn render_checkbox(name: &str, value: &str, ticked: bool, text: &str) -> Html {
    html! {
        div.tick {
            input id=(name) type="checkbox" name=(name) value=(value) checked[ticked];
            label for=(name) { (text) }
        }
    }
}
