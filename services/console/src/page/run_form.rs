//! The form that runs a computation, or runs one again.

pub mod command;
pub mod inputs;

use std::collections::BTreeMap;

use computation::{Computation, MAX_INPUT_BYTES};
use document::amounts::format_bytes;
use maud::{Html, html};
use task_model::{Problem, TaskId, TaskName, TaskStatus};

use self::inputs::{
    MORE_INPUTS, PROGRAM_INPUTS, SERVERS, TextInput, find_field, name_server_input,
};
use super::{
    format_count,
    frame::{Frame, NavigationItem},
    message::{render_code, render_message},
    render_problems,
};
use crate::account::Account;

/// Path of the form.
pub(super) const PATH: &str = "/upload/computation";

/// Content of the form: the user's input and its problems.
#[derive(Debug, Clone, Default)]
pub struct RunForm {
    /// Texts by the names of their inputs.
    pub texts: BTreeMap<String, String>,
    /// Names of the input files. The browser does not keep the files when the form is shown again.
    pub input_names: Vec<String>,
    /// Problems of the last attempt.
    pub problems: Vec<Problem>,
    /// Last run of the computation that runs again; `None` for a new one.
    pub last_run: Option<LastRun>,
    /// Computation that has the name already.
    pub taken_by: Option<TaskId>,
    /// Computations that the form offers to run again.
    pub computations: Vec<(TaskId, TaskName)>,
    /// True if the cluster is simulated, so that no program runs.
    pub is_simulated: bool,
}

/// Last run of a computation.
#[derive(Debug, Clone)]
pub struct LastRun {
    /// Task that gets a new revision.
    pub task: TaskId,
    /// Values of the last run.
    pub computation: Computation,
}

impl RunForm {
    /// Returns the revision whose values the form has shown, if a task runs again.
    pub fn latest(&self) -> Option<task_model::Revision> {
        self.text("revision").parse().ok()
    }
    /// Returns the text of an input; empty if it is missing.
    pub fn text(&self, name: &str) -> &str {
        self.texts.get(name).map_or("", String::as_str)
    }

    /// Returns the problems of a field; those of `None` belong to no field of the form.
    fn list_problems(&self, field: Option<&str>) -> Vec<Problem> {
        self.problems
            .iter()
            .filter(|problem| find_field(problem) == field)
            .cloned()
            .collect()
    }

    /// Returns true if an input below "More options" has a text or a problem.
    fn uses_more_options(&self) -> bool {
        MORE_INPUTS.iter().any(|input| {
            !self.text(input.name).is_empty() || self.mark_invalid(input.name).is_some()
        })
    }

    /// Returns the value of `aria-invalid`.
    fn mark_invalid(&self, field: &str) -> Option<&'static str> {
        self.problems
            .iter()
            .any(|problem| find_field(problem) == Some(field))
            .then_some("true")
    }

    /// Returns the ids of the elements that describe an input: its hint and its problems.
    fn description_ids(&self, field: &str) -> String {
        let problems = self
            .mark_invalid(field)
            .map(|_| format!(" {field}-problems"));
        format!("{field}-hint{}", problems.unwrap_or_default())
    }
}

/// Returns true if a task runs a computation that can run again. A task that is being deleted cannot.
pub fn runs_computation(task: &TaskStatus) -> bool {
    let has = |kind: &str, role: &str| {
        let name = format!("{}-{role}", task.name);
        task.objects
            .iter()
            .any(|status| status.object.kind == kind && status.object.name == name)
    };
    !task.state.is_deletion()
        && has("Job", "splitter")
        && has("Deployment", "worker")
        && has("Job", "joiner")
}

