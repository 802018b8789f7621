//! The form that changes the question and the choices of a contest.

use contests::{Definition, definition::BallotField};
use maud::{Html, html};
use task_model::Problem;

use super::{
    fields::{Field, render_summary},
    manage_path, render_page,
};
use crate::account::Account;

const TITLE: &str = "Edit question and choices";
/// Name, label and hint of each field.
const FIELDS: [(&str, &str, &str); 3] = [
    ("title", "Question", ""),
    (
        "choices",
        "Choices",
        "A renamed choice keeps its votes. A removed one leaves the ranking; adding it again brings its votes back.",
    ),
    ("added", "Add choices", "One per line."),
];

/// Input of the form.
#[derive(Debug, Clone, Default)]
pub struct EditForm {
    /// Revision of the contest with which the form began.
    pub revision: String,
    /// The question.
    pub title: String,
    /// Names of the existing choices, in their order.
    pub names: Vec<String>,
    /// Positions of those that should be removed.
    pub removed: Vec<usize>,
    /// One new choice per line.
    pub added: String,
}

/// Returns the field whose values the form changes: the board's first one with listed values, or else any such field.
pub fn find_choice_field(definition: &Definition) -> Option<&BallotField> {
    let ranked = definition
        .tallies
        .get(definition.board)?
        .by
        .iter()
        .filter_map(|field| definition.fields.get(*field));
    ranked
        .chain(&definition.fields)
        .find(|field| !field.field_type.values().is_empty())
}

/// Renders the page with the form.
pub fn render_edit_form(
    contest: &str,
    form: &EditForm,
    problems: &[Problem],
    signed_in: Option<&Account>,
) -> Html {
    let [title, choices, added] = FIELDS.map(|(name, label, hint)| Field {
        name,
        label,
        hint,
        problems,
    });
    let path = manage_path(contest);

    let content = html! {
        h1 { (TITLE) }
        (render_summary(problems, &FIELDS.map(|(name, label, _)| (name, label))))
        form.stack method="post" action={ (path) "/edit" } {
            input type="hidden" name="revision" value=(form.revision);
            (title.render_line(&form.title))
            fieldset #f-choices .names {
                legend { (choices.label) }
                (choices.render_description())
                @for (index, name) in form.names.iter().enumerate() {
                    div.tick {
                        input type="text" name="choice" value=(name) aria-label={ "Choice " (index + 1) } autocomplete="off" required;
                        input #{ "f-remove-" (index) } type="checkbox" name="remove" value=(index) checked[form.removed.contains(&index)]
                            aria-label={ "Remove " (name) };
                        label for={ "f-remove-" (index) } { "Remove" }
                    }
                }
            }
            (added.render_lines(&form.added))
            div.actions {
                button.primary type="submit" { "Save" }
                a.button href=(path) { "Cancel" }
            }
        }
    };

    render_page(TITLE, signed_in, &content)
}
