//! The form that runs one command for each piece, on the cluster.

use document::amounts::format_bytes;
use maud::{Html, html};
use task_model::limits::MAX_BODY_BYTES;

use super::{
    PATH, RunForm,
    inputs::{COMMAND_INPUTS, MORE_COMMAND_INPUTS, PIECE_FILES, PIECE_INPUTS, TextInput},
    render_alert, render_buttons, render_field_problems, render_settings, render_text,
    render_workers,
};
use crate::{
    account::Account,
    page::{
        frame::{Frame, NavigationItem},
        message::render_code,
    },
};

/// Path of the form.
pub const COMMAND_PATH: &str = "/upload/command";

/// Renders the page with the form.
pub fn render_command_form(form: &RunForm, signed_in: Option<&Account>) -> Html {
    let is_again = !form.text("task").is_empty();
    let title = if is_again {
        format!("Run {} again", form.text("name"))
    } else {
        "Run a command".to_owned()
    };
    let uses_more = MORE_COMMAND_INPUTS
        .iter()
        .any(|input| !form.text(input.name).is_empty() || form.mark_invalid(input.name).is_some());

    let content = html! {
        h1 { (title) }
        p {
            "Marea runs the command once for each piece, on many workers, and joins the outputs. If your programs use "
            "the queue themselves, " a href=(PATH) { "run a splitter, workers and a joiner" } "."
        }
        @if form.is_simulated {
            p.reason.busy {
                "The cluster is simulated, so this form cannot run anything. Use " (render_code("marea run")) " without "
                (render_code("--image")) " on this computer, or start Marea with " (render_code("marea up --kube-context NAME")) "."
            }
        }
        @if !form.problems.is_empty() { (render_alert(form)) }
        form.stack method="post" action=(COMMAND_PATH) enctype="multipart/form-data" {
            @for name in ["key", "task", "revision", "upload"] {
                @if !form.text(name).is_empty() { input type="hidden" name=(name) value=(form.text(name)); }
            }
            @for input in &COMMAND_INPUTS { (render_text(form, input)) }
            (render_workers(form))
            (render_settings(form))
            details open[uses_more] {
                summary { "More options" }
                div.stack {
                    @for input in &MORE_COMMAND_INPUTS { (render_text(form, input)) }
                    (render_tick(form, "fail_fast", "Stop at the first failed piece"))
                    (render_tick(form, "again", "Do not reuse earlier results"))
                }
            }

            // Files come last, so that all texts are known if they are too large.
            h2 { "Pieces" }
            p.hint {
                "Use one of the next five fields. All files together may have " (format_bytes(MAX_BODY_BYTES)) "; "
                (render_code("marea run")) " sends any size."
                @if !form.text("upload").is_empty() { " If you choose no file, those of the last run stay." }
                @if !form.input_names.is_empty() { strong { " Choose the files again: " (form.input_names.join(", ")) } }
            }
            @for input in &PIECE_INPUTS { (render_text(form, input)) }
            @for input in &PIECE_FILES { (render_file(form, input)) }
            (render_buttons(form))
        }
    };

    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

fn render_tick(form: &RunForm, name: &str, label: &str) -> Html {
    html! {
        div.tick {
            input id=(name) type="checkbox" name=(name) value="true" checked[form.text(name) == "true"];
            label for=(name) { (label) }
        }
    }
}

fn render_file(
    form: &RunForm,
    TextInput {
        name, label, hint, ..
    }: &TextInput,
) -> Html {
    html! {
        div {
            label for=(name) { (label) }
            p.hint id={ (name) "-hint" } { (hint) }
            input id=(name) type="file" name=(name) multiple[matches!(*name, "each" | "inputs")]
                aria-invalid=[form.mark_invalid(name)] aria-describedby=(form.description_ids(name));
            (render_field_problems(form, name))
        }
    }
}
