//! The form that takes a contest file.

use contests::Definition;
use maud::{Html, html};
use task_model::Problem;

use super::{FILE_PATH, NEW_PATH, manage_path, render_page};
use crate::{
    account::Account,
    page::{format_count, render_problems},
};

/// Name by which problems refer to the text in the form.
const SHOWN_FILE_NAME: &str = "contest.yaml";

/// Input of the form.
#[derive(Debug, Clone, Default)]
pub struct ContestFileForm {
    /// Text of the pasted or chosen file.
    pub text: String,
    /// True if the file may replace a contest of the same name.
    pub replaces: bool,
}

/// Renders the page with the form.
pub fn render_file_form(
    form: &ContestFileForm,
    problems: &[Problem],
    signed_in: Option<&Account>,
) -> Html {
    let content = html! {
        h1 { "Contest from a file" }
        p.hint { "For a simple question, " a href=(NEW_PATH) { "use a template" } "." }
        @if !problems.is_empty() {
            section role="alert" aria-labelledby="refused" {
                h2 #refused { (format_count(problems.len(), "problem")) }
                (render_with_lines(problems))
            }
        }
        form.stack method="post" action=(FILE_PATH) enctype="multipart/form-data" {
            div {
                label for="file" { "File" }
                p.hint #file-hint { "A contest file, .yaml or .json. It replaces the text below." }
                input #file type="file" name="file" accept=".yaml,.yml,.json" aria-describedby="file-hint";
            }
            div {
                label for="text" { "Or paste its text" }
                // Browsers drop one line break at the start, which would change the numbers of all lines.
                textarea #text name="text" spellcheck="false" autocomplete="off" { "\n" (form.text) }
            }
            div.tick {
                input #replaces type="checkbox" name="replaces" value="true" checked[form.replaces];
                label for="replaces" { "Replace my contest of the same name" }
            }
            div { button.primary type="submit" { "Create" } }
        }
    };

    render_page("Contest from a file", signed_in, &content)
}

/// Renders the warnings about a file that was stored.
pub fn render_warnings(
    definition: &Definition,
    warnings: &[Problem],
    signed_in: Option<&Account>,
) -> Html {
    let content = html! {
        h1 { (definition.title) }
        p role="status" { "The contest is stored, with " (format_count(warnings.len(), "warning")) "." }
        (render_with_lines(warnings))
        p.actions { a.button.primary href=(manage_path(&definition.name)) { "Manage" } }
    };
    render_page(&definition.title, signed_in, &content)
}

/// Renders problems with line and column, which only those with a file's name have. Each gets an entry of its own.
fn render_with_lines(problems: &[Problem]) -> Html {
    let mut problems = problems.to_vec();
    for problem in &mut problems {
        if problem.file.is_empty() && problem.line > 0 {
            problem.file = SHOWN_FILE_NAME.to_owned();
        }
    }

    html! { @for problem in problems { (render_problems(&[problem])) } }
}