/// Renders the page with the form.
pub fn render_run_form(form: &RunForm, signed_in: Option<&Account>) -> Html {
    let last = form.last_run.as_ref();
    let title = last.map_or("Run a computation".to_owned(), |last| {
        format!("Run {} again", last.computation.name)
    });

    let content = html! {
        h1 { (title) }
        p {
            "A splitter divides the work, workers compute the pieces, and a joiner stores the result. Marea writes the "
            "manifests, and provides a queue and a folder in object storage. Without such programs, "
            a href=(command::COMMAND_PATH) { "run a plain command" } "."
        }
        @if form.is_simulated {
            p.reason.busy {
                "The cluster is simulated: no program runs, and there is no result. To use a real cluster, start Marea "
                "with " (render_code("marea up --kube-context NAME")) "."
            }
        }
        @if !form.computations.is_empty() { (render_computations(&form.computations)) }
        @if !form.problems.is_empty() { (render_alert(form)) }
        form.stack method="post" action=(PATH) enctype="multipart/form-data" {
            (render_hidden_inputs(form))
            @for input in &PROGRAM_INPUTS { (render_text(form, input)) }
            (render_workers(form))
            (render_settings(form))
            (render_more_options(form))
            // The last part, so that all texts are known if the files are too large.
            (render_files(form))
            (render_buttons(form))
        }
    };

    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

/// Renders the key of a new computation, or the choice of the task that runs again. If its last run could not be read,
/// the files to keep are unknown, so the choice to keep them is hidden as well.
fn render_hidden_inputs(form: &RunForm) -> Html {
    html! {
        @if let Some(latest) = form.latest() { input type="hidden" name="revision" value=(latest); }
        input type="hidden" name="key" value=(form.text("key"));
        @if let Some(last) = &form.last_run {
            input type="hidden" name="task" value=(last.task);
        } @else {
            @for name in ["task", "keep_inputs"] {
                @if !form.text(name).is_empty() { input type="hidden" name=(name) value=(form.text(name)); }
            }
        }
    }
}

fn render_computations(computations: &[(TaskId, TaskName)]) -> Html {
    html! {
        p {
            "To run a recent one again with other values, choose it: "
            @for (index, (task, name)) in computations.iter().enumerate() {
                @if index > 0 { ", " }
                a href={ (PATH) "?task=" (task) } { (name) }
            }
        }
    }
}

fn render_buttons(form: &RunForm) -> Html {
    html! {
        div.actions {
            // The enter key presses the first button.
            button.primary type="submit" { "Run" }
            @if let Some(task) = form.taken_by {
                button type="submit" name="task" value=(task) { "Run " (form.text("name")) " again with these values" }
            }
        }
    }
}

/// Renders the number of problems, and those that belong to no field.
fn render_alert(form: &RunForm) -> Html {
    let general = form.list_problems(None);
    html! {
        section role="alert" aria-labelledby="refused" {
            h2 #refused { (format_count(form.problems.len(), "problem")) }
            @if general.len() < form.problems.len() { p { "The fields below explain what to change." } }
            @if !general.is_empty() { (render_problems(&general)) }
        }
    }
}

fn render_field_problems(form: &RunForm, field: &str) -> Html {
    let problems = form.list_problems(Some(field));
    html! {
        @if !problems.is_empty() {
            div id={ (field) "-problems" } { @for problem in &problems { p.bad { (render_message(&problem.message)) } } }
        }
    }
}

fn render_text(form: &RunForm, input: &TextInput) -> Html {
    let TextInput {
        name,
        label,
        hint,
        required,
    } = input;
    let is_fixed = *name == "name" && (form.last_run.is_some() || !form.text("upload").is_empty());
    let hint = if is_fixed {
        "A task keeps its name."
    } else {
        *hint
    };

    html! {
        div {
            label for=(name) { (label) }
            p.hint id={ (name) "-hint" } { (hint) }
            input id=(name) type="text" name=(name) value=(form.text(name)) required[*required]
                readonly[is_fixed] autocomplete="off" spellcheck="false" aria-invalid=[form.mark_invalid(name)]
                aria-describedby=(form.description_ids(name));
            (render_field_problems(form, name))
        }
    }
}

fn render_workers(form: &RunForm) -> Html {
    let invalid = form.mark_invalid("workers");
    let description = form.description_ids("workers");
    html! {
        fieldset {
            legend { "Number of workers" }
            p.hint #workers-hint { "It follows the length of the queue. No workers are left when the queue is empty." }
            div.actions {
                @for (name, label) in [("min_workers", "Minimum"), ("max_workers", "Maximum")] {
                    div {
                        label for=(name) { (label) }
                        input.narrow id=(name) type="number" name=(name) value=(form.text(name)) min="1" required
                            aria-invalid=[invalid] aria-describedby=(description);
                    }
                }
            }
            (render_field_problems(form, "workers"))
        }
    }
}

fn render_settings(form: &RunForm) -> Html {
    html! {
        div {
            label for="set" { "Environment variables" }
            p.hint #set-hint { "Optional. For all pods, one per line: " code { "NAME=VALUE" } }
            textarea.short #set name="set" spellcheck="false" autocomplete="off" aria-invalid=[form.mark_invalid("set")]
                aria-describedby=(form.description_ids("set")) { (form.text("set")) }
            (render_field_problems(form, "set"))
        }
    }
}

fn render_more_options(form: &RunForm) -> Html {
    html! {
        details open[form.uses_more_options()] {
            summary { "More options" }
            div.stack {
                @for input in &MORE_INPUTS { (render_text(form, input)) }
                (render_servers(form))
            }
        }
    }
}

fn render_servers(form: &RunForm) -> Html {
    html! {
        fieldset {
            legend { "Servers" }
            p.hint #servers-hint { "If you choose none, the computation gets all that are set up for tasks." }
            @for (server, label) in SERVERS {
                @let name = name_server_input(server);
                div.tick {
                    input id=(name) type="checkbox" name=(name) value="true" checked[form.text(&name) == "true"]
                        aria-describedby="servers-hint";
                    label for=(name) { (label) }
                }
            }
        }
    }
}

fn render_files(form: &RunForm) -> Html {
    html! {
        div {
            label for="inputs" { "Input files" }
            p.hint #inputs-hint {
                "Optional, up to " (format_bytes(MAX_INPUT_BYTES)) " in total. All pods find them in the folder "
                code { "/input" } "."
                @if !form.input_names.is_empty() { strong { " Choose them again: " (form.input_names.join(", ")) } }
            }
            (render_kept_files(form))
            input #inputs type="file" name="inputs" multiple aria-invalid=[form.mark_invalid("inputs")]
                aria-describedby=(form.description_ids("inputs"));
            (render_field_problems(form, "inputs"))
        }
    }
}

/// Renders the choice to keep the input files of the last run.
fn render_kept_files(form: &RunForm) -> Html {
    let inputs = form
        .last_run
        .iter()
        .flat_map(|last| &last.computation.inputs);
    let names: Vec<&str> = inputs.map(|input| input.name.as_str()).collect();
    html! {
        @if !names.is_empty() {
            div.tick {
                input #keep_inputs type="checkbox" name="keep_inputs" value="true"
                    checked[form.text("keep_inputs") == "true"];
                label for="keep_inputs" { "Keep the files of the last run: " (names.join(", ")) }
            }
        }
    }
}
