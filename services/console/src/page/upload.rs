//! The form that submits manifests.

use client::RevisionOptions;
use maud::{Html, html};
use task_model::{Problem, Revision, TaskId};

use super::{
    frame::{Frame, NavigationItem},
    revision_options::{render_file_options, render_newer_revision, render_options},
};
use crate::account::Account;

/// Content of the form: the user's input and its problems.
#[derive(Debug, Clone, Default)]
pub struct UploadForm {
    /// Name of the task.
    pub name: String,
    /// Pasted manifests, or those of the last revision.
    pub text: String,
    /// Names of the chosen files. The browser does not keep the files when the form is shown again.
    pub file_names: Vec<String>,
    /// Id and name of the task that gets a new revision; `None` for a new task. If the name is unknown, the id stands
    /// for it.
    pub replaces: Option<(String, String)>,
    /// Options of the revision.
    pub options: RevisionOptions,
    /// Random key of the form. With it, the form takes effect once even if it is sent again.
    pub key: String,
    /// Latest revision of the task that the reader knows of.
    pub latest: Option<Revision>,
    /// Revision with which the form began, if somebody has sent a later one since.
    pub outdated: Option<Revision>,
    /// Task that already has the name.
    pub taken_by: Option<TaskId>,
    /// Problems of the last attempt.
    pub problems: Vec<Problem>,
}

/// Renders the page with the form.
pub fn upload(form: &UploadForm, signed_in: Option<&Account>) -> Html {
    let (title, action) = match &form.replaces {
        Some((id, name)) => (
            format!("New revision of {name}"),
            format!("/tasks/{id}/replace"),
        ),
        None => ("Deploy manifests".to_owned(), "/upload".to_owned()),
    };

    let content = html! {
        h1 { (title) }
        @if let (Some((id, _)), Some(seen), Some(latest)) = (&form.replaces, form.outdated, form.latest) {
            (render_newer_revision(id, seen, latest))
        }
        @if !form.problems.is_empty() {
            section role="alert" aria-labelledby="refused" {
                h2 #refused { (super::format_count(form.problems.len(), "problem")) }
                (super::render_problems(&form.problems))
                @if let Some(id) = form.taken_by {
                    p { a href={ "/tasks/" (id) "/replace" } target="_blank" { "Deploy a new revision of " (form.name) " instead" } }
                }
            }
        }
        form.stack method="post" action=(action) enctype="multipart/form-data" {
            (render_fields(form))
            div { button.primary type="submit" { "Deploy" } }
        }
    };

    Frame::new(&title, NavigationItem::Upload, signed_in).around(&content)
}

fn render_fields(form: &UploadForm) -> Html {
    html! {
        @if let Some(latest) = form.latest { input type="hidden" name="revision" value=(latest); }
        input type="hidden" name="key" value=(form.key);
        @if form.replaces.is_none() {
            div {
                label for="name" { "Name" }
                p.hint #name-hint { "Optional. Lower-case letters, digits and hyphens, starting with a letter." }
                input #name type="text" name="name" value=(form.name) maxlength="52" autocomplete="off"
                    pattern="[a-z]([a-z0-9\\-]*[a-z0-9])?" aria-describedby="name-hint";
            }
        }

        div {
            label for="files" { "Files" }
            p.hint #files-hint {
                "Kubernetes manifests, .yaml or .json. You can choose several files."
                @if !form.file_names.is_empty() { strong { " Choose them again: " (form.file_names.join(", ")) } }
            }
            input #files type="file" name="files" multiple accept=".yaml,.yml,.json" aria-describedby="files-hint";
        }

        div {
            label for="text" { "Or paste a manifest" }
            @if form.replaces.is_some() {
                p.hint #text-hint {
                    "Begins with the last revision, unless that is long or contains Secrets. Files that you choose replace "
                    "it. Objects that you leave out are deleted."
                }
            }
            textarea #text name="text" spellcheck="false" autocomplete="off"
                aria-describedby=[form.replaces.is_some().then_some("text-hint")] { (form.text) }
        }

        (render_file_options(&form.options))
        (render_options(&form.options, form.replaces.is_some()))
    }
}
