//! Form fields for the options of a revision.

use client::RevisionOptions;
use maud::{Html, html};
use task_model::OnFailure;

/// Renders the checkboxes. `prunes` is false for a new task, which has nothing to prune.
pub fn render_options(ticked: &RevisionOptions, prunes: bool) -> Html {
    html! {
        fieldset {
            legend { "Options" }
            (render_checkbox("on_failure", "revert", ticked.on_failure == Some(OnFailure::Revert),
                "Revert automatically if this revision does not become healthy"))
            @if prunes {
                (render_checkbox("confirm_prune", "true", ticked.confirm_prune,
                    "Allow this revision to delete more than half of the objects"))
                (render_checkbox("prune_volumes", "true", ticked.prune_volumes,
                    "Allow this revision to delete PersistentVolumeClaims and their data"))
            }
            (render_checkbox("take_over", "true", ticked.take_over,
                "Take over fields that were edited in the cluster, and objects that belong to no task"))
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
